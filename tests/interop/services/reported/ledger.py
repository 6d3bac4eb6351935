"""Books each order exactly once, in a transaction every second.

Mistake: It keeps its buffer when partitions are revoked, so the buffered orders are fetched again and booked twice.

Report: https://github.com/akka/alpakka-kafka/issues/1038
"""

import os
import signal
import time

from common import REPAIRED, new_producer, next_offsets, parse, poll, send, stopping, subscribed
from confluent_kafka import Consumer, Message, TopicPartition


def main() -> None:
    name = f"ledger-{os.environ.get('HIGHWATER_INSTANCE', '1')}"
    producer = new_producer({"transactional.id": name, "transaction.timeout.ms": 30_000})
    producer.init_transactions(30)
    buffer: list[Message] = []
    due = 0.0

    def revoked(_consumer: Consumer, _partitions: list[TopicPartition]) -> None:
        if REPAIRED:
            buffer.clear()  # The eager protocol revokes all partitions. Lost ones come here too.

    with subscribed("ledger", {"enable.auto.commit": False}, on_revoke=revoked) as consumer:
        while not stopping.is_set():
            if (message := poll(consumer, 0.5)) is not None:
                if not buffer:
                    due = time.monotonic() + 1
                buffer.append(message)
            if buffer and (len(buffer) >= 500 or time.monotonic() >= due) and consumer.assignment():
                # Any error ends the process, and the next start settles the transaction.
                membership = consumer.consumer_group_metadata()
                producer.begin_transaction()
                send(producer, "ledger", *[order for entry in buffer if (order := parse(entry.value()))])
                # librdkafka can hang here despite the timeout (its issue 5511). The alarm then ends the process.
                signal.alarm(40)
                producer.send_offsets_to_transaction(next_offsets(buffer), membership, 30)
                signal.alarm(0)
                producer.commit_transaction(30)
                buffer.clear()


if __name__ == "__main__":
    main()
