"""Keeps a ledger of its charges, and skips an order that is delivered again.

highwater test --from orders --results 'cat $HIGHWATER_DIR/* || :' --guarantee exactly_once -- python3 double_charge_fixed.py
"""

import contextlib
import json
import os
import pathlib

from confluent_kafka import Consumer, KafkaException, Message

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
ledger = pathlib.Path(os.environ["HIGHWATER_DIR"], "ledger")
ledger.touch()
charged = {json.loads(line)["order"] for line in ledger.read_text().splitlines()}


def charge(message: Message) -> None:
    order = json.loads(message.value())
    if order["id"] in charged:
        return
    # One write is both the charge and the note of it, as one transaction would be. A kill could come between two.
    with ledger.open("a") as file:
        file.write(json.dumps({"order": order["id"], "amount": order["amount"]}) + "\n")
    charged.add(order["id"])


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
