"""Copies orders to invoices with aiokafka: `plain` at least once, `txn` exactly once.

aiokafka sends no generation with a transaction's offsets (KIP-447), so the group cannot fence a partition's former owner.
Each partition therefore has its own transactional id.
"""

import asyncio
from dataclasses import dataclass

import service
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRecord, TopicPartition
from aiokafka.errors import CommitFailedError, IllegalStateError

BROKERS = service.BROKERS.split(",")


@dataclass
class Writer:
    """The producer for one partition of the input."""

    producer: AIOKafkaProducer
    # The group's offset, which nobody else can change without fencing the producer.
    committed: int


async def copy(consumer: AIOKafkaConsumer) -> None:
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=True)
    await producer.start()
    while service.running:
        batch = await consumer.getmany(timeout_ms=service.POLL_TIMEOUT_MS, max_records=service.MAX_BATCH)
        if not batch:
            continue
        await send(producer, [order for orders in batch.values() for order in orders])
        try:
            await consumer.commit({partition: orders[-1].offset + 1 for partition, orders in batch.items()})
        except (CommitFailedError, IllegalStateError) as error:
            # The partitions have been reassigned.
            service.log("commit", error)
    await producer.stop()


async def transact(consumer: AIOKafkaConsumer) -> None:
    writers: dict[TopicPartition, Writer] = {}
    while service.running:
        batch = await consumer.getmany(timeout_ms=service.POLL_TIMEOUT_MS, max_records=service.MAX_BATCH)
        for partition in sorted(writers.keys() - consumer.assignment()):
            await writers.pop(partition).producer.stop()
        for partition, orders in batch.items():
            if partition not in writers:
                writers[partition] = await take_over(consumer, partition)
            await write(writers[partition], partition, orders)
    for writer in writers.values():
        await writer.producer.stop()


async def take_over(consumer: AIOKafkaConsumer, partition: TopicPartition) -> Writer:
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, transactional_id=f"{service.GROUP}-{partition.partition}")
    # The start ends the former owner's transaction. Only then is the offset final.
    await producer.start()
    return Writer(producer, await consumer.committed(partition) or 0)


async def write(writer: Writer, partition: TopicPartition, orders: list[ConsumerRecord]) -> None:
    # The consumer may have read its offset while a commit was under way.
    orders = [order for order in orders if order.offset >= writer.committed]
    if not orders:
        return
    end = orders[-1].offset + 1
    await writer.producer.begin_transaction()
    await send(writer.producer, orders)
    await writer.producer.send_offsets_to_transaction({partition: end}, service.GROUP)
    await writer.producer.commit_transaction()
    writer.committed = end


async def send(producer: AIOKafkaProducer, orders: list[ConsumerRecord]) -> None:
    await asyncio.gather(*[await producer.send(service.TO, order.value, order.key) for order in orders])


async def main() -> None:
    try:
        consumer = AIOKafkaConsumer(
            service.FROM,
            bootstrap_servers=BROKERS,
            group_id=service.GROUP,
            session_timeout_ms=service.SESSION_TIMEOUT_MS,
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            isolation_level="read_committed",
        )
        await consumer.start()
        await (transact if service.TRANSACTIONAL else copy)(consumer)
        await consumer.stop()
    except Exception:  # noqa: BLE001
        # asyncio.run would first wait for the library's tasks.
        service.fail()


service.run(lambda: asyncio.run(main()))
