"""Commits an order and its event in one transaction. A relay sends the events from the outbox table.

highwater test -- python3 orders_fixed.py
"""

import json
import logging
import os
import threading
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
        database.execute("INSERT INTO outbox (key, event) VALUES (%s, %s)", [order, event])


def relay() -> None:
    """Deletes events only once they are acknowledged, so a failure can repeat them but not lose them."""
    connection = connect()
    while True:
        with connection.transaction():
            for _, key, event in sorted(connection.execute("DELETE FROM outbox RETURNING position, key, event")):
                producer.produce("order-events", event, key, on_delivery=check)
            producer.flush()
        time.sleep(0.5)


class Orders(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        place(order["id"], order["amount"])
        self.send_response_only(201)
        self.end_headers()


database = connect()
relay_thread = threading.Thread(target=relay, daemon=True)
relay_thread.start()
server = HTTPServer(("", 8080), Orders)
server.timeout = 1
while not database.closed and relay_thread.is_alive():
    server.handle_request()
raise SystemExit("lost the connection to the database, or the relay has failed")
