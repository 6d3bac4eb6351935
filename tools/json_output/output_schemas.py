"""Reads the JSON Schemas of Highwater's output, which are written by hand in docs/schemas."""

import json
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
SUFFIX = ".schema.json"

Schema = dict[str, Any]


def read(path: Path) -> Schema:
    """Reads a schema, and adds the file's name to its local references, so that each part can be used alone."""
    schema: Schema = json.loads(path.read_text("utf-8").replace('"$ref": "#', f'"$ref": "{path.name}#'))
    return schema


FILES = {path.name: read(path) for path in sorted((ROOT / "docs/schemas").glob(f"*{SUFFIX}"))}


def resolve(reference: str) -> Schema:
    file, _, pointer = reference.partition("#")
    schema = FILES[file]
    for name in pointer.split("/")[1:]:
        schema = schema[name]
    return schema
