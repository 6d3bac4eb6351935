"""Books a carrier for each order, and backs off per partition.

Mistake: A partition that is revoked and assigned again during its back-off is paused again, but has lost the timer
that would resume it.

Report: https://github.com/spring-projects/spring-kafka/pull/2531
"""

import time

from common import HTTP_ERRORS, ORDERS, REPAIRED, call, done, log, parse, poll, position, stopping, subscribed
from confluent_kafka import Consumer, TopicPartition

BACKOFF = 10


def main() -> None:
    held: set[int] = set()
    timers: dict[int, float] = {}

    def revoked(_: Consumer, partitions: list[TopicPartition]) -> None:
        for at in partitions:
            timers.pop(at.partition, None)

    def assigned(consumer: Consumer, partitions: list[TopicPartition]) -> None:
        consumer.assign(partitions)
        for at in partitions:
            if at.partition in held:
                consumer.pause([at])
                if REPAIRED:
                    timers[at.partition] = time.monotonic() + BACKOFF

    with subscribed("carrier", on_assign=assigned, on_revoke=revoked) as consumer:
        while not stopping.is_set():
            for partition, due in list(timers.items()):
                if due <= time.monotonic():
                    consumer.resume([TopicPartition(ORDERS, partition)])
                    held.remove(partition)
                    del timers[partition]
            if (message := poll(consumer)) is None:
                continue
            try:
                if order := parse(message.value()):
                    call("http://carrier-api:8080/bookings", order)
            except HTTP_ERRORS as error:
                log.warning("backing off: %s", error)
                at = position(message)
                consumer.pause([at])
                consumer.seek(at)
                held.add(at.partition)
                timers[at.partition] = time.monotonic() + BACKOFF
            else:
                done(consumer, message)


if __name__ == "__main__":
    main()
