"""Runs the bare gate on each service and on its repaired twin. This takes long, so pytest runs it only by name."""

import json
import pathlib
import shutil
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]
HERE = pathlib.Path(__file__).parent
SERVICES = json.loads((HERE / "services.json").read_text())
# README.md says why the gate passes these.
NOT_FOUND = {"audit", "checkout", "indexer"}
FAILED = {1, 3}


@pytest.mark.parametrize("variant", ["faulty", "repaired"])
@pytest.mark.parametrize("service", SERVICES, ids=lambda service: service["name"])
def test_verdict(highwater: Highwater, tmp_path: pathlib.Path, service: dict[str, Any], variant: str) -> None:
    shutil.copytree(HERE, tmp_path, dirs_exist_ok=True)
    is_repaired = variant == "repaired"
    command = ["python3", f"{service['name']}.py", *(["--repaired"] if is_repaired else [])]

    done = highwater("test", *service["options"], "--", *command)
    passes = is_repaired or service["name"] in NOT_FOUND
    assert done.returncode in ({0} if passes else FAILED), done.stdout + done.stderr
