"""Calls a URL with the id of each record of `orders`. The second argument says what it does if that fails."""

import json
import os
import sys
import time
import urllib.request

from confluent_kafka import Consumer

URL, MODE = sys.argv[1:]
KAFKA = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "session.timeout.ms": 6000}
consumer = Consumer({**KAFKA, "group.id": "g", "auto.offset.reset": "earliest", "enable.auto.offset.store": False})


def call(order: str) -> bool:
    request = urllib.request.Request(f"{URL}/%22{order}%22", headers={"Idempotency-Key": order} if MODE == "key" else {})
    try:
        with urllib.request.urlopen(request, timeout=5) as response:
            return bool(response.status == 201)
    except OSError:
        return False


consumer.subscribe(["orders"])
while True:
    message = consumer.poll(1)
    if message is None or message.error():
        continue
    while not call(json.loads(message.value())["id"]) and MODE != "ignore":
        time.sleep(2)
    consumer.store_offsets(message)
