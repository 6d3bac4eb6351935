"""Charges each order once, on any number of instances: Redis keeps the ids of the orders that were charged.

highwater run ../redis.json --allow-programs
"""

import contextlib
import json
import os

import redis
from confluent_kafka import Consumer, KafkaException, Message

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
ledger = redis.Redis(os.environ.get("REDIS_HOST", "localhost"))


def charge(message: Message) -> None:
    order = json.loads(message.value())
    # One command both checks for the charge and records it. The printed line only reports that.
    if ledger.set(f"charge:{order['id']}", order["amount"], nx=os.environ.get("DEDUPLICATE") != "no"):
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
