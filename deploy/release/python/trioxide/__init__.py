"""Starts Trioxide, a real S3-compatible object store, for tests and scripts.

    from trioxide import Server

    with Server() as server:
        server.s3.create_bucket(Bucket="photos")

With pytest, use the `trioxide` fixture instead.
"""

import functools
import json
import os
import pathlib
import secrets
import shutil
import subprocess
import sysconfig
import tempfile
import time

__all__ = ["Server", "ServerError", "find_binary"]

REGION = "us-east-1"
START_TIMEOUT = 60
STOP_TIMEOUT = 60


class ServerError(RuntimeError):
    """The server did not start. The message contains the end of its log."""


def find_binary():
    """Returns the path of this package's `trioxide` binary."""
    for folder in (sysconfig.get_path("scripts"), sysconfig.get_path("scripts", "posix_user")):
        path = pathlib.Path(folder) / "trioxide"
        if path.is_file():
            return path
    raise FileNotFoundError("the program trioxide is missing; install the package trioxide again")


class Server:
    """A server on free ports of this machine.

    `data` is the directory for its data. Without one, the server uses a temporary directory, which
    is deleted at the end. `settings` are environment variables, such as `{"TRIOXIDE_BUCKETS":
    "photos"}`.
    """

    def __init__(self, data=None, settings=None):
        self.access_key = "TEST" + secrets.token_hex(8).upper()
        self.secret_key = secrets.token_hex(20)
        self.region = REGION
        self.endpoint = None
        self._data = data
        self._settings = dict(settings or {})
        self._folder = None
        self._process = None

    def start(self):
        """Starts the server and waits until it is ready."""
        self._folder = pathlib.Path(tempfile.mkdtemp(prefix="trioxide-"))
        # Settings of the caller's own server must not affect this one.
        env = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("TRIOXIDE_", "MINIO_"))
        }
        # The console has a fixed port, which the caller's own server may use.
        env["TRIOXIDE_CONSOLE_ADDR"] = "off"
        env.update(self._settings)
        env.update(
            TRIOXIDE_ROOT_ACCESS_KEY=self.access_key,
            TRIOXIDE_ROOT_SECRET_KEY=self.secret_key,
            TRIOXIDE_GATEWAY_REGION=self.region,
            TRIOXIDE_LOG_FORMAT="json",
            TRIOXIDE_LOG_LEVEL="info,openraft=warn",
        )
        command = [
            find_binary(),
            "server",
            "--data",
            self._data or self._folder / "data",
            "--s3-addr",
            "127.0.0.1:0",
            "--admin-addr",
            "127.0.0.1:0",
        ]
        with self.log.open("wb") as log:
            self._process = subprocess.Popen(
                command, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        try:
            self.endpoint = f"http://{self._wait_for_address()}"
        except BaseException:
            self.stop()
            raise
        return self

    @property
    def log(self):
        """Path of the log, which contains a JSON object for each event and for each request."""
        return self._folder / "trioxide.log"

    def _wait_for_address(self):
        """Returns the address of the S3 port. The log contains it once the server is ready."""
        deadline = time.monotonic() + START_TIMEOUT
        while True:
            exit_code = self._process.poll()
            text = self.log.read_text(errors="replace")
            for line in text.splitlines():
                if '"serving"' in line and line.endswith("}"):
                    return json.loads(line)["fields"]["s3"]
            if exit_code is not None or time.monotonic() > deadline:
                problem = "is not ready" if exit_code is None else f"exited with code {exit_code}"
                raise ServerError(f"the server {problem}\n" + "\n".join(text.splitlines()[-15:]))
            time.sleep(0.02)

    def stop(self):
        """Stops the server. Deletes its data if the directory is a temporary one."""
        if self._process is not None:
            self._process.terminate()
            try:
                self._process.wait(STOP_TIMEOUT)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()
            self._process = None
        if self._folder is not None:
            shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()

    def client(self, service="s3", **options):
        """Returns a boto3 client with the administrator's keys for `s3`, `iam` or `sts`."""
        try:
            import boto3
        except ImportError as error:
            raise ImportError("clients need boto3: pip install boto3") from error
        # Use a separate session, so that the caller's `boto3.setup_default_session` has no effect.
        return boto3.session.Session().client(
            service,
            **{
                "endpoint_url": self.endpoint,
                "region_name": self.region,
                "aws_access_key_id": self.access_key,
                "aws_secret_access_key": self.secret_key,
                **options,
            },
        )

    @functools.cached_property
    def s3(self):
        """A boto3 client for S3."""
        return self.client("s3")

    @property
    def environment(self):
        """Environment variables that make the AWS CLI and all AWS SDKs use this server."""
        return {
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_DEFAULT_REGION": self.region,
            "AWS_REGION": self.region,
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
        }
