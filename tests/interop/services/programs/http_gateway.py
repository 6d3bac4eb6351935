"""Writes each HTTP request to the topic `events`. The argument selects a behaviour."""

import json
import os
import sys
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer

from confluent_kafka import KafkaError, Producer

MODE = sys.argv[1]
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})
outcomes: list[KafkaError | None] = []


class Gateway(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        event = self.rfile.read(int(self.headers["Content-Length"])) or self.path.encode()
        if not self.path.startswith("/orders"):
            return self.answer(404, b"no such route")
        if MODE == "stays-broken" and any(outcomes):
            return self.answer(500, b"the producer has failed")
        if MODE.startswith("own-id"):
            event = json.dumps({"id": uuid.uuid4().int % 1_000_000_000}).encode()
        producer.produce("events", event, on_delivery=lambda error, _: outcomes.append(error))
        if MODE.endswith("early"):
            return self.answer(202, event)
        producer.flush()
        return self.answer(500 if outcomes[-1] else 201, event)

    def answer(self, status: int, body: bytes) -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("127.0.0.1", 8080), Gateway).serve_forever()
