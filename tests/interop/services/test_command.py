"""The contract that the user states, and the run without faults that can only tighten it."""

import json
import pathlib
import shlex
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

# Commits a batch once its results are acknowledged. Its arguments are the code for each order before and after that.
SERVICE = """
import json, os, random, sys, time
from confluent_kafka import Consumer, Producer

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**kafka, "enable.idempotence": True})
reset = os.environ.get("RESET", "earliest")
consumer = Consumer({**kafka, "group.id": "g", "auto.offset.reset": reset, "enable.auto.commit": False, "session.timeout.ms": 6000})
time.sleep(int(os.environ.get("START", 0)))
consumer.subscribe(["orders", "refunds"])
held = []

def send(topic, value=None):
    producer.produce(topic, json.dumps(value or order), key, on_delivery=lambda error, _: error and os._exit(1))

while True:
    batch = [message for message in consumer.consume(100, 0.5) if not message.error()]
    for phase in (1, 2):
        for message in batch:
            order, key = json.loads(message.value()), message.key()
            n = order["amount"]
            exec(sys.argv[phase])
        producer.flush()
        if batch and phase == 1:
            consumer.commit(asynchronous=False)
"""
KILL = "--faults kill-after-commit"
Check = Callable[..., dict[str, Any]]


@pytest.fixture
def check(highwater: Callable[..., subprocess.CompletedProcess[str]], tmp_path: pathlib.Path) -> Check:
    """Tests the service and requires an exit code. Returns `test` of the JSON, with the last run and the digest."""
    (tmp_path / "billing.py").write_text(SERVICE)
    (tmp_path / "highwater.args").write_text("--from orders --seeds 1..1 --jobs 1 --rate 5 --faults rebalance --json")

    def run(code: int, options: str, before: str, after: str = "") -> dict[str, Any]:
        done = highwater(
            "test", "--options", "highwater.args", *shlex.split(options), "--", "python3", "billing.py", before, after
        )
        assert done.stdout, done.stderr
        document = json.loads(done.stdout)
        assert done.returncode == code, (document["runs"][-1].get("why"), document["test"])
        return {**document["test"], "last": document["runs"][-1], "digest": document["digest"]}

    return run


def test_one_run_suffices_despite_logs_and_a_slow_start(check: Check) -> None:
    test = check(0, "--to invoices --faults lost-ack --env START=30", "print(order); send('invoices')")
    assert (test["to"], test["reference"]["runs"]) == (["invoices"], 1)
    assert test["faults"] == {"lost-ack": {"tried": 1, "fired": 1}}


def test_a_log_line_is_not_taken_for_a_result(highwater: Callable[..., subprocess.CompletedProcess[str]]) -> None:
    done = highwater("test", "--from", "orders", "--", "cat")
    assert done.returncode == 2 and "--to TOPIC" in done.stderr


def test_the_loss_of_a_second_result_is_found(check: Check) -> None:
    test = check(3, f"--to invoices {KILL}", "send('invoices')", "send('invoices')")
    assert test["last"]["faults"] == ["kill-after-commit"]


@pytest.mark.parametrize("guarantee", ["at-least-once", "at-most-once"])
def test_a_filter_fails_until_the_printed_option_declares_it(check: Check, guarantee: str) -> None:
    options = f"--to invoices --guarantee {guarantee}"
    code = "if key in (b'k0', b'k1'): send('invoices')"
    last = check(3 if guarantee == "at-least-once" else 1, options, code)["last"]
    assert not last.get("faults")

    option = last["why"][last["why"].index("--only") :].splitlines()[0]
    assert option == """--only '"key":("k0"|"k1")'"""
    assert check(0, f"{options} {option} --faults lost-ack", code)["inputs"] > 0


def test_a_filter_that_begins_beyond_the_first_run_fails_without_faults(check: Check) -> None:
    last = check(3, "--to invoices --faults restart", "if n < 70 or n % 2: send('invoices')")["last"]
    assert not last.get("faults") and "--only" in last["why"]


