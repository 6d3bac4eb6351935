"""A program's lost, duplicated and aborted writes get the verdict of a simulated client's."""

import json
import pathlib
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]
Json = dict[str, Any]

WRITER = """
import json, os, sys, time
from confluent_kafka import Producer

config, count, rate = json.loads(sys.argv[1])
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **config})
for number in range(count):
    producer.produce("orders", f"order {number}".encode())
    producer.poll(0)
    time.sleep(1 / rate)
producer.flush(60)
"""
# librdkafka gives up after OUT_OF_ORDER_SEQUENCE_NUMBER. This writer begins a new epoch, as Kafka's Java producer does.
RENUMBERING_WRITER = """
import socket, struct, time
from aiokafka.record.default_records import DefaultRecordBatchBuilder

def send(api, version, body):
    frame = struct.pack(">hhih", api, version, next(numbers), 0) + body
    leader.sendall(struct.pack(">i", len(frame)) + frame)

def receive():
    return leader.recv(struct.unpack(">i", leader.recv(4, socket.MSG_WAITALL))[0], socket.MSG_WAITALL)

def produce(epoch, sequence):
    builder = DefaultRecordBatchBuilder(2, 0, False, producer_id, epoch, sequence, 1000)
    builder.append(0, created, None, b"order %d" % sequence, [])
    batch = bytes(builder.build())
    send(0, 3, struct.pack(">hhiih6siii", -1, -1, 5000, 1, 6, b"orders", 1, 0, len(batch)) + batch)

numbers, created = iter(range(1000)), int(time.time() * 1000)
leader, error = socket.create_connection(("broker-1", 9092)), 1
while error:
    time.sleep(0.5)
    send(22, 0, struct.pack(">hi", -1, 0))
    error, producer_id = struct.unpack_from(">hq", receive(), 8)

time.sleep(created / 1000 + 5.2 - time.time())
produce(0, 0)
produce(0, 1)
time.sleep(30)

leader.close()
leader = socket.create_connection(("broker-1", 9092))
produce(0, 0)
assert struct.unpack_from(">h", receive(), 24) == (45,)
for sequence in range(2):
    produce(1, sequence)
    receive()
"""
ABORTING_WRITER = """
import os, time
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "transactional.id": "shop"})
producer.init_transactions()
for end in [producer.commit_transaction, producer.abort_transaction] * 3:
    producer.begin_transaction()
    producer.produce("orders", b"order")
    producer.flush()
    time.sleep(0.5)
    end()
"""
VIOLATION = 3
ACKS_ONE = {"acks": "1", "enable.idempotence": "false"}


@dataclass(frozen=True)
class Case:
    cluster: Json
    topic: Json
    steps: list[Json]
    finding: str
    # Why Kafka allows the finding, or None if it breaks a guarantee.
    reason: str | None
    config: Json = field(default_factory=lambda: ACKS_ONE)
    count: int = 40
    rate: int = 2
    source: str = WRITER


def expect(**condition: object) -> Json:
    return {"expect": {"partition": "orders-0", **condition}, "within": "60s"}


TWO_REPLICAS = {"assignment": [[1, 2]]}
STALE_REPLICA_LEADS: list[Json] = [
    {"wait": "3s"},
    {"kill": "broker-2"},
    expect(isr=[1]),
    {"wait": "12s"},
    {"kill": "broker-1"},
    {"start": "broker-2"},
    expect(leader=2),
    {"start": "broker-1"},
    expect(isr_size=2),
]
LEADER_DIES_ALONE: list[Json] = [
    {"wait": "3s"},
    {"cut": {"between": ["broker-1", "broker-2"]}},
    {"wait": "3s"},
    {"kill": "broker-1"},
    {"heal": "all"},
    expect(leader=2),
    {"start": "broker-1"},
    {"wait": "15s"},
]
# As in scenarios/anomalies/A52.json: batches wait for their acknowledgement while their leader is restarted.
RESTARTS_BEFORE_THE_RETRY: list[Json] = [
    {"wait": "5s"},
    {"cut": {"between": ["broker-1", "shop"], "direction": "forth"}},
    {"wait": "400ms"},
    {"pause": "shop"},
    {"stop": "broker-1"},
    {"start": "broker-1"},
    expect(leader=2, isr_size=2),
    {"stop": "broker-2"},
    expect(leader=1),
    {"cut": {"between": ["broker-1", "shop"], "reset": True}},
    {"heal": "all"},
    {"resume": "shop"},
    {"wait": "25s"},
]

