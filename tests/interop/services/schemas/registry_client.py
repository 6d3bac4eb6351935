"""Checks the registry's API with Confluent's client, before and after the scenario restarts the registry."""

import json
import time
import urllib.request
import uuid
from collections.abc import Callable

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError


def code(call: Callable[[], object]) -> object:
    try:
        return call()
    except SchemaRegistryError as error:
        return error.error_code


client = SchemaRegistryClient({"url": "http://localhost:8081"})
prices = Schema('{"type": "array", "items": "money.Price"}', "AVRO", [SchemaReference("money.Price", "price", 1)])
text = Schema('"string"', "AVRO")
assert client.get_subjects() == ["price"]
assert [client.register_schema(subject, prices) for subject in ("a/b", "c")] == [2, 2]
assert client.test_compatibility("c", prices)
assert code(lambda: client.get_latest_version("d")) == 40401
assert code(lambda: client.get_version("c", 2)) == 40402
assert code(lambda: client.get_schema(3)) == 40403
assert code(lambda: client.lookup_schema("c", text)) == 40403
assert code(lambda: client.get_compatibility("c")) == 40408
assert code(lambda: client.register_schema("c", Schema(prices.schema_str, "AVRO"))) == 42201
assert code(lambda: client.get_version("c", 0)) == 42202
assert code(lambda: client.set_compatibility("c", "SIDEWAYS")) == 42203
assert code(lambda: client.test_compatibility("c", text)) == 42205
assert code(lambda: client.delete_subject("c")) == 42205
assert client.register_schema("c", text) == 3
assert code(lambda: client.get_schema_by_guid(str(uuid.UUID(int=1)))) == 40403
assert code(lambda: client.get_latest_with_metadata("c", {"major": "1"})) == 42205
guid = client.register_schema_full_response("text", text).guid
assert guid
client.set_compatibility("c", "FULL")

# Old Java clients reject fields that they do not know.
request = urllib.request.Request("http://localhost:8081/schemas/ids/3", headers={"User-Agent": "Java/1.8.0"})
assert list(json.load(urllib.request.urlopen(request))) == ["schema"]
request.add_header("Confluent-Accept-Unknown-Properties", "true")
assert json.load(urllib.request.urlopen(request))["guid"] == guid

# This is virtual time.
time.sleep(10)
client = SchemaRegistryClient({"url": "http://schema-registry:8081"})
assert client.get_schema_by_guid(guid).schema_str == text.schema_str
assert client.get_version("c", 2).guid == guid
assert client.get_versions("c") == [1, 2]
assert client.get_latest_version("a/b").schema.references == prices.references
assert client.lookup_schema("c", Schema('{"type": "string"}', "AVRO")).version == 2
assert client.get_compatibility("c") == "FULL"
print("all checked")
