"""The cost of a change feed: changes.py PORT PROCESS ADMIN-PORT MARTLET DATA-FOLDER [ROWS]

Prints a line of JSON for each figure, with the largest ratio that meets its target (Benchmarks/README.md).
"""

import functools
import json
import statistics
import struct
import sys
import time

from indexes import ROWS, Client, number, seconds, settle

IDLE_SECONDS: int = 20
DELAY_SAMPLES: int = 50
QUERY_OPCODE: int = 7


class Reader:
    """Reads all columns of the feed, and decodes only the progress rows."""

    def __init__(self, position: str) -> None:
        """Connects to the node."""
        self.client: Client = Client()
        self.position: str = position
        self.is_caught_up: bool = False

    def ask(self, wait_seconds: int) -> None:
        """Sends a request at QUORUM, without paging."""
        text: str = f"SELECT * FROM changes(f.feed) WHERE position = '{self.position}' AND wait = {wait_seconds}s"
        self.client.send(QUERY_OPCODE, struct.pack(">I", len(text)) + text.encode() + b"\0\4\0")

    def receive(self) -> int:
        """Returns the number of changes in the next result."""
        body: bytes = self.client.answer()
        progress: bytes = body[body.rindex(b'"caught_up"') :]
        self.is_caught_up = progress.startswith(b'"caught_up": true')
        # A null ID and a length precede the position.
        self.position = progress[progress.rindex(b"\xff\xff\xff\xff\0") + 8 :].decode()
        return int(self.client.row_count(body)) - 1

    def drain(self, expected: int) -> None:
        """Reads until it has caught up, and checks the number of changes."""
        count: int = 0
        self.is_caught_up = False
        while not self.is_caught_up:
            self.ask(0)
            count += self.receive()
        if count != expected:
            sys.exit(f"The feed has {count} changes instead of {expected}.")

    def idle(self) -> None:
        """Waits for changes as the loop in the manual does."""
        for _ in range(IDLE_SECONDS // 5):
            self.ask(5)
            self.receive()


def report(what: str, ratio: float, target: float, **figures: float) -> None:
    """Prints one figure."""
    line: dict[str, object] = {"figure": "changes", "what": what, "ratio": round(ratio, 2), "target": target}
    line.update({name: round(value, 2) for name, value in figures.items()})
    print(json.dumps(line, separators=(",", ":")), flush=True)


def load(client: Client, table: str, keys: range) -> float:
    """Writes and flushes rows, and returns the seconds until the last one was acknowledged."""
    insert: bytes = client.prepare(f"INSERT INTO f.{table} (k, a, text) VALUES (?, ?, ?)")
    start: float = time.monotonic()
    client.run_all(insert, ([number(key), number(key // 10), b"%0100d" % key] for key in keys))
    elapsed: float = time.monotonic() - start
    settle()
    return elapsed


def idle_share() -> float:
    """Returns the share of a core that a waiting reader adds to an idle node."""
    alone: float = seconds(functools.partial(time.sleep, IDLE_SECONDS))[0]
    waiting: float = seconds(Reader("now").idle)[0]
    return max(0.0, waiting - alone) / IDLE_SECONDS


def median_delay(client: Client, reader: Reader) -> float:
    """Returns the seconds from sending a write until a waiting reader has it."""
    delays: list[float] = []
    for index in range(DELAY_SAMPLES):
        reader.ask(5)
        # The node polls less often the longer a reader waits. The writes are spread over its longest interval.
        time.sleep(0.3 + 0.1 * index / DELAY_SAMPLES)
        start: float = time.monotonic()
        client.run("INSERT INTO f.feed (k, a) VALUES (0, 0)")
        if reader.receive() != 1:
            sys.exit("A waiting reader did not get exactly one change.")
        delays.append(time.monotonic() - start)
    return statistics.median(delays)


def main() -> None:
    """Fills a table with a feed and one without, first with a tenth of the rows, and reads the feed."""
    client: Client = Client()
    client.run("CREATE KEYSPACE f WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    client.run("CREATE TABLE f.plain (k int PRIMARY KEY, a int, text text)")
    client.run("CREATE TABLE f.feed (k int PRIMARY KEY, a int, text text) WITH cdc = true")
    plain_cpu: float = 0
    feed_cpu: float = 0
    filling: float = 0
    for keys in (range(ROWS // 10), range(ROWS // 10, ROWS)):
        plain_cpu += seconds(functools.partial(load, client, "plain", keys))[0]
        cpu, elapsed = seconds(functools.partial(load, client, "feed", keys))
        feed_cpu += cpu
        filling += elapsed
        report(f"idle, % of core, {keys.stop} changes", idle_share() * 100, 1)
    report("write, against no feed", feed_cpu / plain_cpu, 2, us=feed_cpu / ROWS * 1e6)

    reader: Reader = Reader("oldest")
    start: float = time.monotonic()
    read_cpu: float = seconds(functools.partial(reader.drain, ROWS))[0]
    report("drain, against fill", (time.monotonic() - start) / filling, 1, us=read_cpu / ROWS * 1e6)
    delay: float = median_delay(client, reader)
    report("median delay, against 100 ms", delay / 0.1, 1, ms=delay * 1e3)


if __name__ == "__main__":
    main()
