"""Saved failures and accepted findings of an earlier release must keep working.

The build of commit 5287ee80 has written the scenarios in `old_files`, and has printed the entries and their texts.
Never regenerate them.
"""

import json
import pathlib
import shutil
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]

HERE = pathlib.Path(__file__).parent
EXAMPLES = HERE.parents[2] / "scenarios" / "programs"
SAVED = "highwater-failures/old.json"


def example(name: str, options: str = "--to invoices") -> tuple[str, str, str]:
    buggy = (EXAMPLES / f"{name}.py").read_text()
    repaired = (EXAMPLES / f"{name}_fixed.py").read_text()
    return buggy, repaired, f"{options} -- python3 billing.py"


NOTIFIER = (HERE / "programs" / "http_notifier.py").read_text()
URL = "http://pay.test:81/charges"
DATABASE = """--with postgres --sql schema.sql --results 'psql -Atc "select order_id from invoices"'"""

# For each fault: the program with the bug, the repaired program, and their options.
SERVICES = {
    "rejected-write": example("python/ignored_errors"),
    "kill-in-outage": example("python/early_commit"),
    "failed-commit": example("python/dead_worker"),
    "leader-loss": example("python/acks_one"),
    "dependency-kill": example("postgres/billing", DATABASE),
    "stub-error": (
        NOTIFIER,
        NOTIFIER.replace(' and MODE != "ignore"', ""),
        f"--stub 'pay.test:81 201' --to {URL} -- python3 billing.py {URL} ignore",
    ),
    "rejected-request": example("python/ignored_errors"),
}


@pytest.mark.parametrize("fault", SERVICES)
def test_old_files(highwater: Highwater, tmp_path: pathlib.Path, fault: str) -> None:
    buggy, repaired, options = SERVICES[fault]
    (tmp_path / "highwater.args").write_text(f"--from orders --rate 5 --jobs 1 {options}")
    (tmp_path / SAVED).parent.mkdir()
    shutil.copy(HERE / "old_files" / f"{fault}.json", tmp_path / SAVED)
    shutil.copy(EXAMPLES / "postgres" / "schema.sql", tmp_path)
    # To name a fault of the search would start a search, which runs no saved failures.
    selection = [] if fault == "rejected-request" else ["--faults", fault]

    def gate(code: int) -> Any:
        done = highwater("test", "--json", *selection)
        assert done.returncode == code, done.stdout + done.stderr
        return json.loads(done.stdout)

    (tmp_path / "billing.py").write_text(repaired)
    assert gate(0)["test"]["saved_failures"] == 1
    done = highwater("run", SAVED, "--allow-programs")
    assert done.returncode == 0, done.stdout + done.stderr

    (tmp_path / "billing.py").write_text(buggy)
    [saved] = gate(3)["test"]["saved"]
    assert (saved["repeats"], saved["same_failure"]) == (SAVED, True)
    done = highwater("run", SAVED, "--allow-programs")
    assert done.returncode == 3 and "the same failure;" in done.stdout, done.stdout + done.stderr

    shutil.copy(HERE / "old_files" / "highwater-accepted.json", tmp_path)
    document = gate(0)
    assert any(entry["state"] == "occurred" for entry in document["test"]["accepted"])
    assert document["virtual_seconds"] > 0
