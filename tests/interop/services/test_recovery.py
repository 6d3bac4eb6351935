"""A program has one deadline to recover, however often it exits. What it gives up for good is a finding."""

import json
import pathlib
import shlex
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

SERVICE = """
import os, pathlib, sys, threading, time
from confluent_kafka import Consumer, Producer

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
note = pathlib.Path(os.environ["HIGHWATER_DIR"], "note")
exec(sys.argv[1])
producer = Producer({**kafka, "enable.idempotence": True})
consumer = Consumer({**kafka, "group.id": "g", "auto.offset.reset": "earliest", "enable.auto.offset.store": False,
                     "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000})
consumer.subscribe(["orders"])
while True:
    if (message := consumer.poll(0.5)) and not message.error():
        producer.produce("invoices", message.value(), on_delivery=lambda error, _: error and os._exit(1))
        producer.flush()
        consumer.store_offsets(message)
"""
LEASE = """
if note.exists() and time.time() < float(note.read_text()):
    sys.exit("the lease is still held")
note.write_text(str(time.time() + %d))
"""
PRODUCER = """
import itertools, os, sys, time
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
failed = []
for number in itertools.count():
    producer.produce("readings", str(number), on_delivery=lambda error, it: error and failed.append((time.time(), it)))
    producer.poll(0)
    if failed and time.time() > failed[0][0] + float(sys.argv[1]):
        producer.produce("readings", failed.pop(0)[1].value())
    time.sleep(0.2)
"""
COPIES = "--from orders --to invoices --rate 2"
Gate = Callable[..., dict[str, Any]]


@pytest.fixture
def gate(highwater: Callable[..., subprocess.CompletedProcess[str]], tmp_path: pathlib.Path) -> Gate:
    def run(code: int, options: str, argument: str, source: str = SERVICE) -> dict[str, Any]:
        (tmp_path / "billing.py").write_text(source)
        done = highwater(*shlex.split(f"test --jobs 1 --json {options} -- python3 billing.py"), argument)
        assert done.returncode == code, done.stdout + done.stderr
        document: dict[str, Any] = json.loads(done.stdout)
        return document

    return run


def test_a_service_may_exit_for_as_long_as_within_allows(gate: Gate) -> None:
    options = f"{COPIES} --faults kill-before-commit"
    gate(0, options, LEASE % 60)
    gate(0, f"{options} --within 5m", LEASE % 300)
    assert "the lease is still held" in gate(3, options, LEASE % 300)["runs"][0]["why"]
    gate(3, f"{options} --fail-on-crash", LEASE % 30)


def test_a_service_that_crashes_without_end_fails_although_it_has_done_its_work(gate: Gate) -> None:
    crashes_soon = "threading.Timer(9, os._exit, [1]).start()"
    assert "crashes in a loop" in gate(1, f"{COPIES} --faults lost-ack --rate 0.4", crashes_soon)["runs"][0]["why"]


def test_a_producer_must_repeat_a_rejected_write_in_time(gate: Gate) -> None:
    options = "--to readings --faults rejected-write"
    gate(0, options, "40", PRODUCER)
    document = gate(3, options, "inf", PRODUCER)
    assert document["test"]["missing"] == 1 and "did not send it again" in document["runs"][0]["why"]


def test_an_outage_of_the_controller_shows_a_client_that_forgets_its_brokers(gate: Gate) -> None:
    options = f"{COPIES} --faults controller-outage"
    gate(0, options, "")
    [saved] = gate(3, options, "kafka['metadata.recovery.strategy'] = 'none'")["test"]["saved"]
    assert "issues/5301" in saved["library_bug"]
