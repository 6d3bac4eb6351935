"""The verdict on a service with several input topics, retries, dead letters, rows and a state."""

import json
import pathlib
import subprocess
from collections.abc import Callable
from typing import Any

Highwater = Callable[..., subprocess.CompletedProcess[str]]

SERVICE = """
import os, socket
from confluent_kafka import Consumer, Producer

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**kafka, "enable.idempotence": True})
group = {"group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": 6000}
consumer = Consumer({**kafka, **group})
consumer.subscribe(["orders", "refunds", "retry"])
rows = open(os.environ["HIGHWATER_DIR"] + "/rows", "a+", buffering=1)
while True:
    record = consumer.poll(1)
    if record and not record.error():
        exec(os.environ["HANDLER"], {**globals(), "name": record.value().decode(), "send": producer.produce})
        producer.flush()
        consumer.commit(record, asynchronous=False)
"""
SERVER = """
import socket
server = socket.create_server(("", 7000))
while True:
    server.accept()[0].close()
"""
ROWS = {"command": ["sh", "-c", 'cat "$HIGHWATER_DIR/rows"']}


def run(
    highwater: Highwater, folder: pathlib.Path, handler: str, delivery: dict[str, Any], *steps: dict[str, Any]
) -> tuple[int, dict[str, Any], str]:
    """Returns the exit code, the counts and the whole report of a run with 20 orders and 20 refunds."""
    feed = {"count": 20, "rate": "2/s", "value": "{message}"}
    service = {"command": ["python3", "-c", SERVICE], "env": {"HANDLER": handler}, "restart": "1s"}
    clients = {
        "shop": {"producer": {"topic": "orders", **feed}},
        "desk": {"producer": {"topic": "refunds", **feed}},
        "billing": {"program": {**service, "delivery": {"from": ["orders", "refunds"], **delivery}}},
    }
    if "socket" in handler:
        clients["store"] = {"program": {"command": ["python3", "-c", SERVER]}}
    scenario = {
        "cluster": {"brokers": 3, "config": {"offsets.topic.num.partitions": 1}},
        "topics": [{"name": name} for name in ["orders", "refunds", "retry", "invoices", "orders.DLT"]],
        "clients": clients,
        "steps": [{"wait": "6s"}, *steps, {"wait": "6s"}],
        "finally": {"within": "10s"},
    }
    (folder / "s.json").write_text(json.dumps(scenario))
    done = highwater("run", "s.json", "--allow-programs", "--seed", "1", "--json", "--svg", "run.svg")
    assert done.returncode in (0, 3), done.stdout + done.stderr
    return done.returncode, json.loads(done.stdout)["programs"]["billing"]["delivery"], done.stdout


def kill_at(api: str) -> dict[str, Any]:
    return {"intercept": {"api": api, "from": "billing", "do": {"kill": "sender", "when": "before"}}}


