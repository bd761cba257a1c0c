"""The audit log survives a full disk and a rotation, and unsigned requests cannot fill it quickly."""

import json
import os

from harness.server import wait_until
from harness.wire import Request, exchange


def ask_unsigned(server, key, agent="suite"):
    request = Request("GET", f"/bucket/{key}", headers=[("host", "h"), ("user-agent", agent)])
    assert exchange(server.endpoint, request).status == 404


def keys_in(audit):
    return (
        [json.loads(line)["key"] for line in audit.read_text().splitlines()]
        if audit.is_file()
        else []
    )


def problems(server):
    return json.loads(server.admin_command("status").stdout)["problems"]


def test_the_audit_log_continues_after_a_full_disk_and_a_rotation(new_server, tmp_path):
    audit, rotated = tmp_path / "audit.json", tmp_path / "audit.json.1"
    # Every write to this device fails with ENOSPC.
    os.symlink("/dev/full", audit)
    server = new_server(config=f'[log]\naudit = "{audit}"\n')
    server.start().wait_ready()
    ask_unsigned(server, "lost")
    wait_until(
        lambda: any("the audit log is incomplete" in why for why in problems(server)),
        20,
        "`status` reports the loss",
    )
    audit.unlink()
    ask_unsigned(server, "one")
    wait_until(lambda: "one" in keys_in(audit), 20, "the line after the outage")
    audit.rename(rotated)
    ask_unsigned(server, "two")
    wait_until(lambda: "two" in keys_in(audit), 20, "the line after the rotation")
    assert "two" not in keys_in(rotated)


def test_an_unsigned_request_writes_a_short_line(new_server, tmp_path):
    audit = tmp_path / "audit.json"
    server = new_server(config=f'[log]\naudit = "{audit}"\n')
    server.start().wait_ready()
    ask_unsigned(server, "k", agent='"' * 14_000)
    wait_until(lambda: keys_in(audit) == ["k"], 20, "the request's line")
    assert audit.stat().st_size < 1500, audit.read_text()
