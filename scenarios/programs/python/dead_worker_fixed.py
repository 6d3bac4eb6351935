"""Exits with an error when the worker thread ends, so that it is restarted.

highwater test --from orders --to invoices -- python3 dead_worker_fixed.py
"""

import contextlib
import json
import os
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer({**KAFKA, "enable.idempotence": True})


def invoice(message: Message) -> str:
    order = json.loads(message.value())
    return json.dumps({"order": order["id"], "cents": order["amount"] * 120})


def check(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def work() -> None:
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
                producer.produce("invoices", invoice(message), message.key(), on_delivery=check)
            producer.flush()
            consumer.commit(asynchronous=False)


worker = threading.Thread(target=work, daemon=True)
worker.start()
while worker.is_alive():
    time.sleep(1)  # A real service answers HTTP requests here.
raise SystemExit("the worker has ended")
