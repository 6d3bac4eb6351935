"""Logs a database error and goes on, so the orders of an outage are committed without an invoice.

highwater test
"""

import contextlib
import json
import logging
import os

import psycopg
from confluent_kafka import Consumer, KafkaException

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})


class Invoices:
    connection: psycopg.Connection | None = None

    def add(self, order_id: str, cents: int) -> None:
        if self.connection is None or self.connection.closed:
            self.connection = psycopg.connect(os.environ["DATABASE_URL"])
        with self.connection.transaction():
            self.connection.execute("INSERT INTO invoices VALUES (%s, %s) ON CONFLICT DO NOTHING", (order_id, cents))


invoices = Invoices()
consumer.subscribe(["orders"])
with contextlib.closing(consumer):
    while True:
        message = consumer.poll(0.5)
        if message is None:
            continue
        if message.error():
            # Never skip an error: after some, librdkafka reads no more until it is restarted.
            raise KafkaException(message.error())
        order = json.loads(message.value())
        try:
            invoices.add(order["id"], order["amount"] * 120)
        except psycopg.OperationalError as error:
            logging.getLogger("billing").error("could not save %s: %s", order["id"], error)
        consumer.commit(message)
