"""The plug-in, seen from outside: each test runs pytest on a small project."""

import json
import os
import pathlib
import signal
import subprocess
import sys
import textwrap
import time

import pytest
from services import TIMEOUT_S

PYTEST = [sys.executable, "-m", "pytest", "-q", "--strict-markers", "-W", "error", "-p", "no:xdist", "-p", "no:cacheprovider"]


def run(folder: pathlib.Path, source: str) -> subprocess.CompletedProcess[str]:
    (folder / "test_it.py").write_text(textwrap.dedent(source))
    return subprocess.run(PYTEST, cwd=folder, capture_output=True, text=True, timeout=2 * TIMEOUT_S, check=False)


def test_a_failure_shows_the_explanation_and_the_events(tmp_path: pathlib.Path) -> None:
    done = run(
        tmp_path,
        """
        import pytest

        @pytest.mark.kafka_cluster(topics="orders:1:3")
        def test_it(kafka_cluster):
            kafka_cluster.stop(leader_of="orders-0")
            kafka_cluster.expect(partition="orders-0", isr_size=3, within=0.5)
        """,
    )
    explanation, events = done.stdout.split("Highwater events")
    assert done.returncode == 1 and "StepFailed" in explanation and "_control.py" not in explanation
    assert "orders-0: leader" in events


def test_other_projects_are_not_disturbed(tmp_path: pathlib.Path) -> None:
    (tmp_path / "highwater.py").write_text("raise SystemExit('the plug-in imported a module of the project')")
    done = run(
        tmp_path,
        """
        import pytest

        @pytest.fixture
        def kafka_cluster():
            return "our own"

        def test_passes(kafka_cluster):
            assert kafka_cluster == "our own"

        def test_fails(kafka_cluster):
            assert False
        """,
    )
    assert "1 failed, 1 passed" in done.stdout and "Highwater" not in done.stdout


def is_running(pid: int) -> bool:
    """False also for a zombie, which a container without an init process never reaps."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


@pytest.mark.parametrize("whole_group", [False, True])
def test_nothing_is_left_when_pytest_is_killed(tmp_path: pathlib.Path, whole_group: bool) -> None:
    source = """
        import json, os, sys

        def test_it(kafka_cluster):
            kafka_cluster.pause(1)
            # This child outlives pytest, and keeps the cluster's standard input open.
            if os.fork():
                print(json.dumps([kafka_cluster.pid, str(kafka_cluster.directory)]), flush=True)
            sys.stdin.read()
            os._exit(0)
        """
    (tmp_path / "test_it.py").write_text(textwrap.dedent(source))
    command = [*PYTEST, "-s", "-W", "ignore::DeprecationWarning"]
    with subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as child:
        assert child.stdout
        pid, directory = json.loads(child.stdout.readline())
        assert is_running(pid) and os.path.isdir(directory)
        (os.killpg if whole_group else os.kill)(child.pid, signal.SIGKILL)
        deadline = time.monotonic() + TIMEOUT_S
        while is_running(pid):
            assert time.monotonic() < deadline
            time.sleep(0.02)
        assert not os.path.exists(directory)
