#!/usr/bin/env python3
"""Creates the virtual environment that the tests run in: `make_venv.py DIRECTORY REQUIREMENTS...`.

Does nothing if the directory already contains what the requirement files ask for. It also works if
Python has no `ensurepip` (Debian without python3-venv): the script then downloads pip from the
package index and checks it against the hash below.
"""

import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import urllib.parse
import urllib.request
import venv

PIP = "pip-26.3-py3-none-any.whl"
PIP_SHA256 = "f3b60b20ffaadd4415ed7957212a38ac63fa4c5fa375bd0f4a797777940fad13"


def stamp_of(requirements):
    text = "".join(pathlib.Path(path).read_text() for path in requirements) + sys.version
    return hashlib.sha256(text.encode()).hexdigest()


def pip_wheel(folder):
    """Downloads pip as a wheel. If Python has no ensurepip, pip can run directly from this file."""
    index = os.environ.get("PIP_INDEX_URL", "https://pypi.org/simple").rstrip("/") + "/pip/"
    with urllib.request.urlopen(index, timeout=60) as reply:
        page = reply.read().decode()
    link = re.search(r'href="([^"]*/' + re.escape(PIP) + r')[#"]', page)
    if link is None:
        raise SystemExit(
            f"cannot install pip: this Python has no ensurepip, and {index} has no {PIP}; install python3-venv"
        )
    with urllib.request.urlopen(urllib.parse.urljoin(index, link[1]), timeout=60) as reply:
        wheel = reply.read()
    if hashlib.sha256(wheel).hexdigest() != PIP_SHA256:
        raise SystemExit(f"{PIP} from {index} has the wrong checksum; install python3-venv instead")
    path = folder / PIP
    path.write_bytes(wheel)
    return path


def main():
    if sys.version_info < (3, 11):
        raise SystemExit(f"the tests need Python 3.11 or later; this is {sys.version.split()[0]}")
    folder, requirements = pathlib.Path(sys.argv[1]), sys.argv[2:]
    stamp = folder / "requirements.stamp"
    if stamp.is_file() and stamp.read_text() == stamp_of(requirements):
        return
    shutil.rmtree(folder, ignore_errors=True)
    python = folder / "bin" / "python"
    try:
        import ensurepip  # noqa: F401

        venv.create(folder, with_pip=True, symlinks=True)
        pip, env = [python, "-m", "pip"], None
    except ImportError:
        venv.create(folder, with_pip=False, symlinks=True)
        pip, env = [python, "-m", "pip"], {**os.environ, "PYTHONPATH": str(pip_wheel(folder))}
    wanted = [word for path in requirements for word in ("-r", path)]
    subprocess.run(
        [*pip, "install", "--quiet", "--disable-pip-version-check", *wanted], check=True, env=env
    )
    # Written last: the file marks the environment as complete.
    stamp.write_text(stamp_of(requirements))


if __name__ == "__main__":
    main()
