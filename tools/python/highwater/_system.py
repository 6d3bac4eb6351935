"""What differs between Unix and Windows in running a child process.

`DETACHED` holds options of `Popen`, with which the child survives the end of the tests' process group or console, and
can remove its directory. `OutputFile` takes a child's output: it never fills up as a pipe does, and cannot be left
behind. Reading it leaves the offset of `writer` alone, which the child shares.
"""

import os
import subprocess
import sys
import tempfile
import threading
from typing import Any

if sys.platform == "win32":
    PROGRAM = "highwater.exe"
    DETACHED: dict[str, Any] = {"creationflags": subprocess.CREATE_NEW_PROCESS_GROUP | subprocess.CREATE_NO_WINDOW}

    def request_stop(child: subprocess.Popen[bytes]) -> None:
        # `terminate` would kill the child before it has removed its directory.
        assert child.stdin
        child.stdin.close()

    class OutputFile:
        def __init__(self) -> None:
            self.writer = tempfile.NamedTemporaryFile()  # noqa: SIM115
            # A file that is deleted on closing can be opened again only with O_TEMPORARY.
            self._reader = os.fdopen(os.open(self.writer.name, os.O_RDONLY | os.O_BINARY | os.O_TEMPORARY), "rb")
            self._lock = threading.Lock()

        def read(self) -> bytes:
            with self._lock:
                self._reader.seek(0)
                return self._reader.read()

        def close(self) -> None:
            self._reader.close()
            self.writer.close()

else:
    PROGRAM = "highwater"
    DETACHED: dict[str, Any] = {"start_new_session": True}

    def request_stop(child: subprocess.Popen[bytes]) -> None:
        child.terminate()

    class OutputFile:
        def __init__(self) -> None:
            self.writer = tempfile.TemporaryFile()  # noqa: SIM115

        def read(self) -> bytes:
            descriptor = self.writer.fileno()
            return os.pread(descriptor, os.fstat(descriptor).st_size, 0)

        def close(self) -> None:
            self.writer.close()
