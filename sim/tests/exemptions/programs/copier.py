"""Copies orders to invoices at least once, except for the message at the offset in the variable DROPS."""

import os

from confluent_kafka import Consumer, Producer

kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**kafka, "enable.idempotence": True})
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": 6000}
consumer = Consumer({**kafka, **group})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1)
    if record and not record.error():
        if record.offset() != int(os.environ.get("DROPS", "-1")):
            producer.produce("invoices", record.value())
            producer.flush()
        consumer.commit(message=record, asynchronous=False)
