"""Runs the binary, and keeps each result on disk, so that an interrupted judgement goes on where it has stopped."""

import hashlib
import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from configurations import Json

VIOLATION = 3
# A failed step, a violation, a cluster that does not recover and a failed assertion still leave a report.
EXIT_CODES_WITH_REPORT = (0, 1, VIOLATION, 4, 6, 7)
TIMEOUT_SECONDS = 3600


class NoReport(Exception):
    """The command has refused its input, or has crashed."""


@dataclass(frozen=True)
class Invocation:
    # The working directory, with scenario.json and all files that the command has written.
    folder: Path
    exit_code: int
    report: Json
    processor_seconds: float


class Binary:
    def __init__(self, path: Path, results: Path, jobs: int) -> None:
        self.path = path.resolve()
        self.results = results.resolve() / short_hash(path.read_bytes())
        self.jobs = jobs

    def sweep(self, scenario: Json, *options: str, jobs: int | None = None) -> Invocation:
        return self.invoke("sweep", scenario, "--jobs", str(jobs or self.jobs), *options)

    def invoke(self, verb: str, scenario: Json, *options: str) -> Invocation:
        arguments = [verb, "scenario.json", "--json", *options]
        folder = self.results / short_hash(json.dumps([scenario, arguments]).encode())
        saved = folder / "result.json"

        if not saved.exists():
            folder.mkdir(parents=True, exist_ok=True)
            (folder / "scenario.json").write_text(json.dumps(scenario, indent=2))
            unfinished = saved.with_suffix(".part")
            unfinished.write_text(json.dumps(self.execute(arguments, folder)))
            unfinished.replace(saved)
        return Invocation(folder, **json.loads(saved.read_text()))

    def execute(self, arguments: list[str], folder: Path) -> Json:
        command = [str(self.path), *arguments]
        before = processor_seconds()
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)

        if done.returncode not in EXIT_CODES_WITH_REPORT or not done.stdout:
            raise NoReport(f"in {folder}, {' '.join(command)} exited with {done.returncode}:\n{done.stderr}")
        return {
            "exit_code": done.returncode,
            "report": json.loads(done.stdout),
            "processor_seconds": processor_seconds() - before,
        }


def processor_seconds() -> float:
    """Returns the processor time of all commands that have ended."""
    times = os.times()
    return times.children_user + times.children_system


def short_hash(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:12]
