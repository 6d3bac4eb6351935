"""Passes orders to the warehouse API.

Mistake: After a failed call it abandons the batch but rewinds only the failed message's partition, so the rest of
the batch from other partitions is skipped.

Report: https://github.com/micronaut-projects/micronaut-kafka/issues/629
"""

import time

from common import HTTP_ERRORS, ORDERS, REPAIRED, batches, call, done, log, parse, position, subscribed
from confluent_kafka import Consumer, Message, TopicPartition


def rewind(consumer: Consumer, unfinished: list[Message]) -> None:
    first: dict[int, int] = {}
    for at in map(position, unfinished):
        first[at.partition] = min(at.offset, first.get(at.partition, at.offset))
    for partition, offset in first.items():
        consumer.seek(TopicPartition(ORDERS, partition, offset))


def main() -> None:
    with subscribed("warehouse") as consumer:
        for batch in batches(consumer, 20):
            for index, message in enumerate(batch):
                try:
                    if order := parse(message.value()):
                        call("http://warehouse-api:8080/picks", order)
                except HTTP_ERRORS as error:
                    log.warning("will retry: %s", error)
                    rewind(consumer, batch[index:] if REPAIRED else [message])
                    time.sleep(1)
                    break
                done(consumer, message)


if __name__ == "__main__":
    main()
