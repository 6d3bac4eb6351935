"""Issues a receipt at least once for each order, and suppresses most repeats with Redis.

Mistake: It claims the idempotency key for a day before the work, so after a crash in between the redelivered order
is refused as a duplicate.

Report: https://github.com/pathosDev/actor-ts/issues/984
"""

import os

import redis
from common import REPAIRED, done, messages, new_producer, parse, send, subscribed
from confluent_kafka import KafkaException

DAY = 86_400


def main() -> None:
    cache = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=5, socket_connect_timeout=5)
    producer = new_producer()
    with subscribed("receipts") as consumer:
        for message in messages(consumer):
            if order := parse(message.value()):
                key = f"receipt:{order['id']}"
                if REPAIRED:
                    if not cache.exists(key):
                        send(producer, "receipts", order)
                        cache.set(key, 1, ex=DAY)
                elif cache.set(key, 1, nx=True, ex=DAY):
                    try:
                        send(producer, "receipts", order)
                    except KafkaException:
                        cache.delete(key)
                        raise
            done(consumer, message)


if __name__ == "__main__":
    main()
