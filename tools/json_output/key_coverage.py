"""Compares the keys of real output with those of the schemas, in both directions.

The schemas allow unknown keys, because a user's copy must accept the keys of later releases. So the validator only checks
types and required keys, and this module walks each value to find the others.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from jsonschema import Draft202012Validator
from output_schemas import FILES, ROOT, SUFFIX, Schema, resolve
from referencing import Registry, Resource

REGISTRY = Registry().with_resources((name, Resource.from_contents(schema)) for name, schema in FILES.items()).crawl()
VALIDATOR = Draft202012Validator({}, registry=REGISTRY)


class KeyCoverage:
    def __init__(self) -> None:
        # The identities of the schemas that some value has reached. Equal schemas can belong to different keys.
        self.reached: set[int] = set()

    def add(self, reference: str, value: Any) -> list[str]:
        """Notes the keys of a value, and returns the ways in which the value differs from its schema."""
        schema = resolve(reference)
        errors = [f"{error.json_path}: {error.message}" for error in VALIDATOR.evolve(schema=schema).iter_errors(value)]
        return errors + sorted(set(self.walk([schema], value, "$")))

    def walk(self, schemas: list[Schema], value: Any, path: str) -> Iterator[str]:
        self.reached.update(map(id, schemas))
        parts = [part for schema in schemas for part in applicable(schema, value)]

        if isinstance(value, list) and (items := keyword(parts, "items")):
            for item in value:
                yield from self.walk(items, item, f"{path}[]")
        elif isinstance(value, dict):
            tables = keyword(parts, "properties")
            for key, member in value.items():
                if known := keyword(tables, key) or keyword(parts, "additionalProperties"):
                    yield from self.walk(known, member, f"{path}.{key}")
                elif tables:
                    yield f"{path}.{key} is not in the schema: add it in docs/schemas"

    def unconfirmed(self, sources: Mapping[str, str]) -> Iterator[str]:
        """Reports the keys that no value had. A key in or below `sources` must be in that source code instead."""
        keys = dict(key for file, schema in FILES.items() for key in keys_in(schema, file.removesuffix(SUFFIX)))
        for name in sources:
            if not any(is_within(path, name) for path in keys):
                yield f"{name} is in no schema: remove it from rare-keys.toml"

        words = {source: words_in(source) for source in set(sources.values())}
        for path, schema in keys.items():
            if nearest := max((name for name in sources if is_within(path, name)), key=len, default=None):
                if path.rpartition(".")[2] not in words[sources[nearest]]:
                    yield f"{path} is not in {sources[nearest]}: correct the schema or rare-keys.toml"
            elif id(schema) not in self.reached:
                yield f"{path} is in no output: remove it from the schema, or add to samples.py or rare-keys.toml"


def keyword(schemas: list[Schema], name: str) -> list[Schema]:
    return [schema[name] for schema in schemas if name in schema]


def applicable(schema: Schema, value: Any) -> Iterator[Schema]:
    """Yields a schema, those that it refers to, and the first alternative that the value follows."""
    yield schema
    if "$ref" in schema:
        yield from applicable(resolve(schema["$ref"]), value)
    for alternative in schema.get("anyOf", []):
        if VALIDATOR.evolve(schema=alternative).is_valid(value):
            yield from applicable(alternative, value)
            break


def keys_in(schema: Schema, path: str) -> Iterator[tuple[str, Schema]]:
    """Yields each key with a path such as `run.steps.output`, `run#outage.ended` or `film#fact.fenced.broker`."""
    for key, member in schema.get("properties", {}).items():
        yield f"{path}.{key}", member
        yield from keys_in(member, f"{path}.{key}")
    for name, definition in schema.get("$defs", {}).items():
        yield from keys_in(definition, f"{path}#{name}")
    for content in keyword([schema], "items") + keyword([schema], "additionalProperties"):
        yield from keys_in(content, path)
    for alternative in schema.get("anyOf", []):
        kind = alternative.get("properties", {}).get("kind", {}).get("const")
        yield from keys_in(alternative, f"{path}.{kind}" if kind else path)


def is_within(path: str, parent: str) -> bool:
    return path == parent or path.startswith((f"{parent}.", f"{parent}#"))


def words_in(pattern: str) -> set[str]:
    """Returns the names of fields, and the strings of one word, in the Rust files that match a pattern."""
    code = "\n".join(path.read_text("utf-8") for path in ROOT.glob(pattern))
    return set(re.findall(r'\b\w+(?=: )|(?<=")\w+(?=")', code))
