"""Finds the binary, and starts and ends `highwater up`."""

import contextlib
import csv
import json
import os
import queue
import shutil
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from . import _system
from ._errors import ClusterError

# Both take a fraction of a second. The limits only keep a test run from hanging.
START_TIMEOUT_S = 120
STOP_TIMEOUT_S = 30


def find_binary() -> str:
    """Returns the path of `highwater`: that in HIGHWATER_BINARY, or else the wheel's, or else the one on the PATH."""
    if chosen := os.environ.get("HIGHWATER_BINARY"):
        return chosen
    for path in _installed():
        if path.is_file():
            return str(path)
    if found := shutil.which("highwater"):
        return found
    raise ClusterError("the program highwater was not found: install the wheel again, or set HIGHWATER_BINARY")


def _installed() -> Iterator[Path]:
    """Yields the places where an installer may have put the binary of this wheel."""
    site = Path(os.path.abspath(__file__)).parents[1]
    # `pip install --target` moves the binary here after it has written RECORD.
    yield site / "bin" / _system.PROGRAM
    for record in site.glob("highwater-*.dist-info/RECORD"):
        rows = csv.reader(record.read_text("utf-8").splitlines())
        yield from (Path(os.path.normpath(site / row[0])) for row in rows if row and Path(row[0]).name == _system.PROGRAM)


class Process:
    """A running `highwater up`. `ready` is the JSON line that it printed."""

    def __init__(self, binary: str, options: list[str]) -> None:
        self._owner = os.getpid()
        self._stderr = _system.OutputFile()
        # A forked child keeps the pipe open, so that alone would not end the cluster when this process is killed.
        command = [binary, "up", "--port=0", "--json", "--exit-with-parent", "--exit-on-stdin-close", *options]
        try:
            self._child = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._stderr.writer, **_system.DETACHED
            )
        except OSError as error:
            self._stderr.close()
            raise ClusterError(f"{binary} cannot be started: {error.strerror}") from None
        try:
            self.ready = self._read_ready()
        except BaseException:
            self.stop()
            raise

    def _read_ready(self) -> dict[str, Any]:
        assert self._child.stdout
        lines: queue.Queue[bytes] = queue.Queue()

        def read_line(descriptor: int) -> None:
            with open(descriptor, "rb") as output:
                lines.put(output.readline())

        # Windows cannot `select` a pipe. The thread has its own descriptor, so that `stop` never waits for it.
        descriptor = os.dup(self._child.stdout.fileno())
        threading.Thread(target=read_line, args=[descriptor], name="highwater-ready", daemon=True).start()
        try:
            line = lines.get(timeout=START_TIMEOUT_S)
        except queue.Empty:
            raise ClusterError(f"highwater was not ready after {START_TIMEOUT_S} s\n{self.stderr()}".strip()) from None

        if not line.endswith(b"\n"):
            raise ClusterError(self.ending() or "highwater closed its output before it was ready")
        try:
            return dict(json.loads(line))
        except ValueError, TypeError:
            raise ClusterError(f"expected a line of JSON from highwater, found {line[:200]!r}") from None

    def stderr(self) -> str:
        return self._stderr.read().decode(errors="replace").strip()

    def ending(self) -> str | None:
        """Describes how the process has ended, or returns None if it still runs after a moment."""
        try:
            code = self._child.wait(2)
        except subprocess.TimeoutExpired:
            return None
        how = f"was killed by signal {-code}" if code < 0 else f"ended with exit code {code}"
        return f"highwater {how}\n{self.stderr()}".strip()

    def is_ours(self) -> bool:
        """False in a forked child, which must leave its parent's cluster alone."""
        return os.getpid() == self._owner

    def stop(self) -> str | None:
        """Ends the process. Returns a description if it did not end with exit code 0."""
        assert self._child.stdin and self._child.stdout
        with contextlib.closing(self._stderr), self._child.stdin, self._child.stdout:
            _system.request_stop(self._child)
            try:
                code = self._child.wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self._child.kill()
                self._child.wait()
                return f"highwater did not end within {STOP_TIMEOUT_S} s, and was killed\n{self.stderr()}".strip()
            return self.ending() if code else None
