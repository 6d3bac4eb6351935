"""Mails a confirmation for each order, and exits on an error to be restarted.

Mistake: It closes an auto-committing consumer on its way out of an error, which commits the very order that failed.

Report: https://github.com/dpkp/kafka-python/issues/932
"""

from common import ORDERS, REPAIRED, call, done, messages, new_consumer, parse


def main() -> None:
    consumer = new_consumer("mailer", {"enable.auto.offset.store": not REPAIRED})
    consumer.subscribe([ORDERS])
    try:
        for message in messages(consumer):
            if order := parse(message.value()):
                call("http://mail-api:8080/mails", order)
            if REPAIRED:
                done(consumer, message)
    finally:
        consumer.close()


if __name__ == "__main__":
    main()
