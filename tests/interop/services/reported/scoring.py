"""Scores orders in a pool, and acknowledges them in order.

Mistake: Its acknowledgement tracker waits for offset + 1, so a gap from a transaction marker or compaction within a
batch leaves the partition paused for ever.

Report: https://github.com/spring-projects/spring-kafka/pull/4265
"""

from concurrent.futures import ThreadPoolExecutor, as_completed

from common import ORDERS, REPAIRED, Order, batches, done, new_producer, parse, position, send, subscribed
from confluent_kafka import Message, TopicPartition


def score(message: Message) -> Order | None:
    order = parse(message.value())
    return {"id": order["id"], "risky": order["amount"] > 1000} if order else None


class Tracker:
    """Releases the finished part of one partition's batch, from the front."""

    def __init__(self, offsets: set[int]) -> None:
        self.waiting = set(offsets)
        self.expected = min(offsets)
        self.finished: dict[int, Message] = {}

    def acknowledge(self, message: Message) -> list[Message]:
        self.finished[position(message).offset] = message
        released = []
        while self.expected in self.finished:
            released.append(self.finished.pop(self.expected))
            self.waiting.discard(self.expected)
            self.expected = min(self.waiting, default=-1) if REPAIRED else self.expected + 1
        return released


def main() -> None:
    producer = new_producer()
    with subscribed("scoring") as consumer, ThreadPoolExecutor(2) as pool:
        for batch in batches(consumer, 50):
            for partition in {position(message).partition for message in batch}:
                part = [message for message in batch if message.partition() == partition]
                tracker = Tracker({position(message).offset for message in part})
                jobs = {pool.submit(score, message): message for message in part}
                for job in as_completed(jobs):
                    if result := job.result():
                        send(producer, "scores", result)
                    done(consumer, *tracker.acknowledge(jobs[job]))
                if tracker.waiting:  # Take no more while acknowledgements are outstanding.
                    consumer.pause([TopicPartition(ORDERS, partition)])


if __name__ == "__main__":
    main()
