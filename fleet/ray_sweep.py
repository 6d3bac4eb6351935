#!/usr/bin/env python3
"""Distributes the shards of a `highwater sweep` or `highwater test` over a Ray cluster and merges the results.

    ray_sweep.py scenarios/labs/kill-broker-1.json --seeds 1..10000 --shards 100 --address auto --out sweep-1
    ray_sweep.py orders.json --max-faults 3 --address auto -- --fail-on-loss
    ray_sweep.py --test --budget 10m --files . --address auto -- --from orders --to invoices -- python3 billing.py

Each shard is one call of `highwater` with `--shard I/N --jsonl FILE`. A shard whose machine fails is retried on another
one. Result files are written atomically, so repeating the command runs only the missing shards. Finally, `--merge`
combines the results; the digest of a sweep equals that of a serial one.

Options after `--` are passed to `highwater`. Those of a test end with another `--` and the program's command.

The scenario, the files that it names, a test's highwater.args and all of --files are sent to the workers. A shard runs
in a copy of the current directory that has only these. The same build of `highwater` must be installed on every machine.
"""

# Ray sends the functions of this script to the workers, but not the modules that it imports. So it is one file.

import argparse
import collections
import hashlib
import json
import os
import pathlib
import re
import shutil
import stat
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Literal, NamedTuple

import ray
from ray import exceptions as lost

# Exit codes of `highwater` that mean a shard has ended in order, whatever its verdicts (see docs/output.md).
COMPLETED = {0, 1, 3, 4, 5, 6, 7}
# Exit code for bad usage; a retry would not help.
USAGE_ERROR = 2
# Ray errors that indicate a lost machine or process rather than a failed task.
LOST = (lost.WorkerCrashedError, lost.NodeDiedError, lost.RaySystemError, lost.ObjectLostError, lost.OutOfMemoryError)
# Each running shard has all files in its memory.
MAX_BYTES, MAX_ENTRIES = 256 << 20, 100_000
# The file in --out that says from what the results of N parts were made.
RECORD = "fleet-job-{}.json"


class SweepError(Exception):
    """An error that a retry cannot fix."""


class Entry(NamedTuple):
    """Something to create on the workers."""

    kind: Literal["folder", "file", "executable", "link"]
    # A file's contents, or a link's target.
    data: bytes = b""
    # Kept because Python ignores bytecode whose source has another time. It is no part of any hash.
    modified: int = 0


class Job(NamedTuple):
    """What all shards have in common."""

    # The words before and after the options that select a shard.
    command: list[str]
    program: list[str]
    # The names of entries and `cwd` are relative to `folder`.
    entries: dict[str, Entry]
    cwd: str
    # The same on all machines, because a program's run depends on its directory. None stands for a temporary one.
    folder: str | None


def run_shard(job: Job, index: int, parts: int) -> tuple[int, bytes, str]:
    """Runs one shard on the current machine. Returns its exit code, its lines of JSON and its standard error."""
    with tempfile.TemporaryDirectory(prefix="highwater-") as temporary:
        folder, results = pathlib.Path(job.folder or f"{temporary}/files"), pathlib.Path(temporary, "part.jsonl")
        try:
            provide(job.entries, folder)
        except SweepError as reason:
            return USAGE_ERROR, b"", f"on {os.uname().nodename}: {reason}"
        command = [*job.command, "--shard", f"{index}/{parts}", "--jobs", "1", "--jsonl", str(results), *job.program]
        done = subprocess.run(command, cwd=folder / job.cwd, capture_output=True, check=False)
        errors = done.stderr.decode(errors="replace")
        if results.exists():
            return done.returncode, results.read_bytes(), errors
        if done.returncode in COMPLETED:
            return USAGE_ERROR, b"", f"part {index} has no results:\n{done.stdout.decode(errors='replace')}{errors}"
        return done.returncode, b"", errors


def provide(entries: dict[str, Entry], folder: pathlib.Path) -> None:
    """Makes sure that a folder has these entries. Several shards may call this at once."""
    try:
        if not os.path.lexists(folder):
            folder.parent.mkdir(parents=True, exist_ok=True)
            with tempfile.TemporaryDirectory(prefix=f"{folder.name}-", dir=folder.parent) as temporary:
                unpacked = pathlib.Path(temporary, "files")
                unpack(entries, unpacked)
                try:
                    unpacked.rename(folder)
                except OSError:
                    # Another shard may have been faster.
                    if not folder.exists():
                        raise
        # The name is predictable, and its parent may be open to all users.
        if folder.is_symlink() or folder.stat().st_uid != os.geteuid():
            raise SweepError(f"{folder} is a link or belongs to another user: choose another --work-dir")
        for name, entry in entries.items():
            if not os.path.lexists(folder / name) or read_entry(folder / name)[:2] != entry[:2]:
                remedy = f"remove {folder}, and let programs write only to $HIGHWATER_DIR"
                raise SweepError(f"{name} has changed since it was sent: {remedy}")
    except OSError as error:
        raise SweepError(f"the files cannot be unpacked into {folder}: {error}") from error


