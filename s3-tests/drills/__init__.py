"""Drills that cause faults under load and then check that no acknowledged write is lost.

Each drill is a module to run by hand (`python -m drills.kill_server --help`, in `s3-tests/`). The
suite also calls its `run` function.
"""

import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "deploy" / "cluster"))
