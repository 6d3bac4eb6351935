"""Like writer.py, but begins a new epoch after OUT_OF_ORDER_SEQUENCE_NUMBER, as Kafka's Java producer does.

librdkafka gives up after that error. This writer ignores the settings, and sends each value in a batch of its own.
"""

import itertools
import socket
import struct
import sys
import time
from collections import deque

from aiokafka.record.default_records import DefaultRecordBatchBuilder

PRODUCE, INIT_PRODUCER_ID = (0, 3), (22, 0)
OUT_OF_ORDER_SEQUENCE_NUMBER = 45
# The position of the partition's error code in a response about the topic orders.
ERROR_AT = 24
BATCHES_IN_FLIGHT = 3

correlations = itertools.count()


def send(leader: socket.socket, api: tuple[int, int], body: bytes) -> None:
    frame = struct.pack(">hhih", *api, next(correlations), 0) + body
    leader.sendall(struct.pack(">i", len(frame)) + frame)


def receive(leader: socket.socket) -> bytes:
    size = leader.recv(4, socket.MSG_WAITALL)
    if not size:
        raise ConnectionError
    return leader.recv(int.from_bytes(size), socket.MSG_WAITALL)


def produce(leader: socket.socket, stamp: tuple[int, int, int], created: int, value: str) -> None:
    builder = DefaultRecordBatchBuilder(2, 0, False, *stamp, 1000)
    builder.append(0, created, None, value.encode(), [])
    batch = bytes(builder.build())
    send(leader, PRODUCE, struct.pack(">hhiih6siii", -1, -1, 5000, 1, 6, b"orders", 1, 0, len(batch)) + batch)


def connect() -> socket.socket:
    return socket.create_connection(("broker-1", 9092))


def new_producer_id() -> int:
    with connect() as leader:
        while True:
            send(leader, INIT_PRODUCER_ID, struct.pack(">hi", -1, 0))
            error, producer_id = struct.unpack_from(">hq", receive(leader), 8)
            if not error:
                return int(producer_id)
            time.sleep(0.1)


def main() -> None:
    created = int(time.time() * 1000)
    waiting = deque(sys.argv[2:])
    producer_id, epoch, sequence = new_producer_id(), 0, 0

    while waiting:
        error = 0
        try:
            with connect() as leader:
                while waiting and not error:
                    window = list(itertools.islice(waiting, BATCHES_IN_FLIGHT))
                    time.sleep(0.1 * len(window))
                    for index, value in enumerate(window):
                        produce(leader, (producer_id, epoch, sequence + index), created, value)

                    errors = [struct.unpack_from(">h", receive(leader), ERROR_AT)[0] for _ in window]
                    for error in errors:
                        if error:
                            break
                        waiting.popleft()
                        sequence += 1
        except OSError:
            time.sleep(0.1)

        if error == OUT_OF_ORDER_SEQUENCE_NUMBER:
            epoch, sequence = epoch + 1, 0


main()
