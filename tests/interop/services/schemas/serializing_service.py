"""Bills orders with Confluent's serializers, and fails if an order is not what test_schemas.py meant to send.

Usage: serializing_service.py avro|derived|protobuf|plain|json [look-up] [id-in-header] [commit-first]
"""

import datetime
import decimal
import json
import os
import sys
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.serialization import MessageField, SerializationContext

Handler = Callable[[bytes, bytes], Any]
ORDERS = SerializationContext("orders", MessageField.VALUE)
# The serializer adds the headers of the next invoice.
HEADERS: dict[str, Any] = {}
INVOICES = SerializationContext("invoices", MessageField.VALUE, HEADERS)
SETTINGS: dict[str, Any] = {"auto.register.schemas": "look-up" not in sys.argv}
if "id-in-header" in sys.argv:
    SETTINGS["schema.id.serializer"] = header_schema_id_serializer
# What protoc makes of the files in shop.
DESCRIPTORS = """
file { name: "shop/price.proto" package: "shop" syntax: "proto3"
  message_type { name: "Price" field { name: "cents" number: 1 type: TYPE_SINT64 } } }
file { name: "shop/order.proto" package: "shop" syntax: "proto3"
  dependency: ["google/protobuf/struct.proto", "google/protobuf/timestamp.proto", "shop/price.proto"]
  message_type { name: "Order"
    field { name: "id" number: 1 type: TYPE_INT32 }
    field { name: "unit_prices" number: 2 type_name: ".shop.Price" label: LABEL_REPEATED }
    field { name: "at" number: 3 type_name: ".google.protobuf.Timestamp" }
    field { name: "extra" number: 4 type_name: ".google.protobuf.Struct" }
    field { name: "steps" number: 5 type: TYPE_INT32 label: LABEL_REPEATED }
    field { name: "token" number: 6 type: TYPE_BYTES } }
  message_type { name: "Invoice"
    field { name: "cents" number: 1 type: TYPE_INT64 }
    field { name: "order" number: 2 type: TYPE_INT32 } } }
"""


def registry() -> SchemaRegistryClient:
    return SchemaRegistryClient({"url": os.environ["SCHEMA_REGISTRY_URL"]})


def avro() -> Handler:
    from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

    fields = [{"name": "cents", "type": "long"}, {"name": "order", "type": ["null", "long", "string"]}]
    client = registry()
    read = AvroDeserializer(client)
    write = AvroSerializer(client, json.dumps({"type": "record", "name": "Invoice", "fields": fields}), conf=SETTINGS)

    def handle(key: bytes, value: bytes) -> Any:
        order = read(value, ORDERS)
        if "derived" in sys.argv:
            # 25 is encoded as the digit 2.
            return write({"cents": 25, "order": "for " + order["note"]}, INVOICES)
        assert read(key, SerializationContext("orders", MessageField.KEY)) == {"amount": decimal.Decimal("1.5")}
        assert order == {
            "id": order["id"],
            "note": "é",
            "state": "PAID",
            "at": datetime.datetime(2026, 1, 2, 2, 4, 5, 6, datetime.UTC),
            "prices": [{"amount": decimal.Decimal("-19.99")}],
            "weights": {"a": 0.5, "b": True},
        }, order
        return write({"cents": 7, "order": order["id"]}, INVOICES)

    return handle


def protobuf() -> Handler:
    from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
    from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format

    pool = descriptor_pool.Default()
    for file in text_format.Parse(DESCRIPTORS, descriptor_pb2.FileDescriptorSet()).file:
        pool.Add(file)
    Order, Invoice = (message_factory.GetMessageClass(pool.FindMessageTypeByName(f"shop.{it}")) for it in ("Order", "Invoice"))
    client = None if "plain" in sys.argv else registry()
    read = client and ProtobufDeserializer(Order, schema_registry_client=client)
    write = client and ProtobufSerializer(Invoice, client, SETTINGS)

    def handle(_: bytes, value: bytes) -> Any:
        order = read(value, ORDERS) if read else Order.FromString(value)
        expected = json_format.Parse(os.environ["TEMPLATE"].replace("{number}", str(order.id)), Order())
        assert value.endswith(expected.SerializeToString()), order
        invoice = Invoice(cents=7, order=order.id)
        return write(invoice, INVOICES) if write else invoice.SerializeToString()

    return handle


def json_schema() -> Handler:
    from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer

    client = registry()
    read = JSONDeserializer(None, schema_registry_client=client)
    write = JSONSerializer('{"title": "Invoice", "type": "object"}', client, conf=SETTINGS)
    return lambda _, value: write({"cents": 7, "order": read(value, ORDERS)["id"]}, INVOICES)


def main() -> None:
    handle = {"avro": avro, "derived": avro, "protobuf": protobuf, "plain": protobuf, "json": json_schema}[sys.argv[1]]()
    kafka = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    consumer = Consumer({**kafka, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    producer = Producer({**kafka, "enable.idempotence": True})
    consumer.subscribe(["orders"])
    while True:
        batch = [message for message in consumer.consume(100, timeout=0.5) if not message.error()]
        if batch and "commit-first" in sys.argv:
            consumer.commit(asynchronous=False)
        for message in batch:
            producer.produce("invoices", handle(message.key(), message.value()), headers=HEADERS)
        producer.flush()
        if batch and "commit-first" not in sys.argv:
            consumer.commit(asynchronous=False)


main()
