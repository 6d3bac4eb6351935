"""The rate and the waits that the reference run chooses, and state that runs share."""

import json
import pathlib
import shlex
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

SERVICE = """
import os, sqlite3, time
from confluent_kafka import Consumer, Producer

{start}
kafka = {{"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}}
producer = Producer({{**kafka, "enable.idempotence": True}})
consumer = Consumer({{**kafka, "group.id": "g", "auto.offset.reset": "earliest", "enable.auto.offset.store": False}})

held = []
flushed = time.monotonic()
consumer.subscribe(["orders"], on_revoke=lambda *_: held.clear())
while True:
    for message in consumer.consume({batch}, 1):
        if message.error():
            os._exit(1)
        {work}
        held.append(message)

    age = time.monotonic() - flushed
    if {is_due}:
        for message in held:
            producer.produce("invoices", message.value(), on_delivery=lambda error, _: error and os._exit(1))
        producer.flush()
        for message in held:
            consumer.store_offsets(message)
        held.clear()
        flushed = time.monotonic()
"""
ORDINARY = {"start": "", "batch": "1", "work": "", "is_due": "True"}
LOGS = """
os.path.exists("audit.txt")
for name, mode in [("audit.txt", "a"), ("trace.txt", "a+"), ("config.txt", "w"), ("scratch", "w")]:
    with open(name, mode) as file:
        file.write("started")
open("config.txt").read()
open("scratch").read()
os.remove("scratch")
"""
Highwater = Callable[..., subprocess.CompletedProcess[str]]
Gate = Callable[..., tuple[dict[str, Any], str]]


@pytest.fixture
def gate(highwater: Highwater, tmp_path: pathlib.Path) -> Gate:
    """Tests a variant of the service. Returns the key `test` of the JSON document, and the whole output."""

    def run(options: str = "", **parts: str) -> tuple[dict[str, Any], str]:
        (tmp_path / "billing.py").write_text(SERVICE.format(**{**ORDINARY, **parts}))
        command = f"test --from orders --to invoices --jobs 1 --json --faults lost-ack {options} -- python3 billing.py"
        done = highwater(*shlex.split(command))
        assert done.stdout, done.stderr
        return json.loads(done.stdout)["test"], done.stdout

    return run


@pytest.mark.parametrize(
    ("parts", "rate", "within"),
    [
        pytest.param({"work": "time.sleep(0.25)"}, 2, 60, id="slow"),
        pytest.param({"work": "time.sleep(10)"}, 0.05, 60, id="very-slow"),
        pytest.param({"work": "time.sleep(2)", "batch": "100"}, 0.2, 480, id="slow-batches"),
        pytest.param({"is_due": "age > 300"}, 0.5, 480, id="window"),
        pytest.param({"is_due": "len(held) >= 97 or age > 130"}, 1, 240, id="count-or-time"),
        pytest.param({"start": "time.sleep(60)"}, 20, 180, id="slow-start"),
    ],
)
def test_an_unusual_service_needs_no_option(gate: Gate, parts: dict[str, str], rate: float, within: int) -> None:
    test, output = gate(**parts)

    assert (test["status"], test["rate"], test["within_seconds"]) == ("pass", rate, within), output
    assert test["faults"]["lost-ack"]["fired"] > 0


def test_a_given_wait_is_kept(gate: Gate) -> None:
    test, output = gate("--within 10s", is_due="age > 120")

    assert (test["status"], test["within_seconds"]) == ("fail", 10), output
    assert "more than 10 s for a result, raise --within" in output


def test_a_buffer_without_a_timer_fails(gate: Gate) -> None:
    test, output = gate(is_due="len(held) >= 97")

    assert (test["status"], test["rate"], test["within_seconds"]) == ("fail", 20, 60), output
    assert "A wait of 6 minutes did not help" in output


def test_an_ordinary_service_with_logs_gets_the_defaults_and_no_note(gate: Gate) -> None:
    test, output = gate(start=LOGS)

    assert (test["status"], test["rate"], test["within_seconds"]) == ("pass", 20, 60), output
    assert "All runs share" not in output


@pytest.mark.parametrize(("folder", "status"), [(".", "fail"), ("$HIGHWATER_DIR", "pass")])
def test_shared_state_is_named(gate: Gate, folder: str, status: str) -> None:
    start = """
db = sqlite3.connect(os.environ["STATE_DIR"] + "/seen.db", isolation_level=None)
db.execute("create table if not exists seen (value primary key)")
"""
    work = 'if not db.execute("insert or ignore into seen values (?)", [message.value()]).rowcount: continue'
    test, output = gate(f"--rate 2 --within 5s --env STATE_DIR={folder}", start=start, work=work)

    assert test["status"] == status, output
    assert any("All runs share ./seen.db: billing read" in note for note in test["notes"]) == (folder == "."), output
