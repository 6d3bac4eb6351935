"""Stores an invoice with an event in an outbox, and relays the outbox.

Mistake: The relay reads only beyond the highest id that was sent, so it skips a row whose transaction commits after
that of a later id.

Report: https://github.com/kamu-data/kamu-cli/issues/1398
"""

import json
import os
import time

import psycopg
from common import POSTGRES, REPAIRED, done, new_producer, parse, poll, send, stopping, subscribed

UNSENT = "SELECT id, payload FROM outbox WHERE NOT sent ORDER BY id LIMIT 500"
NEWER = "SELECT id, payload FROM outbox WHERE id > (SELECT coalesce(max(id), 0) FROM outbox WHERE sent) ORDER BY id"


def main() -> None:
    producer = new_producer()
    due = 0.0
    with (
        psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, **POSTGRES) as database,
        subscribed("checkout") as consumer,
    ):
        while not stopping.is_set():
            if (message := poll(consumer)) is not None:
                if order := parse(message.value()):
                    with database.transaction():
                        row = (order["id"], order["amount"])
                        if database.execute("INSERT INTO invoices VALUES (%s, %s) ON CONFLICT DO NOTHING", row).rowcount:
                            database.execute("INSERT INTO outbox (payload) VALUES (%s)", (json.dumps(order),))
                done(consumer, message)
            if time.monotonic() >= due:
                if events := dict(database.execute(UNSENT if REPAIRED else NEWER).fetchall()):
                    send(producer, "invoice-events", *map(json.loads, events.values()))
                    database.execute("UPDATE outbox SET sent = true WHERE id = ANY(%s)", (list(events),))
                due = time.monotonic() + 1


if __name__ == "__main__":
    main()
