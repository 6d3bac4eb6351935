"""Tests which options the action's inputs become. `.ci/examples` runs the action with the real binary."""

import os
import subprocess
from pathlib import Path

import pytest

SCRIPT = Path(__file__).resolve().with_name("action.sh")


def sweep(folder: Path, inputs: dict[str, str]) -> subprocess.CompletedProcess[str]:
    """Runs the step with a binary that prints its arguments."""
    program = folder / "highwater/bin/highwater"
    program.parent.mkdir(parents=True)
    program.write_text('#!/bin/sh\necho "called: $*"\n')
    program.chmod(0o755)

    env = {"PATH": os.environ["PATH"], "RUNNER_TEMP": str(folder), "GITHUB_OUTPUT": str(folder / "outputs")}
    env |= {"SCENARIO": "orders.json", "SARIF": "out.sarif", "JUNIT": "out.xml", "PAGES": "pages"} | inputs
    return subprocess.run([SCRIPT, "sweep"], cwd=folder, env=env, capture_output=True, text=True, check=False, timeout=60)


@pytest.mark.parametrize(
    ("inputs", "options"),
    [
        ({}, "--seeds 1..200 --budget 5m"),
        ({"MAX_FAULTS": "2", "FAIL_ON_LOSS": "true"}, "--fail-on-loss --max-faults 2 --budget 5m"),
        ({"MAX_FAULTS": "1", "SEEDS": "1..3", "BUDGET": "1h"}, "--max-faults 1 --seeds 1..3 --budget 1h"),
        ({"ARGS": "--max-faults=2"}, "--max-faults=2 --budget 5m"),
        ({"MAX_FAULTS": "2", "ARGS": "--merge a b"}, "--merge a b --max-faults 2"),
        ({"ARGS": "--merge a b"}, "--merge a b --seeds 1..200"),
    ],
)
def test_defaults_depend_on_the_kind_of_sweep(tmp_path: Path, inputs: dict[str, str], options: str) -> None:
    done = sweep(tmp_path, inputs)
    assert done.returncode == 0
    assert f"--html pages {options} -- orders.json\n" in done.stdout


@pytest.mark.parametrize(
    ("inputs", "message"),
    [
        ({"MAX_FAULTS": "two"}, "not a whole number"),
        ({"MAX_FAULTS": "2", "ARGS": "--max-faults 1"}, "not both"),
        ({"MAX_FAULTS": "2", "SCENARIO": "", "COMMAND": "python3 billing.py"}, "needs the input scenario"),
    ],
)
def test_a_wrong_max_faults_is_refused(tmp_path: Path, inputs: dict[str, str], message: str) -> None:
    done = sweep(tmp_path, inputs)
    assert done.returncode == 2
    assert message in done.stdout
    assert "called:" not in done.stdout
