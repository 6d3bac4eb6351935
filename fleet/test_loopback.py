#!/usr/bin/env python3
"""Tests ray_sweep.py on a local Ray cluster with a head and two workers.

One worker is killed during the sweep; the digest must still equal that of a serial sweep.

    fleet/test_loopback.py [path of highwater] [SCENARIO] [A..B]

Needs Python 3.14 and Ray (`pip install ray`). Times out after ten minutes.
"""

import functools
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

import ray

HERE = pathlib.Path(__file__).resolve().parent
RAY = str(pathlib.Path(sys.executable).with_name("ray"))
TIMEOUT_S = 600
# Starting a Ray node can take a minute on a busy two-core machine.
START_TIMEOUT_S = 180


def port() -> int:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return int(free.getsockname()[1])


def node(workdir: pathlib.Path, *options: str) -> subprocess.Popen[bytes]:
    """Starts a Ray node in its own session, so that all its processes can be killed together."""
    health = {"RAY_health_check_period_ms": "500", "RAY_health_check_failure_threshold": "3"}
    environment = {**os.environ, **health, "RAY_USAGE_STATS_ENABLED": "0"}
    command = [RAY, "start", *options, "--block", "--disable-usage-stats", "--object-store-memory=80000000"]
    with open(workdir / f"node-{time.monotonic_ns()}.log", "wb") as log:
        return subprocess.Popen(command, stdout=log, stderr=log, env=environment, start_new_session=True)


def kill(process: subprocess.Popen[bytes]) -> None:
    """Kills all processes of a node that this script started."""
    try:
        os.killpg(process.pid, signal.SIGKILL)
    except ProcessLookupError:
        pass
    process.wait()


def wait_for(what: str, condition: Callable[[], bool], limit: float = START_TIMEOUT_S) -> None:
    until = time.monotonic() + limit
    while not condition():
        if time.monotonic() > until:
            raise SystemExit(f"timed out after {limit} s waiting for {what}")
        time.sleep(0.1)


def connected(address: str) -> bool:
    try:
        ray.init(address=address, log_to_driver=False, logging_level="CRITICAL")
    except ConnectionError:
        return False
    return True


def alive(count: int) -> bool:
    """Returns whether at least `count` nodes are alive."""
    return sum(node["Alive"] for node in ray.nodes()) >= count


def main() -> int:
    binary = str(pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else "highwater").resolve())
    scenario = sys.argv[2] if len(sys.argv) > 2 else "stop-broker-1"
    seeds = sys.argv[3] if len(sys.argv) > 3 else "1..2400"
    # Exit through an exception, so that the cluster is cleaned up.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    start = time.monotonic()
    command = [binary, "sweep", scenario, "--seeds", seeds, "--jobs", "1", "--json"]
    serial = json.loads(subprocess.run(command, capture_output=True, check=False, timeout=TIMEOUT_S).stdout)
    started = []
    with tempfile.TemporaryDirectory(prefix="fleet-") as folder:
        workdir = pathlib.Path(folder)
        try:
            # Ray replaces 127.0.0.1 with this address, so use it everywhere.
            host = ray.util.get_node_ip_address()
            address = f"{host}:{port()}"
            where = [f"--node-ip-address={host}", f"--port={address.split(':')[1]}", f"--temp-dir={workdir}/ray"]
            started.append(node(workdir, "--head", *where, "--num-cpus=0", "--include-dashboard=false"))
            wait_for("the head", lambda: connected(address))
            # Give each worker its own address: the driver attaches to the node with its address and must not die with a
            # worker. Start them one at a time, which is faster than in parallel.
            for n in (2, 3):
                started.append(node(workdir, f"--address={address}", f"--node-ip-address=127.0.0.{n}", "--num-cpus=1"))
                wait_for(f"worker {n - 1}", functools.partial(alive, n))
            ray.shutdown()
            out = workdir / "out"
            options = ["--seeds", seeds, "--shards", "24", "--address", address, "--highwater", binary, "--out", str(out)]
            command = [sys.executable, str(HERE / "ray_sweep.py"), scenario, *options, "--json"]
            fleet = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            wait_for("the first part", lambda: fleet.poll() is not None or len(list(out.glob("*.jsonl"))) >= 1)
            kill(started[1])
            output, errors = fleet.communicate(timeout=TIMEOUT_S - (time.monotonic() - start))
        finally:
            for process in reversed(started):
                kill(process)
    print(errors, end="")
    merged = json.loads(output)
    retried = int(errors.split(" of them run again")[0].rsplit(" ", 1)[1])
    print(f"serial   {serial['digest']}  {serial['done']} runs")
    print(f"two, one {merged['digest']}  {merged['done']} runs, {retried} parts run again")
    same = all(serial[key] == merged[key] for key in ("digest", "done", "verdicts", "violations", "coverage"))
    if not same or retried == 0:
        print("NOT the same" if not same else "no part was lost: the test shows nothing")
        return 1
    print(f"the same, in {time.monotonic() - start:.0f} s")
    return 0


if __name__ == "__main__":
    sys.exit(main())