def unpack(entries: dict[str, Entry], folder: pathlib.Path) -> None:
    """Creates a private folder with these entries, and writes nothing outside it."""
    folder.mkdir(mode=0o700)
    for name, entry in sorted(entries.items(), key=lambda item: pathlib.PurePath(item[0]).parts):
        relative, path = pathlib.PurePath(name), folder / name
        parent = entries.get(str(relative.parent))
        is_in_folder = len(relative.parts) <= 1 or (parent is not None and parent.kind == "folder")
        if relative.is_absolute() or ".." in relative.parts or str(relative) != name or not is_in_folder:
            raise SweepError(f"{name} is not in a folder that was sent")
        if entry.kind == "folder":
            path.mkdir(exist_ok=True)
        elif entry.kind == "link":
            path.symlink_to(os.fsdecode(entry.data))
        else:
            path.write_bytes(entry.data)
            path.chmod(0o755 if entry.kind == "executable" else 0o644)
            os.utime(path, (entry.modified, entry.modified))


def read_entry(path: pathlib.Path) -> Entry:
    status = path.lstat()
    if stat.S_ISLNK(status.st_mode):
        return Entry("link", os.fsencode(os.readlink(path)))
    if stat.S_ISDIR(status.st_mode):
        return Entry("folder")
    if not stat.S_ISREG(status.st_mode):
        raise SweepError(f"{path} is not a file, a folder or a link: leave it out of --files")
    return Entry("executable" if status.st_mode & stat.S_IXUSR else "file", path.read_bytes(), int(status.st_mtime))


def pack(paths: list[str], out: pathlib.Path) -> tuple[dict[str, Entry], str]:
    """Reads files and folders. Names start at the lowest folder that has them and the current one, whose name is returned."""
    root = os.path.commonpath([os.getcwd(), *map(os.path.abspath, paths)])
    cwd = pathlib.PurePath(os.path.relpath(os.getcwd(), root))
    entries = {str(name): Entry("folder") for name in (cwd, *cwd.parents)}
    sizes: dict[str, int] = {}
    total = 0
    for given in paths:
        # A link that is named is followed. One inside a folder stays a link, as in a virtual environment.
        source, top = pathlib.Path(given).resolve(strict=True), pathlib.PurePath(os.path.relpath(given, root))
        entries.update({str(parent): Entry("folder") for parent in top.parents})
        for path in walk(source, out.resolve()):
            name = str(top / path.relative_to(source))
            if name in entries and entries[name].kind != "link":
                continue
            sizes[name] = 0 if path.is_dir() else path.lstat().st_size
            total += sizes[name]
            if total > MAX_BYTES or len(sizes) > MAX_ENTRIES:
                limit = f"{MAX_BYTES >> 20} MiB" if total > MAX_BYTES else f"{MAX_ENTRIES} files"
                remedy = "name less in --files, and install the rest on each machine"
                raise SweepError(
                    f"more than {limit} would be sent, the largest being {max(sizes, key=sizes.__getitem__)}: {remedy}"
                )
            entries[name] = read_entry(path)
    return entries, str(cwd)


