"""Copies orders to invoices with confluent-kafka: `plain` at least once, `txn` exactly once."""

import os
from collections.abc import Callable

import service
from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

RECOVERY = os.environ.get("METADATA_RECOVERY_STRATEGY", "rebootstrap")
# The errors of a commit whose partitions are being reassigned.
REBALANCE = {
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError._ASSIGNMENT_LOST,
    KafkaError._NO_OFFSET,
}


def main() -> None:
    brokers = {"bootstrap.servers": service.BROKERS, "metadata.recovery.strategy": RECOVERY}
    if service.TRANSACTIONAL:
        producer = Producer({**brokers, "transactional.id": service.TRANSACTIONAL_ID})
        retry(producer.init_transactions)
    else:
        producer = Producer({**brokers, "enable.idempotence": True})
    group = {"group.id": service.GROUP, "session.timeout.ms": service.SESSION_TIMEOUT_MS}
    consumer = Consumer({**brokers, **group, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    batch: list[Message] = []
    if service.TRANSACTIONAL:
        # All partitions are revoked at once, and their next owners begin at the committed offsets.
        consumer.subscribe([service.FROM], on_revoke=lambda *_: batch.clear())
    else:
        consumer.subscribe([service.FROM])
    while service.running:
        fill(consumer, batch)
        if batch:
            (transact if service.TRANSACTIONAL else copy)(consumer, producer, batch)
            batch.clear()
    consumer.close()


def fill(consumer: Consumer, batch: list[Message]) -> None:
    while len(batch) < service.MAX_BATCH:
        message = consumer.poll(0 if batch else service.POLL_TIMEOUT_MS / 1000)
        if message is None:
            return
        if message.error():
            # Even after an error that is not marked as fatal, the consumer may never read again.
            raise KafkaException(message.error())
        batch.append(message)


def copy(consumer: Consumer, producer: Producer, batch: list[Message]) -> None:
    reports: list[KafkaError | None] = []
    for order in batch:
        producer.produce(service.TO, order.value(), order.key(), on_delivery=lambda error, _: reports.append(error))
    producer.flush()
    for error in reports:
        if error is not None:
            raise KafkaException(error)
    try:
        for partition in consumer.commit(asynchronous=False):
            if partition.error is not None:
                raise KafkaException(partition.error)
    except KafkaException as failure:
        if failure.args[0].code() not in REBALANCE:
            raise
        service.log("commit", failure)


def transact(consumer: Consumer, producer: Producer, batch: list[Message]) -> None:
    ends = {order.partition(): order.offset() + 1 for order in batch}
    offsets = [TopicPartition(service.FROM, *end) for end in ends.items()]
    producer.begin_transaction()
    try:
        for order in batch:
            producer.produce(service.TO, order.value(), order.key())
        retry(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata()))
        retry(producer.commit_transaction)
    except KafkaException as failure:
        if not failure.args[0].txn_requires_abort():
            raise
        service.log("aborting", failure)
        retry(producer.abort_transaction)
        for start in {order.partition(): order.offset() for order in reversed(batch)}.items():
            consumer.seek(TopicPartition(service.FROM, *start))
    # Serves the producer's events, which would otherwise pile up.
    producer.poll(0)


def retry(call: Callable[[], object]) -> None:
    """Repeats a call of the transactional API for as long as the library asks for that."""
    while True:
        try:
            call()
            return
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise
            service.log("retrying", failure)


service.run(main)
