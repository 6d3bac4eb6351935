"""Tests that docs/reference/json.md is current, and that each kind of drift between a schema and the output is noticed."""

import subprocess
import sys
from pathlib import Path

import pytest
from jsonschema import Draft202012Validator
from key_coverage import KeyCoverage
from output_schemas import FILES, ROOT

ERROR = "control-api.schema.json#/$defs/error"
BUSY = {"kind": "busy", "message": "too many requests"}


def test_the_page_is_current() -> None:
    page = subprocess.check_output([sys.executable, Path(__file__).with_name("render-keys")], text=True)
    assert page == (ROOT / "docs/reference/json.md").read_text("utf-8"), "edit docs/schemas, and run tools/generate"


@pytest.mark.parametrize("file", FILES)
def test_the_schema_is_valid(file: str) -> None:
    Draft202012Validator.check_schema(FILES[file])


@pytest.mark.parametrize(
    ("error", "message"),
    [
        ({**BUSY, "retry": True}, "$.error.retry is not in the schema"),
        ({**BUSY, "line": "1"}, "is not of type 'integer'"),
        ({"kind": "busy"}, "'message' is a required property"),
    ],
)
def test_a_changed_output_is_noticed(error: object, message: str) -> None:
    (problem,) = KeyCoverage().add(ERROR, {"ok": False, "error": error})
    assert message in problem


def test_a_fact_has_only_the_keys_of_its_kind() -> None:
    fact = {"at": 0, "kind": "unfenced", "broker": 1, "epoch": 2}
    (problem,) = KeyCoverage().add("film.schema.json#/$defs/fact", fact)
    assert problem.startswith("$.epoch is not in the schema")


def test_a_key_must_be_in_an_output_or_in_its_source() -> None:
    coverage = KeyCoverage()
    assert coverage.add(ERROR, {"ok": False, "error": BUSY}) == []

    def unconfirmed(sources: dict[str, str]) -> set[str]:
        return {problem.split()[0] for problem in coverage.unconfirmed(sources)}

    key = "control-api#error.error.pointer"
    assert "control-api#error.error.kind" not in unconfirmed({})
    assert key in unconfirmed({})
    assert key in unconfirmed({key: "reports/src/json/mod.rs"})
    assert key not in unconfirmed({key: "real/live/src/session/error.rs"})
    assert "run.gone" in unconfirmed({"run.gone": "reports/src/json/mod.rs"})
