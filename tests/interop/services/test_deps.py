"""Dependencies and results commands, with the installed PostgreSQL, Redis and SQLite."""

import json
import pathlib
import subprocess
import textwrap
from collections.abc import Callable, Iterator
from typing import Any

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]

SERVICE = """
import contextlib, json, os
from confluent_kafka import Consumer
{setup}
consumer = Consumer({{"bootstrap.servers": "localhost:9092", "group.id": "g", "auto.offset.reset": "earliest",
                     "enable.auto.commit": False, "session.timeout.ms": 6000}})
consumer.subscribe(["orders"])
with contextlib.closing(consumer):
    while True:
        message = consumer.poll(0.5)
        if message is not None and not message.error():
            name = message.value().decode()
            {save}
            consumer.commit(message)
"""
TEST = ["test", "--jobs", "1", "--seeds", "1..1", "--rate", "5", "--from", "orders", "--value", "{message}"]


@pytest.fixture(autouse=True)
def no_stray_files(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    yield
    assert list((tmp_path / "tmp").iterdir()) == []


def service(setup: str, save: str) -> list[str]:
    return ["python3", "-c", SERVICE.format(setup=textwrap.dedent(setup), save=save)]


def text_of(result: subprocess.CompletedProcess[str], code: int) -> str:
    assert result.returncode == code, result.stdout + result.stderr
    return " ".join((result.stdout + result.stderr).split())


def scenario(folder: pathlib.Path, clients: dict[str, Any], steps: list[Any]) -> list[str]:
    shop = {"producer": {"topic": "orders", "count": 20, "value": "{message}"}}
    document = {"cluster": {"brokers": 3}, "topics": [{"name": "orders"}], "clients": {"shop": shop, **clients}, "steps": steps}
    (folder / "s.json").write_text(json.dumps(document))
    return ["run", "s.json", "--seed", "1", "--allow-programs"]


def delivery(script: str) -> dict[str, Any]:
    return {"from": "orders", "to": {"command": ["sh", "-c", script]}, "guarantee": "exactly_once"}


def test_postgres_repeats_across_processes_and_is_restored(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    (tmp_path / "sql").mkdir()
    (tmp_path / "sql/9_a.up.sql").write_text("CREATE TABLE t (id text PRIMARY KEY);")
    (tmp_path / "sql/9_a.down.sql").write_text("DROP TABLE t;")
    (tmp_path / "sql/10_b.sql").write_text("CREATE TABLE u AS SELECT random(), now(), count(*) FROM t;")
    setup = """
        import psycopg
        db = psycopg.connect("host=pg.internal port=5433 user=App dbname=test-db password=any", autocommit=True)
        print(db.execute("SELECT * FROM u, pg_control_system()").fetchall())
    """
    command = service(setup, 'db.execute("INSERT INTO t VALUES (%s) ON CONFLICT DO NOTHING", [name])')
    clients = {
        "app": {"program": {"command": command, "needs": ["pg"], "restart": "1s", "delivery": delivery("psql -c 'TABLE t'")}},
        "pg": {"postgres": {"init": "sql", "aliases": ["pg.internal"], "port": 5433, "user": "App", "database": "test-db"}},
    }
    run = scenario(tmp_path, clients, [{"wait": "2s"}, {"kill": "pg"}, {"wait": "3s"}])
    first, second = (json.loads(text_of(highwater(*run, "--json", *more), 0)) for more in ([], ["--film", "film.json"]))
    assert first["digest"] == second["digest"]
    assert first["programs"]["app"]["delivery"]["processed"] == 20


def test_a_failing_sql_file_is_quoted(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    (tmp_path / "bad.sql").write_text("SELECT 1;\nCREATE TABEL t ();")
    text = text_of(highwater(*TEST, "--to", "out", "--with", "postgres", "--sql", "bad.sql", "--", "true"), 2)
    assert "the SQL file bad.sql failed" in text
    assert 'bad.sql:2: ERROR: syntax error at or near "TABEL"' in text


def test_redis_keeps_its_writes_and_a_crash_in_its_outage_is_correct(highwater: Highwater) -> None:
    command = service('import redis\ndb = redis.from_url(os.environ["REDIS_URL"])\ndb.ping()', 'db.sadd("done", name)')
    options = ["--with", "redis://:s3cr%40t-word@cache", "--results", "redis-cli -h cache smembers done"]
    text = text_of(highwater(*TEST, *options, "--faults", "dependency-kill", "--", *command), 0)
    assert "crash" not in text


def test_each_instance_has_its_own_sqlite_file(highwater: Highwater) -> None:
    setup = """
        import sqlite3
        db = sqlite3.connect(os.environ["FILE"], isolation_level=None)
        db.executescript("PRAGMA journal_mode=WAL; CREATE TABLE IF NOT EXISTS t (id)")
    """
    command = service(setup, 'db.execute("INSERT INTO t VALUES (?)", [name])')
    options = ["--env", "FILE=$HIGHWATER_DIR/db", "--results", "sqlite3 $FILE 'SELECT id FROM t'", "--with", "redis"]
    text = text_of(highwater(*TEST, *options, "--instances", "2", "--faults", "kill-after-commit", "--", *command), 0)
    assert "no program connected to redis" in text


def test_a_results_command_can_ask_the_program(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    setup = """
        import http.server, threading
        os.chdir(os.environ["HIGHWATER_DIR"])
        server = http.server.HTTPServer(("127.0.0.1", 8080), http.server.SimpleHTTPRequestHandler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    """
    # The name crosses the length at which the lines of a log are split.
    command = service(setup, 'print(" " * 65532, name, file=open("done", "a"))')
    clients = {"app": {"program": {"command": command, "delivery": delivery("curl -fsS localhost:8080/done")}}}
    report = json.loads(text_of(highwater(*scenario(tmp_path, clients, [{"wait": "3s"}]), "--json"), 0))
    assert report["programs"]["app"]["delivery"]["processed"] == 20


@pytest.mark.parametrize(("ending", "problem"), [("exit 3", "exited with 3"), ("sleep 99", "did not exit within 30 s")])
def test_a_failing_results_command_is_no_loss(highwater: Highwater, tmp_path: pathlib.Path, ending: str, problem: str) -> None:
    clients = {"app": {"program": {"command": service("", "pass"), "delivery": delivery(f"echo no table >&2; {ending}")}}}
    text = text_of(highwater(*scenario(tmp_path, clients, [{"wait": "3s"}])), 1)
    assert problem in text
    assert "| no table" in text
    assert "missing-result" not in text


def test_results_of_an_earlier_run_do_not_pass(highwater: Highwater) -> None:
    command = service("", 'print(name, file=open("done", "a"))')
    text = text_of(highwater(*TEST, "--results", "cat done", "--", *command), 1)
    assert "printed a result before any input was sent" in text


def test_a_server_that_leaves_is_named(highwater: Highwater) -> None:
    server = """x=python3 -c 'import socket, time; s = socket.create_server(("", 80)); time.sleep(1); print("bye")'"""
    text = text_of(highwater(*TEST, "--to", "out", "--with", server, "--", *service("", "pass")), 1)
    assert "x exited with 0, but other programs need it" in text
    assert "| bye" in text


def test_too_much_output_quotes_its_error(highwater: Highwater) -> None:
    flood = 'print("ERROR bad key"); [print("x" * 60000) for _ in range(2000)]'
    text = text_of(highwater(*TEST, "--to", "out", "--", "python3", "-c", flood), 1)
    assert "printed more than" in text
    assert "| ERROR bad key" in text


def test_a_migration_ends_before_its_program_starts(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    clients = {
        "app": {"program": {"command": ["redis-cli", "get", "schema"], "needs": ["migrate"]}},
        "migrate": {"program": {"command": ["sh", "-c", "sleep 9; redis-cli set schema new"], "needs": ["redis"]}},
        "redis": {"redis": {}},
    }
    steps = [{"expect": {"client": "app", "printed": "new"}, "within": "1s"}, {"wait": "1s"}]
    text_of(highwater(*scenario(tmp_path, clients, steps)), 0)


@pytest.mark.parametrize(
    ("options", "parts"),
    [
        (["--with", "x=echo bad config; exit 4"], ["x exited with 4 before it was ready", "| bad config"]),
        (["--with", "x=echo waiting; sleep 999"], ["x was not ready after 60 s", "| waiting"]),
        (["--with", "x=true"], ["foreground"]),
        (["--with", "mysql://app:hunter22@db"], ["app:[hidden]@db", "NAME=COMMAND"]),
        (["--with", "redis", "--with", "redis"], ["is taken"]),
        (["--with", "postgres://broker-1"], ["already means another host"]),
        (["--with", "postgres", "--sql", "absent.sql"], ["cannot read absent.sql"]),
        (["--sql", "absent.sql"], ["add --with postgres"]),
        (["--with", "postgres", "--live"], ["--with cannot be used with --live"]),
        (["--results", "true", "--live"], ["--results cannot be used with --live"]),
    ],
)
def test_bad_input_is_one_error(highwater: Highwater, tmp_path: pathlib.Path, options: list[str], parts: list[str]) -> None:
    text = text_of(highwater(*TEST, "--to", "out", *options, "--", "true"), 2)
    assert [part for part in parts if part not in text] == [], text
    assert [path.name for path in tmp_path.iterdir()] == ["tmp"]


def test_a_missing_server_names_its_package(highwater: Highwater) -> None:
    result = highwater(*TEST, "--to", "out", "--with", "redis", "--", "/bin/true", env={"PATH": "/absent"})
    assert "apt-get install redis-server" in text_of(result, 2)


@pytest.mark.parametrize(
    ("needs", "more", "part"),
    [("app", [], "has a cycle"), ("shop", [], "no program or server"), ("redis", ["--live"], "real database")],
)
def test_a_scenario_is_refused(highwater: Highwater, tmp_path: pathlib.Path, needs: str, more: list[str], part: str) -> None:
    clients = {"app": {"program": {"command": ["true"], "needs": [needs]}}, "redis": {"redis": {}}}
    assert part in text_of(highwater(*scenario(tmp_path, clients, [{"wait": "1s"}]), *more), 2)
