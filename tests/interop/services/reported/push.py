"""Sends a push notification for each order, several at a time.

Mistake: Concurrent handlers commit the highest finished offset, even while an earlier message is still being
handled.

Report: https://github.com/robinhood/faust/issues/682
"""

import asyncio

from aiokafka import AIOKafkaConsumer, ConsumerRecord
from common import AIOKAFKA, HTTP_ERRORS, ORDERS, REPAIRED, call, log, parse, stopping


async def notify(record: ConsumerRecord) -> int:
    order = parse(record.value)
    while order:
        try:
            await asyncio.to_thread(call, "http://push-api:8080/notifications", order)
            break
        except HTTP_ERRORS as error:
            log.warning("will retry: %s", error)
            await asyncio.sleep(2)
    return int(record.offset)


async def main() -> None:
    async with AIOKafkaConsumer(ORDERS, group_id="push", **AIOKAFKA) as consumer:
        while not stopping.is_set():
            for partition, records in (await consumer.getmany(timeout_ms=1000, max_records=20)).items():
                tasks = [asyncio.create_task(notify(record)) for record in records]
                highest = -1
                for task in tasks if REPAIRED else asyncio.as_completed(tasks):
                    if (offset := await task) > highest:
                        highest = offset
                        await consumer.commit({partition: offset + 1})


if __name__ == "__main__":
    asyncio.run(main())
