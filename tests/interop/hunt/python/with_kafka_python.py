"""Copies orders to invoices with kafka-python: `plain` at least once, `txn` exactly once."""

import service
from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.consumer.fetcher import ConsumerRecord
from kafka.errors import CommitFailedError, KafkaError, RebalanceInProgressError
from kafka.producer.future import FutureRecordMetadata

Batch = dict[TopicPartition, list[ConsumerRecord]]


def main() -> None:
    brokers = service.BROKERS.split(",")
    if service.TRANSACTIONAL:
        producer = KafkaProducer(bootstrap_servers=brokers, transactional_id=service.TRANSACTIONAL_ID)
        producer.init_transactions()
    else:
        producer = KafkaProducer(bootstrap_servers=brokers, enable_idempotence=True)
    consumer = KafkaConsumer(
        service.FROM,
        bootstrap_servers=brokers,
        group_id=service.GROUP,
        session_timeout_ms=service.SESSION_TIMEOUT_MS,
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        isolation_level="read_committed",
    )
    while service.running:
        if batch := consumer.poll(timeout_ms=service.POLL_TIMEOUT_MS):
            (transact if service.TRANSACTIONAL else copy)(consumer, producer, batch)
    consumer.close()
    producer.close()


def copy(consumer: KafkaConsumer, producer: KafkaProducer, batch: Batch) -> None:
    for result in send(producer, batch):
        result.get()
    try:
        consumer.commit()
    except (CommitFailedError, RebalanceInProgressError) as error:
        service.log("commit", error)


def transact(consumer: KafkaConsumer, producer: KafkaProducer, batch: Batch) -> None:
    ends = {partition: OffsetAndMetadata(orders[-1].offset + 1, "", -1) for partition, orders in batch.items()}
    producer.begin_transaction()
    try:
        results = send(producer, batch)
        producer.send_offsets_to_transaction(ends, consumer.group_metadata())
        for result in results:
            result.get()
    except KafkaError as error:
        service.log("aborting", error)
        # This raises if the error was fatal.
        producer.abort_transaction()
        for partition, orders in batch.items():
            consumer.seek(partition, orders[0].offset)
        return
    # A commit that fails may still have happened, so only a restart finds the right offsets.
    producer.commit_transaction()


def send(producer: KafkaProducer, batch: Batch) -> list[FutureRecordMetadata]:
    return [producer.send(service.TO, order.value, order.key) for orders in batch.values() for order in orders]


service.run(main)
