"""Writes an audit entry for each order.

Mistake: It lists the partitions once at its start and assigns them to itself, so it never reads partitions that are
added later.

Report: https://github.com/quickwit-oss/quickwit/issues/758
"""

from contextlib import closing

from common import ORDERS, REPAIRED, done, messages, new_consumer, new_producer, parse, send
from confluent_kafka import KafkaException, TopicPartition


def main() -> None:
    producer = new_producer()
    with closing(new_consumer("audit")) as consumer:
        if REPAIRED:
            consumer.subscribe([ORDERS])
        else:
            topic = consumer.list_topics(ORDERS, timeout=30).topics[ORDERS]
            if topic.error is not None:
                raise KafkaException(topic.error)
            consumer.assign([TopicPartition(ORDERS, partition) for partition in topic.partitions])
        for message in messages(consumer):
            if order := parse(message.value()):
                send(producer, "audit", order)
            done(consumer, message)


if __name__ == "__main__":
    main()
