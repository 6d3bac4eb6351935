"""Renders a label for each order.

Mistake: A full batch takes longer than max.poll.interval.ms, so with a backlog every commit fails and the same work
is repeated for ever.

Report: https://github.com/Aiven-Open/s3-connector-for-apache-kafka/issues/320
"""

import time

from common import REPAIRED, Order, batches, new_producer, next_offsets, parse, send, subscribed
from confluent_kafka import KafkaException

BATCH = 20 if REPAIRED else 1000


def render(order: Order) -> Order:
    time.sleep(0.04)  # Stands for the rendering.
    return {"id": order["id"], "format": "A6"}


def main() -> None:
    producer = new_producer()
    with subscribed("labels", {"enable.auto.commit": False, "max.poll.interval.ms": 15_000}) as consumer:
        for batch in batches(consumer, BATCH):
            send(producer, "labels", *[render(order) for message in batch if (order := parse(message.value()))])
            for result in consumer.commit(offsets=next_offsets(batch), asynchronous=False):
                if result.error is not None:
                    raise KafkaException(result.error)


if __name__ == "__main__":
    main()
