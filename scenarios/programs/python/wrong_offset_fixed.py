"""Commits the offset of the next record to read.

highwater test --from orders --to invoices --guarantee exactly_once -- python3 wrong_offset_fixed.py
"""

import contextlib
import json
import os
import signal
import time

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

KAFKA = {"bootstrap.servers": os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092")}
# If Metadata fails before its first join, librdkafka waits for this refresh, by default five minutes.
KAFKA["topic.metadata.refresh.interval.ms"] = "10000"
consumer = Consumer({**KAFKA, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer({**KAFKA, "transactional.id": "billing-" + os.environ.get("HIGHWATER_INSTANCE", "1")})
batch: list[Message] = []


def invoice(message: Message) -> str:
    order = json.loads(message.value())
    return json.dumps({"order": order["id"], "cents": order["amount"] * 120})


def assign_committed(_: Consumer, partitions: list[TopicPartition]) -> None:
    # librdkafka's own lookup can ignore the committed offsets, if the group rebalances while a transaction holds them.
    # The timeout matters: a consumer that is closing gets no response.
    consumer.assign(consumer.committed(partitions, timeout=30))


def fill_batch() -> None:
    deadline = time.monotonic() + 0.5
    while not batch or time.monotonic() < deadline:
        message = consumer.poll(0.1)
        if message is None:
            continue
        if message.error():
            # Never skip an error: after some, librdkafka reads no more until it is restarted.
            raise KafkaException(message.error())
        batch.append(message)


def next_offsets() -> list[TopicPartition]:
    last = {message.partition(): message.offset() for message in batch}
    return [TopicPartition("orders", partition, offset + 1) for partition, offset in last.items()]


def send_offsets() -> None:
    # This call can hang after the group's coordinator has died (librdkafka's issue 5511). The alarm then ends the process.
    signal.alarm(30)
    try:
        producer.send_offsets_to_transaction(next_offsets(), consumer.consumer_group_metadata())
    finally:
        signal.alarm(0)


producer.init_transactions()
consumer.subscribe(["orders"], on_assign=assign_committed, on_revoke=lambda *_: batch.clear())
with contextlib.closing(consumer):
    while True:
        fill_batch()
        producer.begin_transaction()
        for message in batch:
            producer.produce("invoices", invoice(message), message.key())
        send_offsets()
        producer.commit_transaction()
        batch.clear()
