"""What the search benchmarks share: the node's CPU time and memory, and queries that return an int column."""

import json
import os
import pathlib
import struct
import time
from collections.abc import Callable, Sequence

from indexes import PROCESS, Client, ticks

EXECUTE_OPCODE: int = 10
# A measurement repeats its queries until it has used this much CPU time.
LEAST_SECONDS: float = 2.0


def node_seconds() -> float:
    """The CPU time of all threads of the node."""
    return float(ticks() / os.sysconf("SC_CLK_TCK"))


def wait_until_idle() -> None:
    """Waits for flushes and compactions to end, without starting any."""
    before: int = -2
    while (now := ticks()) - before > 1:
        before = now
        time.sleep(0.5)


def node_megabytes() -> int:
    """The resident memory of the node."""
    status: str = pathlib.Path(f"/proc/{PROCESS}/status").read_text()
    return int(status.split("VmRSS:")[1].split()[0]) // 1024


def ids(client: Client, statement: bytes, value: bytes) -> list[int]:
    """Executes a prepared statement with one value, and returns its only column."""
    client.send(EXECUTE_OPCODE, statement + b"\0\1\1\0\1" + struct.pack(">I", len(value)) + value)
    body: bytes = client.answer()
    count: int = client.row_count(body)
    return list(struct.unpack(f">{2 * count}i", body[len(body) - 8 * count :])[1::2])


def rate(search: Callable[[int], Sequence[int]], count: int, clock: Callable[[], float]) -> int:
    """Searches for each CPU second."""
    start: float = clock()
    done: int = 0
    while clock() - start < LEAST_SECONDS:
        for query in range(count):
            search(query)
        done += count
    return round(done / (clock() - start))


def report(figure: str, **values: object) -> None:
    """Prints one line of JSON."""
    print(json.dumps({"figure": figure, **values}, separators=(",", ":")), flush=True)
