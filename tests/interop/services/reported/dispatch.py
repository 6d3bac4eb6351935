"""Dispatches orders under a rate limit that is shared in Redis.

Mistake: It loads its Lua script only at its start, so after Redis restarts it retries NOSCRIPT for ever.

Report: https://github.com/Openpanel-dev/groupmq/issues/16
"""

import os
import time

import redis
from common import REPAIRED, done, log, messages, new_producer, parse, send, stopping, subscribed

SCRIPT = """
local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('EXPIRE', KEYS[1], 1) end
return count <= 500
"""


def wait_for_permit(cache: redis.Redis, sha: str) -> None:
    while True:
        try:
            if cache.eval(SCRIPT, 1, "rate") if REPAIRED else cache.evalsha(sha, 1, "rate"):
                return
        except redis.RedisError as error:
            if stopping.is_set():
                raise
            log.warning("will retry: %s", error)
            cache.connection_pool.disconnect()
        time.sleep(1)


def main() -> None:
    cache = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=5, socket_connect_timeout=5)
    sha = str(cache.script_load(SCRIPT))
    producer = new_producer()
    with subscribed("dispatch") as consumer:
        for message in messages(consumer):
            if order := parse(message.value()):
                wait_for_permit(cache, sha)
                send(producer, "dispatches", order)
            done(consumer, message)


if __name__ == "__main__":
    main()
