"""Forwards the orders of each key in their order.

Mistake: It retries a failed send behind later messages, which then overtake it.

Report: https://github.com/oleksiyk/kafka/issues/63
"""

import time
from collections import deque

from common import REPAIRED, batches, done, log, new_producer, parse, send, stopping, subscribed
from confluent_kafka import KafkaException


def main() -> None:
    producer = new_producer({"message.timeout.ms": 5000})
    with subscribed("timeline") as consumer:
        for batch in batches(consumer, 50):
            queue = deque(batch)
            while queue:
                message = queue.popleft()
                try:
                    if order := parse(message.value()):
                        send(producer, "timeline", order, key=message.key())
                except KafkaException as error:
                    if error.args[0].fatal() or error.args[0].name() == "_FATAL" or stopping.is_set():
                        raise
                    log.warning("will retry: %s", error)
                    if REPAIRED:
                        queue.appendleft(message)
                    else:
                        queue.append(message)
                    time.sleep(1)
            done(consumer, *batch)


if __name__ == "__main__":
    main()