def test_retries_and_dead_letters_are_no_losses(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    handler = """
if name[-1] in "37" and record.topic() != "retry":
    send("retry", name)
else:
    send("orders.DLT" if name[-1] == "3" else "invoices", name)
"""
    code, counts, report = run(highwater, tmp_path, handler, {"to": "invoices"}, kill_at("Produce"))
    assert (code, counts["processed"], counts["dead_letters"]) == (0, 36, {"orders.DLT": 4}), report
    assert "commit-before-result" not in report


def test_a_fault_lasts_until_the_service_reacts(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    refusal = {"api": "Produce", "from": "billing", "topic": "invoices", "times": "always", "do": {"error": "INVALID_RECORD"}}
    on_error = {"exits_twice": "os._exit(1)", "finishes": "send('orders.DLT', name)", "commits_early": "None"}
    for reaction, action in on_error.items():
        others = [other for other in on_error if other != reaction]
        code, _, report = run(
            highwater,
            tmp_path,
            f"send('invoices', name, on_delivery=lambda error, _: error and {action}); producer.flush()",
            {"to": "invoices"},
            {"intercept": refusal, "as": "refusal"},
            {"expect": {"intercept": "refusal", "hits": {"at_least": 1}}},
            {"expect": {"client": "billing", "reacts": reaction}, "within": "30s"},
            {"expect": {"client": "billing", "reacts": {"not": others}}},
            {"release": "refusal"},
        )
        assert all(step["held"] for step in json.loads(report)["steps"]), report
        assert code == (3 if reaction == "commits_early" else 0), report


def test_an_input_is_not_its_own_result(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    handler = "if not name.startswith('paid') and name != 'shop-5': send('orders', 'paid ' + name)"
    code, counts, report = run(highwater, tmp_path, handler, {"to": "orders"})
    assert (code, counts["inputs"], counts["missing"], counts["duplicates"]) == (3, 40, 1, 0), report


def test_a_row_without_its_record_is_found(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    handler = """
rows.seek(0)
if name not in rows.read().split():
    print(name, file=rows)
    send("invoices", name)
"""
    delivery = {"to": [ROWS, "invoices"], "expected": [{"results": {"command": 1, "invoices": 1}}]}
    code, counts, report = run(highwater, tmp_path, handler, delivery, kill_at("Produce"))
    assert (code, counts["missing"]) == (3, 1), report
    assert "has a row but no record in invoices" in report
    assert "lacks a result" in (tmp_path / "run.svg").read_text()


def test_a_loss_is_dated_against_a_cut(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    handler = """
try:
    socket.create_connection(("store", 7000), timeout=0.1).close()
    print(name, file=rows)
except OSError:
    pass
"""
    code, _, report = run(highwater, tmp_path, handler, {"to": ROWS}, {"cut": {"between": ["store", "rest"]}})
    assert code == 3, report
    assert "has no row. billing fetched it at" in report
    assert "the link to store was cut" in report
    assert "store is cut off" in (tmp_path / "run.svg").read_text()


def test_a_counter_shows_a_redelivery(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    handler = "print('x', file=rows); send('invoices', str(rows.tell() // 2), 'count')"
    delivery = {"to": "invoices", "state": {"invoices": {"count": "40"}}}
    code, counts, report = run(highwater, tmp_path, handler, delivery)
    assert (code, counts["same_state"]) == (0, True), report
    code, counts, report = run(highwater, tmp_path, handler, delivery, kill_at("OffsetCommit"))
    assert (code, counts["same_state"]) == (3, False), report
    assert r"has \"41\" instead of \"40\"" in report
    assert "more than once" in report


def sweep(highwater: Highwater, service: str, handler: str, *options: str) -> tuple[int, str]:
    """Returns the exit code and the unwrapped output of a test with one seed."""
    usual = "--from orders --topic refunds --topic retry --value {message} --rate 2 --seeds 1..1 --faults restart"
    done = highwater("test", *usual.split(), *options, "--env", f"HANDLER={handler}", "--", "python3", "-c", service)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def test_lost_offsets_excuse_one_more_row_and_not_two(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    flush = "kafka-configs --bootstrap-server broker-1:9092 --alter --add-config flush.messages=1 --topic"
    brokers = ["broker-1", "broker-2", "broker-3"]
    lose_offsets: list[dict[str, Any]] = [
        {"command": f"{flush} orders"},
        {"command": f"{flush} refunds"},
        {"wait": "8s"},
        {"power_off": brokers, "unsynced": "lost"},
        {"kill": "billing"},
        {"start": brokers},
        {"wait": "30s"},
    ]
    delivery = {"to": ROWS, "guarantee": "exactly_once"}

    code, counts, report = run(highwater, tmp_path, "print(name, file=rows)", delivery, *lose_offsets)
    assert code == 3
    assert "duplicate-result on billing is allowed by Kafka (power loss without fsync)" in report
    assert counts["duplicates"] == 40

    handler = """
rows.seek(0)
if name in rows.read().split():
    print(name, file=rows)
print(name, file=rows)
"""
    code, _, report = run(highwater, tmp_path, handler, delivery, *lose_offsets)
    assert code == 3
    assert "After 1 repetition with an allowed cause (power loss without fsync), the next has none." in report


def test_a_repeated_row_does_not_hide_the_loss_of_another(highwater: Highwater) -> None:
    service = SERVICE.replace("while True:", "restarted = rows.tell() > 0\nwhile True:")
    handler = "print(name, 'debit', file=rows); print(name, 'credit', file=rows)"
    code, output = sweep(highwater, service, handler, "--results", ROWS["command"][2])
    assert code == 0, output
    assert "different results in --results were only counted" in output
    handler = handler.replace("'credit'", "'debit' if restarted else 'credit'")
    code, output = sweep(highwater, service, handler, "--results", ROWS["command"][2])
    assert code == 3, output
    assert "only 1 of 2 rows, apart from repetitions" in output


def test_instances_in_separate_groups_are_no_fan_out(highwater: Highwater) -> None:
    service = SERVICE.replace('"g"', 'os.environ["HIGHWATER_INSTANCE"]')
    options = ["--to", "invoices", "--instances", "2", "--guarantee", "exactly-once"]
    code, output = sweep(highwater, service, "send('invoices', name)", *options)
    assert code == 3, output
    assert "without faults: shop-" in output
    assert "has 2 results" in output


def test_no_option_is_dropped_or_ignored(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    for stored, given in [
        ("--from a --stub localhost:8099", "--live"),
        ("--request 'POST :8099/orders' --to b", "--live"),
        ("--from a --to b", "--same-state --result-id key"),
    ]:
        (tmp_path / "highwater.args").write_text(f"{stored} -- true")
        done = highwater("test", *given.split())
        assert done.returncode == 2, done.stdout
        assert "cannot be used with" in done.stderr
