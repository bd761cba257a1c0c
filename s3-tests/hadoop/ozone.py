"""The released clients of Apache Ozone."""

import dataclasses
import json
import os
import struct
import subprocess
import threading

from jars import JAVA, class_path, compiled

SERVICE = "cluster1"


def write_token(binary, keys, gateways, path):
    """Writes the token file for an access key, as users do. Returns its path."""
    words = [word for gateway in gateways for word in ("--om", gateway)]
    env = {**os.environ, "AWS_ACCESS_KEY_ID": keys[0], "AWS_SECRET_ACCESS_KEY": keys[1]}
    done = subprocess.run(
        [binary, "admin", "ozone-token", *words, "--output", path],
        env=env,
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.returncode == 0, done.stderr
    return path


def settings(gateways, service=SERVICE):
    """Returns the settings that Ozone's clients need to find these gateways."""
    nodes = {f"om{number}": gateway for number, gateway in enumerate(gateways, 1)}
    return {
        "ozone.om.service.ids": service,
        f"ozone.om.nodes.{service}": ",".join(nodes),
        **{f"ozone.om.address.{service}.{node}": gateway for node, gateway in nodes.items()},
    }


def properties(settings):
    """Formats settings as the contents of a Hadoop configuration file."""
    return "".join(
        f"<property><name>{name}</name><value>{value}</value></property>\n"
        for name, value in settings.items()
    )


@dataclasses.dataclass
class Done:
    """A finished command."""

    code: int
    output: str
    errors: str

    @property
    def lines(self):
        return self.output.splitlines()

    @property
    def json(self):
        return json.loads(self.output)


class Driver:
    """A Java process that runs the commands of one client release, or of `ozone sh`, one at a time.

    `name` is the entry in `jars.toml` that lists its jars.
    """

    def __init__(self, name, log, java=JAVA):
        shell = str(compiled("Shell.java", class_path("1.4.1")))
        driver = str(compiled("Driver.java", os.pathsep.join([shell, class_path("2.2.0", "sh")])))
        self.class_path = os.pathsep.join([driver, shell, class_path(name)])
        self.log, self.java = log, java
        self.process = None

    def run(self, user, token, program, *words, timeout=100):
        """Runs a command as a user, with the tokens from a file. After the timeout, the process is
        killed, and the next command starts a new one."""
        if self.process is None or self.process.poll() is not None:
            with open(self.log, "ab") as log:
                self.process = subprocess.Popen(
                    [*self.java, "-cp", self.class_path, "Driver"],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=log,
                )
        process = self.process
        texts = [str(word).encode() for word in (user, token or "", program, *words)]
        limit = threading.Timer(timeout, process.kill)
        limit.start()
        try:
            process.stdin.write(
                struct.pack(">I", len(texts))
                + b"".join(struct.pack(">I", len(text)) + text for text in texts)
            )
            process.stdin.flush()
            code = self._number()
            return Done(
                code, *(self._read(self._number()).decode(errors="replace") for _ in range(2))
            )
        except (BrokenPipeError, EOFError):
            process.wait(30)
            raise AssertionError(
                f"Java ended during `{program} {' '.join(map(str, words))}`, or after {timeout} s; see {self.log}"
            ) from None
        finally:
            limit.cancel()

    def _read(self, length):
        data = self.process.stdout.read(length)
        if len(data) < length:
            raise EOFError
        return data

    def _number(self):
        return struct.unpack(">I", self._read(4))[0]

    def stop(self):
        if self.process is not None:
            self.process.stdin.close()
            self.process.wait(30)


class Client:
    """A user's client: the release, the settings, and the user's name and token file.

    `driver` is a function that returns the driver with a given name.
    """

    def __init__(self, driver, settings, release="2.2.0", user="hadoop", token=None):
        self.driver, self.settings, self.release, self.user, self.token = (
            driver,
            settings,
            release,
            user,
            token,
        )

    def hdfs(self, *words, code=0, **more):
        """Runs `hdfs dfs`. Fails if the exit code is not `code`."""
        return self._check(code, "fs", words, more)

    def sh(self, *words, code=0, **more):
        """Runs `ozone sh`, or for older releases the same commands in `Shell.java`. Fails if the exit
        code is not `code`."""
        return self._check(code, "sh" if self.release == "2.2.0" else "old-sh", words, more)

    def message(self, request):
        """Sends a request to the OM and returns the response, both in protobuf's text format."""
        return self._check(0, "message", [request], {}).output

    def _check(self, code, program, words, more):
        done = self.run(program, *words, **more)
        assert done.code == code, (
            f"{program} {' '.join(map(str, words))}: exit code {done.code}\n{done.output}\n{done.errors}"
        )
        return done

    def run(self, program, *words, timeout=100, settings=None):
        """Runs a command with additional settings, and returns the result without checking the exit
        code.
        """
        settings = self.settings | (settings or {})
        options = [word for name, value in settings.items() for word in ("-D", f"{name}={value}")]
        driver = self.driver("sh" if program == "sh" else self.release)
        return driver.run(self.user, self.token, program, *options, *words, timeout=timeout)
