"""Interoperability tests with confluent-kafka, which wraps librdkafka."""

from confluent_kafka import (
    OFFSET_INVALID,
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    Message,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
    OffsetSpec,
)
from suite import BOOTSTRAP, OLD_TIMESTAMP, await_topic, control_broker, equal, expect_error, main, test, until

COMMON = {"bootstrap.servers": BOOTSTRAP}
admin = AdminClient(COMMON)


def create(name: str, partitions: int = 1, **config: str) -> str:
    name = f"confluent-{name}"
    topic = NewTopic(name, partitions, 3, config={key.replace("_", "."): value for key, value in config.items()})
    admin.create_topics([topic])[name].result(30)
    await_topic(name)
    return name


def consumer(group: str, **settings: str | bool) -> Consumer:
    settings = {key.replace("_", "."): value for key, value in settings.items()}
    return Consumer({**COMMON, "group.id": group, "auto.offset.reset": "earliest", **settings})


def send(topic: str, values: list[bytes], **settings: str) -> None:
    """Sends values and waits until all are acknowledged."""
    errors: list[KafkaError] = []

    def delivered(error: KafkaError | None, _: Message) -> None:
        if error:
            errors.append(error)

    producer = Producer({**COMMON, **{key.replace("_", "."): value for key, value in settings.items()}})
    for value in values:
        producer.produce(topic, value, on_delivery=delivered)
    equal(producer.flush(30), 0)
    equal(errors, [])


def read(member: Consumer, count: int, seconds: float = 30) -> list[Message]:
    """Reads `count` messages."""
    messages: list[Message] = []

    def enough() -> bool:
        messages.extend(member.consume(count - len(messages), timeout=0.5))
        return len(messages) >= count

    until(enough, seconds)
    errors = [message.error() for message in messages if message.error()]
    equal(errors, [])
    return messages


@test
def messages_arrive_with_each_acks_and_compression() -> None:
    topic = create("forms", retention_ms="-1")
    sent: list[object] = []
    for acks in ("0", "1", "all"):
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            producer = Producer({**COMMON, "acks": acks, "compression.type": codec, "linger.ms": 20})
            for number in range(20):
                value = f"{acks} {codec} {number} ".encode() * 20
                headers = [("codec", codec.encode()), ("empty", b""), ("null", None)]
                at = OLD_TIMESTAMP + len(sent)
                producer.produce(topic, value, b"key-%d" % number, headers=headers, timestamp=at)
                sent.append((b"key-%d" % number, value, headers, at))
            equal(producer.flush(30), 0)
    member = consumer("confluent-forms")
    member.subscribe([topic])
    # Messages with acks=0 are not awaited, so later ones may overtake them.
    messages = sorted(read(member, len(sent)), key=lambda message: message.timestamp())
    equal([(m.key(), m.value(), m.headers(), m.timestamp()[1]) for m in messages], sent)
    member.close()


@test
def an_oversized_message_and_an_invalid_topic_are_rejected() -> None:
    topic = create("small", max_message_bytes="1000")
    expect_error("MSG_SIZE_TOO_LARGE", lambda: send(topic, [b"x" * 2000]))
    metadata = admin.list_topics("no such topic", timeout=10).topics["no such topic"]
    equal(metadata.error.code(), KafkaError.TOPIC_EXCEPTION)


def group_of_two(protocol: str) -> None:
    topic = create(f"group-{protocol}", 4)
    group = f"confluent-{protocol}"
    first, second = (consumer(group, group_protocol=protocol, enable_auto_commit=False) for _ in range(2))
    first.subscribe([topic])
    until(lambda: first.poll(0.1) or len(first.assignment()) == 4)
    second.subscribe([topic])
    until(lambda: [first.poll(0.1), second.poll(0.1)] and len(first.assignment()) == len(second.assignment()) == 2)
    described = admin.describe_consumer_groups([group])[group].result(10)
    equal((described.state.name, len(described.members)), ("STABLE", 2))
    second.close()
    until(lambda: first.poll(0.1) or len(first.assignment()) == 4)
    send(topic, [b"%d" % number for number in range(100)])
    read(first, 100)
    first.commit(asynchronous=False)
    first.close()
    send(topic, [b"later"])
    successor = consumer(group, group_protocol=protocol)
    successor.subscribe([topic])
    equal([message.value() for message in read(successor, 1)], [b"later"])
    successor.close()


@test
def a_classic_group_shares_partitions_and_resumes_from_its_commit() -> None:
    group_of_two("classic")


@test
def a_consumer_group_shares_partitions_and_resumes_from_its_commit() -> None:
    group_of_two("consumer")


