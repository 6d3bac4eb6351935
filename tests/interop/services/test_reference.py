"""`highwater test` compares the values of fields and the routes of inputs with those of a run without faults."""

import subprocess
from collections.abc import Callable

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]

# Each test supplies the function `handle`. `price` raises OSError while the stub fails.
SERVICE = """
import datetime, json, os, time, urllib.request, uuid
from confluent_kafka import Consumer, Producer

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**kafka, "enable.idempotence": True})
group = {"group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": 6000}
consumer = Consumer({**kafka, **group})

def price():
    return json.load(urllib.request.urlopen("http://prices:8080/", timeout=5))["price"]

def send(topic, value):
    producer.produce(topic, json.dumps(value))

HANDLER

consumer.subscribe(["orders"])
while True:
    batch = consumer.consume(100, 0.5)
    for message in batch:
        if message.error():
            raise SystemExit(message.error())
        handle(json.loads(message.value()), message)
    producer.flush()
    if batch:
        consumer.commit(asynchronous=False)
"""
FREE_OF_CHARGE = """
def handle(order, message):
    try:
        total = price() * order["amount"]
    except OSError:
        total = 0
    send("invoices", {"id": order["id"], "total": total, "at": time.time()})
"""
BREAKER = """
closes_at = 0

def handle(order, message):
    global closes_at
    try:
        if time.monotonic() >= closes_at and not POISON:
            return send("invoices", {"id": order["id"], "price": price()})
    except OSError:
        closes_at = time.monotonic() + OPEN_SECONDS
    send("orders-dlq", order)
"""
METADATA = """
serial = 0

def handle(order, message):
    global serial
    serial += 1
    for attempt in range(1000):
        try:
            total = price() * order["amount"] ** 2
            break
        except OSError:
            time.sleep(1)
    send("invoices", {
        "id": order["id"], "total": total, "attempts": attempt, "no": serial, "ref": str(uuid.uuid4()),
        "minute": datetime.datetime.now().strftime("%H:%M"), "p": message.partition(), "o": message.offset(),
    })
"""
RETRIES = """
def handle(order, message):
    for attempt in range(ATTEMPTS):
        try:
            return send("invoices", {"id": order["id"], "price": price()})
        except OSError:
            time.sleep(min(2 ** attempt, 300))
"""
OWN_INPUT = """
def handle(order, message):
    if order.get("amount") == 3:
        send("orders", {"note": "see shop-9999"})
    if "id" in order:
        send("invoices", order)
"""
OPTIONS = [
    "--from",
    "orders",
    "--to",
    "invoices",
    "--stub",
    'prices:8080 200 {"price":42}',
    "--rate",
    "5",
    "--jobs",
    "1",
]


def check(highwater: Highwater, handler: str, *options: str, fault: str = "stub-error") -> tuple[int, str]:
    """Returns the exit code, and the output without its line breaks."""
    command = ["python3", "-c", SERVICE.replace("HANDLER", handler)]
    done = highwater("test", *OPTIONS, "--faults", fault, "--seeds", "1..1", *options, "--", *command)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def replay(highwater: Highwater) -> tuple[int, str]:
    done = highwater("run", "python3-seed-1.json", "--seed", "1", "--allow-programs")
    return done.returncode, " ".join(done.stdout.split())


def breaker(seconds: str, poison: str = "False") -> str:
    return BREAKER.replace("OPEN_SECONDS", seconds).replace("POISON", poison)


def test_a_wrong_value_fails_with_the_field_and_both_values(
    highwater: Highwater,
) -> None:
    code, text = check(highwater, FREE_OF_CHARGE)
    assert code == 3 and "--ignore-field total" in text, text
    number = int(text.split("The result for shop-")[1].split()[0])
    sentence = f'shop-{number} in invoices has "0" in the field "total", where "{42 * number}" is expected'
    assert sentence in text, text

    code, text = replay(highwater)
    assert code == 3 and "wrong-result" in text and "0 missing" in text and "all present" not in text, text


def test_an_ignored_field_may_differ(highwater: Highwater) -> None:
    code, text = check(highwater, FREE_OF_CHARGE, "--ignore-field", "total", "--ignore-field", "sum")
    assert code == 0 and "compared with those runs: id." in text and "sum had no effect" in text, text


def test_times_uuids_and_offsets_are_not_compared_but_no_name_is_exempt(highwater: Highwater) -> None:
    code, text = check(highwater, METADATA)
    assert code == 3 and "--ignore-field attempts" in text, text

    code, text = check(highwater, METADATA, "--ignore-field", "attempts")
    assert code == 0 and "compared with those runs: id, total." in text, text


def test_a_breaker_that_never_closes_fails(highwater: Highwater) -> None:
    code, text = check(highwater, breaker("1e9"), "--within", "10s")
    assert code == 3 and "still became a dead letter in orders-dlq" in text, text

    code, text = replay(highwater)
    assert code == 3 and "wrong-route" in text, text


def test_the_usual_dead_letters_do_not_excuse_the_others(highwater: Highwater) -> None:
    code, text = check(highwater, breaker("1e9", 'order["key"] == "k0"'), "--within", "10s", "--invalid", "k0")
    assert code == 3 and "Without faults, it goes to invoices." in text, text


def test_a_breaker_that_closes_after_30_seconds_passes(highwater: Highwater) -> None:
    code, text = check(highwater, breaker("30"))
    assert code == 0 and "dead-lettered" in text, text


def test_an_input_that_the_program_wrote_is_quoted(highwater: Highwater) -> None:
    code, text = check(highwater, OWN_INPUT, "--within", "5s")
    assert code == 3 and 'This input was written by python3, with the value "{"note": "see shop-9999"}"' in text, text


@pytest.mark.parametrize(("attempts", "expected"), [(7, 3), (1000, 0)])
def test_a_long_outage_outlasts_limited_retries_and_waits_for_a_long_backoff(
    highwater: Highwater, attempts: int, expected: int
) -> None:
    code, text = check(highwater, RETRIES.replace("ATTEMPTS", str(attempts)), fault="long-outage")
    assert code == expected, text
