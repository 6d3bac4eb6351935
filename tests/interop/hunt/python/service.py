"""What the three copiers share."""

import os
import signal
import sys
import traceback
from collections.abc import Callable
from typing import NoReturn

GROUP, FROM, TO = "copier", "orders", "invoices"
SESSION_TIMEOUT_MS = 10_000
POLL_TIMEOUT_MS = 500
MAX_BATCH = 500
BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
TRANSACTIONAL = sys.argv[1:] == ["txn"]
TRANSACTIONAL_ID = f"{GROUP}-{os.environ['HIGHWATER_INSTANCE']}"

running = True


def run(main: Callable[[], None]) -> None:
    """Calls `main`, which must return soon after SIGTERM has cleared `running`."""

    def stop(*_: object) -> None:
        global running
        running = False

    signal.signal(signal.SIGTERM, stop)
    try:
        main()
    except Exception:  # noqa: BLE001
        fail()


def fail() -> NoReturn:
    """Prints the current exception and ends the process. Closing a client that has failed could block for ever."""
    traceback.print_exc()
    os._exit(1)


def log(what: str, error: object) -> None:
    print(f"{what}: {error!r}", file=sys.stderr)
