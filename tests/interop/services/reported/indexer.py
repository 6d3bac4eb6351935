"""Turns orders into search documents.

Mistake: It assumes that every message has a value, so a tombstone crashes it again after each restart.

Report: https://github.com/aws-powertools/powertools-lambda-typescript/issues/4988
"""

from common import REPAIRED, done, messages, new_producer, parse, send, subscribed


def main() -> None:
    producer = new_producer()
    with subscribed("indexer") as consumer:
        for message in messages(consumer):
            value = message.value()
            if REPAIRED and value is None:
                done(consumer, message)
                continue
            assert value is not None
            if order := parse(value.strip()):
                send(producer, "documents", order, key=message.key())
            done(consumer, message)


if __name__ == "__main__":
    main()
