"""Reports orders to a CRM.

Mistake: It treats every 4xx status as permanent, including 429, and so gives up orders while it is rate-limited.

Report: https://github.com/confluentinc/schema-registry/pull/3201
"""

import time
from urllib.error import HTTPError

from common import HTTP_ERRORS, REPAIRED, Order, call, done, log, messages, parse, stopping, subscribed


def report(order: Order) -> None:
    while True:
        try:
            call("http://crm-api:8080/deals", order)
            return
        except HTTP_ERRORS as error:
            if not REPAIRED and isinstance(error, HTTPError) and error.code < 500:
                log.error("rejected: %s", error)
                return
            if stopping.is_set():
                raise
            log.warning("will retry: %s", error)
            time.sleep(1)


def main() -> None:
    with subscribed("crm") as consumer:
        for message in messages(consumer):
            if order := parse(message.value()):
                report(order)
            done(consumer, message)


if __name__ == "__main__":
    main()
