"""Stores one invoice for each order.

Mistake: It retries a failed statement without a rollback, so one SQL error leaves the connection in an aborted
transaction for ever.

Report: https://github.com/apache/pulsar/issues/13942
"""

import os
import time

import psycopg
from common import POSTGRES, REPAIRED, Order, done, log, messages, parse, stopping, subscribed


def store(database: psycopg.Connection, order: Order) -> None:
    while True:
        try:
            database.execute("INSERT INTO invoices VALUES (%s, %s) ON CONFLICT DO NOTHING", (order["id"], order["amount"]))
            database.commit()
            return
        except psycopg.Error as error:
            if database.closed or stopping.is_set() or isinstance(error, psycopg.errors.ReadOnlySqlTransaction):
                raise  # The restart makes a new connection.
            log.warning("will retry: %s", error)
            if REPAIRED:
                database.rollback()
            time.sleep(1)


def main() -> None:
    with psycopg.connect(os.environ["DATABASE_URL"], **POSTGRES) as database, subscribed("invoices") as consumer:
        for message in messages(consumer):
            if order := parse(message.value()):
                store(database, order)
            done(consumer, message)


if __name__ == "__main__":
    main()
