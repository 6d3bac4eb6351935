"""The report on a program that hangs, `--stacks-at`, and liveness probes."""

import json
import pathlib
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]

# The first incarnation deadlocks at its fourth order. Its last error is far from the end of its output.
SERVICE = """\
import os, socket, sys, threading, time
from confluent_kafka import Consumer

accounts, ledger = threading.Lock(), threading.Lock()
hung = os.environ["HIGHWATER_DIR"] + "/hung"

def audit():
    with ledger:
        time.sleep(0.1)
        accounts.acquire()

def bill():
    open(hung, "w").close()
    print("ERROR the ledger is out of date", *["INFO retrying"] * 100, sep="\\n", file=sys.stderr)
    with accounts:
        threading.Thread(target=audit, name="auditor").start()
        time.sleep(0.1)
        ledger.acquire()

def serve_health():
    server = socket.create_server(("", 8080))
    while True:
        with server.accept()[0] as peer, peer.makefile("rb") as request:
            path = request.readline().split()[1]
            status = 200 if path == b"/health" and not accounts.locked() else 503
            peer.sendall(b"HTTP/1.1 %d -\\r\\n\\r\\n" % status)

threading.Thread(target=serve_health, daemon=True).start()
group = {"group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": 6000}
consumer = Consumer({"bootstrap.servers": "localhost:9092", **group})
consumer.subscribe(["orders"])
while True:
    if message := consumer.poll(1):
        if message.offset() == 3 and not os.path.exists(hung):
            bill()
        print(message.value().decode())
        consumer.commit(message, asynchronous=False)
"""


