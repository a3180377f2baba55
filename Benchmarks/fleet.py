"""A cluster of many small nodes: fleet.py MARTLET [COUNT]

The nodes, 48 by default, start together in three racks. One rack is then killed under load and started again. Prints a
line of JSON for each phase, with its duration and the CPU time of all nodes, and fails if a request does.
"""

import contextlib
import json
import sys
import time
from collections.abc import Iterator

from wire import Cluster, Link, cluster, execution, load, number

ROW_COUNT: int = 2_000
SETTINGS: list[str] = ["shards=1", "memory_budget=256MiB", "data_center=dc1"]


@contextlib.contextmanager
def phase(nodes: Cluster, name: str) -> Iterator[None]:
    """Measures a phase in which no process ends."""
    start, cpu = time.monotonic(), nodes.cpu()
    yield
    figures: dict[str, float] = {
        "seconds": round(time.monotonic() - start, 1),
        "cpu_seconds": round(nodes.cpu() - cpu, 1),
        "resident_mib": nodes.memory("VmRSS"),
    }
    print(json.dumps({"phase": name, **figures}), flush=True)


def write(first: int) -> None:
    """Inserts rows at QUORUM through node 1."""
    link: Link = Link(1)
    statement: bytes = link.prepare("INSERT INTO k.t (k) VALUES (?)")
    outcomes: dict[int, list[float]] = load([link], lambda row: execution(statement, number(first + row)), ROW_COUNT, 8)
    assert list(outcomes) == [-1], {code: len(times) for code, times in outcomes.items()}


def count_at_all() -> int:
    """Counts the rows at ALL. Returns -1 while node 1 takes a replica to be down."""
    text: bytes = b"SELECT count(*) FROM k.t"
    try:
        return int.from_bytes(Link(1).request(7, number(len(text)) + text + b"\0\5\0")[-8:], "big")
    except RuntimeError as error:
        if "Cannot achieve" not in str(error):
            raise
        return -1


def main() -> None:
    """Runs the phases."""
    indexes: range = range(1, 1 + (int(sys.argv[2]) if len(sys.argv) > 2 else 48))
    lost: range = indexes[1::3]
    with cluster(sys.argv[1], 0, []) as nodes:
        with phase(nodes, "start together"):
            for index in indexes:
                nodes.add([sys.argv[1]], [*SETTINGS, f"rack=rack{index % 3}"])
            for index in indexes:
                nodes.wait(index)
        Link(1).run(
            "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3}",
            "CREATE TABLE k.t (k int PRIMARY KEY)",
        )
        write(0)
        time.sleep(20)
        with phase(nodes, "idle"):
            time.sleep(20)
        for index in lost:
            nodes.kill(index)
        write(ROW_COUNT)
        Link(1).run("CREATE TABLE k.later (k int PRIMARY KEY)")
        for index in lost:
            nodes.restart(index)
        with phase(nodes, "a rack returns"):
            for index in lost:
                nodes.wait(index)
            while (count := count_at_all()) < 0:
                time.sleep(0.5)
        assert count == 2 * ROW_COUNT, count
        with phase(nodes, "the minute after"):
            time.sleep(60)


if __name__ == "__main__":
    main()
