"""Connections between programs: TCP under faults, with the times of tcp(7), and intercepts."""

import errno
import json
import re
import select
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]
Run = Callable[..., str]

PEERS = Path(__file__).with_name("socket_peers.py")
KEEP_ALIVE = "TCP_KEEPIDLE=5 TCP_KEEPINTVL=2 TCP_KEEPCNT=3"
CUT = [{"wait": "2s"}, {"cut": {"between": [["app"], ["store"]]}}]
BALANCER = [{"link": {"from": "app", "to": "store", "idle_timeout": "10s"}}]
UNUSED_INTERCEPT = [{"intercept": {"api": "SqlCommit", "do": "hold", "optional": True}}]


def peer(arguments: str, **keys: object) -> object:
    return {"program": {"command": ["python3", str(PEERS), *arguments.split()], **keys}}


def killed_in_cut(duration: str) -> list[object]:
    return [*CUT, {"kill": "store"}, {"wait": duration}, {"heal": "all"}]


@pytest.fixture
def run(highwater: Highwater, tmp_path: Path) -> Run:
    """Runs a scenario until `app` has its result, and returns the report on one line."""

    def run(store: object, app: object, steps: list[object], code: int = 0) -> str:
        steps = [*steps, {"expect": {"client": "app", "printed": " gave "}, "within": "200s"}]
        scenario = {"title": "t", "cluster": {"brokers": 1}, "clients": {"store": store, "app": app}, "steps": steps}
        (tmp_path / "t.json").write_text(json.dumps(scenario))
        result = highwater("run", "t.json", "--seed", "1", "--allow-programs", "-v")
        assert result.returncode == code, result.stdout + result.stderr
        return re.sub(r"\s+", " ", result.stdout + result.stderr)

    return run


@pytest.mark.parametrize(
    ("store", "app", "steps", "expected"),
    [
        ("count", "send host=::1", [], "1 bytes"),
        ("count after=9", "send size=2000000", [], "2000000 bytes, blocked for 0 s"),
        ("count after=9", "send size=20000000", [], "20000000 bytes, blocked for 9 s"),
        ("count after=9", "send size=20000000", UNUSED_INTERCEPT, "20000000 bytes, blocked for 9 s"),
        ("count after=9", "send size=20000000", [{"wait": "3s"}, {"kill": "store"}], "ConnectionResetError at 3 s"),
        ("count", f"send after=30 {KEEP_ALIVE}", BALANCER, "1 bytes"),
        ("count", "send after=30 TCP_KEEPIDLE=11 TCP_USER_TIMEOUT=4000", BALANCER, "TimeoutError at 35 s"),
        ("count", f"wait {KEEP_ALIVE}", CUT, "TimeoutError at 12 s"),
        ("count", f"wait {KEEP_ALIVE}", [{"wait": "2s"}, {"pause": "store"}, {"wait": "30s"}, {"kill": "store"}], "b''"),
        # The FIN is retransmitted after 0.2, 0.6, ... 12.6 s, but not for ever.
        ("count", "wait", killed_in_cut("10s"), "b'' at 15 s"),
        ("count", "wait TCP_KEEPIDLE=150", killed_in_cut("110s"), "ConnectionResetError at 151 s"),
    ],
)
def test_tcp(run: Run, store: str, app: str, steps: list[object], expected: str) -> None:
    assert f"{app.split()[0]} gave {expected}" in run(peer(store), peer(app), steps)


@pytest.mark.parametrize(
    ("action", "expected"),
    [
        ({"status": 503}, "[503, 1]"),
        ("drop_request", "['lost', 1]"),
        ("drop_response", "['lost', 2]"),
        ({"delay_response": "10s"}, "[1, 2] at 16 s"),
        ({"pause": "receiver", "for": "10s"}, "[1, 2] at 16 s"),
        ({"kill": "receiver", "when": "answered"}, "[1, 2]"),
    ],
)
def test_http_request(run: Run, action: object, expected: str) -> None:
    steps = [{"intercept": {"api": "HttpRequest", "to": "store", "do": action}}]
    report = run(peer("serve_http", restart="1s"), peer("post_twice"), steps)
    assert f"gave {expected}" in report
    assert "HttpRequest to store intercepted" in report


@pytest.mark.parametrize(("action", "rows"), [("drop_request", []), ({"kill": "receiver", "when": "after"}, [0, 1, 2, 3])])
def test_sql_commit(run: Run, action: object, rows: list[int]) -> None:
    steps = [{"intercept": {"api": "SqlCommit", "times": "always", "do": action}}]
    report = run({"postgres": {"restart": "1s"}}, peer("insert_rows", needs=["store"]), steps)
    assert f"gave [[0, 1, 2, 3], {rows}]" in report


def test_sql_write(run: Run) -> None:
    # A rule does not see the hits of earlier rules, so each hits the second write of a transaction.
    codes = enumerate(["40P01", "40001", "55P03"], start=1)
    steps = [{"intercept": {"api": "SqlWrite", "skip": skip, "do": {"sqlstate": code}}} for skip, code in codes]
    report = run({"postgres": {}}, peer("insert_twice", needs=["store"]), steps)
    assert "gave ['DeadlockDetected INERROR', 'SerializationFailure INERROR', 'LockNotAvailable INERROR', 1, 2]" in report


@pytest.mark.parametrize(
    ("intercept", "message"),
    [
        ({"api": ["SqlCommit", "Produce"]}, "one goes to a broker and one to a program"),
        ({"api": "SqlCommit", "to": "broker-1"}, 'there is no program "broker-1"'),
        ({"api": "TcpWrite", "group": "g"}, "cannot be selected by group"),
        ({"api": "SqlCommit", "do": {"status": 503}}, "cannot be answered with a status"),
        ({"api": "HttpRequest", "do": {"error": "NOT_COORDINATOR"}}, "cannot be answered with an error"),
        ({"api": "Produce", "do": {"kill": "sender", "when": "answered"}}, "only with requests between programs"),
    ],
)
def test_impossible_intercept(run: Run, intercept: dict[str, object], message: str) -> None:
    assert message in run(peer("count"), peer("send"), [{"intercept": {"do": "hold", **intercept}}], code=2)


def test_a_real_socket_is_neither_reached_nor_replaced(run: Run, tmp_path: Path) -> None:
    path, lock = tmp_path / "a.sock", tmp_path / "a.sock.lock"
    lock.touch()
    with socket.socket(socket.AF_UNIX) as real:
        real.bind(str(path))
        real.listen()
        before = path.stat()
        assert f"gave [{errno.ENOENT}, 0]" in run(peer("count"), peer("take_over path=a.sock"), [])
        assert select.select([real], [], [], 0)[0] == []
    assert path.stat() == before
    assert lock.exists()


def test_an_option_without_effect_gives_a_warning(run: Run) -> None:
    assert "SO_RCVLOWAT, which has no effect" in run(peer("count"), peer("set_low_water_mark"), [])
