"""Skips tests that need a program which this machine does not have."""

import os
import shutil

import pytest


def is_missing(program):
    """Returns whether a program is missing. With `REQUIRE_TOOLS`, which CI sets, it fails then."""
    if shutil.which(program):
        return False
    if os.environ.get("REQUIRE_TOOLS"):
        pytest.fail(f"{program} is missing, and REQUIRE_TOOLS forbids skipping its tests")
    return True


def needs(program, package=None):
    """Returns a marker for tests that run a program from a Debian package."""
    reason = f"{program} is missing (Debian: apt install {package or program})"
    return pytest.mark.skipif(is_missing(program), reason=reason)
