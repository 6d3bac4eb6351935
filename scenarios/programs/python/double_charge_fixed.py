"""Keeps the ids of the orders that it has charged, and skips them when they are delivered again.

highwater test --from orders --to stdout --guarantee exactly_once -- python3 double_charge_fixed.py
"""

import contextlib
import json
import os
import pathlib

from confluent_kafka import Consumer, Message

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
ledger = pathlib.Path(os.environ["HIGHWATER_DIR"], "charged")
ledger.mkdir(exist_ok=True)


def charge(message: Message) -> None:
    order = json.loads(message.value())
    # The file stands for a row with a unique key, which a real service writes in the transaction of the charge.
    entry = ledger / order["id"]
    if entry.exists():
        return
    entry.touch()
    print(f"charged {order['amount']} for {order['id']}", flush=True)


consumer.subscribe(["orders"])
with contextlib.closing(consumer):
    while True:
        batch = [message for message in consumer.consume(100, timeout=0.5) if not message.error()]
        if not batch:
            continue
        for message in batch:
            charge(message)
        consumer.commit(asynchronous=False)
