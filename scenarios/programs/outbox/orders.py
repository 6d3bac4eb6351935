"""Commits an order to PostgreSQL, and then sends its event. A failure between the two leaves a row without an event.

highwater test
"""

import json
import logging
import os
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

import psycopg
from confluent_kafka import KafkaError, KafkaException, Message, Producer

DATABASE = os.environ["DATABASE_URL"]
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})


def connect() -> psycopg.Connection:
    """Waits for the database, however long it is down."""
    while True:
        try:
            return psycopg.connect(DATABASE, connect_timeout=5)
        except psycopg.OperationalError as error:
            logging.getLogger("orders").error("could not connect: %s", error)
            time.sleep(1)


def check(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def place(order: str, amount: int) -> None:
    event = json.dumps({"order": order, "amount": amount})
    with database.transaction():
        database.execute("INSERT INTO orders VALUES (%s, %s)", [order, amount])
    producer.produce("order-events", event, order, on_delivery=check)
    producer.flush()


class Orders(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        place(order["id"], order["amount"])
        self.send_response_only(201)
        self.end_headers()


database = connect()
server = HTTPServer(("", 8080), Orders)
while not database.closed:
    server.handle_request()
raise SystemExit("lost the connection to the database")
