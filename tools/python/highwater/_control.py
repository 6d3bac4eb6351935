"""The client of the control API (docs/fixtures.md). It uses `http.client`, which knows no proxy variables."""

import collections
import contextlib
import json
import socket
import threading
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import urlsplit

from ._errors import ClusterError, RequestRefused, StepFailed
from ._types import Event

# The number of events that are kept.
MAX_EVENTS = 100_000


class Control:
    """Sends requests. Each has its own connection, so that any thread may send one while a step waits."""

    def __init__(self, url: str, token: str) -> None:
        self._address = urlsplit(url).netloc
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}

    def connection(self) -> HTTPConnection:
        # A step may wait for any time, so `socket.setdefaulttimeout` must not apply.
        return HTTPConnection(self._address, timeout=None)

    def request(self, path: str, body: object = None) -> dict[str, Any]:
        """Posts a body, or gets the path if there is none. Returns the reply, unless it is an error."""
        __tracebackhide__ = True
        data = None if body is None else json.dumps(body).encode()
        try:
            with contextlib.closing(self.connection()) as connection:
                # The response to an oversized request arrives before all of it is sent.
                with contextlib.suppress(BrokenPipeError, ConnectionAbortedError, ConnectionResetError):
                    connection.request("GET" if data is None else "POST", path, data, self.headers)
                response = connection.getresponse()
                reply: dict[str, Any] = json.loads(response.read())
        except (OSError, HTTPException, ValueError) as error:
            raise ClusterError(f"no response from the cluster at {self._address}: {error}") from None
        if response.status == 200:
            return reply
        error_body = reply["error"]
        message = error_body["message"]
        message += f"\n  at {error_body['pointer']}" if error_body.get("pointer") else ""
        message += f"\n  help: {error_body['help']}" if error_body.get("help") else ""
        # A check that is not possible has no verdict, so `pytest.raises(AssertionError)` must not accept it.
        if response.status == 409 and path != "/v1/check":
            raise StepFailed(message, reply)
        raise (ClusterError if response.status >= 500 else RequestRefused)(message, reply)


class EventStream:
    """Collects the cluster's events on a thread."""

    def __init__(self, control: Control) -> None:
        self._events: collections.deque[Event] = collections.deque(maxlen=MAX_EVENTS)
        self._lock = threading.Lock()
        self._connection = control.connection()
        try:
            self._connection.request("GET", "/v1/events", headers=control.headers)
            self._socket: socket.socket = self._connection.sock
            self._response = self._connection.getresponse()
            if self._response.status != 200:
                raise HTTPException(self._response.read().decode(errors="replace"))
        except (OSError, HTTPException) as error:
            self._connection.close()
            raise ClusterError(f"the cluster's events cannot be read: {error}") from None
        self._thread = threading.Thread(target=self._read, name="highwater-events", daemon=True)
        self._thread.start()

    def _read(self) -> None:
        # The stream breaks off when the cluster ends. The next request reports that.
        with contextlib.suppress(OSError, HTTPException, ValueError):
            for line in self._response:
                event = json.loads(line)
                with self._lock:
                    if "error" in event:
                        # The last line for a reader that has fallen behind.
                        seconds = self._events[-1]["at_seconds"] if self._events else 0.0
                        event = Event(at_seconds=seconds, who="events", kind="failure", text=event["error"]["message"])
                    self._events.append(event)

    def so_far(self) -> list[Event]:
        with self._lock:
            return list(self._events)

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._response.close()
        self._connection.close()
