"""Mails and bills each order. The first argument chooses a design, and `--repaired` removes that design's mistake."""

import os
import sys
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from http import HTTPStatus

from confluent_kafka import Consumer, KafkaError, Message, Producer

DESIGN = sys.argv[1]
IS_REPAIRED = "--repaired" in sys.argv
KAFKA = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
GROUP = {"group.id": "mailer", "auto.offset.reset": "earliest", "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}

has_weak_acks = DESIGN == "acks" and not IS_REPAIRED
producer = Producer({**KAFKA, "acks": 1 if has_weak_acks else "all"})
consumer = Consumer({**KAFKA, **GROUP, "enable.auto.offset.store": False})


def exit_on_error(error: KafkaError | None, _: Message) -> None:
    if error:
        os._exit(1)


def send(topic: str, order: bytes, timeout: float = -1) -> None:
    producer.produce(topic, order, os.environ.get("KEY"), on_delivery=exit_on_error)
    producer.flush(timeout)


def post(order: bytes, host: str = "mail", timeout: float | None = 2) -> int | None:
    """Returns the status, or None if there was no response."""
    try:
        return int(urllib.request.urlopen(f"http://{host}/send", order, timeout).status)
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return None


def mail(order: bytes, host: str = "mail", timeout: float | None = 2, final: int = HTTPStatus.OK) -> None:
    while post(order, host, timeout) not in (HTTPStatus.OK, final):
        time.sleep(1)


def in_a_pool(order: bytes) -> None:
    """Leaves a slow call to its thread, unless all calls are slow."""
    thread = threading.Thread(target=mail, args=[order], daemon=True)
    thread.start()
    thread.join(0.1)
    if thread.is_alive() and (IS_REPAIRED or post(b"ping", timeout=0.1) != HTTPStatus.OK):
        thread.join()


def with_dead_letters(order: bytes) -> None:
    if post(order) != HTTPStatus.OK:
        producer.produce("undelivered", order, on_delivery=exit_on_error if IS_REPAIRED else None)
        producer.flush()


def with_fallback(order: bytes) -> None:
    """The first API only looks something up."""
    if post(order, "prices") != HTTPStatus.OK and post(order, "spare:81") != HTTPStatus.OK:
        if IS_REPAIRED:
            os._exit(1)
        return
    send("invoices", order)


def with_one_lookup(order: bytes) -> None:
    """Only one early input leads to a call."""
    if b'"shop-0"' in order and post(order, "prices") != HTTPStatus.OK:
        if IS_REPAIRED:
            os._exit(1)
        return
    send("invoices", order)


HANDLERS: dict[str, Callable[[bytes], None]] = {
    "acks": lambda order: send("invoices", order),
    "short-flush": lambda order: send("invoices", order, -1 if IS_REPAIRED else 10),
    "long-flush": lambda order: send("invoices", order, -1 if IS_REPAIRED else 120),
    "rate-limit": lambda order: mail(order, final=HTTPStatus.OK if IS_REPAIRED else HTTPStatus.TOO_MANY_REQUESTS),
    "timeout": lambda order: mail(order, timeout=60 if IS_REPAIRED else None),
    "pool": in_a_pool,
    "dead-letters": with_dead_letters,
    "fallback": with_fallback,
    "lookup": with_one_lookup,
}

consumer.subscribe(["orders"])
while True:
    for message in consumer.consume(1, 1):
        if message.error():
            os._exit(1)
        HANDLERS[DESIGN](message.value() or b"")
        consumer.store_offsets(message)
