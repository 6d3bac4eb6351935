"""Runs the cases of ../security with confluent-kafka."""

import sys
import time
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

TIMEOUT_S = 60


def wait(outcomes: list[Any], poll: Callable[[], object]) -> None:
    """Polls until there is an outcome, and raises it if it is an error."""
    end = time.monotonic() + TIMEOUT_S
    while not outcomes:
        if time.monotonic() > end:
            raise TimeoutError(f"no outcome after {TIMEOUT_S} s")
        poll()
    if outcomes[0] is not None:
        raise KafkaException(outcomes[0])


def run(line: str) -> None:
    action, address, mechanism, user, password, authority, key, topic, group = line.rstrip("\n").split("\t")
    # librdkafka retries a refused connection for ever, and reports it only to this callback.
    outcomes: list[Any] = []

    def on_error(error: Any) -> None:
        # The other address of `localhost` may refuse the connection.
        if error.code() != KafkaError._ALL_BROKERS_DOWN and "Connection refused" not in error.str():
            outcomes.append(error)

    given = {
        "bootstrap.servers": address,
        "security.protocol": ("SASL_" if mechanism else "") + ("SSL" if authority else "PLAINTEXT"),
        "sasl.mechanism": mechanism,
        "sasl.username": user,
        "sasl.password": password,
        "ssl.ca.location": authority,
        "ssl.certificate.location": key,
        "ssl.key.location": key,
        "error_cb": on_error,
    }
    settings = {name: value for name, value in given.items() if value}
    if action == "produce":
        producer = Producer(settings)
        producer.produce(topic, b"book", on_delivery=lambda error, _: outcomes.append(error))
        wait(outcomes, lambda: producer.poll(0.05))
    elif action == "consume":
        consumer = Consumer({**settings, "group.id": group, "auto.offset.reset": "earliest"})
        consumer.subscribe([topic])
        try:
            wait(outcomes, lambda: outcomes.extend(message.error() for message in consumer.consume(1, 0.05)))
        finally:
            consumer.close()
    else:
        admin = AdminClient(settings)
        admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(TIMEOUT_S)


if __name__ == "__main__":
    for case in sys.stdin:
        try:
            run(case)
        except (KafkaException, TimeoutError) as failure:
            print("error", " ".join(str(failure).split()))
        else:
            print("ok")
