"""Avro, Protobuf and the schema registry, against Confluent's serializers for Python."""

import pathlib
import shutil
import subprocess
from collections.abc import Callable

import pytest

Highwater = Callable[..., subprocess.CompletedProcess[str]]
TEST = ["test", "--from", "orders", "--to", "invoices", "--seeds", "1..1", "--jobs", "1"]
IDS = ["--id", "json:id", "--result-id", "json:order"]
SERVICE = ["--faults", "broker-kill", "--", "python3", "serializing_service.py"]
AVRO_ORDER = (
    '{"id":{number},"note":{"string":"é"},"at":"2026-01-02T03:04:05.000006+01:00",'
    '"prices":[{"amount":-19.99}],"weights":{"a":0.5,"b":true}}'
)
AVRO = ["--value-schema", "order.avsc", "--value", AVRO_ORDER, "--key-schema", "price.avsc", "--key", '{"amount":"1.5"}']
PROTO_ORDER = (
    '{"id":{number},"unitPrices":[{"cents":"-5"},{}],"at":"2026-01-02T03:04:05.5Z",'
    '"extra":{"a":[null,0,"",false,{}]},"steps":[-1,300],"token":"AP8="}'
)
PROTO = ["--value-schema", "shop/order.proto:Order", "--value", PROTO_ORDER, "--env", f"TEMPLATE={PROTO_ORDER}"]


@pytest.fixture(autouse=True)
def files(tmp_path: pathlib.Path) -> None:
    shutil.copytree(pathlib.Path(__file__).parent / "schemas", tmp_path, dirs_exist_ok=True)


def check(run: subprocess.CompletedProcess[str], code: int, text: str) -> None:
    output = run.stdout + run.stderr
    assert run.returncode == code, output
    assert text in " ".join(output.split()), output


@pytest.mark.parametrize(
    ("options", "mode", "note"),
    [
        (AVRO, "avro", "shop.Order in Avro with Confluent's wire format"),
        (AVRO, "avro id-in-header", "shop.Order in Avro"),
        ([*PROTO, "--with", "schema-registry://sr:9000"], "protobuf", "http://sr:9000"),
        (
            [*PROTO, "--subject", "invoices-value=shop/order.proto:Invoice"],
            "protobuf look-up id-in-header",
            "Confluent's wire format",
        ),
        ([*PROTO, "--result-schema", "shop/order.proto:Invoice"], "plain", "shop.Order in plain Protobuf"),
        (["--value-schema", "order.json", "--value", '{"id":{number}}'], "json", "not validated"),
    ],
    ids=["avro", "id-in-header", "protobuf", "look-up", "plain", "json"],
)
def test_integer_ids_tie_encoded_results(highwater: Highwater, options: list[str], mode: str, note: str) -> None:
    check(highwater(*TEST, *IDS, *options, *SERVICE, *mode.split()), 0, note)


def test_a_loss_is_found_and_its_scenario_needs_no_schema_file(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    service = ["--", "python3", "serializing_service.py", "derived", "commit-first"]
    check(highwater(*TEST, "--value-schema", "order.avsc", "--faults", "kill-after-commit", *service), 3, "has no record")
    (tmp_path / "order.avsc").unlink()
    check(highwater("run", "serializing_service-seed-1.json", "--seed", "1", "--allow-programs"), 3, "has no record")


def test_results_that_cannot_be_decoded_are_no_loss(highwater: Highwater) -> None:
    check(highwater(*TEST, *IDS, *PROTO, *SERVICE, "plain"), 1, "--result-schema")


def test_an_input_that_outgrows_its_field_is_no_violation(highwater: Highwater) -> None:
    order = '{"id":{number},"steps":[2{number}]}'
    options = ["--value-schema", "shop/order.proto:Order", "--value", order, "--env", f"TEMPLATE={order}"]
    run = highwater(*TEST, *IDS, *options, "--first", str(147_483_648 - 110), *SERVICE, "plain")
    check(run, 2, "shop cannot send its message 110: the value")
    check(run, 2, "field steps[0]: found 2147483648")


def test_the_registry_has_confluents_codes_and_survives_a_kill(highwater: Highwater) -> None:
    check(highwater("run", "registry.json", "--seed", "1", "--allow-programs"), 0, "without checking its compatibility")


@pytest.mark.parametrize(
    ("options", "error"),
    [
        (["--value-schema", "order.avsc", "--value", '{"id":"{message}"}'], "field id: found"),
        (["--value-schema", "shop/order.proto"], "several types: shop.Order, shop.Invoice"),
        (["--value-schema", "absent.avsc"], "cannot be read"),
        (["--value-schema", "order.json"], "--value"),
        (["--value-schema", "order.avsc", "--live"], "--live"),
        ([*AVRO, "--header", "__value_schema_id=1"], "found the header __value_schema_id"),
        (["--wire-format", "plain"], "--value-schema"),
    ],
)
def test_bad_input_is_one_error(highwater: Highwater, tmp_path: pathlib.Path, options: list[str], error: str) -> None:
    before = sorted(tmp_path.iterdir())
    run = highwater(*TEST, *options, "--", "touch", "started")
    check(run, 2, error)
    assert run.stderr.count("error:") == 1
    assert sorted(tmp_path.iterdir()) == before
