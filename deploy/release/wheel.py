"""Creates a Python wheel with the binary. Installers put the binary into the environment's `bin`
directory, next to `python`."""

import base64
import hashlib
import pathlib

from archives import File, zip_archive

ROOT = pathlib.Path(__file__).resolve().parents[2]
PACKAGE = pathlib.Path(__file__).parent / "python"

METADATA = """\
Metadata-Version: 2.4
Name: trioxide
Version: {version}
Summary: S3-compatible object store, with a pytest fixture
Keywords: s3,boto3,object-store,testing,pytest
License-Expression: Apache-2.0
License-File: LICENSE
Requires-Python: >=3.9
Project-URL: Source, https://github.com/trioxide/trioxide
Classifier: Framework :: Pytest
Classifier: Operating System :: POSIX :: Linux
Classifier: Programming Language :: Python :: 3
Classifier: Topic :: Software Development :: Testing
Description-Content-Type: text/markdown

{description}"""

WHEEL = """\
Wheel-Version: 1.0
Generator: trioxide
Root-Is-Purelib: false
Tag: {tag}
"""

ENTRY_POINTS = """\
[pytest11]
trioxide = trioxide.pytest_plugin
"""


def package(program, release):
    """Returns the name and the content of the wheel."""
    # Python writes a release candidate as `0.2.0rc1`.
    version = release.version.replace("-rc.", "rc")
    tag = "py3-none-manylinux_{}_{}_{}".format(*program.glibc, program.architecture)
    info = f"trioxide-{version}.dist-info"
    files = {
        str(path.relative_to(PACKAGE)): File.read(path)
        for path in sorted(PACKAGE.glob("trioxide/*"))
        if path.is_file()
    }
    files[f"trioxide-{version}.data/scripts/trioxide"] = File(program.content, 0o755)
    description = (PACKAGE / "README.md").read_text()
    files |= {
        f"{info}/METADATA": File(
            METADATA.format(version=version, description=description).encode()
        ),
        f"{info}/WHEEL": File(WHEEL.format(tag=tag).encode()),
        f"{info}/entry_points.txt": File(ENTRY_POINTS.encode()),
        f"{info}/licenses/LICENSE": File.read(ROOT / "LICENSE"),
        f"{info}/sboms/trioxide.cdx.json": File(release.sbom),
    }
    files[f"{info}/RECORD"] = File(record(files, f"{info}/RECORD").encode())
    return f"trioxide-{version}-{tag}.whl", zip_archive(files, release.time)


def record(files, own_path):
    """Returns the list of all files with their hashes. The list's own entry has no hash."""
    lines = []
    for path, file in files.items():
        digest = (
            base64.urlsafe_b64encode(hashlib.sha256(file.content).digest()).rstrip(b"=").decode()
        )
        lines.append(f"{path},sha256={digest},{len(file.content)}\n")
    return "".join(lines) + f"{own_path},,\n"
