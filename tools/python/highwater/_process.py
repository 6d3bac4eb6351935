"""Finds the binary, and starts and ends `highwater up`."""

from __future__ import annotations

import csv
import json
import os
import selectors
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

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
    yield site / "bin" / "highwater"
    for record in site.glob("highwater-*.dist-info/RECORD"):
        rows = csv.reader(record.read_text("utf-8").splitlines())
        yield from (Path(os.path.normpath(site / row[0])) for row in rows if row and row[0].endswith("/highwater"))


class Process:
    """A running `highwater up`. `ready` is the JSON line that it printed."""

    def __init__(self, binary: str, options: list[str]) -> None:
        self._owner = os.getpid()
        # A file without a name never fills up as a pipe does, and cannot be left behind.
        self._stderr = tempfile.TemporaryFile()  # noqa: SIM115
        # A forked child keeps the pipe open, so that alone would not end the cluster when this process is killed.
        command = [binary, "up", "--port=0", "--json", "--exit-with-parent", "--exit-on-stdin-close", *options]
        try:
            # In its own session it survives a SIGKILL for the tests' process group, and can remove its directory.
            self._child = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._stderr, start_new_session=True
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
        line, deadline = b"", time.monotonic() + START_TIMEOUT_S
        with selectors.DefaultSelector() as selector:
            selector.register(self._child.stdout, selectors.EVENT_READ)
            while b"\n" not in line:
                if not selector.select(deadline - time.monotonic()):
                    raise ClusterError(f"highwater was not ready after {START_TIMEOUT_S} s\n{self.stderr()}".strip())
                more = os.read(self._child.stdout.fileno(), 4096)
                if not more:
                    raise ClusterError(self.ending() or "highwater closed its output before it was ready")
                line += more
        try:
            return dict(json.loads(line))
        except (ValueError, TypeError):
            raise ClusterError(f"expected a line of JSON from highwater, found {line[:200]!r}") from None

    def stderr(self) -> str:
        # `pread` leaves the offset alone, which the child shares.
        descriptor = self._stderr.fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace").strip()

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
        with self._stderr, self._child.stdin, self._child.stdout:
            self._child.terminate()
            try:
                code = self._child.wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self._child.kill()
                self._child.wait()
                return f"highwater did not end within {STOP_TIMEOUT_S} s, and was killed\n{self.stderr()}".strip()
            return self.ending() if code else None
