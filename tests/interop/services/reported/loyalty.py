"""Awards points for orders, in a background task.

Mistake: Nothing watches the background task that consumes, so after one exception the process lives on and does no
work.

Report: https://github.com/IBMStreams/streamsx.kafka/issues/98
"""

import asyncio
import json
import os

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from common import AIOKAFKA, BROKERS, ORDERS, REPAIRED, log, parse, stopping


async def award(consumer: AIOKafkaConsumer, producer: AIOKafkaProducer) -> None:
    while not stopping.is_set():
        for partition, records in (await consumer.getmany(timeout_ms=1000, max_records=50)).items():
            for record in records:
                if order := parse(record.value):
                    value = json.dumps({"id": order["id"], "points": order["amount"] // 5}).encode()
                    await asyncio.wait_for(producer.send_and_wait("points", value), 45)
            await consumer.commit({partition: records[-1].offset + 1})


async def main() -> None:
    async with (
        AIOKafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=True) as producer,
        AIOKafkaConsumer(ORDERS, group_id="loyalty", **AIOKAFKA) as consumer,
    ):
        task = asyncio.create_task(award(consumer, producer))
        while not stopping.is_set():
            if REPAIRED and task.done():
                log.error("the consumer failed", exc_info=task.exception())
                os._exit(1)  # Closing a broken producer could hang.
            await asyncio.sleep(1)
        await task


if __name__ == "__main__":
    asyncio.run(main())