def test_a_declared_filter_does_not_hide_a_loss(check: Check) -> None:
    test = check(3, f"--to invoices --only 'k[1-9]' {KILL}", "", "if key != b'k0': send('invoices')")
    assert test["last"]["faults"] == ["kill-after-commit"]


def test_another_topic_is_no_sink_until_it_is_named(check: Check) -> None:
    code = "send('a' if n % 4 else 'errors')"
    assert "--to errors" in check(3, "--to a", code)["last"]["why"]
    assert check(0, "--to a --to errors", code)["with_result"]["errors"] > 0


def test_each_sink_needs_results(check: Check) -> None:
    assert "nothing in receipts" in check(1, "--to a --to receipts", "send('a')")["last"]["why"]
    assert "nothing in --results" in check(1, "--to a --results true", "send('a')")["last"]["why"]


@pytest.mark.parametrize(
    ("sinks", "code"),
    [("--to a --to b", "send(random.choice('ab'))"), ("--to a", "for _ in range(random.randint(1, 3)): send('a')")],
)
def test_chance_is_no_false_alarm(check: Check, sinks: str, code: str) -> None:
    assert check(0, f"{sinks} {KILL}", code)["missing"] == 0


@pytest.mark.parametrize(
    "code",
    ["if random.random() < 0.9: send('a')", "held.append(order)\nif len(held) > 3: send('a', held.pop(0))"],
)
def test_a_loss_without_faults_is_no_filter(check: Check, code: str) -> None:
    last = check(3, "--to a", code)["last"]
    assert not last.get("faults") and "--only REGEX" in last["why"]


def test_starting_at_the_end_fails_unless_it_is_accepted(check: Check) -> None:
    options = f"--to a --env RESET=latest {KILL}"
    assert "--warm-up" in check(3, options, "send('a')")["last"]["why"]
    assert "--warm-up" in check(0, f"{options} --warm-up", "send('a')")["notes"][0]


def test_dead_letters_without_faults_must_be_declared_and_do_not_suffice(check: Check) -> None:
    options = "--to a --dead-letters parked"
    code = "send('parked' if key == b'k0' else 'a')"
    assert """--invalid '"key":"k0"'""" in check(1, options, code)["last"]["why"]
    assert check(0, f"{options} --invalid k0", code)["dead_letters"]["parked"] > 0
    assert "matches the value of no input" in check(1, f"{options} --invalid k99", "send('a')")["last"]["why"]

    why = check(1, options, "print('ERROR no customer'); send('parked')")["last"]["why"]
    assert "dead letter in parked" in why and "ERROR no customer" in why


def test_the_dead_letter_of_an_invalid_input_must_not_be_lost(check: Check) -> None:
    options = f"--to a --dead-letters parked --invalid k0 {KILL} --rate 20"
    test = check(3, options, "if key != b'k0': send('a')", "if key == b'k0': send('parked')")
    assert test["last"]["faults"] == ["kill-after-commit"]


def test_a_state_may_come_with_declared_dead_letters(check: Check) -> None:
    options = f"""--to totals --same-state --value '{{"amount":{{number}},"id":"{{message}}","key":"{{key}}"}}' {KILL}"""
    code = "send('orders-dlq') if key == b'k0' else send('totals', [n])"
    assert "--invalid" in check(1, options, code)["last"]["why"]
    assert check(0, f"{options} --invalid k0", code)["same_state"] == 1


def test_a_dead_letter_beyond_the_first_run_must_be_declared_too(check: Check) -> None:
    assert "--invalid" in check(1, "--to a --faults restart", "send('orders-dlq' if n == 70 else 'a')")["last"]["why"]


def test_same_state(check: Check) -> None:
    options = f"""--to totals --same-state --value '{{"amount":{{number}}}}' {KILL}"""
    assert check(0, options, "send('totals')")["same_state"] == 1
    assert check(3, options, "held.append(key); send('totals', held.count(key))")["same_state"] == 0
    assert "first difference" in check(1, options, "send('totals', time.time())")["last"]["why"]