def write(folder: pathlib.Path, source: str, steps: list[Any], **program: Any) -> None:
    (folder / "billing.py").write_text(source)
    scenario = {
        "cluster": {"brokers": 1, "config": {"offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1}},
        "topics": [{"name": "orders", "partitions": 1}],
        "clients": {
            "shop": {"producer": {"topic": "orders", "count": 6, "value": "{message}"}},
            "billing": {"program": {"command": ["python3", "billing.py"], **program}},
        },
        "steps": steps,
        "finally": {"within": "5s"},
    }
    (folder / "s.json").write_text(json.dumps(scenario))


RUN = ["run", "s.json", "--allow-programs", "--seed", "1"]
DELIVERY = {"from": "orders", "to": "stdout"}
WAIT = [{"wait": "5s"}]


def test_a_deadlock_is_shown_behind_a_wrapper_script(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    write(tmp_path, SERVICE, WAIT, command=["sh", "-c", "python3 billing.py | cat"], delivery=DELIVERY)
    done = highwater(*RUN, "--output", "run.log")

    assert done.returncode == 3, done.stdout + done.stderr
    text = " ".join(done.stdout.split())
    assert "no-progress" in text
    assert "| ERROR the ledger is out of date" in text
    assert "MainThread bill (billing.py:18) <module> (billing.py:35)" in text
    assert "auditor audit (billing.py:10)" in text
    assert "auditor wait for a lock or a condition" in text
    assert "waits for a connection on port 8080" in text
    assert 'billing.py", line 10 in audit' in (tmp_path / "run.log").read_text()


def test_a_blocked_task_of_another_thread_comes_before_idle_threads(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    source = """\
import asyncio, socket, threading
socket.create_server(("", 80)).detach()
async def report(errors):
    while True:
        await errors.put("failed")
threading.Thread(target=asyncio.run, args=[report(asyncio.Queue(1))]).start()
"""
    idle = "threading.Thread(target=lambda: threading.Event().wait()).start()\n"
    write(tmp_path, source + idle * 8, WAIT)

    text = " ".join(highwater(*RUN, "--stacks-at", "3s").stdout.split())
    assert "innermost call first: Task-1 [asyncio task] put (queues.py:" in text, text
    assert all(f"(billing.py:{line})" in text for line in [5, *range(7, 15)]), text


def test_stacks_at_a_time_leave_the_run_as_it_is(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    source = """\
import asyncio, socket
socket.create_server(("", 80)).detach()
async def refresh():
    await asyncio.sleep(2)
    await asyncio.Event().wait()
asyncio.run(refresh())
"""
    write(tmp_path, source, WAIT)
    plain = json.loads(highwater(*RUN, "--json").stdout)
    for time, line in [(1.5, 4), (3, 5)]:
        report = json.loads(highwater(*RUN, "--json", "--stacks-at", f"{time}s").stdout)
        [snapshot] = report["programs"]["billing"]["snapshots"]
        assert (report["digest"], report["verdict"]) == (plain["digest"], plain["verdict"])
        assert time <= snapshot["at_seconds"] <= time + 0.01
        assert snapshot["stacks"][-1]["frames"][-1] == f"refresh (billing.py:{line})"

    for arguments, problem in [
        ([*RUN, "--stacks-at", "1h"], "the run ends at"),
        ([*RUN, "--stacks-at", "1s", "--live"], "cannot be used with"),
        (["run", "kill-broker-1", "--stacks-at", "1s"], "needs a scenario with"),
    ]:
        done = highwater(*arguments)
        assert done.returncode == 2 and problem in done.stderr, done.stderr


def test_python_has_stacks_while_a_thread_keeps_the_interpreter(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    source = """\
import ctypes, socket, threading
server = socket.create_server(("", 80))
def block():
    ctypes.PyDLL(None).sleep(1000)
threading.Thread(target=block).start()
"""
    write(tmp_path, source, [{"wait": "2s"}])
    report = json.loads(highwater(*RUN, "--json", "--stacks-at", "1s").stdout)
    [snapshot] = report["programs"]["billing"]["snapshots"]
    assert any("block (billing.py:4)" in stack["frames"] for stack in snapshot["stacks"]), snapshot


def test_a_probe_restarts_a_deadlocked_program(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    probe = {"port": 8080, "path": "/health", "period": "2s"}
    write(tmp_path, SERVICE, WAIT, delivery=DELIVERY, liveness=probe, crashes="fail")
    done = highwater(*RUN, "--json")

    assert done.returncode == 0, done.stdout + done.stderr
    program = json.loads(done.stdout)["programs"]["billing"]
    assert (program["starts"], program["liveness_restarts"], program["crashes"]) == (2, 1, [])
    assert "when the status was 503" in done.stdout


def test_a_service_that_no_longer_answers_is_shown(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    source = """\
import http.server, threading, time
class Orders(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        if time.monotonic() > start + 2:
            threading.Event().wait()
        print(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(200)
        self.end_headers()
start = time.monotonic()
http.server.HTTPServer(("", 80), Orders).serve_forever()
"""
    write(tmp_path, source, WAIT, delivery={"from": {"requests": "shop"}, "to": "stdout"})
    caller = {"http_client": {"url": "http://billing/", "body": "{message}", "rate": "2/s", "timeout": "1s"}}
    scenario = json.loads((tmp_path / "s.json").read_text())
    scenario["clients"]["shop"] = caller
    (tmp_path / "s.json").write_text(json.dumps(scenario))
    done = highwater(*RUN)
    assert done.returncode == 3 and "do_POST (billing.py:5)" in done.stdout, done.stdout + done.stderr


# It needs 8 s to start, and ignores SIGTERM.
SLOW_STARTER = """\
import os, signal, socket, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
time.sleep(8)
server = socket.create_server(("", 80))
while True:
    open(os.environ["HIGHWATER_DIR"] + "/beat", "w").close()
    time.sleep(0.5)
"""
HEARTBEAT = {"command": ["sh", "-c", 'rm "$HIGHWATER_DIR/beat"'], "period": "1s", "grace": "2s"}


@pytest.mark.parametrize(
    ("change", "steps", "restarts", "warnings"),
    [
        ({}, [{"wait": "12s"}], 0, []),
        ({}, [{"wait": "10s"}, {"pause": "billing"}, {"wait": "9s"}, {"resume": "billing"}], 1, ["liveness-restart"]),
        # Checks are frequent until one passes, but only one failure in each period counts.
        ({"startup": "1s", "period": "6s"}, [{"wait": "12s"}], 0, []),
        ({"startup": "1s"}, [{"wait": "8s"}], 1, ["liveness-restart", "liveness-never-passed"]),
    ],
)
def test_a_command_probe(
    highwater: Highwater, tmp_path: pathlib.Path, change: dict[str, str], steps: list[Any], restarts: int, warnings: list[str]
) -> None:
    write(tmp_path, SLOW_STARTER, steps, liveness={**HEARTBEAT, **change})
    done = highwater(*RUN, "--json")

    program = json.loads(done.stdout)["programs"]["billing"]
    assert (program["starts"], program["liveness_restarts"]) == (1 + restarts, restarts), done.stdout
    assert [it["name"] for it in program["warnings"] if it["name"].startswith("liveness")] == warnings
    assert done.returncode == 0 or "startup" in change, done.stdout


def test_the_option_adds_a_probe_that_needs_permission(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    done = highwater("test", "--from", "orders", "--to", "stdout", "--liveness", "./alive", "--print", "1", "--", "cat")
    (tmp_path / "s.json").write_text(done.stdout)
    refusal = highwater("run", "s.json")
    assert refusal.returncode == 2 and "sh -c ./alive" in refusal.stderr, done.stderr + refusal.stderr


CALLER = """\
import urllib.request
from confluent_kafka import Consumer

def charge(order):
    while True:
        try:
            return urllib.request.urlopen("http://payments:9000", order, TIMEOUT).read()
        except OSError:
            pass

group = {"group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer({"bootstrap.servers": "localhost:9092", **group})
consumer.subscribe(["orders"])
while True:
    if message := consumer.poll(1):
        charge(message.value())
        if message.offset() == 3:
            consumer.pause(consumer.assignment())
        print(message.value().decode())
        consumer.commit(message, asynchronous=False)
"""


@pytest.mark.parametrize("timeout", [None, 2])
def test_only_a_call_that_still_hangs_explains_a_stall(highwater: Highwater, tmp_path: pathlib.Path, timeout: int | None) -> None:
    hang = {"intercept": {"api": "HttpRequest", "do": "drop_response", "close": "never"}, "as": "call"}
    steps = [hang, {"expect": {"intercept": "call", "hits": 1}}, {"release": "call"}]
    write(tmp_path, CALLER.replace("TIMEOUT", str(timeout)), steps, delivery=DELIVERY)
    scenario = json.loads((tmp_path / "s.json").read_text())
    scenario["clients"]["payments"] = {"http_stub": {"port": 9000}}
    (tmp_path / "s.json").write_text(json.dumps(scenario))

    report = " ".join(highwater(*RUN).stdout.split())
    assert "no-progress" in report
    for text in ["still waits for the call that it made to payments", "needs a timeout"]:
        assert (text in report) == (timeout is None), report
