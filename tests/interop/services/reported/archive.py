"""Copies orders to an archive topic.

Mistake: It takes an empty queue after flush() for success, although messages whose delivery failed also leave the
queue.

Report: https://github.com/lukashes/outboxx/pull/110
"""

import json

from common import REPAIRED, batches, done, log, new_producer, parse, send, subscribed


def main() -> None:
    producer = new_producer()
    with subscribed("archive") as consumer:
        for batch in batches(consumer, 100):
            orders = [order for message in batch if (order := parse(message.value()))]
            if REPAIRED:
                send(producer, "archive", *orders)
            else:
                for order in orders:
                    producer.produce("archive", json.dumps(order).encode())
                while producer.flush(1):
                    log.warning("waiting for the brokers")
            done(consumer, *batch)


if __name__ == "__main__":
    main()
