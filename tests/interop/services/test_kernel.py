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


# Executes a command with a seccomp filter under which ptrace (101) fails with ENOSYS, as it does in QEMU.
WITHOUT_PTRACE = """
import ctypes, errno, os, struct, sys
LOAD, JUMP_IF_EQUAL, RETURN, ERRNO, ALLOW = 0x20, 0x15, 0x06, 0x50000, 0x7FFF0000
SET_NO_NEW_PRIVS, SET_SECCOMP, MODE_FILTER = 38, 22, 2
rules = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 1, 101), (RETURN, 0, 0, ERRNO | errno.ENOSYS), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
prctl = ctypes.CDLL(None).prctl
assert prctl(SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
assert prctl(SET_SECCOMP, MODE_FILTER, struct.pack("HP", len(rules), ctypes.addressof(code))) == 0
os.execv(sys.argv[1], sys.argv[1:])
"""


def test_the_error_without_ptrace_names_emulated_containers(binary: Path, tmp_path: Path) -> None:
    command = [sys.executable, "-c", WITHOUT_PTRACE, str(binary), "test", "--from", "a", "--to", "b", "--", "true"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=60)

    error = " ".join(done.stderr.split())
    assert done.returncode == 2, done.stdout + done.stderr
    assert "default seccomp profile is enough, but an emulated amd64 container" in error


# Runs its arguments, adopts the processes that they leave behind, and prints how each of those ends.
ADOPT_ORPHANS = """
import ctypes, os, pathlib, signal, subprocess, sys
SET_CHILD_SUBREAPER, PATIENCE_SECONDS = 36, 20
assert ctypes.CDLL(None).prctl(SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
for pid in map(int, pathlib.Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()):
    signal.signal(signal.SIGALRM, lambda *_: os.kill(pid, signal.SIGKILL))
    signal.alarm(PATIENCE_SECONDS)
    print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
"""
# The exit code of a child that the supervisor could not prepare.
SETUP_FAILED = 255


def test_a_child_that_cannot_be_traced_exits(binary: Path, tmp_path: Path) -> None:
    gate = [str(binary), "test", "--from", "a", "--to", "b", "--", "true"]
    command = [sys.executable, "-c", ADOPT_ORPHANS, sys.executable, "-c", WITHOUT_PTRACE, *gate]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True, timeout=120)

    # The supervisor does not wait for such a child, so there is at least one orphan.
    assert {int(code) for code in done.stdout.split()} == {SETUP_FAILED}
