"""Calls a partner's webhook for each order.

Mistake: Its HTTP call has no timeout, so one request that is never answered stops the consumer.

Report: https://github.com/apache/openwhisk-package-kafka/pull/61
"""

import time

from common import HTTP_ERRORS, REPAIRED, Order, call, done, log, messages, parse, stopping, subscribed


def deliver(order: Order) -> None:
    while True:
        try:
            call("http://partner:8080/hook", order, timeout=10 if REPAIRED else None)
            return
        except HTTP_ERRORS as error:
            if stopping.is_set():
                raise
            log.warning("will retry: %s", error)
            time.sleep(1)


def main() -> None:
    with subscribed("webhooks") as consumer:
        for message in messages(consumer):
            if order := parse(message.value()):
                deliver(order)
            done(consumer, message)


if __name__ == "__main__":
    main()
