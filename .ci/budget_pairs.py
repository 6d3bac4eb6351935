"""Writes the scenarios of the pairs that .ci/budget compares into a directory, and prints a line for each run.

A line has the run's name, the run to compare it with, the highest ratio allowed, and the arguments of `highwater run`.
A run that is only the base of others has "-" for the second and the third.
"""

import json
import sys
from pathlib import Path
from typing import Any

Json = dict[str, Any]

MAX_FOR_TEN_TIMES = 12
MAX_FOR_WATCHING = 1.5
MAX_FOR_INVARIANTS = 1.15

# The smaller size of each dimension. It is large enough for a quadratic cost to show at ten times that size.
SIZES = {"topics": 60, "partitions": 100, "groups": 10, "rate": 2000}

# Until then, the group is joining and the windows are filling.
WARM_UP = {"wait": "2s"}
WATCH_FOR = "6s"
WATCHED: dict[str, Json] = {
    "latency": {"client": "shop", "latency": {"p99": "1s", "over": "2s"}},
    "acked-rate": {"client": "shop", "acked_rate": {"at_least": 1, "over": "1s"}},
    "lost": {"client": "shop", "lost": 0},
    "longest-outage": {"client": "shop", "longest_outage": "5s"},
    "lag": {"group": "group-0", "lag": {"at_most": 100000}},
    "missed": {"group": "group-0", "missed": 0},
    "isr-size": {"topic": "topic-0", "isr_size": 3},
    "high-watermark": {"topic": "topic-0", "high_watermark": {"at_most": 100000}},
    # Logs differ while a message is being copied, so this topic gets its messages during the warm-up.
    "same-log": {"topic": "archive", "same_log": True},
    "node-state": {"node": "broker-1", "state": "running"},
    "event": {"node": "broker-1", "event": {"not": "LogTruncated"}},
    "quorum-lag": {"quorum": True, "lag": {"at_most": 100}},
}


def scenario(topics: int = 1, partitions: int = 1, groups: int = 1, rate: int = 100) -> Json:
    settings = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3}
    topic = {"partitions": partitions, "replication_factor": 3, "config": {"min.insync.replicas": 2}}
    consumer = {"topics": ["topic-0"], "config": {"auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000}}

    clients: Json = {f"reader-{n}": {"consumer": {**consumer, "group": f"group-{n}"}} for n in range(groups)}
    clients["shop"] = {"producer": {"topic": "topic-0", "rate": f"{rate}/s", "keys": 1000}}
    return {
        "cluster": {"brokers": 3, "controllers": 3, "config": settings},
        "topics": [{"name": f"topic-{n}", **topic} for n in range(topics)],
        "clients": clients,
        "steps": [WARM_UP],
    }


def watching(step: Json) -> Json:
    busy = scenario(partitions=120, rate=500)
    busy["topics"].append({"name": "archive", "replication_factor": 3})
    busy["clients"]["archiver"] = {"producer": {"topic": "archive", "rate": "1000/s", "count": 500}}
    busy["steps"].append(step)
    return busy


def add(name: str, document: Json, base: str = "-", limit: object = "-") -> None:
    path = Path(sys.argv[1], f"{name}.json")
    path.write_text(json.dumps(document))
    print(name, base, limit, path, "--seed 1 -q")


def main() -> None:
    for dimension, size in SIZES.items():
        base = f"{dimension}-{size}"
        add(base, scenario(**{dimension: size}))
        add(f"{dimension}-{10 * size}", scenario(**{dimension: 10 * size}), base, MAX_FOR_TEN_TIMES)

    add("wait", watching({"wait": WATCH_FOR}))
    for name, condition in WATCHED.items():
        add(f"watch-{name}", watching({"expect": condition, "for": WATCH_FOR}), "wait", MAX_FOR_WATCHING)

    failover = "scenarios/bench/reference-failover.json --seed 1 -q"
    print("no-invariants - -", failover)
    print("five-invariants no-invariants", MAX_FOR_INVARIANTS, failover, "--variant invariants")


if __name__ == "__main__":
    main()
