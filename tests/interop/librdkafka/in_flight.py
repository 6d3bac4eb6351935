"""An idempotent producer that reports each message once librdkafka has confirmed its delivery."""

import itertools
import os
import signal
import threading
import time

from confluent_kafka import KafkaError, Message, Producer


def report(error: KafkaError | None, message: Message) -> None:
    if not error:
        print("highwater: sent", (message.value() or b"").decode())


stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
producer = Producer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "enable.idempotence": True,
        "max.in.flight.requests.per.connection": os.environ["IN_FLIGHT"],
    }
)
# librdkafka pipelines requests only while fewer than five messages are unacknowledged, so no backlog may build up.
producer.list_topics("orders")
time.sleep(2)
for number in itertools.takewhile(lambda _: not stopping.is_set(), itertools.count()):
    producer.produce("orders", f"order-{number}", on_delivery=report)
    producer.poll(0)
    time.sleep(0.03)
producer.flush()
