"""Loses orders at shutdown: the last commit does not wait for the producer's queue.

highwater test --from orders --to invoices -- python3 no_flush.py
"""

import contextlib
import json
import os
import signal
import threading

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer({**KAFKA, "enable.idempotence": True})
stopping = threading.Event()


def invoice(message: Message) -> str:
    order = json.loads(message.value())
    return json.dumps({"order": order["id"], "cents": order["amount"] * 120})


def check(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


signal.signal(signal.SIGTERM, lambda *_: stopping.set())
consumer.subscribe(["orders"])
uncommitted = 0
with contextlib.closing(consumer):
    while not stopping.is_set():
        producer.poll(0)
        message = consumer.poll(0.5)
        if message is None:
            continue
        if message.error():
            # Never skip an error: after some, librdkafka reads no more until it is restarted.
            raise KafkaException(message.error())
        producer.produce("invoices", invoice(message), message.key(), on_delivery=check)
        uncommitted += 1
        if uncommitted == 100:
            producer.flush()
            consumer.commit(asynchronous=False)
            uncommitted = 0
    if uncommitted:
        consumer.commit(asynchronous=False)
