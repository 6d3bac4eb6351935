"""Adds the tax rate to orders. An order whose look-up fails becomes a dead letter.

Mistake: It caches a failed look-up for as long as a successful one, so orders become dead letters for an hour after
the API has recovered.

Report: https://github.com/snowplow/enrich/issues/747
"""

import json
import time

from common import HTTP_ERRORS, REPAIRED, call, done, log, messages, new_producer, parse, send, subscribed

HOUR = 3600


def look_up(customer: bytes) -> int | None:
    try:
        return int(json.loads(call(f"http://tax-api:8080/rates/{customer.hex()}"))["rate"])
    except (*HTTP_ERRORS, ValueError, KeyError, TypeError) as error:
        log.warning("no rate: %s", error)
        return None


def main() -> None:
    producer = new_producer()
    cache: dict[bytes, tuple[int | None, float]] = {}
    with subscribed("tax") as consumer:
        for message in messages(consumer):
            if order := parse(message.value()):
                customer = message.key() or b""
                rate, expiry = cache.get(customer, (None, 0.0))
                if expiry <= time.monotonic():
                    rate = look_up(customer)
                    if rate is not None or not REPAIRED:
                        cache[customer] = (rate, time.monotonic() + HOUR)
                if rate is None:
                    send(producer, "untaxed", order)
                else:
                    send(producer, "taxed", order | {"rate": rate})
            done(consumer, message)


if __name__ == "__main__":
    main()
