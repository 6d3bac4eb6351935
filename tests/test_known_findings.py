"""Tests that a known finding excuses only its own bug."""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import known_findings
import pytest

Film = dict[str, Any]
BEHIND = "broker-1 is in the ISR and may be elected. Its log ends at {}; records below 59 were committed, but it does not"


def diverged() -> Film:
    """Returns what matters of the film of hunt/upgrade.json with seed 21."""
    violation = {"promised": True, "subject": "invoices-0", "explanation": ""}
    return {
        "verdict": "violation",
        "steps": [{"held": True}],
        "partitions": [{"topic": "orders", "partition": 0}, {"topic": "invoices", "partition": 0}],
        "facts": [
            {"at": 5_275_074, "kind": "truncated", "who": "broker-1", "partition": 1},
            {"at": 6_070_452, "kind": "process", "who": "broker-1", "event": "power_lost"},
        ],
        "violations": [
            {**violation, "name": "LeaderCandidateCompleteness", "at_seconds": 10.868, "explanation": BEHIND.format(59)},
            {**violation, "name": "ConsistentRead", "at_seconds": 12.742},
        ],
    }


def test_an_undone_truncation_is_known_and_documented() -> None:
    (name,) = known_findings.kafka_bugs_in(diverged())
    assert f"\n### {name}\n" in (Path(__file__).parents[1] / "docs/kafka-bugs.md").read_text("utf-8")


@pytest.mark.parametrize(
    "change",
    [
        lambda film: film["facts"][0].update(who="broker-2"),
        lambda film: film["facts"][0].update(partition=0),
        lambda film: film["facts"][1].update(event="killed"),
        lambda film: film["facts"][1].update(at=11_000_000),
        lambda film: film["facts"].reverse(),
        lambda film: film["facts"].insert(1, {"at": 6_000_000, "kind": "process", "who": "broker-1", "event": "exited"}),
        lambda film: film["violations"][0].update(explanation=BEHIND.format(58)),
        lambda film: film["violations"][1].update(name="duplicate"),
        lambda film: film["violations"][1].update(subject="orders-0"),
        lambda film: film["violations"][1].update(at_seconds=1),
        lambda film: film["violations"].clear(),
        lambda film: film["steps"][0].update(held=False),
        lambda film: film.update(verdict="liveness"),
    ],
)
def test_other_evidence_is_a_new_finding(change: Callable[[Film], None]) -> None:
    film = diverged()
    change(film)
    assert known_findings.kafka_bugs_in(film) == set()


def test_a_crash_is_known_by_its_target_and_its_first_panic() -> None:
    crash = known_findings.KnownCrash("an overflow", "schemas", re.escape("src/lexer.rs") + ".*overflow")
    known = "thread '<unnamed>' panicked at src/lexer.rs:7:1:\nattempt to add with overflow\n"
    other = "thread '<unnamed>' panicked at src/parser.rs:7:1:\nindex out of bounds\n"

    assert crash.matches("schemas", known)
    assert not crash.matches("film", known)
    assert not crash.matches("schemas", other + known)
    assert not crash.matches("schemas", "libFuzzer: timeout")
