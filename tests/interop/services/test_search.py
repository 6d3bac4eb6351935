"""The search of `highwater test`: its points, its repeatability, its shards and its report."""

import json
import pathlib
import shlex
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

# Runs its argument for each order, and commits a batch once its results are acknowledged.
SERVICE = """
import json, os, sys, time
from confluent_kafka import Consumer, Producer

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**kafka, "enable.idempotence": True, "retries": int(os.environ.get("RETRIES", 1000))})
consumer = Consumer({**kafka, "group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False,
                     "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000})
consumer.subscribe(["orders"])
committed = time.time()

def failed(error, _):
    if error:
        print("ERROR gave up a write", file=sys.stderr)
        os._exit(1)

def send():
    producer.produce("invoices", json.dumps(order), on_delivery=failed)

while True:
    batch = [message for message in consumer.consume(100, 0.5) if not message.error()]
    for message in batch:
        order = json.loads(message.value())
        note = os.path.join(os.environ["HIGHWATER_DIR"], order["id"])
        exec(sys.argv[1])
    producer.flush()
    if batch and time.time() - committed >= int(os.environ.get("COMMIT_EVERY", 0)):
        consumer.commit(asynchronous=False)
        committed = time.time()
"""
NOTES_FIRST = "if not os.path.exists(note): open(note, 'w').close(); print(order['id'])"
Highwater = Callable[..., subprocess.CompletedProcess[str]]
Search = Callable[..., dict[str, Any]]


@pytest.fixture
def search(highwater: Highwater, tmp_path: pathlib.Path) -> Search:
    (tmp_path / "billing.py").write_text(SERVICE)

    def run(code: int, options: str, handler: str = "send()") -> dict[str, Any]:
        done = highwater(*shlex.split(f"test --from orders --rate 2 --json {options} -- python3 billing.py"), handler)
        assert done.stdout, done.stderr
        document: dict[str, Any] = json.loads(done.stdout)
        assert done.returncode == code, ([run["why"] for run in document["runs"]], document["test"])
        return document

    return run


def test_the_search_repeats_with_any_jobs_and_aims_at_recovery(search: Search) -> None:
    options = "--to invoices --faults leader-change,lost-response --seeds 1..20"
    one, two = (search(0, f"{options} --jobs {jobs}") for jobs in (1, 3))
    assert (one["digest"], one["test"]) == (two["digest"], two["test"])
    assert one["test"]["points"]["OffsetForLeaderEpoch"]["only_in_recovery"]
    assert not one["test"]["points"]["Produce"]["only_in_recovery"]
    assert one["test"]["combinations"]["tried"] >= 10


def test_a_kill_between_two_writes_is_found_and_merged(search: Search, highwater: Highwater, tmp_path: pathlib.Path) -> None:
    options = "--to stdout --faults kill-at-write --seeds 1..4 --keep-going"
    for shard in (1, 2):
        search(3, f"{options} --shard {shard}/2 --jsonl {shard}.jsonl", NOTES_FIRST)
    for saved in tmp_path.glob("*-seed-*"):
        saved.unlink()
    merged = search(3, f"{options} --merge 1.jsonl 2.jsonl 1.jsonl", NOTES_FIRST)
    assert merged["done"] == 4
    first = next(run for run in merged["runs"] if run["reproduce"])
    again = highwater(*shlex.split(first["reproduce"])[1:], "--json")
    assert (again.returncode, json.loads(again.stdout)["digest"]) == (3, first["digest"])
    assert "shop-0" in (tmp_path / f"billing-seed-{first['seed']}.log").read_text()

    for shard in (1, 2):
        lines = [json.loads(line) for line in (tmp_path / f"{shard}.jsonl").read_text().splitlines()]
        of_other_release = [json.dumps(line | {"build": "0.1.0", "of": "0" * 16}) + "\n" for line in lines]
        (tmp_path / f"old-{shard}.jsonl").write_text("".join(of_other_release))
    assert search(3, f"{options} --merge old-1.jsonl old-2.jsonl", NOTES_FIRST)["done"] == 4
    other_contract = "--from a --to b --seeds 1..4 --merge old-1.jsonl old-2.jsonl"
    other_test = highwater("test", *other_contract.split(), "--", "python3", "billing.py")
    assert other_test.returncode == 2 and 'describe "a to b' in other_test.stderr

    words = shlex.split(f"test --from orders --rate 2 {options} --merge 1.jsonl -- python3 billing.py")
    partial = highwater(*words, NOTES_FIRST)
    assert partial.returncode == 2 and "shard 2/2 is missing" in partial.stderr


def test_a_fault_waits_for_a_rare_commit(search: Search) -> None:
    test = search(0, "--to invoices --env COMMIT_EVERY=100 --faults kill-after-commit --seeds 1..1")["test"]
    assert test["faults"]["kill-after-commit"]["fired"] == 1


def test_a_test_in_which_no_fault_fired_is_no_pass(search: Search) -> None:
    test = search(1, "--to invoices --faults kill-at-write --seeds 1..1")["test"]
    assert test["status"] == "fail" and "No fault fired" in test["notes"][-1]


def test_a_crash_under_retriable_faults_is_reported_and_can_fail(search: Search, tmp_path: pathlib.Path) -> None:
    options = "--to invoices --env RETRIES=1 --faults kill-in-outage --seeds 1..1"
    [crash] = search(0, f"{options} --sarif out.sarif")["test"]["crashes"]
    assert crash["under_retriable_faults"] and "gave up a write" in crash["error"]
    assert "crash-under-retriable-faults" in (tmp_path / "out.sarif").read_text()
    search(3, f"{options} --fail-on-crash")


def test_a_crash_with_a_signal_is_saved_under_any_fault(search: Search) -> None:
    handler = "producer.produce('invoices', json.dumps(order), on_delivery=lambda error, _: error and os.abort())"
    test = search(0, "--to invoices --faults rejected-write --seeds 1..1", handler)["test"]
    assert not test["crashes"][0]["under_retriable_faults"]
    assert test["saved"][0]["faults"] == "rejected-write"


def test_a_seed_that_uses_too_much_processor_time_has_no_verdict(search: Search) -> None:
    test = search(7, "--to invoices --cpu-limit 1s --seeds 1..1", "sum(range(10_000_000)); send()")["test"]
    assert test["unfinished"] == [1]


def test_a_program_may_exit_at_each_start_while_its_first_request_is_lost(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    code = "from confluent_kafka.admin import AdminClient; AdminClient({'bootstrap.servers': 'broker-1'}).list_topics(timeout=1)"
    lost = {"api": "ApiVersions", "times": "always", "do": "drop_request"}
    scenario = {
        "title": "t",
        "cluster": {"brokers": 1},
        "clients": {"app": {"program": {"command": ["python3", "-c", code], "restart": "1s"}}},
        "steps": [{"intercept": lost, "as": "lost"}, {"wait": "15s"}, {"release": "lost"}, {"wait": "5s"}],
    }
    (tmp_path / "t.json").write_text(json.dumps(scenario))
    report = json.loads(highwater("run", "t.json", "--allow-programs", "--json").stdout)
    assert report["programs"]["app"]["crashes"][0]["count"] > 5 and "loop" not in str(report.get("why"))