def walk(path: pathlib.Path, out: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yields a path and all below it, except .git and what this script writes, which would prevent resuming."""
    yield path
    if path.is_dir() and not path.is_symlink():
        for child in sorted(path.iterdir()):
            is_saved_run = any(map(child.match, ("*-seed-*.json", "*-seed-*.log", "highwater-results")))
            is_result = child == out or is_saved_run or (child.is_dir() and any(child.glob(RECORD.format("*"))))
            if child.name != ".git" and not is_result:
                yield from walk(child, out)


def scenario_files(scenario: str) -> list[str]:
    """Returns a scenario's file and those that it names. `highwater` reports any that are missing or outside its folder."""
    if not os.path.isfile(scenario):
        return []
    folder = pathlib.Path(scenario).parent
    values = [file for file in named_files(pathlib.Path(scenario), '["/]file') if file.resolve().is_relative_to(folder.resolve())]

    # A cluster's file may lie outside the folder, and may name another. The list grows while it is read.
    chain = [pathlib.Path(scenario)]
    for link in chain:
        chain += [file for file in named_files(link, '"cluster_from') if not any(map(file.samefile, chain))]
    return [scenario, *map(str, values + chain[1:])]


def named_files(path: pathlib.Path, key: str) -> list[pathlib.Path]:
    """Returns the existing files that a scenario names by a relative path, under the keys that end in this pattern."""
    # A pattern also finds the files of variants, and does not fail at comments or mistakes.
    strings = re.findall(key + r'"\s*:\s*("(?:[^"\\\x00-\x1f]|\\["\\/]|\\u[0-9a-fA-F]{4})*")', path.read_text(errors="replace"))
    named = [path.parent / name for name in map(json.loads, strings) if not os.path.isabs(name)]
    return [file for file in named if file.is_file()]


def digest(value: object) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()[:16]


def digests(entries: dict[str, Entry]) -> dict[str, str]:
    return {name: digest((entry.kind, hashlib.sha256(entry.data).hexdigest())) for name, entry in sorted(entries.items())}


def kafka_paths(options: list[str], files: list[str]) -> tuple[list[str], list[str]]:
    """Returns the options with paths of Apache Kafka that are valid in a shard's directory, and the jars to send."""
    homes = ("--kafka-home", "--later-kafka-home")
    words: list[str] = []
    for word in options:
        words += word.split("=", 1) if word.partition("=")[0] in (*homes, "--kafka-jar") else [word]

    jars = []
    for index in range(1, len(words)):
        if words[index - 1] == "--kafka-jar":
            words[index] = os.path.relpath(words[index])
            jars.append(words[index])
        elif words[index - 1] in homes:
            home = pathlib.PurePath(os.path.abspath(words[index]))
            is_sent = any(home.is_relative_to(os.path.abspath(file)) for file in files)
            words[index] = os.path.relpath(home) if is_sent else str(home)
    return words, jars


def prepare(args: argparse.Namespace) -> Job:
    if args.test:
        implied = [name for name in ("highwater.args", "highwater-accepted.json") if os.path.isfile(name)]
        subject = ["test"]
    else:
        implied = scenario_files(args.scenario)
        subject = ["sweep", os.path.relpath(args.scenario) if implied else args.scenario]
    options, jars = kafka_paths(args.options, args.files)
    entries, cwd = pack([*args.files, *implied, *jars], args.out)
    folder = os.path.join(args.work_dir, f"highwater-fleet-{digest(digests(entries))}") if args.files or args.test else None
    return Job([args.highwater, *subject, *options], args.program, entries, cwd, folder)


def arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenario", nargs="?", help="a scenario file, or the name of one that comes with Highwater")
    parser.add_argument("--test", action="store_true", help="run `highwater test` instead of a scenario")
    parser.add_argument("--seeds", help="seeds and ranges, such as 1..500 or 5,8,20..30")
    parser.add_argument("--max-faults", metavar="N", help="try every plan of up to N faults; --seeds is then optional")
    parser.add_argument("--against", metavar="OLD", help="with --max-faults: fail only for what got worse since OLD")
    parser.add_argument("--budget", metavar="TIME", help="with --test: the time for which each shard searches")
    parser.add_argument("--shards", type=int, default=0, metavar="N", help="default: four per core; one for a test or plans")
    parser.add_argument("--files", action="append", default=[], metavar="PATH", help="send this file or folder; may be repeated")
    parser.add_argument("--work-dir", default="/tmp", metavar="DIR", help="where each machine keeps the files (default: /tmp)")
    parser.add_argument(
        "--address", metavar="HOST:PORT", help="a Ray cluster (auto: that of this machine); none: this machine alone"
    )
    parser.add_argument("--highwater", default="highwater", metavar="PATH", help="the binary, on each machine")
    parser.add_argument("--out", type=pathlib.Path, default="sweep-out", metavar="DIR", help="directory for the shards' results")
    parser.add_argument("--retries", type=int, default=5, metavar="N", help="maximum number of retries per shard")
    parser.add_argument("--json", action="store_true", help="print the JSON document of the merged results")
    # argparse would drop the second `--` too.
    own, passed = split(words)
    args = parser.parse_args(own)
    options, args.program = split(passed[1:])
    if args.test and args.scenario:
        parser.error("--test takes no scenario: put its options after --, and the program's command after another --")
    if args.max_faults:
        options += ["--max-faults", args.max_faults]
    args.has_plans = any(word.partition("=")[0] == "--max-faults" for word in options)
    if not args.test:
        args.scenario = args.scenario or (options.pop(0) if options and not options[0].startswith("-") else None)
        if not args.scenario or not (args.seeds or args.has_plans) or args.budget or args.program:
            parser.error("a sweep needs a scenario and --seeds or --max-faults; --budget and a program's command need --test")
    if args.against and not args.has_plans:
        parser.error("--against needs --max-faults")
    if args.shards < 0:
        parser.error("--shards must be positive")
    args.options = [
        *(["--seeds", args.seeds] if args.seeds else []),
        *(["--budget", args.budget] if args.budget else []),
        *options,
    ]
    if not shutil.which(args.highwater):
        parser.error(f"{args.highwater} is not an executable on this machine: give the binary's path with --highwater")
    # Shards run in another directory.
    if os.sep in args.highwater:
        args.highwater = os.path.abspath(args.highwater)
    args.work_dir = os.path.abspath(args.work_dir)
    return args


def split(words: list[str]) -> tuple[list[str], list[str]]:
    """Splits a command line before its first `--`."""
    at = words.index("--") if "--" in words else len(words)
    return words[:at], words[at:]


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def record(job: Job, file: pathlib.Path, has_results: bool) -> None:
    """Notes from what the results are made, and refuses to add to results that were made from something else."""
    # Only hashes are written, since options may have passwords.
    now = {f"the file {name}": value for name, value in digests(job.entries).items()}
    now["the command line"] = digest([job.command[1:], job.program, job.cwd, job.folder and os.path.dirname(job.folder)])
    if has_results:
        try:
            before = dict(json.loads(file.read_text()))
        except FileNotFoundError, ValueError, TypeError:
            # Earlier releases wrote no record. The merge checks the scenario and options of such a sweep.
            before = {} if job.folder else now
        changed = sorted(key for key in now.keys() | before.keys() if now.get(key) != before.get(key))
        if changed:
            raise SweepError(f"{changed[0]} has changed since the parts in {file.parent} were run: remove them, or change --out")
    file.write_text(json.dumps(now, indent=1))


def distribute(args: argparse.Namespace, job: Job) -> list[str]:
    """Runs the missing shards, retrying lost ones. Returns the paths of all result files."""
    cores = max(int(ray.cluster_resources().get("CPU", 1)), 1)
    # A search learns from its earlier runs, and each shard takes the whole budget. Each shard of plans repeats the
    # runs from which the plans branch.
    parts = args.shards or (cores if args.test or args.has_plans else 4 * cores)
    files = {index: args.out / f"part-{index:05}-of-{parts:05}.jsonl" for index in range(1, parts + 1)}
    queue = collections.deque(index for index, file in files.items() if not file.exists())
    record(job, args.out / RECORD.format(parts), has_results=len(queue) < parts)
    if len(queue) < parts:
        log(f"{parts - len(queue)} of {parts} parts are there already")
    # Disable Ray's retries so that this script can count and report them.
    task = ray.remote(num_cpus=1, max_retries=0)(run_shard)
    # Each machine fetches this once.
    shared = ray.put(job)
    running: dict[ray.ObjectRef, int] = {}
    attempts = collections.Counter[int]()
    while queue or running:
        # Limit the queued tasks, so that a retried shard does not wait behind all others.
        while queue and len(running) < 2 * cores:
            index = queue.popleft()
            attempts[index] += 1
            running[task.remote(shared, index, parts)] = index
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
        raise SweepError(errors.strip().removeprefix("error: "))
    if status not in COMPLETED:
        return f"highwater ended with {status}"
    temporary = file.with_suffix(".new")
    temporary.write_bytes(lines)
    os.replace(temporary, file)
    return None


def main() -> int:
    args = arguments(sys.argv[1:])
    # Redirect Ray's messages to standard error: standard output is reserved for the merged report.
    sys.stdout.flush()
    standard_output = os.dup(1)
    os.dup2(2, 1)
    try:
        job = prepare(args)
        args.out.mkdir(parents=True, exist_ok=True)
        ray.init(address=args.address, log_to_driver=False, logging_level="ERROR")
        files = distribute(args, job)
        if job.folder:
            provide(job.entries, pathlib.Path(job.folder))
            log(f"the parts ran in {pathlib.Path(job.folder, job.cwd)}: repeat a failure there, with the workers' PATH")
    except (SweepError, OSError) as reason:
        log(f"error: {reason}")
        return USAGE_ERROR
    except KeyboardInterrupt:
        log(f"interrupted: the parts that are done are in {args.out}; the same command goes on from there")
        return 130
    finally:
        ray.shutdown()
        os.dup2(standard_output, 1)
        os.close(standard_output)
    subject = ["test"] if args.test else ["sweep", args.scenario]
    # A shard has only some of the plans, so only the merge can compare them with an earlier version.
    merge_options = [*(["--against", args.against] if args.against else []), *(["--json"] if args.json else [])]
    merge = [args.highwater, *subject, *args.options, *merge_options, "--merge", *files, *args.program]
    return subprocess.run(merge, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
