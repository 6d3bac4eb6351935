"""Writes to the topic orders. The arguments are the producer's settings as JSON, and the values."""

import json
import os
import sys
import time

from confluent_kafka import Producer

settings, *values = sys.argv[1:]
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], **json.loads(settings)})
for value in values:
    producer.produce("orders", value.encode())
    time.sleep(0.1)
producer.flush(60)
