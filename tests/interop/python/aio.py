"""Interoperability tests with aiokafka."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRecord, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic, RecordsToDelete
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import for_code
from suite import BOOTSTRAP, OLD_TIMESTAMP, await_topic, control_broker, equal, expect_error, main, test

COMMON = {"bootstrap_servers": BOOTSTRAP}


def async_test(function: Callable[[], Coroutine[None, None, None]]) -> Callable[[], None]:
    """Registers an async test."""

    def run() -> None:
        asyncio.run(asyncio.wait_for(function(), 90))

    run.__name__ = function.__name__
    return test(run)


async def expect_error_async(error: str, action: Awaitable[object]) -> None:
    """Async version of `expect_error`."""
    failure = (await asyncio.gather(action, return_exceptions=True))[0]

    def fail() -> None:
        if isinstance(failure, Exception):
            raise failure

    expect_error(error, fail)


@contextlib.asynccontextmanager
async def administrator() -> AsyncIterator[AIOKafkaAdminClient]:
    admin = AIOKafkaAdminClient(**COMMON)
    await admin.start()
    try:
        yield admin
    finally:
        await admin.close()


async def until(condition: Callable[[], bool]) -> None:
    while not condition():
        await asyncio.sleep(0.01)


async def create(name: str, partitions: int = 1, **config: str) -> str:
    name = f"aiokafka-{name}"
    config = {key.replace("_", "."): value for key, value in config.items()}
    async with administrator() as admin:
        response = await admin.create_topics([NewTopic(name, partitions, 3, topic_configs=config)])
        if code := response.topic_errors[0][1]:
            raise for_code(code)
    await_topic(name)
    return name


def consumer(topic: str, group: str, **settings: str | bool) -> AIOKafkaConsumer:
    return AIOKafkaConsumer(topic, **COMMON, group_id=f"aiokafka-{group}", auto_offset_reset="earliest", **settings)


async def send(topic: str, values: list[bytes]) -> None:
    """Sends values and waits until all are acknowledged."""
    async with AIOKafkaProducer(**COMMON) as producer:
        await asyncio.gather(*[await producer.send(topic, value) for value in values])


async def read(member: AIOKafkaConsumer, count: int) -> list[ConsumerRecord]:
    return [await member.getone() for _ in range(count)]


@async_test
async def messages_arrive_with_each_acks_and_compression() -> None:
    topic = await create("forms", retention_ms="-1")
    sent: list[object] = []
    for acks in (0, 1, "all"):
        for codec in (None, "gzip", "snappy", "lz4", "zstd"):
            async with AIOKafkaProducer(**COMMON, acks=acks, compression_type=codec) as producer:
                for number in range(20):
                    key, value = b"key-%d" % number, f"{acks} {codec} {number} ".encode() * 20
                    headers = [("codec", str(codec).encode()), ("empty", b"")]
                    at = OLD_TIMESTAMP + len(sent)
                    await producer.send(topic, value, key, headers=headers, timestamp_ms=at)
                    sent.append((key, value, headers, at))
    async with consumer(topic, "forms") as member:
        # Messages with acks=0 are not awaited, so later ones may overtake them.
        messages = sorted(await read(member, len(sent)), key=lambda message: message.timestamp)
    equal([(m.key, m.value, list(m.headers), m.timestamp) for m in messages], sent)


@async_test
async def an_oversized_message_is_rejected() -> None:
    topic = await create("small", max_message_bytes="1000")
    await expect_error_async("MessageSizeTooLarge", send(topic, [b"x" * 2000]))


@async_test
async def a_group_shares_partitions_and_resumes_from_its_commit() -> None:
    topic = await create("group", 4)
    async with consumer(topic, "group", enable_auto_commit=False) as first:
        await until(lambda: len(first.assignment()) == 4)
        async with consumer(topic, "group", enable_auto_commit=False) as second:
            await until(lambda: len(first.assignment()) == len(second.assignment()) == 2)
        await until(lambda: len(first.assignment()) == 4)
        await send(topic, [b"%d" % number for number in range(100)])
        await read(first, 100)
        await first.commit()
    await send(topic, [b"later"])
    async with consumer(topic, "group") as successor:
        equal([message.value for message in await read(successor, 1)], [b"later"])


@async_test
async def transactions_are_atomic() -> None:
    source, target = await create("source"), await create("target")
    await send(source, [b"1", b"2", b"3"])
    partition = TopicPartition(source, 0)
    async with (
        consumer(source, "transactions", enable_auto_commit=False) as member,
        AIOKafkaProducer(**COMMON, transactional_id="aiokafka") as producer,
    ):
        await read(member, 3)
        for end, value in ((producer.abort_transaction, b"aborted"), (producer.commit_transaction, b"committed")):
            await producer.begin_transaction()
            await producer.send_and_wait(target, value)
            await producer.send_offsets_to_transaction({partition: 3}, "aiokafka-transactions")
            await end()
            # The coordinator responds before the offsets become visible.
            while await member.committed(partition) != (None if value == b"aborted" else 3):
                await asyncio.sleep(0.01)
    for level, values in (("read_committed", [b"committed"]), ("read_uncommitted", [b"aborted", b"committed"])):
        async with consumer(target, level, isolation_level=level) as reader:
            equal([message.value for message in await read(reader, len(values))], values)


@async_test
async def topics_are_created_described_changed_and_deleted() -> None:
    topic = await create("admin", 2, retention_ms="1234567")
    await expect_error_async("TopicAlreadyExists", create("admin"))
    await expect_error_async("InvalidConfig", create("wrong", retention_ms="soon"))
    async with administrator() as admin:

        async def retention() -> object:
            response = await admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic)])
            return {entry[0]: entry[1] for entry in response[0].resources[0][4]}["retention.ms"]

        async def partitions() -> int:
            return len((await admin.describe_topics([topic]))[0]["partitions"])

        equal(await retention(), "1234567")
        await admin.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": "7654321"})])
        while await retention() != "7654321":
            await asyncio.sleep(0.01)
        await admin.create_partitions({topic: NewPartitions(5)})
        while await partitions() != 5:
            await asyncio.sleep(0.01)
        await admin.delete_topics([topic])
        while topic in await admin.list_topics():
            await asyncio.sleep(0.01)


@async_test
async def records_are_deleted_and_offsets_found_by_time() -> None:
    topic = await create("offsets", retention_ms="-1")
    partition = TopicPartition(topic, 0)
    async with AIOKafkaProducer(**COMMON, acks="all") as producer:
        for number in range(10):
            await producer.send_and_wait(topic, b"%d" % number, timestamp_ms=OLD_TIMESTAMP + 1000 * number)
    async with consumer(topic, "offsets") as member, administrator() as admin:
        equal((await member.offsets_for_times({partition: OLD_TIMESTAMP + 3500}))[partition].offset, 4)
        await admin.delete_records({partition: RecordsToDelete(6)})
        ends = await member.beginning_offsets([partition]), await member.end_offsets([partition])
        equal([end[partition] for end in ends], [6, 10])


@async_test
async def nothing_acknowledged_is_lost_or_duplicated_when_the_leader_is_killed() -> None:
    topic = await create("killed", min_insync_replicas="2")
    async with administrator() as admin:
        partitions = (await admin.describe_topics([topic]))[0]["partitions"]
    leader = partitions[0]["leader"]
    async with AIOKafkaProducer(**COMMON, enable_idempotence=True) as producer:
        sent = []
        for number in range(2000):
            sent.append(await producer.send(topic, b"%d" % number))
            if number == 1000:
                await sent[500]
                control_broker("kill", leader)
        offsets = [each.offset for each in await asyncio.gather(*sent)]
    async with consumer(topic, "killed") as member:
        messages = await read(member, 2000)
    equal([(m.offset, m.value) for m in messages], [(at, b"%d" % n) for n, at in enumerate(offsets)])
    control_broker("start", leader)


main()
