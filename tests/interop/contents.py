"""Fills a cluster with test data, and takes snapshots of everything that clients can observe."""

import pathlib
import re

import clusters
from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from shop import client, until

# A timestamp in 2023, in ms. Such messages are only retained with `retention.ms=-1`.
OLD = 1_700_000_000_000
TOPICS = {
    "forms": {"retention.ms": "-1"},
    "latest": {"cleanup.policy": "compact", "segment.bytes": "1048576"},
    "trimmed": {"segment.bytes": "1048576"},
    "transactions": {"min.insync.replicas": "2"},
    "unfinished": {},
    "steady": {"min.insync.replicas": "2"},
}
PARTITIONS = 2
# Commands whose output is part of a snapshot, each with a pattern for what a restart may change: leaders, ISRs and the
# length of the metadata log.
QUERIES = {
    "kafka-get-offsets --exclude-internal-topics --time earliest": "",
    "kafka-get-offsets --exclude-internal-topics --time latest": "",
    "kafka-topics --describe": r"Leader: \S+|Isr: \S+|Elr: \S*|LastKnownElr: \S*",
    "kafka-configs --describe --entity-type topics": "",
    "kafka-configs --describe --entity-type brokers": "",
    "kafka-configs --describe --entity-type clients": "",
    "kafka-features describe": r"Epoch: \d+",
    "kafka-consumer-groups --describe --all-groups": "",
    "kafka-transactions list": r"(?<=\S)\s+\d+(?=\s+\d+\s+\w+$)",
    "kafka-transactions describe-producers --topic steady --partition 0": "",
    "kafka-transactions describe-producers --topic transactions --partition 0": "",
}
FEATURES_OF_KAFKA_ONLY = ("Feature: share.version", "Feature: streams.version")

Snapshot = dict[str, list[str]]


