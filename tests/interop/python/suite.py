"""Test harness shared by the Python clients. It runs tests in order and can kill brokers."""

import sys
import time
import traceback
from collections.abc import Callable

BOOTSTRAP = sys.argv[1]
TESTS: list[Callable[[], None]] = []
# A timestamp in 2023, in ms. Such messages are only retained with `retention.ms=-1`.
OLD_TIMESTAMP = 1_700_000_000_000


def test(function: Callable[[], None]) -> Callable[[], None]:
    """Registers a test."""
    TESTS.append(function)
    return function


def control_broker(verb: str, broker: int) -> None:
    """Asks the parent process to kill or start a broker, and waits for confirmation."""
    ask_parent(f"{verb} {broker}")


def await_topic(topic: str) -> None:
    """Waits until every broker knows a new topic."""
    ask_parent(f"await {topic}")


def ask_parent(request: str) -> None:
    print(f"! {request}", flush=True)
    assert sys.stdin.readline() == "done\n"


def until(condition: Callable[[], object], seconds: float = 30) -> object:
    """Polls a condition, which may block briefly, until it is true. Returns its value."""
    end = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < end, f"condition not met after {seconds} s"
        time.sleep(0.01)
    return value


def equal(found: object, expected: object) -> None:
    """Asserts equality. For lists of equal length, reports the first difference."""
    if found == expected:
        return
    if isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        at = next(at for at, pair in enumerate(zip(found, expected)) if pair[0] != pair[1])
        found, expected = (f"{each[at]!r} at {at}" for each in (found, expected))
    raise AssertionError(f"found {str(found)[:300]}, expected {str(expected)[:300]}")


def expect_error(error: str, action: Callable[[], object]) -> None:
    """Asserts that the action fails with the given Kafka error."""
    try:
        action()
    except Exception as e:  # noqa: BLE001 (each client has its own exception types)
        assert error in f"{type(e).__name__} {e}", f"{error} expected: {type(e).__name__}: {e}"
    else:
        raise AssertionError(f"{error} expected, but it succeeded")


def main() -> None:
    failed = False
    for function in TESTS:
        name = function.__name__.replace("_", " ")
        start = time.monotonic()
        try:
            function()
        except Exception as e:  # noqa: BLE001 (continue with the next test)
            failed = True
            traceback.print_exc()
            print(f"FAILED {name}: {type(e).__name__}: {e}".replace("\n", " "), flush=True)
        else:
            print(f"ok {name} ({time.monotonic() - start:.1f} s)", flush=True)
    sys.exit(failed)
