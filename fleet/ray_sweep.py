#!/usr/bin/env python3
"""Distributes the shards of a `highwater sweep` over a Ray cluster and merges the results.

    ray_sweep.py scenarios/labs/kill-broker-1.json --seeds 1..10000 --shards 100 --address auto --out sweep-1

Each shard is one call of `highwater sweep --shard I/N --jsonl -`. A shard whose machine fails is retried on another
one. Result files are written atomically, so repeating the command runs only the missing shards. Finally, `highwater
sweep --merge` combines the results; its digest equals that of a serial sweep.

The scenario is sent with each task. The same build of `highwater` must be installed on every machine.
"""

from __future__ import annotations

import argparse
import collections
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import ray
from ray import exceptions as lost

# Exit codes of `highwater sweep` that mean all runs completed, whatever their verdicts (see README.md).
COMPLETED = {0, 1, 3, 4, 5, 6}
# Exit code for bad usage; a retry would not help.
USAGE_ERROR = 2
# Ray errors that indicate a lost machine or process rather than a failed task.
LOST = (lost.WorkerCrashedError, lost.NodeDiedError, lost.RaySystemError, lost.ObjectLostError, lost.OutOfMemoryError)


class SweepError(Exception):
    """An error that a retry cannot fix."""


def run_shard(
    binary: str, scenario: str, text: bytes | None, options: list[str], index: int, parts: int
) -> tuple[int, bytes, str]:
    """Runs one shard on the current machine. Returns its exit code, standard output and standard error."""
    with tempfile.TemporaryDirectory(prefix="highwater-") as temporary:
        workdir = pathlib.Path(temporary)
        if text is not None:
            # Keep the user's file name, because it appears in the commands that reproduce a run. One more level of
            # directories for each `..` keeps the file inside the temporary directory.
            scenario = scenario.lstrip("/")
            workdir = workdir.joinpath(*["up"] * pathlib.Path(scenario).parts.count(".."))
            file = workdir / scenario
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(text)
        command = [binary, "sweep", scenario, *options, "--shard", f"{index}/{parts}", "--jobs", "1", "--jsonl", "-"]
        done = subprocess.run(command, cwd=workdir, capture_output=True, check=False)
        return done.returncode, done.stdout, done.stderr.decode(errors="replace")


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenario", help="a scenario file, or the name of one that comes with Highwater")
    parser.add_argument("--seeds", required=True, metavar="A..B", help="first and last seed")
    parser.add_argument("--shards", type=int, default=0, metavar="N", help="number of shards (default: four per core)")
    parser.add_argument(
        "--address", metavar="HOST:PORT", help="a Ray cluster (auto: that of this machine); none: this machine alone"
    )
    parser.add_argument("--highwater", default="highwater", metavar="PATH", help="the binary, on each machine")
    parser.add_argument("--out", default="sweep-out", metavar="DIR", help="directory for the shards' results")
    parser.add_argument("--retries", type=int, default=5, metavar="N", help="maximum number of retries per shard")
    parser.add_argument("--json", action="store_true", help="print the JSON document of the merged sweep")
    parser.add_argument("options", nargs="*", help="more options of `highwater sweep`, after --: -- --variant none --mutant NAME")
    args = parser.parse_args()
    if not shutil.which(args.highwater):
        parser.error(f"{args.highwater} is not an executable on this machine: give the binary's path with --highwater")
    if os.sep in args.highwater:
        # Shards run in another directory.
        args.highwater = os.path.abspath(args.highwater)
    return args


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def sweep(args: argparse.Namespace, out: pathlib.Path, text: bytes | None, options: list[str]) -> list[str]:
    """Runs the missing shards, retrying lost ones. Returns the paths of all result files."""
    cores = int(ray.cluster_resources().get("CPU", 1))
    parts = args.shards or 4 * max(cores, 1)
    files = {index: out / f"part-{index:05}-of-{parts:05}.jsonl" for index in range(1, parts + 1)}
    queue = collections.deque(index for index, file in files.items() if not file.exists())
    if len(queue) < parts:
        log(f"{parts - len(queue)} of {parts} parts are there already")
    # Disable Ray's retries so that this script can count and report them.
    task = ray.remote(num_cpus=1, max_retries=0)(run_shard)
    running: dict[ray.ObjectRef, int] = {}
    attempts = collections.Counter[int]()
    while queue or running:
        # Limit the queued tasks, so that a retried shard does not wait behind all others.
        while queue and len(running) < 2 * max(cores, 1):
            index = queue.popleft()
            attempts[index] += 1
            running[task.remote(args.highwater, args.scenario, text, options, index, parts)] = index
        ready, _ = ray.wait(list(running), num_returns=1, timeout=10)
        for reference in ready:
            index = running.pop(reference)
            reason = collect(reference, index, files[index])
            if reason is None:
                left = len(queue) + len(running)
                log(f"part {index} of {parts} is done, {left} to go")
            elif attempts[index] > args.retries:
                raise SweepError(f"part {index} was lost {attempts[index]} times, at last: {reason}")
            else:
                log(f"part {index} of {parts} is lost and will be run again: {reason}")
                queue.append(index)
    retried = sum(attempts.values()) - len(attempts)
    log(f"{parts} parts, {retried} of them run again")
    return [str(file) for file in files.values()]


def collect(reference: ray.ObjectRef, index: int, file: pathlib.Path) -> str | None:
    """Writes the results of a finished shard. Returns the reason if it must be retried, otherwise None."""
    try:
        status, lines, errors = ray.get(reference)
    except LOST as error:
        return type(error).__name__
    except ray.exceptions.RayTaskError as failure:
        raise SweepError(f"part {index}: {failure.cause}") from failure
    if status == USAGE_ERROR:
        raise SweepError(errors.strip())
    if status not in COMPLETED:
        return f"highwater ended with {status}"
    temporary = file.with_suffix(".new")
    temporary.write_bytes(lines)
    os.replace(temporary, file)
    return None


def main() -> int:
    args = arguments()
    out = pathlib.Path(args.out)
    out.mkdir(parents=True, exist_ok=True)
    file = pathlib.Path(args.scenario)
    text = file.read_bytes() if file.is_file() else None
    options = ["--seeds", args.seeds, *args.options]
    # Redirect Ray's messages to standard error: standard output is reserved for the merged report.
    sys.stdout.flush()
    standard_output = os.dup(1)
    os.dup2(2, 1)
    ray.init(address=args.address, log_to_driver=False, logging_level="ERROR")
    try:
        files = sweep(args, out, text, options)
    except SweepError as reason:
        log(f"error: {reason}")
        return USAGE_ERROR
    except KeyboardInterrupt:
        log(f"interrupted: the parts that are done are in {out}; the same command goes on from there")
        return 130
    finally:
        ray.shutdown()
        os.dup2(standard_output, 1)
        os.close(standard_output)
    merge = [args.highwater, "sweep", args.scenario, *options, *(["--json"] if args.json else []), "--merge", *files]
    return subprocess.run(merge, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
