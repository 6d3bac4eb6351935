"""HTTP requests as a service's inputs, and its calls to a stub as results."""

import json
import os
import pathlib
import shlex
import shutil
import subprocess
from collections.abc import Callable

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]
PROGRAMS = pathlib.Path(__file__).parent / "programs"
REQUEST = "--request 'POST :8080/orders'"
STUB = "--stub 'pay.test:81 201' --to http://pay.test:81/charges"


def check(highwater: Highwater, options: str, command: list[object], code: int, phrases: list[str]) -> None:
    seeds = "" if "--seeds" in options else "--seeds 1..1"
    run = highwater("test", *shlex.split(f"--rate 4 --jobs 1 {seeds} {options}"), "--", "python3", *command)
    output = run.stdout + run.stderr
    assert run.returncode == code, output
    for phrase in phrases:
        assert phrase in " ".join(output.split()), output
    assert "never fired" not in output
    assert '{"Sent"' not in output


@pytest.mark.parametrize(
    ("mode", "options", "code", "phrases"),
    [
        ("correct", f"{REQUEST} --instances 2 --faults kill-after-response,rejected-write --seeds 1..2", 0, []),
        ("correct", "--request 'POST :8080/orders/{uuid}' --value '' --faults pause", 0, []),
        ("early", f"{REQUEST} --faults kill-after-response", 3, ["got the status 202", "before it had sent the record"]),
        ("stays-broken", f"{REQUEST} --faults rejected-write", 3, ["when there was no fault", "the producer has failed"]),
        ("own-id", f"{REQUEST} --response-id json:id --faults kill-after-response", 0, []),
        ("own-id-early", f"{REQUEST} --response-id json:id --faults kill-after-response", 3, ["before it had sent"]),
        ("own-id", f"{REQUEST} --response-id json:other", 1, ["has no id"]),
        ("correct", f"{REQUEST} --faults second-instance", 0, []),
        ("correct", "--request 'POST :8080/order'", 1, ["accepted none of", "status 404", "no such route"]),
        ("correct", "--request 'POST :3000/orders'", 1, ["listens on port 8080 and not on 3000"]),
    ],
)
def test_requests_as_inputs(highwater: Highwater, mode: str, options: str, code: int, phrases: list[str]) -> None:
    check(highwater, f"--to events {options}", [PROGRAMS / "http_gateway.py", mode], code, phrases)


@pytest.mark.parametrize(
    ("scheme", "mode", "options", "code", "phrases"),
    [
        ("http", "retry", "--faults stub-error,slow-stub --seeds 1..2", 0, []),
        ("http", "ignore", "--faults stub-error", 3, ["no successful request", "503"]),
        ("http", "retry", "--faults lost-stub-response --guarantee exactly-once", 3, ["2 successful requests"]),
        ("http", "key", "--faults lost-stub-response --guarantee exactly-once", 0, []),
        ("https", "retry", "", 1, ["TLS handshake"]),
    ],
)
def test_calls_as_results(highwater: Highwater, scheme: str, mode: str, options: str, code: int, phrases: list[str]) -> None:
    command: list[object] = [PROGRAMS / "http_notifier.py", f"{scheme}://pay.test:81/charges", mode]
    check(highwater, f"--from orders {STUB} {options}", command, code, phrases)


@pytest.mark.parametrize(
    ("options", "phrase"),
    [
        ("--request /orders", "expected a method"),
        ("--request 'POST shop.test:80/'", "only to the program"),
        (f"{REQUEST} --live", "--live"),
        (f"{REQUEST} --ordered", "--ordered"),
        (f"{REQUEST} --header 'a b=c'", "name of an HTTP header"),
        (f"{REQUEST} --stub localhost:8080", "itself listens"),
        ("--from a --response-id json:id", "--response-id"),
        ("--from a --to https://pay.test", "without TLS"),
        ("--from a --stub 'pay.test 600'", "200 to 599"),
        ("--from a --to b --faults slow-stub", "needs --stub"),
    ],
)
def test_refusals(highwater: Highwater, tmp_path: pathlib.Path, options: str, phrase: str) -> None:
    check(highwater, options, ["-c", "pass"], 2, [phrase])
    assert not list(tmp_path.iterdir())


def run_scenario(highwater: Highwater, folder: pathlib.Path, clients: object, steps: object) -> subprocess.CompletedProcess[str]:
    scenario = {"cluster": {"brokers": 1}, "topics": [{"name": "events"}], "clients": clients, "steps": steps}
    (folder / "s.json").write_text(json.dumps(scenario))
    run = highwater("run", "s.json", "--seed", "1", "--allow-programs", "--json")
    assert run.returncode == 0, run.stdout + run.stderr
    return run


def test_the_stub_serves_common_clients(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    program = {"command": ["python3", str(PROGRAMS / "http_dialects.py")], "needs": ["stub"]}
    steps = [{"expect": {"client": "stub", "received": 523}, "within": "20s"}, {"wait": "1s"}]
    run_scenario(highwater, tmp_path, {"stub": {"http_stub": {}}, "client": {"program": program}}, steps)


def test_a_caller_may_state_the_records_of_another_program(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    script = "import urllib.request as r; r.urlopen('http://gateway:8080/orders', b'o-1'); print('highwater: sent o-1')"
    clients = {
        "gateway": {"program": {"command": ["python3", str(PROGRAMS / "http_gateway.py"), "correct"]}},
        "caller": {"program": {"command": ["python3", "-c", script], "needs": ["gateway"], "delivery": {"to": "events"}}},
    }
    report = json.loads(run_scenario(highwater, tmp_path, clients, [{"wait": "5s"}]).stdout)
    assert report["programs"]["caller"]["delivery"]["processed"] == 1


def test_a_restarted_client_repeats_wherever_highwater_is(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    clients = {"stub": {"http_stub": {}}, "caller": {"http_client": {"url": "http://stub/{message}", "count": 15}}}
    restart = [{"wait": "1s"}, {"stop": "caller"}, {"start": "caller"}, {"wait": "3s"}]
    run = run_scenario(highwater, tmp_path, clients, [*restart, {"expect": {"client": "stub", "received": 15}}])
    folder = tmp_path / ("a" * 200) / ("b" * 200)
    folder.mkdir(parents=True)
    copy = shutil.copy(run.args[0], folder)
    moved = subprocess.run([copy, *run.args[1:]], cwd=tmp_path, capture_output=True, check=True)
    os.remove(copy)
    assert json.loads(moved.stdout)["digest"] == json.loads(run.stdout)["digest"]
