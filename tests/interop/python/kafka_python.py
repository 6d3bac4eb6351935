"""Interoperability tests with kafka-python."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from threading import Event, Thread

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource, KafkaAdminClient, OffsetSpec
from kafka.consumer.fetcher import ConsumerRecord
from suite import BOOTSTRAP, OLD_TIMESTAMP, await_topic, control_broker, equal, expect_error, main, test, until

COMMON = {"bootstrap_servers": BOOTSTRAP.split(",")}
admin = KafkaAdminClient(**COMMON)


def create(name: str, partitions: int = 1, **config: str) -> str:
    name = f"kafka-python-{name}"
    config = {key.replace("_", "."): value for key, value in config.items()}
    topic = {"num_partitions": partitions, "replication_factor": 3, "configs": config}
    admin.create_topics({name: topic}, wait_for_metadata=True)
    await_topic(name)
    return name


def consumer(topic: str, group: str, **settings: str | bool) -> KafkaConsumer:
    return KafkaConsumer(topic, **COMMON, group_id=f"kafka-python-{group}", auto_offset_reset="earliest", **settings)


def send(topic: str, values: list[bytes], **settings: str) -> None:
    """Sends values and waits until all are acknowledged."""
    with KafkaProducer(**COMMON, **settings) as producer:
        for sent in [producer.send(topic, value) for value in values]:
            sent.get(30)


@contextmanager
def polled(member: KafkaConsumer) -> Iterator[None]:
    """Polls a consumer in a background thread.

    The poll timeout is long because kafka-python loses a join that completes between two polls; the consumer then never
    gets partitions, on any cluster.
    """
    done = Event()

    def poll() -> None:
        while not done.is_set():
            member.poll(3000)

    thread = Thread(target=poll, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def read(member: KafkaConsumer, count: int) -> list[ConsumerRecord]:
    """Reads `count` messages."""
    messages: list[ConsumerRecord] = []

    def enough() -> bool:
        for batch in member.poll(500, max_records=count - len(messages)).values():
            messages.extend(batch)
        return len(messages) >= count

    until(enough)
    return messages


@test
def messages_arrive_with_each_acks_and_compression() -> None:
    topic = create("forms", retention_ms="-1")
    sent: list[object] = []
    for acks in (0, 1, "all"):
        for codec in (None, "gzip", "snappy", "lz4", "zstd"):
            idempotent = acks == "all"
            with KafkaProducer(**COMMON, acks=acks, compression_type=codec, enable_idempotence=idempotent) as producer:
                for number in range(20):
                    key, value = b"key-%d" % number, f"{acks} {codec} {number} ".encode() * 20
                    headers = [("codec", str(codec).encode()), ("empty", b"")]
                    at = OLD_TIMESTAMP + len(sent)
                    producer.send(topic, value, key, headers, timestamp_ms=at)
                    sent.append((key, value, headers, at))
                producer.flush(30)
    member = consumer(topic, "forms")
    # Messages with acks=0 are not awaited, so later ones may overtake them.
    messages = sorted(read(member, len(sent)), key=lambda message: message.timestamp)
    equal([(m.key, m.value, list(m.headers), m.timestamp) for m in messages], sent)
    member.close()


@test
def an_oversized_message_is_rejected() -> None:
    topic = create("small", max_message_bytes="1000")
    expect_error("MessageSizeTooLarge", lambda: send(topic, [b"x" * 2000]))


@test
def a_group_shares_partitions_and_resumes_from_its_commit() -> None:
    topic = create("group", 4)
    first, second = (consumer(topic, "group", enable_auto_commit=False) for _ in range(2))
    with polled(first):
        until(lambda: len(first.assignment()) == 4)
        with polled(second):
            until(lambda: len(first.assignment()) == len(second.assignment()) == 2)
            described = admin.describe_groups(["kafka-python-group"])["kafka-python-group"]
            equal((described["group_state"], len(described["members"])), ("Stable", 2))
        second.close()
        until(lambda: len(first.assignment()) == 4)
    send(topic, [b"%d" % number for number in range(100)])
    read(first, 100)
    first.commit()
    first.close()
    send(topic, [b"later"])
    successor = consumer(topic, "group")
    equal([message.value for message in read(successor, 1)], [b"later"])
    successor.close()


@test
def transactions_are_atomic() -> None:
    source, target = create("source"), create("target")
    send(source, [b"1", b"2", b"3"])
    member = consumer(source, "transactions", enable_auto_commit=False)
    read(member, 3)
    partition = TopicPartition(source, 0)
    offsets = {partition: OffsetAndMetadata(3, "", -1)}

    def committed(offset: int | None) -> object:
        return member.committed(partition) == offset

    with KafkaProducer(**COMMON, transactional_id="kafka-python") as producer:
        producer.init_transactions()
        for end, value in ((producer.abort_transaction, b"aborted"), (producer.commit_transaction, b"committed")):
            producer.begin_transaction()
            producer.send(target, value)
            producer.send_offsets_to_transaction(offsets, member.group_metadata())
            producer.flush(30)
            end()
            # The coordinator responds before the offsets become visible.
            until(partial(committed, None if value == b"aborted" else 3))
    member.close()
    for level, values in (("read_committed", [b"committed"]), ("read_uncommitted", [b"aborted", b"committed"])):
        reader = consumer(target, level, isolation_level=level)
        equal([message.value for message in read(reader, len(values))], values)
        reader.close()


@test
def topics_are_created_described_changed_and_deleted() -> None:
    topic = create("admin", 2, retention_ms="1234567")
    expect_error("TopicAlreadyExists", lambda: create("admin"))
    expect_error("InvalidReplicationFactor", lambda: admin.create_topics({"many": {"replication_factor": 9}}))
    expect_error("InvalidConfig", lambda: create("wrong", retention_ms="soon"))

    def retention() -> object:
        described = admin.describe_configs([ConfigResource("TOPIC", topic)])
        return described["topic"][topic]["retention.ms"]["value"]

    equal(retention(), "1234567")
    admin.alter_configs([ConfigResource("TOPIC", topic, {"retention.ms": "7654321"})])
    until(lambda: retention() == "7654321")
    admin.create_partitions({topic: 5})
    until(lambda: len(admin.describe_topics([topic])[0]["partitions"]) == 5)
    admin.delete_topics([topic])
    until(lambda: topic not in admin.list_topics())


@test
def records_are_deleted_and_offsets_found_by_time() -> None:
    topic = create("offsets", retention_ms="-1")
    with KafkaProducer(**COMMON) as producer:
        for number in range(10):
            producer.send(topic, b"%d" % number, timestamp_ms=OLD_TIMESTAMP + 1000 * number)
    partition = TopicPartition(topic, 0)

    def offset(spec: int) -> object:
        return admin.list_partition_offsets({partition: spec})[partition].offset

    equal(offset(OLD_TIMESTAMP + 3500), 4)
    equal(offset(OffsetSpec.MAX_TIMESTAMP), 9)
    admin.delete_records({partition: 6})
    equal((offset(OffsetSpec.EARLIEST), offset(OffsetSpec.LATEST)), (6, 10))
    expect_error("OffsetOutOfRange", lambda: admin.delete_records({partition: 99}))


@test
def offsets_of_a_group_are_listed_changed_and_deleted_with_it() -> None:
    partition, group = TopicPartition(create("commits"), 0), "kafka-python-commits"

    def groups() -> list[str]:
        return [each["group_id"] for each in admin.list_groups()]

    admin.alter_group_offsets(group, {partition: OffsetAndMetadata(7, "note", -1)})
    equal(admin.list_group_offsets([group])[group][partition][:2], (7, "note"))
    assert group in groups()
    admin.delete_groups([group])
    assert group not in groups()


@test
def nothing_acknowledged_is_lost_or_duplicated_when_the_leader_is_killed() -> None:
    topic = create("killed", min_insync_replicas="2")
    leader = admin.describe_topics([topic])[0]["partitions"][0]["leader_id"]
    with KafkaProducer(**COMMON, acks="all", enable_idempotence=True) as producer:
        sent = []
        for number in range(2000):
            sent.append(producer.send(topic, b"%d" % number))
            if number == 1000:
                sent[500].get(30)
                control_broker("kill", leader)
        offsets = [each.get(60).offset for each in sent]
    member = consumer(topic, "killed")
    equal([(m.offset, m.value) for m in read(member, 2000)], [(at, b"%d" % n) for n, at in enumerate(offsets)])
    member.close()
    control_broker("start", leader)


main()
