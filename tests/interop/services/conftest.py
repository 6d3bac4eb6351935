"""Tests of `highwater test` with databases, schemas and HTTP. `tests/interop/services/run` installs what they need."""

import os
import pathlib
import subprocess
import sys
from collections.abc import Callable

import pytest

DEFAULT_BINARY = pathlib.Path(__file__).resolve().parents[3] / "target" / "checked" / "highwater"


@pytest.fixture
def binary() -> pathlib.Path:
    return pathlib.Path(os.environ.get("HIGHWATER", DEFAULT_BINARY)).resolve()


@pytest.fixture
def highwater(binary: pathlib.Path, tmp_path: pathlib.Path) -> Callable[..., subprocess.CompletedProcess[str]]:
    """Runs the binary that HIGHWATER names. Its `python3` is this interpreter, which has the client libraries."""
    path = os.pathsep.join([str(pathlib.Path(sys.executable).parent), os.environ["PATH"]])

    def run(
        *args: str | pathlib.Path, cwd: pathlib.Path | None = None, env: dict[str, str] | None = None
    ) -> subprocess.CompletedProcess[str]:
        variables = {**os.environ, "PATH": path, **(env or {})}
        return subprocess.run(
            [binary, *args], cwd=cwd or tmp_path, env=variables, capture_output=True, text=True, check=False, timeout=900
        )

    return run
