"""The gate aims each outcome at each target that a service uses, for as long as it takes."""

import json
import pathlib
import shlex
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]
SERVICE = pathlib.Path(__file__).parent / "programs" / "designs.py"
MAILS = "--to http://mail:80"
PRICES = "--to invoices --stub prices:80"


def gate(highwater: Highwater, codes: set[int], options: str, *arguments: str | pathlib.Path) -> Any:
    done = highwater(*shlex.split(f"test --from orders --rate 2 --jobs 1 --json {options} -- python3"), *arguments)
    assert done.returncode in codes, done.stdout + done.stderr
    return json.loads(done.stdout)["test"]


@pytest.mark.parametrize(
    ("design", "options", "details"),
    [
        ("short-flush", "--to invoices --faults kill-in-outage", "has time to commit"),
        ("long-flush", "--to invoices --faults long-outage", "for up to 6 minutes"),
        ("rate-limit", f"{MAILS} --faults stub-error", "gets 429"),
        ("timeout", f"{MAILS} --faults slow-stub", "is never answered"),
        ("pool", f"{MAILS} --faults stub-error", "has time to commit"),
        (
            "dead-letters",
            f"{MAILS} --dead-letters undelivered --faults stub-error,rejected-write",
            "meanwhile, a write to undelivered",
        ),
        ("fallback", f"{PRICES} --stub spare:81 --faults lost-stub-response", "meanwhile, the response to a call to spare"),
        ("lookup", f"{PRICES} --faults lost-stub-response", "a call to prices"),
    ],
)
def test_a_mistake_fails_and_its_repair_passes(highwater: Highwater, design: str, options: str, details: str) -> None:
    failed = gate(highwater, {3, 4}, options, SERVICE, design)
    assert any(details in text for saved in failed["saved"] for text in saved["details"])
    assert gate(highwater, {0}, options, SERVICE, design, "--repaired")["missed"] == []


@pytest.mark.parametrize("key", ["west", "east", "asia"])
def test_the_lost_leader_is_the_one_that_takes_the_writes(highwater: Highwater, key: str) -> None:
    gate(highwater, {3}, f"--to invoices --faults leader-loss --env KEY={key}", SERVICE, "acks")


def test_a_saved_failure_of_a_fallback_fails_again(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    options = f"{PRICES} --stub spare:81 --faults lost-stub-response"
    gate(highwater, {3}, options, SERVICE, "fallback")
    (tmp_path / "highwater-failures").mkdir()
    next(tmp_path.glob("*-seed-*.json")).rename(tmp_path / "highwater-failures" / "kept.json")

    assert gate(highwater, {3}, options, SERVICE, "fallback")["saved"][0]["same_failure"]


def test_a_fault_that_misses_in_every_attempt_prevents_a_pass(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    """Only the first run of this program makes its call."""
    once = "not os.path.exists('called') and open('called', 'w')"
    (tmp_path / "once.py").write_text(SERVICE.read_text().replace("""b'"shop-0"' in order""", once))

    test = gate(highwater, {7}, f"{PRICES} --faults lost-stub-response,restart", "once.py", "lookup")
    assert test["missed"] == ["the response to a call to prices-stub is lost"]


def test_a_target_that_is_never_used_is_named(highwater: Highwater) -> None:
    test = gate(highwater, {0}, f"{PRICES} --faults stub-error,restart", SERVICE, "acks", "--repaired")
    assert any("did not send" in note and "a call to prices" in note for note in test["notes"])
