"""Views and change feeds at size: derived.py MARTLET outage NODES ROWS, or derived.py MARTLET pages

Prints a line of JSON for each figure. CPU times are those of all nodes together.
"""

import concurrent.futures
import json
import random
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable

from wire import Cluster, Link, cluster, execution, load, number, sized

RATE: int = 1_000
OUTAGE_SECONDS: int = 60
CHANGES: int = 200_000


def report(**figures: float) -> None:
    """Prints one line."""
    print(json.dumps({name: round(value, 3) for name, value in figures.items()}), flush=True)


def statuses(nodes: Cluster, field: str) -> list[int]:
    """A field of the view's status on every node."""
    values: list[int] = []
    for index in range(len(nodes.processes)):
        with urllib.request.urlopen(f"http://127.0.0.{index + 1}:7199/views") as response:
            values.append(json.load(response)["views"][0][field])
    return values


def measure(nodes: Cluster, step: Callable[[], object], is_done: Callable[[], bool]) -> tuple[float, float]:
    """Repeats a step, and returns the CPU time and the elapsed time."""
    cpu, start = nodes.cpu(), time.monotonic()
    step()
    while not is_done():
        step()
    return nodes.cpu() - cpu, time.monotonic() - start


def create(nodes: Cluster, options: str) -> bytes:
    """Creates a table and prepares an insert."""
    replication: str = f"{{'class': 'SimpleStrategy', 'replication_factor': {min(3, len(nodes.processes))}}}"
    Link().run(f"CREATE KEYSPACE k WITH replication = {replication}")
    Link().run(f"CREATE TABLE k.t (k int PRIMARY KEY, v int) {options}")
    return nodes.prepare("INSERT INTO k.t (k, v) VALUES (?, ?)")


def outage(nodes: Cluster, rows: int) -> None:
    """Compares a build with the recovery from an outage, during which each write moves a random row."""
    insert: bytes = create(nodes, "")
    links: list[Link] = nodes.links(len(nodes.processes) - 1)
    assert list(load(links, lambda key: execution(insert, number(key), number(key)), rows, depth=512)) == [-1]
    nodes.settle()
    Link().run("CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.t WHERE k >= 0 AND v IS NOT NULL PRIMARY KEY (v, k)")
    build: float = measure(nodes, lambda: time.sleep(1), lambda: all(statuses(nodes, "built")))[0]
    check, elapsed = measure(nodes, lambda: time.sleep(1), lambda: not any(statuses(nodes, "lag_ms")))
    report(rows=rows, build_cpu=build, first_check_cpu=check, first_check_seconds=elapsed)
    nodes.settle()
    insert = nodes.prepare("INSERT INTO k.t (k, v) VALUES (?, ?)")

    def write(seconds: int) -> None:
        load(links, lambda _: execution(insert, *map(number, random.sample(range(rows), 2))), RATE * seconds, rate=RATE)

    steady, period = measure(nodes, lambda: write(20), lambda: True)
    nodes.processes[-1].kill()
    nodes.processes[-1].wait()
    write(OUTAGE_SECONDS)
    nodes.processes[-1] = subprocess.Popen(
        nodes.processes[-1].args, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT
    )
    cpu, elapsed = measure(nodes, lambda: write(10), lambda: max(statuses(nodes, "lag_ms")) < 1_000)
    cpu -= steady / period * elapsed
    report(recovery_cpu=cpu, seconds=elapsed, ratio=cpu / build, fixed_rows=statuses(nodes, "fixed_rows")[0])


def read(link: Link, position: str, clause: str) -> tuple[str, bool]:
    """Returns the next position, and whether the reader has caught up."""
    text: str = f"SELECT * FROM changes(k.t) WHERE position = '{position}' {clause}"
    progress: bytes = link.request(7, sized(text.encode()) + b"\0\4\0").rpartition(b'"caught_up": ')[2]
    return progress.rpartition(b"\xff\xff\xff\xff\0")[2][3:].decode(), progress.startswith(b"true")


def pages(nodes: Cluster, shards: int) -> None:
    """Drains a feed in pages of 500 changes, and then lets readers wait."""
    insert: bytes = create(nodes, "WITH cdc = true")
    load(nodes.links(1), lambda key: execution(insert, number(key), number(key)), CHANGES, depth=128)
    nodes.settle()
    link, start, position, is_done = Link(), nodes.cpu(), "oldest", False
    while not is_done:
        position, is_done = read(link, position, "LIMIT 500")
    figures: dict[str, float] = {"us_per_change": (nodes.cpu() - start) / CHANGES * 1e6}
    for count in (1, 32):
        start = nodes.cpu()
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            list(pool.map(lambda _: read(Link(), position, "AND wait = 10s"), range(count)))
        figures[f"cores_for_{count}_waiting"] = (nodes.cpu() - start) / 10
    report(nodes=len(nodes.processes), shards=shards, **figures)


def main() -> None:
    """Runs the measurement that the arguments name."""
    if sys.argv[2] == "outage":
        settings: list[str] = ["shards=1", "memory_budget=2GiB", "continuous_repair=false"]
        with cluster(sys.argv[1], int(sys.argv[3]), settings) as nodes:
            outage(nodes, int(sys.argv[4]))
        return
    for count, shards in ((1, 1), (1, 32), (3, 1), (12, 1)):
        with cluster(sys.argv[1], count, [f"shards={shards}", "continuous_repair=false"]) as nodes:
            pages(nodes, shards)


if __name__ == "__main__":
    main()
