"""What the programs of all Python clients share: they run their tests in order, and may kill brokers."""

import sys
import time
import traceback
from collections.abc import Callable

BOOTSTRAP = sys.argv[1]
TESTS: list[Callable[[], None]] = []
# A time of 2023, in ms. Only a topic with `retention.ms` -1 keeps such messages.
OLD = 1_700_000_000_000


def test(function: Callable[[], None]) -> Callable[[], None]:
    """Marks a test. Its name is what it shows."""
    TESTS.append(function)
    return function


def ask(verb: str, broker: int) -> None:
    """Asks whoever started this program to kill or start a broker, and waits until that is done."""
    print(f"! {verb} {broker}", flush=True)
    assert sys.stdin.readline() == "done\n"


def until(condition: Callable[[], object], seconds: float = 30) -> object:
    """Waits for something that comes later. The condition itself may wait a little."""
    end = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < end, f"still not so after {seconds} s"
        time.sleep(0.01)
    return value


def equal(found: object, expected: object) -> None:
    """Of long lists, it shows where they begin to differ."""
    if found == expected:
        return
    if isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        at = next(at for at, pair in enumerate(zip(found, expected)) if pair[0] != pair[1])
        found, expected = (f"{each[at]!r} at {at}" for each in (found, expected))
    raise AssertionError(f"found {str(found)[:300]}, expected {str(expected)[:300]}")


def refused(error: str, action: Callable[[], object]) -> None:
    """The action fails with this error of Kafka."""
    try:
        action()
    except Exception as e:  # noqa: BLE001 (each client has its own)
        assert error in f"{type(e).__name__} {e}", f"{error} expected: {type(e).__name__}: {e}"
    else:
        raise AssertionError(f"{error} expected, but it succeeded")


def main() -> None:
    failed = False
    for function in TESTS:
        name = function.__name__.replace("_", " ")
        begun = time.monotonic()
        try:
            function()
        except Exception as e:  # noqa: BLE001 (the next test runs all the same)
            failed = True
            traceback.print_exc()
            print(f"FAILED {name}: {type(e).__name__}: {e}".replace("\n", " "), flush=True)
        else:
            print(f"ok {name} ({time.monotonic() - begun:.1f} s)", flush=True)
    sys.exit(failed)
