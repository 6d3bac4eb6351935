"""Prints how long a cluster's set-up and teardown take, and a failover with the short timers."""

import statistics
import time
from collections.abc import Callable

from services import ORDERS, SAFE, Sender

import highwater

ROUNDS = 7
# By default, librdkafka asks for a new leader once a second.
PROMPT = {"topic.metadata.refresh.interval.ms": 100}


def set_up_and_teardown() -> float:
    started = time.monotonic()
    highwater.Cluster().close()
    return time.monotonic() - started


def failover(config: dict[str, int]) -> float:
    """The time from the kill of a leader until a producer's next message is acknowledged."""
    with highwater.Cluster(topics="orders:1:3") as cluster:
        shop = Sender(cluster.bootstrap, "shop", {**SAFE, **config})
        shop.send("orders", ORDERS[:1])
        started = time.monotonic()
        cluster.kill(leader_of="orders-0")
        shop.send("orders", ORDERS[1:2])
        return time.monotonic() - started


def election() -> float:
    """The time from the kill of a leader until another broker leads."""
    with highwater.Cluster(topics="orders:1:3") as cluster:
        started = time.monotonic()
        cluster.kill(leader_of="orders-0")
        cluster.wait_for(partition="orders-0", leader_epoch={"at_least": 1})
        return time.monotonic() - started


if __name__ == "__main__":
    measures: dict[str, Callable[[], float]] = {
        "set-up and teardown": set_up_and_teardown,
        "kill to new leader": election,
        "kill to next acknowledgement, with metadata every 100 ms": lambda: failover(PROMPT),
        "kill to next acknowledgement, with librdkafka's default": lambda: failover({}),
    }
    for name, measure in measures.items():
        seconds = [measure() for _ in range(ROUNDS)]
        print(f"{name}: median {statistics.median(seconds):.2f} s, at most {max(seconds):.2f} s, in {ROUNDS} rounds")
