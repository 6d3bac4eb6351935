"""Runs a scenario and its variations through the command line."""

import json
import shlex
import subprocess
from dataclasses import dataclass
from pathlib import Path

from draws import Json

# A failed step, a violation, a cluster that does not recover and an undecided run still leave a report.
EXIT_CODES_WITH_REPORT = (0, 1, 3, 4, 7)
RUN_TIMEOUT_SECONDS = 300


class Refused(Exception):
    """Highwater has refused the scenario or an option."""


@dataclass(frozen=True)
class Reruns:
    binary: Path
    path: Path
    seed: int

    def report(self, *options: str) -> Json:
        return self.execute(["run", str(self.path), "--seed", str(self.seed), *options])

    def without(self, steps: list[str]) -> Json:
        return self.report("--without", ",".join(steps))

    def of_command(self, command: str) -> Json:
        """Runs a command that a report has printed."""
        return self.execute(shlex.split(command)[1:])

    def execute(self, words: list[str]) -> Json:
        command = [str(self.binary), *words, "--json"]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=RUN_TIMEOUT_SECONDS)
        if done.returncode not in EXIT_CODES_WITH_REPORT:
            raise Refused(f"{shlex.join(command)} exited with {done.returncode}:\n{done.stderr}")

        report: Json = json.loads(done.stdout)
        return report