CASES = {
    "committed-and-dropped-by-a-forbidden-election": Case(
        {"brokers": 2, "mutants": ["unclean-although-disabled"]}, TWO_REPLICAS, STALE_REPLICA_LEADS, "lost-write", None
    ),
    "committed-and-dropped-by-an-allowed-election": Case(
        {"brokers": 2},
        {**TWO_REPLICAS, "config": {"unclean.leader.election.enable": True}},
        STALE_REPLICA_LEADS,
        "lost-write",
        "unclean election",
    ),
    "flushed-and-dropped-by-recovery": Case(
        {"brokers": 1, "mutants": ["recovery-drops-last-batch"]},
        {"assignment": [[1]], "config": {"flush.messages": 1}},
        [{"wait": "8s"}, {"kill": "broker-1"}, {"start": "broker-1"}, expect(leader=1), {"wait": "15s"}],
        "lost-write",
        None,
        count=10,
    ),
    "never-committed": Case({"brokers": 2}, TWO_REPLICAS, LEADER_DIES_ALONE, "lost-write", "acks=1"),
    "retry-refused-after-a-restart": Case(
        {"brokers": 2},
        TWO_REPLICAS,
        RESTARTS_BEFORE_THE_RETRY,
        "duplicate",
        "a restarted broker knows only the last batch of each producer",
        config={"enable.idempotence": "true", "linger.ms": "0", "request.timeout.ms": "20000"},
        count=200,
        rate=20,
        source=RENUMBERING_WRITER,
    ),
}


@pytest.mark.parametrize("writer", ["producer", "program"])
@pytest.mark.parametrize("name", CASES)
def test_every_writer_gets_the_same_verdict(highwater: Highwater, tmp_path: pathlib.Path, name: str, writer: str) -> None:
    case = CASES[name]
    writers = {
        "producer": {"topic": "orders", "count": case.count, "rate": f"{case.rate}/s", "config": case.config},
        "program": {"command": ["python3", "-c", case.source, json.dumps([case.config, case.count, case.rate])]},
    }
    scenario = {
        "cluster": {"controllers": 1, **case.cluster},
        "topics": [{"name": "orders", **case.topic}],
        "clients": {"shop": {writer: writers[writer]}},
        "steps": case.steps,
    }
    (tmp_path / "s.json").write_text(json.dumps(scenario))

    done = highwater("run", "s.json", "--allow-programs", "--seed", "1", "--json")
    violations = json.loads(done.stdout)["violations"]
    found = [violation for violation in violations if violation["name"] == case.finding]
    assert [violation.get("reason") for violation in found] == [case.reason], done.stdout

    if case.reason is None:
        assert done.returncode == VIOLATION
    else:
        assert not any(violation["promised"] for violation in violations), done.stdout
    if writer == "program":
        assert ("Set acks=all." in found[0]["explanation"]) == (case.reason == "acks=1")


@pytest.mark.parametrize("level", ["read_committed", "read_uncommitted"])
def test_a_simulated_consumer_is_seen_to_read_what_a_program_has_aborted(
    highwater: Highwater, tmp_path: pathlib.Path, level: str
) -> None:
    config = {"isolation.level": level, "auto.offset.reset": "earliest"}
    scenario = {
        "cluster": {"brokers": 3},
        "topics": [{"name": "orders", "partitions": 1}],
        "clients": {
            "shop": {"program": {"command": ["python3", "-c", ABORTING_WRITER]}},
            "billing": {"consumer": {"topics": ["orders"], "group": "billing", "config": config}},
        },
        "steps": [{"wait": "20s"}],
    }
    (tmp_path / "s.json").write_text(json.dumps(scenario))

    done = highwater("run", "s.json", "--allow-programs", "--seed", "1", "--json")
    found = [(it["name"], it["reason"]) for it in json.loads(done.stdout)["violations"]]
    assert found == ([("G1a", "isolation.level=read_uncommitted")] if level == "read_uncommitted" else [])


def test_many_retries_in_several_partitions_of_a_transaction_count_once(highwater: Highwater) -> None:
    service = pathlib.Path(__file__).parents[3] / "scenarios" / "programs" / "python" / "no_rewind_fixed.py"
    options = "--from orders --to invoices --guarantee exactly-once --faults leader-loss --jobs 1"
    done = highwater("test", *options.split(), "--", "python3", service)
    assert done.returncode == 0, done.stdout + done.stderr
