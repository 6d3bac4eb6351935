"""Charges twice: Kafka delivers an order again if its commit is lost, and the handler is not idempotent.

highwater test --from orders --to stdout --guarantee exactly_once -- python3 double_charge.py
"""

import contextlib
import json
import os

from confluent_kafka import Consumer, KafkaException, Message

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})


def charge(message: Message) -> None:
    order = json.loads(message.value())
    print(f"charged {order['amount']} for {order['id']}", flush=True)


consumer.subscribe(["orders"])
with contextlib.closing(consumer):
    while True:
        batch = consumer.consume(100, timeout=0.5)
        if not batch:
            continue
        for message in batch:
            if message.error():
                # Never skip an error: after some, librdkafka reads no more until it is restarted.
                raise KafkaException(message.error())
            charge(message)
        consumer.commit(asynchronous=False)
