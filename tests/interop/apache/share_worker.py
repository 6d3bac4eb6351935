"""Writes an invoice for each order of a share group. With --early, it acknowledges the orders first, which is a bug."""

import os
import sys

from confluent_kafka import KafkaError, Message, Producer, ShareConsumer


def exit_on_failure(error: KafkaError | None, _: Message) -> None:
    if error:
        print(error, file=sys.stderr, flush=True)
        # Closing the consumer could accept the orders of the last poll.
        os._exit(1)


def main() -> None:
    servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    consumer = ShareConsumer({"bootstrap.servers": servers, "group.id": "workers"})
    consumer.subscribe(["orders"])

    while True:
        # Each poll accepts the orders of the previous one.
        orders = [order for order in consumer.poll(1.0) if not order.error()]
        if orders and "--early" in sys.argv:
            consumer.commit_sync()
        for order in orders:
            producer.produce("invoices", order.value(), order.key(), on_delivery=exit_on_failure)
        producer.flush()


if __name__ == "__main__":
    main()
