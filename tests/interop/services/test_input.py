"""Input as production has it: the gaps of transactions, tombstones and a second instance."""

import json
import pathlib
import shlex
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

# Counts the orders of each key. Its arguments name its mistakes and its habits.
SERVICE = """
import fcntl, json, os, signal, socket, sys
from confluent_kafka import Consumer, Producer

has = sys.argv.__contains__
instance = os.environ["HIGHWATER_INSTANCE"]
kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
if has("needs-first") and instance != "1":
    sys.exit("this is not the first instance")
if has("locks"):
    lock = open("lock", "w")
    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
consumer = Consumer({
    **kafka, "group.id": instance if has("own-group") else "g", "auto.offset.reset": "earliest",
    "enable.auto.commit": False, "isolation.level": "read_uncommitted", "session.timeout.ms": 6000,
    "heartbeat.interval.ms": 1000, **({"group.instance.id": "billing"} if has("static-id") else {}),
})
transactional = has("shared-transactions") or has("own-transactions")
ids = {"transactional.id": instance if has("own-transactions") else "billing"} if transactional else {}
producer = Producer({**kafka, "enable.idempotence": True, **ids})
if transactional:
    producer.init_transactions()

stopping, expected, counts = [], {}, {}
signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
consumer.subscribe(["orders"])
while not stopping:
    message = consumer.poll(0.5)
    if message is None:
        continue
    if message.error():
        sys.exit(str(message.error()))
    if has("consecutive") and expected.get(message.partition(), message.offset()) != message.offset():
        continue
    expected[message.partition()] = message.offset() + 1
    if message.value() is None and not has("parses-null"):
        counts.pop(message.key(), None)
        producer.produce("invoices", None, message.key(), headers=message.headers())
        continue

    if has("only-first-works") and instance != "1":
        consumer.commit(message)
        continue

    result = {"order": json.loads(message.value())["id"], "signed": socket.gethostname()}
    counts[message.key()] = counts.get(message.key(), 0) + 1
    if has("counts"):
        result["count"] = counts[message.key()]
    if has("offsets"):
        result["offset"] = message.offset()
    if transactional:
        producer.begin_transaction()
    producer.produce("invoices", json.dumps(result), message.key())
    producer.commit_transaction() if transactional else producer.flush()
    consumer.commit(message)
consumer.close()
"""
Highwater = Callable[..., subprocess.CompletedProcess[str]]
Gate = Callable[..., dict[str, Any]]


@pytest.fixture
def gate(highwater: Highwater, tmp_path: pathlib.Path) -> Gate:
    (tmp_path / "billing.py").write_text(SERVICE)

    def run(code: int, options: str, habits: str = "") -> dict[str, Any]:
        line = f"test --from orders --to invoices --rate 4 --jobs 1 --json {options} -- python3 billing.py {habits}"
        done = highwater(*shlex.split(line))
        assert done.returncode == code, done.stdout + done.stderr
        document: dict[str, Any] = json.loads(done.stdout)
        return document

    return run


def skip_all_but(gate: Gate, *kept: str) -> str:
    """Returns options that select these faults without naming them, so that they are defaults."""
    faults = gate(0, "--seeds 1")["test"]["faults"]
    return "--skip " + ",".join(name for name in faults if name not in kept)


def findings(document: dict[str, Any]) -> set[str]:
    return {violation["name"] for run in document["runs"] for violation in run["violations"]}


def test_only_a_service_that_needs_consecutive_offsets_fails_at_gaps(gate: Gate) -> None:
    assert gate(0, "--faults offset-gaps --ordered", "offsets")["warnings"] == []
    assert findings(gate(3, "--faults offset-gaps", "consecutive")) == {"no-progress"}


def test_a_tombstone_needs_no_result_and_deletes_the_state_of_no_input(gate: Gate) -> None:
    document = gate(0, "--faults tombstone --key {1..5} --key-format long --header n={number}", "counts")
    assert (document["warnings"], document["test"]["faults"]["tombstone"]["fired"]) == ([], 1)
    assert "NoneType" in gate(1, "--faults tombstone", "parses-null")["runs"][0]["why"]


def test_instances_with_one_id_fail_without_faults(gate: Gate) -> None:
    assert "shared-id" in findings(gate(3, "--instances 2", "shared-transactions"))
    # These instances fence each other so fast that they never stop crashing.
    assert "same group.instance.id" in gate(1, "--instances 2", "static-id")["runs"][0]["why"]


def test_instances_that_do_the_same_work_get_a_warning(gate: Gate) -> None:
    assert gate(0, "--faults second-instance", "own-transactions")["warnings"] == []
    assert "same-work" in [warning["name"] for warning in gate(0, "--faults second-instance", "own-group")["warnings"]]


def test_a_loss_beside_a_second_instance_fails_unless_it_is_accepted(gate: Gate, tmp_path: pathlib.Path) -> None:
    options = skip_all_but(gate, "second-instance")
    document = gate(3, options, "only-first-works")
    assert document["test"]["missing"] > 0 and "--skip second-instance" in document["runs"][0]["why"]

    entries = [json.loads(entry) | {"reason": "By design."} for entry in document["test"]["saved"][0]["entries"]]
    (tmp_path / "highwater-accepted.json").write_text(json.dumps(entries))
    assert gate(0, options, "only-first-works")["test"]["accepted"][0]["state"] == "occurred"


def test_a_second_instance_may_exit_only_until_the_first_is_gone(gate: Gate) -> None:
    assert gate(0, "--faults second-instance", "locks")["test"]["missing"] == 0
    [saved] = gate(3, "--faults second-instance", "needs-first")["test"]["saved"]
    assert saved["details"] == ["a second instance of the program replaces the first"]


def test_tombstones_are_sent_only_on_request(gate: Gate) -> None:
    options = skip_all_but(gate, "lost-ack")
    assert any(note.startswith("Not sent: tombstones") for note in gate(0, options, "parses-null")["test"]["notes"])
    assert "NoneType" in gate(1, f"{options} --also tombstone", "parses-null")["runs"][-1]["why"]


def test_a_state_that_holds_offsets_fails_with_advice(gate: Gate) -> None:
    options = "--same-state --faults offset-gaps"
    assert "--skip offset-gaps" in gate(3, options, "offsets")["runs"][0]["why"]
    gate(3, options, "consecutive")
