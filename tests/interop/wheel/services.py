"""Clients for the tests, with confluent-kafka: a shop that sends orders, and a service that writes an invoice for each."""

from __future__ import annotations

import time
from collections.abc import Iterable

from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition

# Generous, because the tests must pass on a loaded machine.
TIMEOUT_S = 60
ORDERS = [f"order-{number}" for number in range(6)]
# librdkafka can lose messages with more requests in flight (docs/kafka-bugs.md).
SAFE = {"enable.idempotence": True, "max.in.flight.requests.per.connection": 1}


class Sender:
    def __init__(self, bootstrap: str, name: str, config: dict[str, object] | None = None) -> None:
        self.producer = Producer({"bootstrap.servers": bootstrap, "client.id": name, **(SAFE if config is None else config)})
        self.reports: list[KafkaError | None] = []

    def queue(self, topic: str, values: Iterable[str]) -> None:
        for value in values:
            self.producer.produce(topic, value, value, on_delivery=lambda error, _: self.reports.append(error))

    def flush(self) -> None:
        assert self.producer.flush(TIMEOUT_S) == 0
        assert not any(self.reports), self.reports

    def send(self, topic: str, values: Iterable[str]) -> None:
        """Returns when all values are acknowledged."""
        self.queue(topic, values)
        self.flush()


class Billing:
    """A member of the group `billing`. A test decides the order of reading, invoicing and committing."""

    def __init__(self, bootstrap: str, name: str, session_ms: int = 30_000) -> None:
        config = {"bootstrap.servers": bootstrap, "client.id": name, "group.id": "billing", "auto.offset.reset": "earliest"}
        timers = {"session.timeout.ms": session_ms, "heartbeat.interval.ms": 200, "fetch.wait.max.ms": 100}
        self.consumer = Consumer({**config, **timers, "enable.auto.commit": False})
        self.consumer.subscribe(["orders"])
        self.sender = Sender(bootstrap, f"{name}-invoices")

    def poll(self) -> list[str]:
        message: Message | None = self.consumer.poll(0.1)
        return [] if message is None or message.error() else [message.value().decode()]

    def read_through(self, last: str) -> list[str]:
        """Reads orders up to this one. `orders` must have one partition."""
        orders: list[str] = []
        deadline = time.monotonic() + TIMEOUT_S
        while last not in orders:
            assert time.monotonic() < deadline, f"received only {orders}"
            orders += self.poll()
        return orders

    def invoice(self, orders: list[str]) -> None:
        self.sender.send("invoices", [f"invoice for {order}" for order in orders])

    def commit(self) -> list[TopicPartition]:
        return list(self.consumer.commit(asynchronous=False))

    def close(self) -> None:
        self.consumer.close()
