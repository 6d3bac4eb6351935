"""Keeps the revenue of each product.

Mistake: It changes the database on every delivery, so an order that is delivered again is counted twice.

Report: https://github.com/KanishJebaMathewM/Truxify/pull/11744
"""

import os

import psycopg
from common import POSTGRES, REPAIRED, done, messages, parse, subscribed

MARK = "INSERT INTO counted VALUES (%s) ON CONFLICT DO NOTHING"
ADD = "INSERT INTO revenue VALUES (%s, %s) ON CONFLICT (product) DO UPDATE SET total = revenue.total + excluded.total"


def main() -> None:
    with (
        psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, **POSTGRES) as database,
        subscribed("revenue") as consumer,
    ):
        for message in messages(consumer):
            if order := parse(message.value()):
                with database.transaction():
                    if not REPAIRED or database.execute(MARK, (order["id"],)).rowcount:
                        database.execute(ADD, (str(order.get("product")), order["amount"]))
            done(consumer, message)


if __name__ == "__main__":
    main()
