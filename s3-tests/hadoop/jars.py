"""Fetches the released clients of Apache Ozone from Maven Central, once for each release.

Run this file to fetch everything in advance. The clients are stored in `SUITE_JARS`, by default
`~/.cache/trioxide-tests/hadoop`.
"""

import contextlib
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import tomllib
from xml.sax.saxutils import escape

HERE = pathlib.Path(__file__).resolve().parent
FOLDER = pathlib.Path(
    os.environ.get("SUITE_JARS")
    or pathlib.Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache").expanduser()
    / "trioxide-tests"
    / "hadoop"
).absolute()
LISTS = tomllib.loads((HERE / "jars.toml").read_text())
OPTIMIZING_JAVA = [
    "java",
    "-Xmx768m",
    "-XX:+UseSerialGC",
    "-Djava.net.preferIPv4Stack=true",
    "-Duser.timezone=UTC",
    # Client release 1.4.1 uses these packages, which Java 17 hides by default.
    "--add-opens=java.base/java.nio=ALL-UNNAMED",
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
]
# Short commands end before the optimizing compiler pays off.
JAVA = [*OPTIMIZING_JAVA, "-XX:TieredStopAtLevel=1"]

# Newer releases of this plugin also read the POMs of all parents of a jar. Some of Ozone's parents
# are missing from Maven Central.
PLUGIN = "2.8"
PROJECT = """<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>trioxide</groupId> <artifactId>jars</artifactId> <version>1</version> <packaging>pom</packaging>
  <build><plugins><plugin>
    <groupId>org.apache.maven.plugins</groupId> <artifactId>maven-dependency-plugin</artifactId> <version>{plugin}</version>
    <configuration>
      <outputDirectory>{folder}</outputDirectory>
      <artifactItems>{items}</artifactItems>
    </configuration>
  </plugin></plugins></build>
</project>
"""


@contextlib.contextmanager
def locked(name):
    """Keeps other processes from filling the cached directory `name` at the same time."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    with open(FOLDER / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def kept(name, content, make):
    """Returns the cached directory `name` for this content. If it is missing, calls `make` to fill
    a new one."""
    folder = FOLDER / f"{name}-{hashlib.sha256(content.encode()).hexdigest()[:12]}"
    with locked(name):
        if not folder.is_dir():
            partial = folder.with_suffix(".partial")
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir(parents=True)
            make(partial)
            partial.rename(folder)
    return folder


def jars(name):
    """Returns the directory that contains the jars of the list `name` in `jars.toml`."""

    def fetch(folder):
        print(f"fetching the jars of {name} from Maven Central", file=sys.stderr)
        with tempfile.TemporaryDirectory() as project:
            path = pathlib.Path(project) / "pom.xml"
            items = "".join(map(item, LISTS[name]))
            path.write_text(PROJECT.format(plugin=PLUGIN, folder=escape(str(folder)), items=items))
            done = subprocess.run(
                ["mvn", "--batch-mode", "--file", path, "dependency:copy"],
                capture_output=True,
                text=True,
            )
            if done.returncode != 0:
                raise SystemExit(
                    f"cannot fetch the jars of {name}:\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
                )

    return kept(name, "\n".join(LISTS[name]), fetch)


def item(coordinates):
    names = zip(("groupId", "artifactId", "version", "classifier"), coordinates.split(":"))
    return (
        "<artifactItem>"
        + "".join(f"<{name}>{value}</{name}>" for name, value in names)
        + "</artifactItem>"
    )


def class_path(*names):
    return os.pathsep.join(f"{jars(name)}/*" for name in names)


def compiled(source, libraries):
    """Compiles a Java source file in this directory if it has changed, and returns the directory
    with the classes."""
    path = HERE / source

    def compile(folder):
        subprocess.run(
            ["javac", "-nowarn", "-proc:none", "-d", folder, "-cp", libraries, path], check=True
        )

    return kept(path.stem, path.read_text() + libraries, compile)


if __name__ == "__main__":
    for name in LISTS:
        jars(name)
    print(f"all jars are in {FOLDER}")
