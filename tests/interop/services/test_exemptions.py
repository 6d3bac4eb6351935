"""The exemptions that concern programs. `sim/tests/exemptions/mod.rs` has their table, and describes the files."""

import json
import pathlib
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]

CASES = pathlib.Path(__file__).resolve().parents[3] / "sim" / "tests" / "exemptions"
FILES = [it for folder in ["writes", "programs"] for it in sorted((CASES / folder).glob("*.json"))]
# Kafka always allows `unseen`. So in its near miss the messages are lost, and must not pass for merely unseen.
BROKEN_INSTEAD = {"unseen": "lost-write"}
NEAR_MISS = "near-miss"


def as_program(producer: dict[str, Any], writer: str) -> dict[str, Any]:
    """Returns a program that writes as many messages as a simulated producer, with the same settings."""
    # librdkafka only passes request.timeout.ms to the broker, and has another setting for its own wait.
    settings = {"socket.timeout.ms": producer["config"].get("request.timeout.ms", 60_000), **producer["config"]}
    values = [f"order {number} {'x' * 90}" for number in range(producer["count"])]
    command = ["python3", str(CASES / "programs" / writer), json.dumps(settings), *values]
    return {"program": {"command": command, "start": producer["start"]}}


def violations(highwater: Highwater, folder: pathlib.Path, file: pathlib.Path, variant: str) -> list[dict[str, Any]]:
    if file.parent.name == "writes":
        scenario = json.loads(file.read_text())
        producer = scenario["clients"]["shop"]["producer"]
        # The program gets its settings as an argument, which the pointers of a variant cannot reach.
        changes = scenario["variants"][NEAR_MISS]["set"]
        for pointer in [it for it in changes if it.startswith("/clients/shop/producer/config/")]:
            value = changes.pop(pointer)
            if variant == NEAR_MISS:
                producer["config"][pointer.rpartition("/")[2]] = value
        writer = "renumbering_writer.py" if file.stem == "last-batch-only" else "writer.py"
        scenario["clients"]["shop"] = as_program(producer, writer)
        file = folder / file.name
        file.write_text(json.dumps(scenario))

    done = highwater("run", file, "--variant", variant, "--allow-programs", "--seed", "1", "--json")
    assert done.stdout, done.stderr
    return list(json.loads(done.stdout)["violations"])


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_exemption(highwater: Highwater, tmp_path: pathlib.Path, file: pathlib.Path) -> None:
    scenario = json.loads(file.read_text())
    [checker] = scenario["finally"]["violations"]["has"]

    earned = violations(highwater, tmp_path, file, "none")
    assert (checker, scenario["title"]) in [(it["name"], it["reason"]) for it in earned]
    assert [it["name"] for it in earned if it["promised"]] == []

    missed = violations(highwater, tmp_path, file, NEAR_MISS)
    assert (BROKEN_INSTEAD.get(checker, checker), True) in [(it["name"], it["promised"]) for it in missed]
    assert (checker, scenario["title"]) not in [(it["name"], it["reason"]) for it in missed]


def test_the_final_read_keeps_whole_records_for_a_program(highwater: Highwater) -> None:
    """This is the one event of `sim/tests/events.rs` that needs a program."""
    done = highwater("run", CASES / "programs" / "input-deleted.json", "--allow-programs", "--seed", "1", "--json")
    assert "RecordRead" in json.loads(done.stdout)["coverage"]["events"]