class TestData:
    """Test data of every kind that a broker stores."""

    def __init__(self, cluster: clusters.Processes) -> None:
        self.cluster = cluster
        self.common = client(cluster.bootstrap)
        new = [NewTopic(name, PARTITIONS, clusters.BROKERS, config=config) for name, config in TOPICS.items()]
        admin = AdminClient(self.common)
        for created in admin.create_topics(new).values():
            created.result(30)
        self.errors: list[KafkaError] = []
        # This producer outlives restarts, to check that brokers keep its sequence numbers.
        self.steady = Producer({**self.common, "enable.idempotence": True})
        self.sent = 0
        self.unfinished: Producer | None = None

    def delivered(self, error: KafkaError | None, _: Message) -> None:
        if error:
            self.errors.append(error)

    def send(self, producer: Producer, topic: str, values: list[str], codec: str = "none") -> None:
        for number, value in enumerate(values):
            headers: list[tuple[str, str | bytes | None]] = [("codec", codec.encode()), ("empty", b""), ("null", None)]
            at = OLD + number if topic == "forms" else 0
            key, partition = b"key-%d" % (number % 5), number % PARTITIONS
            callback = self.delivered
            producer.produce(topic, value.encode(), key, partition, on_delivery=callback, timestamp=at, headers=headers)
        if producer.flush(60) or self.errors:
            raise RuntimeError(f"messages to {topic} were not acknowledged: {self.errors[:3]}")

    def add(self) -> None:
        """Adds more data of every kind."""
        self.sent += 1
        round_id = str(self.sent)
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            producer = Producer({**self.common, "compression.type": codec, "linger.ms": 20})
            self.send(producer, "forms", [f"{round_id} {codec} {number} " * 20 for number in range(20)], codec)
        for topic in ("latest", "trimmed", "steady"):
            self.send(self.steady, topic, [f"{round_id} {number}" for number in range(100)])
        self.transact(round_id)
        self.trim(50 * self.sent - 10)
        for protocol in ("classic", "consumer"):
            self.commit(protocol)
        self.configure("--topic", "latest", f"max.message.bytes={10_000 + self.sent}")
        self.configure("--broker-defaults", f"log.cleaner.backoff.ms={10_000 + self.sent}")
        self.configure("--client", "shop", f"producer_byte_rate={1_000_000 + self.sent}")

    def configure(self, *what: str) -> None:
        *entity, setting = what
        self.cluster.command("kafka-configs", "--alter", *entity, "--add-config", setting)

    def trim(self, first: int) -> None:
        """Deletes the messages before `first`, and waits until the brokers have checkpointed the log start offset."""
        # Use a new client: an existing one would have stale leaders.
        admin = AdminClient(self.common)
        for deleted in admin.delete_records([TopicPartition("trimmed", each, first) for each in range(PARTITIONS)]).values():
            deleted.result(30)
        files = [self.cluster.directory(broker) / "log-start-offset-checkpoint" for broker in self.cluster.ports]
        lines = {f"trimmed {partition} {first}" for partition in range(PARTITIONS)}

        def written(file: pathlib.Path) -> bool:
            return file.exists() and lines <= set(file.read_text().splitlines())

        until(lambda: all(map(written, files)), "the log start offset was not checkpointed")

    def transact(self, round_id: str) -> None:
        """Commits one transaction, aborts one, and leaves one open."""
        producer = Producer({**self.common, "transactional.id": "stock"})
        producer.init_transactions(60)
        for end in (producer.commit_transaction, producer.abort_transaction):
            producer.begin_transaction()
            self.send(producer, "transactions", [f"{round_id} {end.__name__}"] * 4)
            end(60)
        self.unfinished = Producer({**self.common, "transactional.id": "unfinished", "transaction.timeout.ms": 600_000})
        self.unfinished.init_transactions(60)
        self.unfinished.begin_transaction()
        self.send(self.unfinished, "unfinished", [f"{round_id} open"])

    def commit_open_transaction(self) -> None:
        """Commits the transaction that was left open, possibly under the other implementation."""
        if self.unfinished:
            self.unfinished.commit_transaction(60)
        last = f"{self.sent} open"
        until(lambda: any(last in line for line in self.messages("unfinished", "read_committed")), "a transaction is not seen")

    def commit(self, protocol: str) -> None:
        """Consumes a few messages in a group and commits the offsets."""
        settings = {"group.id": f"readers-{protocol}", "group.protocol": protocol, "auto.offset.reset": "earliest"}
        member = Consumer({**self.common, **settings, "enable.auto.commit": False})
        member.subscribe(["steady"])
        until(lambda: member.consume(10, 0.5), "a group gets no messages")
        member.commit(asynchronous=False)
        member.close()

    def snapshot(self) -> Snapshot:
        """Returns all client-visible state that must survive a restart."""
        seen = {}
        for topic in TOPICS:
            for level in ("read_uncommitted", "read_committed"):
                seen[f"{topic}, {level}"] = self.messages(topic, level)
        for query, volatile in QUERIES.items():
            lines = self.cluster.command(*query.split()).splitlines()
            lines = [line for line in lines if not line.startswith(FEATURES_OF_KAFKA_ONLY)]
            seen[query] = sorted(" ".join(re.sub(volatile, "", line.rstrip()).split()) for line in lines)
        return seen

    def messages(self, topic: str, level: str) -> list[str]:
        """Returns one line per message, with its offset, timestamp, key, value and headers."""
        settings = {"group.id": "none", "auto.offset.reset": "earliest", "enable.auto.commit": False}
        reader = Consumer({**self.common, **settings, "isolation.level": level, "enable.partition.eof": True})
        lines = []
        reader.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
        # An offset below the first one is reset to it.
        ended: set[int | None] = set()

        def read() -> bool:
            for message in reader.consume(500, 0.5):
                error = message.error()
                if error and error.code() == KafkaError._PARTITION_EOF:
                    ended.add(message.partition())
                elif error:
                    raise RuntimeError(f"{topic}: {error}")
                else:
                    what = (message.timestamp(), message.key(), message.value(), message.headers())
                    lines.append(f"{message.partition()}: {message.offset():06} {what}")
            return len(ended) == PARTITIONS

        until(read, f"{topic} cannot be read to its end")
        reader.close()
        return sorted(lines)


def differences(before: Snapshot, after: Snapshot) -> list[str]:
    """Returns the lines that were removed (`-`) or added (`+`)."""
    found = []
    for name, lines in before.items():
        found += [f"{name}: - {line}" for line in lines if line not in after[name]]
        found += [f"{name}: + {line}" for line in after[name] if line not in lines]
    return found
