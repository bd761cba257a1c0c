"""Runs podman with its own storage and networks, so that the tests neither see nor change other
images and containers of this machine."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import time

from harness.server import http_get, wait_until

# These settings also work inside a container, and without systemd.
SETTINGS = """
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
{runtime}
[network]
network_config_dir = "{folder}/networks"
"""
STORAGE = """
[storage]
driver = "{driver}"
graphroot = "{folder}/storage"
runroot = "{folder}/run"
"""


class Podman:
    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        (self.folder / "networks").mkdir(parents=True)
        settings, storage = self.folder / "containers.conf", self.folder / "storage.conf"
        runtime = 'runtime = "runc"' if shutil.which("runc") else ""
        settings.write_text(SETTINGS.format(folder=self.folder, runtime=runtime))
        # `vfs` works on every file system, but copies the whole image for each container.
        storage.write_text(
            STORAGE.format(folder=self.folder, driver=os.environ.get("STORAGE_DRIVER", "vfs"))
        )
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("TRIOXIDE_", "MINIO_"))
        }
        # podman-compose is installed next to the Python that runs the tests.
        programs = f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}"
        self.env = inherited | {
            "CONTAINERS_CONF": str(settings),
            "CONTAINERS_STORAGE_CONF": str(storage),
            "PATH": programs,
        }

    def run(self, *words, program="podman", check=True, timeout=100, **env):
        """Runs a command and returns the finished process."""
        done = subprocess.run(
            [program, *map(str, words)],
            env=self.env | env,
            capture_output=True,
            text=True,
            timeout=timeout,
        )
        assert not check or done.returncode == 0, (
            f"{program} {' '.join(map(str, words))}\n{done.stdout}{done.stderr}"
        )
        return done

    def inspect(self, kind, name):
        return json.loads(self.run(kind, "inspect", name).stdout)[0]

    def remove_all(self):
        self.run("rm", "--all", "--force", "--volumes", "--time", "0")
        self.run("rmi", "--all", "--force")
        # The `overlay` driver leaves this mount behind.
        subprocess.run(["umount", self.folder / "storage/overlay"], capture_output=True)
        shutil.rmtree(self.folder, ignore_errors=True)


class Container:
    """A container of the image under test, configured only through `variables`."""

    def __init__(self, podman, image, port, variables, options=(), command=(), s3_port=9878):
        self.podman = podman
        self.endpoint = f"http://127.0.0.1:{port}"
        self.started = time.monotonic()
        named = [word for name, value in variables.items() for word in ("--env", f"{name}={value}")]
        done = podman.run(
            "run",
            "--detach",
            "--publish",
            f"127.0.0.1:{port}:{s3_port}",
            *named,
            *options,
            image,
            *command,
        )
        self.id = done.stdout.split()[-1]

    def wait_ready(self):
        def is_ready():
            assert self.state()["Running"], self.log()
            return http_get(self.endpoint + "/health/ready")[0] == 200

        wait_until(is_ready, 60, "the container is ready")

    def wait_exited(self):
        """Waits until the server has exited, and returns its exit code."""
        wait_until(lambda: not self.state()["Running"], 60, "the container exits")
        return self.state()["ExitCode"]

    def state(self):
        return self.podman.inspect("container", self.id)["State"]

    def log(self):
        done = self.podman.run("logs", self.id)
        return done.stdout + done.stderr
