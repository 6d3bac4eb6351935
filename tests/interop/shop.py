"""A producer and a consumer that run while nodes fail, and record a history for `highwater check`."""

import pathlib
import subprocess
import threading
import time
from collections.abc import Callable

import clusters
from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewTopic

TOPIC = "purchases"
PARTITIONS = 3
# Messages per second.
RATE = 200
# Timeout for every wait, in seconds.
TIMEOUT_S = 120
# With more requests in flight, librdkafka loses and duplicates messages during a leader election: a rejected batch
# counts as sent once the next one is accepted, and pending batches are resent in a new epoch.
EXACTLY_ONCE = {"enable.idempotence": True, "max.in.flight.requests.per.connection": 1}


def client(bootstrap: str) -> dict[str, str | int | float | bool]:
    """Returns client settings that suppress disconnect logs and reconnect quickly."""
    return {
        "bootstrap.servers": bootstrap,
        "log_level": 2,
        "reconnect.backoff.max.ms": 500,
        # librdkafka forgets brokers that are down. If its last known broker goes down too, it returns to the bootstrap
        # servers only after this time (default: five minutes).
        "metadata.recovery.rebootstrap.trigger.ms": 3000,
    }


class History:
    """Client operations and their results, in the format of Jepsen's Kafka checker."""

    def __init__(self, path: pathlib.Path) -> None:
        self.file = path.open("w")
        self.lock = threading.Lock()
        self.started_at = time.monotonic_ns()
        self.index = self.processes = 0

    def process(self) -> int:
        with self.lock:
            self.processes += 1
            return self.processes

    def add(self, process: int, kind: str, operation: str, value: str) -> None:
        with self.lock:
            at = time.monotonic_ns() - self.started_at
            line = f"{{:index {self.index}, :time {at}, :process {process}, :type {kind}, :f {operation}, :value {value}}}\n"
            self.file.write(line)
            self.index += 1


class Shop(threading.Thread):
    """Sends numbered messages. Acknowledged ones must never be lost or duplicated."""

    def __init__(self, bootstrap: str, history: History) -> None:
        super().__init__(daemon=True)
        self.history = history
        self.producer = Producer({**client(bootstrap), **EXACTLY_ONCE, "message.timeout.ms": 600_000, "linger.ms": 5})
        self.ending = threading.Event()
        self.sent = 0
        self.acknowledged = 0
        # The newest acknowledged message of each partition.
        self.newest = [-1] * PARTITIONS
        self.errors: list[str] = []

    def run(self) -> None:
        while not self.ending.is_set():
            self.send(self.sent)
            self.sent += 1
            self.producer.poll(1 / RATE)
            time.sleep(1 / RATE)
        left = self.producer.flush(TIMEOUT_S)
        if left:
            self.errors.append(f"{left} messages got no response")

    def wait_for_progress(self) -> None:
        """Returns when each partition has acknowledged a message that was sent after this call."""
        after = self.sent
        until(lambda: self.errors or min(self.newest) > after, "nothing was acknowledged")

    def send(self, number: int) -> None:
        partition, process = number % PARTITIONS, self.history.process()

        def delivered(error: KafkaError | None, message: Message) -> None:
            if error:
                self.errors.append(f"message {number}: {error}")
                self.history.add(process, ":info", ":send", f"[[:send {partition} {number}]]")
                return
            # The response to a duplicate does not always include the offset.
            offset = "nil" if message.offset() is None else message.offset()
            self.history.add(process, ":ok", ":send", f"[[:send {partition} [{offset} {number}]]]")
            self.acknowledged += 1
            self.newest[partition] = max(self.newest[partition], number)

        self.history.add(process, ":invoke", ":send", f"[[:send {partition} {number}]]")
        self.producer.produce(TOPIC, b"%d" % number, partition=partition, on_delivery=delivered)


class Reader:
    """Reads all partitions from their beginning."""

    def __init__(self, bootstrap: str, history: History) -> None:
        self.history, self.process = history, history.process()
        self.consumer = Consumer({**client(bootstrap), "group.id": "none", "enable.auto.commit": False})
        keys = f"[{' '.join(map(str, range(PARTITIONS)))}]"
        history.add(self.process, ":invoke", ":assign", keys)
        self.consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in range(PARTITIONS)])
        history.add(self.process, ":ok", ":assign", keys)

    def poll(self) -> int:
        """Polls once and returns the number of messages received."""
        self.history.add(self.process, ":invoke", ":poll", "[[:poll]]")
        found: dict[int, list[str]] = {}
        for message in self.consumer.consume(500, timeout=0.5):
            partition, value = message.partition(), message.value()
            if not message.error() and partition is not None and value:
                found.setdefault(partition, []).append(f"[{message.offset()} {int(value)}]")
        parts = " ".join(f"{key} [{' '.join(pairs)}]" for key, pairs in found.items())
        self.history.add(self.process, ":ok", ":poll", f"[[:poll {{{parts}}}]]")
        return sum(map(len, found.values()))

    def at_end(self) -> bool:
        """Returns whether the consumer has reached the end of every partition."""
        positions = self.consumer.position([TopicPartition(TOPIC, partition) for partition in range(PARTITIONS)])
        try:
            return all(at.offset == self.consumer.get_watermark_offsets(at, timeout=30)[1] for at in positions)
        except KafkaException:
            # The request went to a former leader.
            return False


def until(condition: Callable[[], object], what: str) -> None:
    end = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError(f"{what} for {TIMEOUT_S} s")
        time.sleep(0.01)


def run_workload(cluster: clusters.Cluster, path: pathlib.Path, disturb: Callable[[Shop], None]) -> bool:
    """Produces and consumes while `disturb` injects faults. Returns whether all checks passed.

    The history is written to `path` and verified with `highwater check`.
    """
    topic = NewTopic(TOPIC, PARTITIONS, clusters.BROKERS, config={"min.insync.replicas": "2"})
    admin = AdminClient(client(cluster.bootstrap))
    admin.create_topics([topic])[TOPIC].result(30)
    history = History(path)
    shop, reader = Shop(cluster.bootstrap, history), Reader(cluster.bootstrap, history)
    shop.start()
    reading = threading.Thread(target=lambda: [reader.poll() for _ in iter(shop.is_alive, False)], daemon=True)
    reading.start()
    disturb(shop)
    shop.ending.set()
    shop.join()
    reading.join()
    last = Reader(cluster.bootstrap, history)
    until(lambda: not last.poll() and last.at_end(), "the final read did not finish")
    last.poll()
    history.file.close()
    print(f"{shop.acknowledged} of {shop.sent} messages acknowledged", flush=True)
    print("\n".join(shop.errors[:10]))
    checked = subprocess.run([cluster.highwater, "check", path], check=False)
    cluster.keep_files = bool(shop.errors or checked.returncode)
    return not cluster.keep_files
