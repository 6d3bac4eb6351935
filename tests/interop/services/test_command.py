"""The run without faults as the reference of `highwater test`."""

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


def test_results_are_found_with_one_run_despite_logs_and_a_slow_start(check: Check) -> None:
    test = check(0, "--faults lost-ack --env START=30", "print(order); send('invoices')")
    assert (test["to"], test["reference"]["runs"]) == (["invoices"], 1)
    assert test["faults"] == {"lost-ack": {"tried": 1, "fired": 1}}


def test_printed_lines_pass_with_a_qualification(check: Check) -> None:
    test = check(0, "", "print(order)")
    assert test["stdout_assumed"] and "--to" in test["notes"][0]


def test_the_loss_of_a_second_result_is_found(check: Check) -> None:
    test = check(3, f"--to invoices {KILL}", "send('invoices')", "send('invoices')")
    assert test["last"]["faults"] == ["kill-after-commit"]


def test_a_filter_that_begins_beyond_the_first_run_passes_with_any_jobs(check: Check) -> None:
    options = "--to invoices --faults restart --seeds 1..2"
    one, two = (check(0, f"{options} --jobs {jobs}", "if n < 70 or n % 2: send('invoices')") for jobs in (1, 2))
    assert one == two and one["filtered"] > 0


def test_a_filter_does_not_hide_a_loss(check: Check) -> None:
    assert check(3, f"--to invoices {KILL}", "", "if n % 5: send('invoices')")["last"]["faults"] == ["kill-after-commit"]


@pytest.mark.parametrize("code", ["send(random.choice('ab'))", "for _ in range(random.randint(1, 3)): send('a')"])
def test_chance_is_no_false_alarm(check: Check, code: str) -> None:
    assert check(0, f"--to a {KILL}", code)["filtered"] == 0


@pytest.mark.parametrize(
    "code",
    ["if random.random() < 0.9: send('a')", "held.append(order)\nif len(held) > 3: send('a', held.pop(0))"],
)
def test_a_loss_without_faults_is_no_filter(check: Check, code: str) -> None:
    last = check(3, "--to a", code)["last"]
    assert not last.get("faults") and "not filtered" in last["why"]


def test_starting_at_the_end_fails_unless_it_is_accepted(check: Check) -> None:
    options = f"--to a --env RESET=latest {KILL}"
    assert "--warm-up" in check(3, options, "send('a')")["last"]["why"]
    assert "--warm-up" in check(0, f"{options} --warm-up", "send('a')")["notes"][0]


def test_dead_letters_are_counted_but_do_not_suffice(check: Check) -> None:
    options = "--to a --dead-letters parked"
    assert check(0, options, "send('a' if n % 4 else 'parked')")["dead_letters"]["parked"] > 0
    why = check(1, options, "print('ERROR no customer'); send('parked')")["last"]["why"]
    assert "dead letter in parked" in why and "ERROR no customer" in why


def test_a_topic_does_not_make_up_for_a_command_without_results(check: Check) -> None:
    assert "nothing in --results" in check(1, "--results true", "send('audit')")["last"]["why"]


def test_same_state(check: Check) -> None:
    options = f"""--to totals --same-state --value '{{"amount":{{number}}}}' {KILL}"""
    assert check(0, options, "send('totals')")["same_state"] == 1
    assert check(3, options, "held.append(key); send('totals', held.count(key))")["same_state"] == 0
    assert "first difference" in check(1, options, "send('totals', time.time())")["last"]["why"]
