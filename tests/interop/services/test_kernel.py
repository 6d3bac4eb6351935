"""Compares the supervisor with Linux: each function in probes/ must return the same natively and in the simulator."""

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]
HERE = Path(__file__).resolve().parent


def simulate(highwater: Highwater, folder: Path, probes: Path) -> tuple[list[str], str]:
    """Runs a file of probes twice with one seed. Returns their results and the report."""
    results = folder / "results"
    results.touch()
    script = 'python3 "$0" "$1" >results && echo finished'
    program = {"command": ["sh", "-c", script, str(HERE / "run_probes.py"), str(probes)]}
    scenario = {
        "title": "Probes",
        "cluster": {"brokers": 1},
        "clients": {"app": {"program": program}},
        "steps": [{"expect": {"client": "app", "printed": "finished"}, "within": "5m"}],
    }
    (folder / "probes.json").write_text(json.dumps(scenario))
    run = highwater("run", "probes.json", "--seed", "1", "--allow-programs", "--check-determinism")
    assert run.returncode == 0, run.stdout + run.stderr
    return results.read_text().splitlines(), " ".join((run.stdout + run.stderr).split())


@pytest.mark.parametrize("probes", sorted(HERE.glob("probes/*.py")), ids=lambda path: path.stem)
def test_probes_agree_with_linux(highwater: Highwater, tmp_path: Path, probes: Path) -> None:
    native = subprocess.check_output([sys.executable, HERE / "run_probes.py", probes], text=True, timeout=300)
    assert native
    simulated, report = simulate(highwater, tmp_path, probes)
    assert simulated == native.splitlines()
    assert "warning" not in report.lower()


@pytest.mark.parametrize(
    ("call", "result", "warning"),
    [
        ("libc.msgget(0, 0)", -1, "app used the system call msgget"),
        ("libc.inotify_add_watch(libc.inotify_init(), b'/etc', 2)", 1, "app watches files with inotify"),
    ],
)
def test_a_difference_only_warns(highwater: Highwater, tmp_path: Path, call: str, result: int, warning: str) -> None:
    probes = tmp_path / "difference.py"
    probes.write_text(f"import ctypes\nlibc = ctypes.CDLL(None)\ndef probe_call(): return {call}\n")
    simulated, report = simulate(highwater, tmp_path, probes)
    assert simulated == [f"probe_call: {result}"]
    assert "warning" in report.lower()
    assert warning in report
