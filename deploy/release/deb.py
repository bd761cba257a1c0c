"""Creates a Debian package, without Debian's tools."""

import email.utils
import hashlib
import lzma
import pathlib

from archives import File, ar, gz, tar

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCRIPTS = pathlib.Path(__file__).parent / "debian"
HOMEPAGE = "https://github.com/trioxide/trioxide"
MAINTAINER = "Trioxide maintainers <trioxide@users.noreply.github.com>"
COMPLETIONS = {
    "bash": "usr/share/bash-completion/completions/trioxide",
    "zsh": "usr/share/zsh/vendor-completions/_trioxide",
    "fish": "usr/share/fish/vendor_completions.d/trioxide.fish",
}
# Other users cannot read this directory, because its files can contain secrets. All other
# directories are readable by everyone.
FOLDER_MODES = {"etc/trioxide": 0o750}

CONTROL = """\
Package: trioxide
Version: {version}
Architecture: {architecture}
Maintainer: {maintainer}
Installed-Size: {kibibytes}
Depends: adduser, libc6 (>= {glibc}), libgcc-s1
Recommends: ca-certificates
Section: net
Priority: optional
Homepage: {homepage}
Description: S3-compatible object store
 Trioxide stores objects on one machine or on a highly available cluster.
 Every S3 client can use it. A successful response means that the data is
 synced to disk.
 .
 This package runs a server for this machine, as the service "trioxide".
"""

COPYRIGHT = """\
Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
Upstream-Name: Trioxide
Source: {homepage}

Files: *
Copyright: 2026 The Trioxide contributors
License: Apache-2.0
 On Debian systems, the text of the license is in
 /usr/share/common-licenses/Apache-2.0. The file sbom.cdx.json in this
 directory lists the libraries in the program.
"""

CHANGELOG = """\
trioxide ({version}) stable; urgency=medium

  * New release; see {homepage}/releases

 -- {maintainer}  {date}
"""


def package(program, release):
    """Returns the name and the content of the package."""
    # Debian sorts `~` first, so the release candidate `0.2.0~rc.1` precedes `0.2.0`.
    version = release.version.replace("-", "~")
    facts = {
        "version": version,
        "architecture": program.debian_architecture,
        "maintainer": MAINTAINER,
        "homepage": HOMEPAGE,
        "glibc": "{}.{}".format(*program.glibc),
        "date": email.utils.formatdate(release.time),
    }
    files = contents(program, release, facts)
    facts["kibibytes"] = sum(-(-len(file.content) // 1024) for file in files.values())
    control = {name: File.read(SCRIPTS / name, 0o755) for name in ("postinst", "prerm", "postrm")}
    control["control"] = File(CONTROL.format(**facts).encode())
    control["conffiles"] = File(
        "".join(f"/{path}\n" for path in files if path.startswith("etc/")).encode()
    )
    control["md5sums"] = File(
        "".join(
            f"{hashlib.md5(file.content).hexdigest()}  {path}\n"
            for path, file in files.items()
            if not path.startswith("etc/")
        ).encode()
    )
    return f"trioxide_{version}_{program.debian_architecture}.deb", ar(
        [
            ("debian-binary", b"2.0\n"),
            ("control.tar.xz", lzma.compress(tar(control, release.time, top="."))),
            (
                "data.tar.xz",
                lzma.compress(tar(files, release.time, top=".", folder_modes=FOLDER_MODES)),
            ),
        ],
        release.time,
    )


def contents(program, release, facts):
    """Returns the files that the package installs, by path."""
    docs = "usr/share/doc/trioxide"
    files = {
        "usr/bin/trioxide": File(program.content, 0o755),
        "etc/trioxide/trioxide.toml": File.read(ROOT / "deploy/trioxide.toml"),
        f"{docs}/copyright": File(COPYRIGHT.format(**facts).encode()),
        f"{docs}/changelog.gz": File(gz(CHANGELOG.format(**facts).encode())),
        f"{docs}/sbom.cdx.json": File(release.sbom),
    }
    for unit in (ROOT / "deploy/systemd").glob("*.service"):
        # /usr/local is for programs that the administrator has installed by hand.
        text = unit.read_text().replace("/usr/local/bin/", "/usr/bin/")
        files[f"usr/lib/systemd/system/{unit.name}"] = File(text.encode())
    files |= {COMPLETIONS[shell]: File(script) for shell, script in release.completions.items()}
    files |= {
        f"usr/share/man/man1/{page}.gz": File(gz(text)) for page, text in release.man_pages.items()
    }
    return dict(sorted(files.items()))