@test
def transactions_are_atomic() -> None:
    source, target = create("source"), create("target")
    send(source, [b"1", b"2", b"3"])
    member = consumer("confluent-transactions", enable_auto_commit=False)
    member.subscribe([source])
    read(member, 3)
    producer = Producer({**COMMON, "transactional.id": "confluent"})
    producer.init_transactions(30)
    for end, value in ((producer.abort_transaction, b"aborted"), (producer.commit_transaction, b"committed")):
        producer.begin_transaction()
        producer.produce(target, value)
        producer.send_offsets_to_transaction(member.position(member.assignment()), member.consumer_group_metadata(), 30)
        producer.flush(30)
        end(30)
        offset = member.committed([TopicPartition(source, 0)], 30)[0].offset
        equal(offset, OFFSET_INVALID if value == b"aborted" else 3)
    member.close()
    for level, values in (("read_committed", [b"committed"]), ("read_uncommitted", [b"aborted", b"committed"])):
        reader = consumer(f"confluent-{level}", isolation_level=level)
        reader.subscribe([target])
        equal([message.value() for message in read(reader, len(values))], values)
        reader.close()


@test
def a_second_producer_with_the_same_transactional_id_fences_the_first() -> None:
    topic = create("fenced")
    old, new = (Producer({**COMMON, "transactional.id": "confluent-fenced"}) for _ in range(2))
    old.init_transactions(30)
    old.begin_transaction()
    old.produce(topic, b"old")
    old.flush(30)
    new.init_transactions(30)
    expect_error("_FENCED", lambda: old.commit_transaction(30))


@test
def topics_are_created_described_changed_and_deleted() -> None:
    topic = create("admin", 2, retention_ms="1234567")
    expect_error("TOPIC_ALREADY_EXISTS", lambda: create("admin"))
    expect_error("INVALID_REPLICATION_FACTOR", lambda: admin.create_topics([NewTopic("many", 1, 9)])["many"].result(10))
    expect_error("INVALID_CONFIG", lambda: create("wrong", retention_ms="soon"))
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
    equal(admin.describe_configs([resource])[resource].result(10)["retention.ms"].value, "1234567")
    entry = ConfigEntry("retention.ms", "7654321", incremental_operation=AlterConfigOpType.SET)
    change = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[entry])
    admin.incremental_alter_configs([change])[change].result(10)
    until(lambda: admin.describe_configs([resource])[resource].result(10)["retention.ms"].value == "7654321")
    admin.create_partitions([NewPartitions(topic, 5)])[topic].result(10)
    until(lambda: len(admin.list_topics(topic, 10).topics[topic].partitions) == 5)
    admin.delete_topics([topic])[topic].result(10)
    until(lambda: topic not in admin.list_topics(timeout=10).topics)


@test
def records_are_deleted_and_offsets_found_by_time() -> None:
    topic = create("offsets", retention_ms="-1")
    producer = Producer(COMMON)
    for number in range(10):
        producer.produce(topic, b"%d" % number, timestamp=OLD_TIMESTAMP + 1000 * number)
    equal(producer.flush(30), 0)
    partition = TopicPartition(topic, 0)

    def offset(spec: OffsetSpec) -> object:
        return admin.list_offsets({partition: spec})[partition].result(10).offset

    equal(offset(OffsetSpec.for_timestamp(OLD_TIMESTAMP + 3500)), 4)
    equal(offset(OffsetSpec.max_timestamp()), 9)
    equal(admin.delete_records([TopicPartition(topic, 0, 6)])[partition].result(10).low_watermark, 6)
    equal((offset(OffsetSpec.earliest()), offset(OffsetSpec.latest())), (6, 10))
    expect_error("OFFSET_OUT_OF_RANGE", lambda: admin.delete_records([TopicPartition(topic, 0, 99)])[partition].result(10))


@test
def offsets_of_a_group_are_listed_changed_and_deleted_with_it() -> None:
    topic, group = create("commits"), "confluent-commits"
    offsets = ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, 7)])
    admin.alter_consumer_group_offsets([offsets])[group].result(10)
    listed = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result(10)
    equal([(p.topic, p.partition, p.offset) for p in listed.topic_partitions], [(topic, 0, 7)])
    assert group in [each.group_id for each in admin.list_consumer_groups().result(10).valid]
    admin.delete_consumer_groups([group])[group].result(10)
    assert group not in [each.group_id for each in admin.list_consumer_groups().result(10).valid]
    expect_error("GROUP_ID_NOT_FOUND", lambda: admin.delete_consumer_groups([group])[group].result(10))


@test
def nothing_acknowledged_is_lost_or_duplicated_when_the_leader_is_killed() -> None:
    topic = create("killed", min_insync_replicas="2")
    leader = admin.list_topics(topic, 10).topics[topic].partitions[0].leader
    acknowledged: list[bytes | None] = []
    errors: list[KafkaError] = []

    def delivered(error: KafkaError | None, message: Message) -> None:
        if error:
            errors.append(error)
        else:
            acknowledged.append(message.value())

    # With more requests in flight, librdkafka itself may lose or duplicate messages (see docs/kafka-bugs.md).
    producer = Producer({**COMMON, "enable.idempotence": True, "max.in.flight.requests.per.connection": 1})
    for number in range(2000):
        producer.produce(topic, b"%d" % number, on_delivery=delivered)
        producer.poll(0.001)
        if number == 1000:
            control_broker("kill", leader)
    equal(producer.flush(60), 0)
    equal(errors, [])
    member = consumer("confluent-killed")
    member.subscribe([topic])
    equal([message.value() for message in read(member, 2000)], acknowledged)
    member.close()
    control_broker("start", leader)


main()
