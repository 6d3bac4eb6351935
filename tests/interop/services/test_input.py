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
import json, os, signal, socket, sys
from confluent_kafka import Consumer, Producer

has = sys.argv.__contains__
instance = os.environ["HIGHWATER_INSTANCE"]
kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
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
    """Returns options that select these faults without naming them, which would make them count."""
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
    # These instances fence each other so fast that a loop of crashes ends the run.
    assert "same group.instance.id" in gate(1, "--instances 2", "static-id")["runs"][0]["why"]


def test_instances_that_do_the_same_work_get_a_warning(gate: Gate) -> None:
    assert gate(0, "--faults second-instance", "own-transactions")["warnings"] == []
    assert "same-work" in [warning["name"] for warning in gate(0, "--faults second-instance", "own-group")["warnings"]]


def test_an_advisory_fails_only_as_a_kept_failure(gate: Gate, tmp_path: pathlib.Path) -> None:
    options = skip_all_but(gate, "tombstone", "second-instance") + " --fail-on-crash --junit junit.xml"
    habits = "parses-null shared-transactions"
    test = gate(0, options, habits)["test"]
    second, tombstone = test["advisories"]
    assert (test["status"], test["missing"], test["crashes"]) == ("pass", 0, [])
    assert "NoneType" in tombstone["reason"] and "transactional.id" in second["reason"]
    junit = (tmp_path / "junit.xml").read_text()
    assert "only with one instance" in junit and "not with tombstones" in junit and "<failure" not in junit

    accepted = tmp_path / "highwater-accepted.json"
    entries = [json.loads(entry) | {"reason": "By design."} for entry in second["entries"] + tombstone["entries"]]
    accepted.write_text(json.dumps(entries))
    assert gate(0, options, habits)["test"]["advisories"] == []

    accepted.unlink()
    [saved] = tmp_path.glob("billing-seed-*.json")
    (tmp_path / "highwater-failures").mkdir()
    saved.rename(tmp_path / "highwater-failures" / saved.name)
    assert gate(3, options, habits)["test"]["saved"][0]["same_failure"]


def test_a_state_may_hold_offsets(gate: Gate) -> None:
    options = skip_all_but(gate, "offset-gaps") + " --same-state"
    assert [advisory["fault"] for advisory in gate(0, options, "offsets")["test"]["advisories"]] == ["offset-gaps"]
    gate(3, options, "consecutive")
