"""What the services share. Nothing here is meant to be wrong."""

import json
import logging
import os
import signal
import sys
import threading
import urllib.request
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from http.client import HTTPException
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

Order = dict[str, Any]

REPAIRED = "--repaired" in sys.argv[1:]
BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
ORDERS = "orders"
HTTP_ERRORS = (OSError, HTTPException)
POSTGRES: dict[str, Any] = {
    "connect_timeout": 10,
    "keepalives_idle": 10,
    "keepalives_interval": 5,
    "keepalives_count": 3,
    "tcp_user_timeout": 25_000,
    "options": "-c statement_timeout=20s -c idle_in_transaction_session_timeout=40s",
}
AIOKAFKA: dict[str, Any] = {
    "bootstrap_servers": BROKERS,
    "auto_offset_reset": "earliest",
    "enable_auto_commit": False,
    "isolation_level": "read_committed",
    "metadata_max_age_ms": 15_000,
}

log = logging.getLogger("service")
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def parse(value: bytes | None) -> Order | None:
    """Return the order, or None if the value is not one."""
    try:
        order = json.loads(value or b"")
    except ValueError:
        return None
    if isinstance(order, dict) and isinstance(order.get("id"), str) and isinstance(order.get("amount"), int):
        return order
    return None


def new_consumer(group: str, settings: dict[str, Any] | None = None) -> Consumer:
    """Make a consumer that commits, in the background, only what was passed to `done`."""
    defaults = {
        "bootstrap.servers": BROKERS,
        "group.id": group,
        "auto.offset.reset": "earliest",
        "enable.auto.offset.store": False,
        "session.timeout.ms": 10_000,
        "topic.metadata.refresh.interval.ms": 15_000,
    }
    return Consumer(defaults | (settings or {}))


@contextmanager
def subscribed(group: str, settings: dict[str, Any] | None = None, **callbacks: Any) -> Iterator[Consumer]:
    with closing(new_consumer(group, settings)) as consumer:
        consumer.subscribe([ORDERS], **callbacks)
        yield consumer


def poll(consumer: Consumer, timeout: float = 1.0) -> Message | None:
    message = consumer.poll(timeout)
    if message is not None and (error := message.error()) is not None:
        if error.fatal():
            raise KafkaException(error)
        log.warning("consumer: %s", error)
        return None
    return message


def messages(consumer: Consumer) -> Iterator[Message]:
    while not stopping.is_set():
        if (message := poll(consumer)) is not None:
            yield message


def batches(consumer: Consumer, limit: int) -> Iterator[list[Message]]:
    """Wait for one message, and add those that have already arrived."""
    for first in messages(consumer):
        batch = [first]
        while len(batch) < limit and (message := poll(consumer, 0)) is not None:
            batch.append(message)
        yield batch


def position(message: Message) -> TopicPartition:
    return TopicPartition(ORDERS, message.partition() or 0, message.offset() or 0)


def next_offsets(batch: Iterable[Message]) -> list[TopicPartition]:
    last = {at.partition: at.offset for at in map(position, batch)}
    return [TopicPartition(ORDERS, partition, offset + 1) for partition, offset in last.items()]


def done(consumer: Consumer, *finished: Message) -> None:
    for message in finished:
        try:
            consumer.store_offsets(message)
        except KafkaException as error:
            if error.args[0].code() != KafkaError._STATE:  # _STATE: the partition has been revoked.
                raise


def new_producer(settings: dict[str, Any] | None = None) -> Producer:
    defaults = {"bootstrap.servers": BROKERS, "enable.idempotence": True, "message.timeout.ms": 30_000}
    return Producer(defaults | (settings or {}))


def send(producer: Producer, topic: str, *orders: Order, key: bytes | None = None) -> None:
    """Return when all orders are acknowledged, or raise."""
    reports: list[KafkaError | None] = []
    for order in orders:
        value = json.dumps(order, ensure_ascii=False).encode()
        producer.produce(topic, value, key, on_delivery=lambda error, _: reports.append(error))
    while len(reports) < len(orders):
        producer.flush(1)
    for report in reports:
        if report is not None:
            raise KafkaException(report)


def call(url: str, order: Order | None = None, timeout: float | None = 5) -> bytes:
    """POST the order, or GET without one. Raise one of HTTP_ERRORS unless the status is 2xx."""
    body = None if order is None else json.dumps(order).encode()
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=timeout) as response:
        return bytes(response.read())
