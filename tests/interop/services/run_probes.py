"""Prints the result of each function `probe_*` of a file. Each runs in a child process, in an empty directory."""

import os
import runpy
import socket
import sys
import tempfile
from collections.abc import Callable


def run(name: str, probe: Callable[[], object]) -> None:
    with tempfile.TemporaryDirectory() as directory:
        if (child := os.fork()) == 0:
            os.chdir(directory)
            try:
                print(f"{name}: {probe()!r}", flush=True)
                os._exit(0)
            finally:
                sys.excepthook(*sys.exc_info())
                os._exit(1)
        if os.waitpid(child, 0)[1] != 0:
            sys.exit(f"{name} failed")


if __name__ == "__main__":
    # A program that neither connects nor listens fails its run.
    with socket.create_server(("127.0.0.1", 0)):
        for name, probe in runpy.run_path(sys.argv[1]).items():
            if name.startswith("probe_"):
                run(name, probe)
