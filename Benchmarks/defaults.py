"""Workloads, data larger than the caches, and ordinary statements, with default settings: defaults.py MARTLET [PART…]

The parts are workloads, uncached and statements. Each prints the rows of its table in docs/performance.md.
"""

import contextlib
import json
import os
import statistics
import subprocess
import sys
import threading
from collections.abc import Callable
from typing import Any

from wire import Cluster, Link, cluster, execution, load, number

# Each workload with its requests in flight, over eight connections.
WORKLOADS: list[tuple[str, int]] = [
    ("read", 256),
    ("read", 8),
    ("write", 256),
    ("write", 8),
    ("ycsb-a", 256),
    ("wide", 256),
    ("counter", 256),
    ("batch", 64),
    ("conditional", 32),
    ("index", 64),
    ("scan", 8),
]
PARTITIONS: int = 5_000
SCHEMA: list[str] = [
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE k.r (k int, c int, n int, v text, PRIMARY KEY (k, c))",
    "CREATE TABLE k.w (k int PRIMARY KEY, n int, at timeuuid, m map<int, int>)",
    "CREATE TABLE k.viewed (k int PRIMARY KEY, n int)",
    "CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.viewed WHERE k IS NOT NULL AND n IS NOT NULL PRIMARY KEY (n, k)",
    "CREATE TABLE k.fed (k int PRIMARY KEY, n int) WITH cdc = true",
    "CREATE TABLE k.indexed (k int PRIMARY KEY, n int)",
    "CREATE INDEX ON k.indexed (n)",
    "CREATE TABLE k.locks (k int PRIMARY KEY, n int)",
    "CREATE TABLE k.serial (k int PRIMARY KEY, n int) WITH transactional_mode = 'full'",
]
STATEMENTS: dict[str, str] = {
    "Read of a row": "SELECT v FROM k.r WHERE k = ? AND c = 1",
    "Read with `writetime()` and `ttl()`": "SELECT v, writetime(v), ttl(v) FROM k.r WHERE k = ? AND c = 1",
    "Read as JSON": "SELECT JSON * FROM k.r WHERE k = ? AND c = 1",
    "Read of ten partitions with `IN`": f"SELECT v FROM k.r WHERE k IN ({', '.join('?' * 10)}) AND c = 1",
    "Count of 20 rows": "SELECT count(*) FROM k.r WHERE k = ?",
    "Filter on 20 rows": "SELECT v FROM k.r WHERE k = ? AND n = 7 ALLOW FILTERING",
    "Insert": "INSERT INTO k.w (k, n) VALUES (?, ?)",
    "Insert with `now()`": "INSERT INTO k.w (k, at) VALUES (?, now())",
    "Update of a map entry": "UPDATE k.w SET m[?] = ? WHERE k = ?",
    "Insert with an index": "INSERT INTO k.indexed (k, n) VALUES (?, ?)",
    "Insert with a change feed": "INSERT INTO k.fed (k, n) VALUES (?, ?)",
    "Insert with a materialized view": "INSERT INTO k.viewed (k, n) VALUES (?, ?)",
    "Logged batch of two partitions": f"BEGIN BATCH {'UPDATE k.w SET n = ? WHERE k = ?; ' * 2}APPLY BATCH",
    "Conditional insert": "INSERT INTO k.locks (k, n) VALUES (?, ?) IF NOT EXISTS",
    "Transaction, two rows": f"BEGIN TRANSACTION {'UPDATE k.serial SET n = ? WHERE k = ?; ' * 2}COMMIT TRANSACTION",
}


def bench(nodes: Cluster, workload: str, in_flight: int, *options: str) -> str:
    """Returns requests/s, p99 in milliseconds and CPU microseconds as table cells. A failed request is an error."""
    count: int = len(nodes.processes)
    command: list[str] = [sys.argv[1], "bench", workload, ",".join(f"127.0.0.{n + 1}" for n in range(count))]
    command += ["--in-flight", str(in_flight // 8), "--replication-factor", str(count), "--consistency", "QUORUM"]
    command += ["--warmup", "1s", "--format", "json", *options]
    report: dict[str, Any] = json.loads(subprocess.check_output(command))
    p99: float = report["latency_us"]["p99"] / 1000
    return f"{report['requests_per_second']:,.0f} | {p99:.1f} | {report['server_cpu_us']:,.1f}"


def workloads() -> None:
    """Runs each workload on a new node, and on three new nodes."""
    for workload, in_flight in WORKLOADS:
        cells: list[str] = []
        for count in (1, 3):
            with cluster(sys.argv[1], count, []) as nodes:
                cells.append(bench(nodes, workload, in_flight, "--duration", "5s"))
        print(f"| `{workload}` | {in_flight} | {' | '.join(cells)} |", flush=True)


def evict(nodes: Cluster, is_done: threading.Event) -> None:
    """Drops the SSTables from the page cache five times a second."""
    while not is_done.wait(0.2):
        for path in nodes.folder.rglob("*.sst"):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def uncached() -> None:
    """Reads and writes 4 GB of rows with a memory budget of 1 GiB."""
    shape: list[str] = ["--rows", "4000000", "--value-size", "200"]
    is_done: threading.Event = threading.Event()
    with cluster(sys.argv[1], 1, ["memory_budget=1GiB"]) as nodes:
        bench(nodes, "read", 256, *shape, "--duration", "1s")
        subprocess.run([sys.argv[1], "nodetool", "flush"], check=True)
        nodes.settle()
        threading.Thread(target=evict, args=(nodes, is_done), daemon=True).start()
        for workload, in_flight in [("read", 256), ("read", 8), ("mixed", 256), ("write", 256)]:
            cells: str = bench(nodes, workload, in_flight, *shape, "--skip-preload", "--duration", "15s")
            print(f"| `{workload}` | {in_flight} | {cells} |", flush=True)
        is_done.set()
        print(f"Peak resident memory: {nodes.memory('VmHWM')} MiB")


def cost(nodes: Cluster, text: str, turn: int) -> float:
    """Returns the CPU microseconds of a statement. Reads find their rows, and writes make new ones."""
    statement: bytes = nodes.prepare(text)
    count, markers = 20_000, text.count("?")
    keys: int = PARTITIONS if text.startswith("SELECT") else 1 << 31
    bodies: list[bytes] = [
        execution(statement, *(number((request * markers + marker) % keys) for marker in range(markers)))
        for request in range(turn * count, (turn + 1) * count)
    ]
    links, start = nodes.links(8), nodes.cpu()
    assert list(load(links, bodies.__getitem__, count, depth=32)) == [-1], text
    return (nodes.cpu() - start) / count * 1e6


def statements() -> None:
    """Prints the median of three turns for each statement."""
    with cluster(sys.argv[1], 1, []) as nodes:
        Link().run(*SCHEMA)
        insert: bytes = nodes.prepare(f"INSERT INTO k.r (k, c, n, v) VALUES (?, ?, ?, '{'x' * 100}')")
        rows: list[bytes] = [
            execution(insert, number(k), number(c), number(c)) for k in range(PARTITIONS) for c in range(20)
        ]
        assert list(load(nodes.links(8), rows.__getitem__, len(rows), depth=32)) == [-1]
        for name, text in STATEMENTS.items():
            nodes.settle()
            print(f"| {name} | {statistics.median(cost(nodes, text, turn) for turn in range(3)):.1f} |", flush=True)


if __name__ == "__main__":
    parts: dict[str, Callable[[], None]] = {"workloads": workloads, "uncached": uncached, "statements": statements}
    for part in sys.argv[2:] or parts:
        parts[part]()
