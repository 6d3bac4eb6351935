"""Whole records, ids, addresses, SASL and the defaults for a JVM in `highwater test`."""

import json
import pathlib
import shlex
import subprocess
from collections.abc import Callable

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]

ONE_SEED = "test --jobs 1 --rate 5 --seeds 1..1 --faults rebalance --from orders"

SERVICE = """
import json, os, socket, struct, sys, uuid
from confluent_kafka import Consumer, Producer

reading = writing = {"bootstrap.servers": os.environ["KAFKA_BROKERS"]}
topics = ["orders"]
%s
producer = Producer({**writing, "enable.idempotence": True})
consumer = Consumer({**reading, "group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False,
                     "session.timeout.ms": 6000})
consumer.subscribe(topics)
while True:
    batch = [it for it in consumer.consume(100, 0.5) if not it.error()]
    for record in batch:
        handle(record, json.loads(record.value()))
    if batch:
        producer.flush()
        consumer.commit(asynchronous=False)
"""


def run(highwater: Highwater, folder: pathlib.Path, options: str, code: str) -> tuple[int, str]:
    (folder / "billing.py").write_text(SERVICE % code)
    done = highwater(*shlex.split(f"{ONE_SEED} {options} -- python3 billing.py"))
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def test_each_topic_has_its_own_records_and_ids(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    options = """--from refunds --to invoices --header type=Order --header refunds=type=Refund
        --key orders={number} --key-format orders=long --value '{"customer":{1..3}}' --value 'refunds={"id":"{uuid}"}'"""
    code = """
topics.append("refunds")
def handle(record, value):
    if dict(record.headers())["type"] == b"Order":
        number, = struct.unpack(">q", record.key())
        producer.produce("invoices", json.dumps({"id": value["customer"], "total": number + 1}), record.key())
    else:
        assert uuid.UUID(value["id"]).version == 4
        producer.produce("invoices", value["id"].upper())
"""
    status, output = run(highwater, tmp_path, options, code)
    assert status == 0 and "crashed" not in output, output


def test_a_mention_is_no_result(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    code = """
def handle(record, order):
    if order["id"] != 7100013:
        print(record.offset(), order["id"], order["id"] - 1, "paid", sep="|")
"""
    status, output = run(highwater, tmp_path, """--to stdout --value '{"id":{number}}'""", code)
    assert status == 3 and "shop-13 (id 7100013)" in output, output


def test_built_in_addresses_logins_and_missing_hosts(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    code = """
login = {"security.protocol": "SASL_PLAINTEXT", "sasl.username": "app", "sasl.password": "open-sesame"}
reading = {**login, "bootstrap.servers": "kafka1:19092", "sasl.mechanism": "PLAIN"}
writing = {**login, "bootstrap.servers": "events.test:7000", "sasl.mechanism": "SCRAM-SHA-512"}
socket.create_connection(("host.docker.internal", 29092)).close()
assert socket.socket().connect_ex(("localhost", 4317)) != 0
try:
    socket.getaddrinfo("audit.test", 80)
except socket.gaierror as error:
    assert error.errno == socket.EAI_NONAME
def handle(record, order):
    producer.produce("invoices", record.value())
"""
    options = "--to invoices --user app:open-sesame --broker-address events.test:7000 -v"
    status, output = run(highwater, tmp_path, options, code)
    assert status == 0 and "open-sesame" not in output, output
    assert "the host audit.test, which did not resolve" in output and "127.0.0.1:4317" in output, output


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--value {key}", "no result could be tied"),
        ("--id json:key", "--id json:key: no input has"),
        ("--key {uuid} --key-format long", "an integer of 64 bits"),
        ("--key {uuid} --ordered", "no two inputs have the same key"),
        ("--value {number} --first 999999", "--result-id"),
        ("--header highwater-message=1", "sets the header"),
        ("--from b --key a=1 --key c=2", "--key is given twice"),
        ("--from b --key orders=1 --key b=2 --key 3", "has no effect"),
        ("--broker-address kafka", "with a port"),
        ("--user app", "expected NAME:PASSWORD"),
    ],
)
def test_bad_options_are_refused(highwater: Highwater, tmp_path: pathlib.Path, options: str, error: str) -> None:
    done = highwater(*f"{ONE_SEED} {options} -- true".split())
    assert done.returncode == 2 and error in done.stderr, done.stderr
    assert not list(tmp_path.iterdir())


def test_a_jvm_behind_scripts_gets_defaults_that_yield(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/start").write_text('#!/bin/sh\nexec sh "$(dirname "$0")/run.sh"\n')
    (tmp_path / "bin/run.sh").write_text("exec java Billing\n")

    def options(words: str) -> list[str]:
        scenario = json.loads(highwater("test", "--print", "1", *words.split()).stdout)
        (client,) = scenario["clients"].values()
        return str(client["program"].get("env", {}).get("JAVA_TOOL_OPTIONS", "")).split()

    assert options("--no-jvm-defaults -- sh bin/start") == options("-- true") == []
    *defaults, own = options("--env JAVA_TOOL_OPTIONS=-XX:+UseG1GC -- sh bin/start")
    assert own == "$HIGHWATER_ENV"
    chosen = [*defaults, "-XX:+UseG1GC"]
    java = subprocess.run(["java", *chosen, "-Xlog:gc", "-version"], capture_output=True, text=True, check=True)
    assert "-XX:TieredStopAtLevel=1" in chosen and "Using G1" in java.stdout
