"""A producer or a consumer of the topic orders that times itself, for tests/interop/program-outages.

Each line of its output is a JSON object with an event, the number of a message, and the monotonic time.
"""

import argparse
import asyncio
import json
import os
import time
from collections.abc import Iterator
from functools import partial
from typing import Any

TOPIC = "orders"


def log(event: str, number: int, **details: float) -> None:
    print(json.dumps({"event": event, "number": number, "at": time.monotonic(), **details}), flush=True)


def log_receipt(value: bytes, offset: int, appended_ms: int) -> None:
    log("received", int(value.removeprefix(b"shop-")), offset=offset, waited=time.time() - appended_ms / 1000)


def schedule(args: argparse.Namespace) -> Iterator[tuple[int, float]]:
    """Yields the number of each message, and the time until which to rest after it."""
    for number in range(args.count):
        log("sent", number)
        yield number, time.monotonic() + 1 / args.rate


def confluent_write(args: argparse.Namespace) -> None:
    from confluent_kafka import Producer

    def on_outcome(number: int, error: object, _message: object) -> None:
        log("failed" if error else "acked", number)

    config = {"acks": args.acks, "enable.idempotence": args.acks == "all", "linger.ms": args.linger_ms}
    producer = Producer({"bootstrap.servers": args.bootstrap, "message.timeout.ms": args.timeout_ms, **config})
    for number, rest_until in schedule(args):
        # With 0, the library reads the clock.
        timestamp = int((time.time() - args.event_age * (1 + number % 3)) * 1000) if args.event_age else 0
        partition = number % args.partitions
        producer.produce(TOPIC, str(number), partition=partition, timestamp=timestamp, on_delivery=partial(on_outcome, number))
        while (rest := rest_until - time.monotonic()) > 0:
            producer.poll(max(rest, 0.001))
    while len(producer):
        producer.poll(1)


def confluent_read(args: argparse.Namespace) -> None:
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

    config = {"group.id": args.group or "unused", "enable.auto.commit": bool(args.group), "auto.offset.reset": "earliest"}
    consumer = Consumer({"bootstrap.servers": args.bootstrap, **config})
    if args.group:
        consumer.subscribe([TOPIC])
    else:
        consumer.assign([TopicPartition(TOPIC, index, OFFSET_BEGINNING) for index in range(args.partitions)])

    received = 0
    while received != args.count:
        message: Any = consumer.poll(10)
        if message and not message.error():
            log_receipt(message.value(), message.offset(), message.timestamp()[1])
            received += 1
    consumer.close()
    time.sleep(3600)


async def aiokafka_write(args: argparse.Namespace) -> None:
    from aiokafka import AIOKafkaProducer

    def on_outcome(number: int, outcome: asyncio.Future[object]) -> None:
        log("failed" if outcome.exception() else "acked", number)

    is_safe = args.acks == "all"
    config = {"acks": "all" if is_safe else int(args.acks), "enable_idempotence": is_safe, "linger_ms": args.linger_ms}
    async with AIOKafkaProducer(bootstrap_servers=args.bootstrap, **config) as producer:
        for number, rest_until in schedule(args):
            outcome = await producer.send(TOPIC, str(number).encode(), partition=number % args.partitions)
            log("queued", number)
            outcome.add_done_callback(partial(on_outcome, number))
            await asyncio.sleep(rest_until - time.monotonic())


async def aiokafka_read(args: argparse.Namespace) -> None:
    from aiokafka import AIOKafkaConsumer

    config = {"group_id": args.group or None, "auto_offset_reset": "earliest"}
    async with AIOKafkaConsumer(TOPIC, bootstrap_servers=args.bootstrap, **config) as consumer:
        async for message in consumer:
            log_receipt(message.value, message.offset, message.timestamp)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("role", choices=["write", "read"])
    parser.add_argument("--library", choices=["confluent", "aiokafka"], default="confluent")
    parser.add_argument("--bootstrap", default=os.environ["KAFKA_BOOTSTRAP_SERVERS"])
    parser.add_argument("--partitions", type=int, default=1)
    parser.add_argument("--count", type=int, default=1000, help="messages to write, or for confluent to read")
    parser.add_argument("--rate", type=float, default=2)
    parser.add_argument("--acks", default="all")
    parser.add_argument("--linger-ms", type=int, default=5)
    parser.add_argument("--timeout-ms", type=int, default=300_000, help="confluent only")
    parser.add_argument("--event-age", type=float, default=0, help="seconds by which to backdate messages; confluent only")
    parser.add_argument("--group", default="")
    args = parser.parse_args()

    if args.library == "confluent":
        (confluent_write if args.role == "write" else confluent_read)(args)
    else:
        asyncio.run(aiokafka_write(args) if args.role == "write" else aiokafka_read(args))
    log("finished", args.count)


if __name__ == "__main__":
    main()
