"""Short versions of drills, and tests of the tools that check and report their results.

`test_cluster.py` and `test_durability.py` run the drills that kill processes or cut the power.
"""

import shutil
import subprocess
import sys

import pytest

from conftest import keys_of, new_name
from drills import ROOT, corruption, decommission, faults, partition, report, upgrade
from drills.results import Results
from harness import virtual_disk
from harness.registers import MAX_OPERATIONS, body
from harness.server import ALICE, binary, wait_until
from harness.workload import Violation


@pytest.mark.cluster
@pytest.mark.timeout(900)
@pytest.mark.xdist_group("cluster")
def test_a_cluster_under_load_survives_clock_jumps_failed_syncs_and_flipped_bits(tmp_path, record):
    some = [
        "clock of the OM leader jumps ahead",
        "failed sync in the OM leader's log",
        "failed sync of a container file",
        "flipped bits in two replicas",
    ]
    faults.run(tmp_path, binary(), record, "faults", some, away=0)


@pytest.mark.cluster
@pytest.mark.timeout(900)
@pytest.mark.xdist_group("cluster")
def test_a_cluster_under_load_survives_full_disks(tmp_path, record):
    if not virtual_disk.is_available():
        pytest.skip("cannot mount a virtual disk on this machine")
    some = ["full disks of all datanodes (from when they have space)"]
    faults.run(tmp_path, binary(), record, "faults", some, away=0)


@pytest.mark.cluster
@pytest.mark.timeout(900)
@pytest.mark.xdist_group("cluster")
def test_a_cluster_under_load_survives_network_partitions(tmp_path):
    if not partition.is_available():
        pytest.skip("cannot create network namespaces on this machine")
    # The drill moves its own process to another network. `make drill-partition` checks the real
    # limit, on an idle machine.
    command = [sys.executable, *"-m drills.partition --rounds 1 --away 1 --resume 60".split()]
    command += ["--writes", "20", "--bin", binary(), "--output", tmp_path]
    with subprocess.Popen(command, cwd=ROOT / "s3-tests") as drill:
        try:
            assert drill.wait() == 0
        finally:
            drill.terminate()


@pytest.mark.cluster
@pytest.mark.timeout(900)
@pytest.mark.xdist_group("cluster")
def test_members_with_damaged_logs_and_tables_exit_and_join_again(tmp_path, record):
    with corruption.started(tmp_path, binary(), record) as drill:
        corruption.damage_members(drill, 2)


@pytest.mark.cluster
@pytest.mark.timeout(900)
@pytest.mark.xdist_group("cluster")
def test_a_rolling_restart_fails_no_request_and_survives_an_interruption(tmp_path, record):
    upgrade.run(tmp_path, binary(), binary(), record, interrupts=["om"], clients=2)


@pytest.mark.cluster
@pytest.mark.timeout(900)
@pytest.mark.xdist_group("cluster")
def test_a_datanode_is_decommissioned_without_losing_a_copy(tmp_path, record):
    decommission.run(tmp_path, binary(), record, clients=2)


def wait_for_operations(registers, count):
    wait_until(lambda: registers.acknowledged() >= count, 60, f"{count} operations on registers")


def test_a_register_that_returns_to_an_old_value_is_noticed(server, s3, record):
    with pytest.raises(Violation, match="key 1000000 is not linearizable"):
        with record.registers([server.endpoint], keys_of(ALICE), new_name()) as registers:
            wait_for_operations(registers, 100)
            registers.write(1_000_000, 1)
            registers.write(1_000_000, 2)
            s3.put_object(Bucket=registers.bucket, Key="1000000", Body=body(1))


def test_a_history_has_all_kinds_of_operations_and_moves_on_to_new_keys(server, record):
    kinds = {("read", "ok"), ("write", "ok"), ("cas", "ok"), ("cas", "fail")}
    with record.registers([server.endpoint], keys_of(ALICE), new_name()) as registers:
        for _ in range(MAX_OPERATIONS):
            registers.read(0)
        wait_for_operations(registers, MAX_OPERATIONS + 150)
    assert {(one.function, one.outcome) for one in registers.operations} == kinds
    # Requests that were already running, and the last read, still use the old key.
    assert sum(one.key == 0 for one in registers.operations[MAX_OPERATIONS + 100 :]) < 10


# Stands in for the simulation. Seed 3 of the scenario `raft` fails.
FAKE_SIM = """#!/bin/sh
echo "$3 $5" >> "$0.calls"
: > "$7"
test "$3 $5" = "raft 3" && echo "VIOLATION a stale read" && exit 1
echo "seed=$5 violations=0 operations=10 simulated=30.0s trace=00 Kill=2"
"""


def test_prove_resumes_and_lists_failed_seeds(tmp_path):
    sim, page = tmp_path / "trioxide-sim", tmp_path / "report.md"
    sim.write_text(FAKE_SIM)
    sim.chmod(0o755)
    (tmp_path / "trioxide").touch()

    def prove(options):
        command = [sys.executable, *f"-m drills.prove --parts seeds {options}".split()]
        command += ["--bin", tmp_path / "trioxide", "--results", tmp_path, "--report", page]
        return subprocess.run(command, cwd=ROOT / "s3-tests").returncode

    assert prove("--seeds 5 --minutes 0") == 0
    assert "| raft | 0 | 0 | 0 |" in page.read_text()
    assert prove("--seeds cluster=1 raft=4") == 1
    (results,) = tmp_path.glob("trioxide-sim-*/results.jsonl")
    results.write_text(results.read_text() + '{"name": "raft 5", "pas')
    assert prove("--seeds 2 raft=120") == 1
    assert len((tmp_path / "trioxide-sim.calls").read_text().splitlines()) == 122
    assert len(list(results.parent.glob("*.edn"))) == 102
    text = page.read_text()
    assert "| cluster | 2 | 0 | 0 | 20 | 60 |" in text and "| raft | 120 | 1 | 0 | 1190 |" in text
    assert "`trioxide-sim one --scenario raft --seed 3` at" in text

    # A failure of an earlier build stays open until a finding explains it.
    sim.write_text(FAKE_SIM + "# another build\n")
    results.with_name("commit").write_text("abc123")
    assert prove("--seeds 1") == 0
    assert "--seed 3` at `abc123`: FAILED" in page.read_text()
    finding = {"commit": "abc123", "command": "one --scenario raft --seed 3"}
    text = "\n".join(report.simulations(Results(tmp_path, sim), [finding]))
    assert "| `abc123` | raft | 120 | 1 | 1 |" in text and "FAILED" not in text

    # The report keeps the seeds of a build whose results are gone, and also its failures.
    shutil.rmtree(results.parent)
    assert prove("--seeds 1") == 0
    assert "| `abc123` | raft | 120 | 1 | 0 |" in page.read_text()
    assert "failed raft seeds at `abc123`" in page.read_text()


def test_the_report_has_the_commands_that_repeat_a_finding(tmp_path):
    path = tmp_path / "findings.toml"
    path.write_text(
        '[[finding]]\ncommit = "abc123"\nprofile = "sim"\ncommand = "one --seed 7"\n'
        'violation = "A stale read."\ncause = "A lease."\nfix = "No lease."\n'
    )
    commands = report.findings(report.read_findings(path))[-1]
    assert "git worktree add --detach ../trioxide-finding-1 abc123\n" in commands
    assert "cargo run --profile sim -p sim -- one --seed 7" in commands
    # The real file must have all fields, too.
    report.findings(report.read_findings(report.FINDINGS))
