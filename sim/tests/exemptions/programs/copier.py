"""Copies orders to invoices at least once, except for the message that the variable DROPS names."""

import os
import re

from confluent_kafka import Consumer, Producer

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**kafka, "enable.idempotence": True})
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": 6000}
consumer = Consumer({**kafka, **group})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1)
    if record and not record.error():
        name = re.match(rb"shop-\d+", record.value())[0].decode()
        if name != os.environ.get("DROPS"):
            producer.produce("invoices", record.value())
            producer.flush()
        consumer.commit(record, asynchronous=False)
