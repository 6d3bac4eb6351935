"""A program has one deadline to recover, however often it exits. What it gives up in an outage is a finding."""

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
# With the argument "faulty", each of these has the mistake that its test names.
CONSUMER = SERVICE[: SERVICE.index("producer = ")].replace("exec(sys.argv[1])", 'is_faulty = sys.argv[1] == "faulty"')
CONSUMER += SERVICE[SERVICE.index("consumer = ") : SERVICE.index("while True")]
QUEUES = """
producer = Producer({**kafka, "enable.idempotence": True, "queue.buffering.max.messages": 1000})
while True:
    if (order := consumer.poll(0.2)) and not order.error():
        while not is_faulty and len(producer) == 1000:
            producer.poll(1)
        done = lambda error, _, order=order: os._exit(1) if error else consumer.store_offsets(order)
        if len(producer) < 1000:
            producer.produce("invoices", order.value(), partition=order.partition(), on_delivery=done)
    producer.poll(0)
"""
HAS_TIME_LIMIT = """
producer = Producer({**kafka, "enable.idempotence": True})
while True:
    batch = consumer.consume(100, 0.2)
    end = time.time() + 15
    for order in batch:
        if not order.error() and not (is_faulty and time.time() > end):
            producer.produce("invoices", order.value(), on_delivery=lambda error, _: error and os._exit(1))
            producer.flush()
            consumer.store_offsets(order)
"""
CONNECTS_ONCE = """
import http.server, os, sys
from confluent_kafka import KafkaException, Producer

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})
try:
    is_connected = bool(producer.list_topics(timeout=5))
except KafkaException:
    is_connected = sys.argv[1] != "faulty"

class Orders(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"]))
        if is_connected:
            producer.produce("events", order, on_delivery=lambda error, _: error and os._exit(1))
            producer.flush()
        self.send_response(202 if is_connected else 503)
        self.end_headers()

http.server.HTTPServer(("", 8080), Orders).serve_forever()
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
    assert "crashes in a loop" in gate(1, f"{COPIES} --faults lost-ack", crashes_soon)["runs"][0]["why"]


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


@pytest.mark.parametrize(
    ("source", "options", "details"),
    [
        pytest.param(CONSUMER + QUEUES, "--from orders --to invoices --faults backlog", "during a backlog", id="full-queue"),
        pytest.param(CONSUMER + HAS_TIME_LIMIT, f"{COPIES} --faults slow-retry", "for 25 s", id="abandoned-batch"),
        pytest.param(
            CONNECTS_ONCE,
            "--request 'POST :8080/orders' --to events --rate 2 --faults start-in-outage",
            "is unreachable",
            id="cached-failure",
        ),
    ],
)
def test_a_mistake_in_an_outage_fails_and_its_repair_passes(gate: Gate, source: str, options: str, details: str) -> None:
    code = 1 if "--request" in options else 3
    assert details in gate(code, options, "faulty", source)["test"]["saved"][0]["details"][0]
    gate(0, options, "repaired", source)
