"""Stores an order's offset only after its invoice has been acknowledged.

highwater test --from orders --to invoices -- python3 early_commit_fixed.py
"""

import contextlib
import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.offset.store": False})
producer = Producer({**KAFKA, "enable.idempotence": True})


def invoice(message: Message) -> str:
    order = json.loads(message.value())
    return json.dumps({"order": order["id"], "cents": order["amount"] * 120})


def check(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


consumer.subscribe(["orders"])
with contextlib.closing(consumer):
    while True:
        message = consumer.poll(0.5)
        if message is None:
            continue
        if message.error():
            # Never skip an error: after some, librdkafka reads no more until it is restarted.
            raise KafkaException(message.error())
        producer.produce("invoices", invoice(message), message.key(), on_delivery=check)
        producer.flush()
        consumer.store_offsets(message)
