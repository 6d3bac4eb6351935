"""Reorders invoices: without idempotence, which librdkafka leaves off, a retried batch lands behind later ones.

highwater test --from orders --to invoices --ordered -- python3 unsafe_retries.py
"""

import contextlib
import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer(KAFKA)


def invoice(message: Message) -> str:
    order = json.loads(message.value())
    return json.dumps({"order": order["id"], "cents": order["amount"] * 120})


def check(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


consumer.subscribe(["orders"])
uncommitted = 0
with contextlib.closing(consumer):
    while True:
        message = consumer.poll(0.5)
        if message is not None:
            if message.error():
                # Never skip an error: after some, librdkafka reads no more until it is restarted.
                raise KafkaException(message.error())
            producer.produce("invoices", invoice(message), message.key(), on_delivery=check)
            uncommitted += 1
        if uncommitted == 100 or (uncommitted and message is None):
            producer.flush()
            consumer.commit(asynchronous=False)
            uncommitted = 0
