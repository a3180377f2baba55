"""Memory, overload and priorities: overload.py MARTLET NODES [CASE…] [SETTING=VALUE…]

Prints a line of JSON for each case. Every node is a replica, and has a memory budget of 1 GiB.
"""

import json
import multiprocessing
import multiprocessing.sharedctypes
import os
import random
import resource
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

from wire import OVERLOADED, Cluster, Link, cluster, execution, load, number, sized

MARTLET: str = sys.argv[1]
COUNT: int = int(sys.argv[2])
KEYSPACE: str = f"CREATE KEYSPACE k WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {COUNT}}}"
ROWS: str = "CREATE TABLE k.t (k int, c int, v blob, PRIMARY KEY (k, c))"
INSERT: str = "INSERT INTO k.t (k, c, v) VALUES (?, ?, ?)"
NOISE: bytes = os.urandom(4 << 20)
Report = dict[str, Any]


def outcomes(latencies: dict[int, list[float]]) -> Report:
    """The number of responses by error code."""
    return {"ok" if code < 0 else hex(code): len(values) for code, values in latencies.items()}


def percentile(values: list[float], share: float) -> float:
    """In milliseconds."""
    return round(sorted(values)[int(len(values) * share)] * 1000, 3) if values else 0


def row(statement: bytes, index: int, rows: int, size: int) -> bytes:
    """Writes a row of a table with `rows` in each partition."""
    start: int = index * 7919 % (len(NOISE) - size)
    return execution(statement, number(index // rows), number(index % rows), NOISE[start : start + size])


def fill(link: Link, partitions: int, rows: int, size: int) -> None:
    """Creates and fills k.t."""
    link.run(KEYSPACE, ROWS)
    insert: bytes = link.prepare(INSERT)
    assert set(load([link], lambda index: row(insert, index, rows, size), partitions * rows, depth=128)) == {-1}


def connections(nodes: Cluster) -> Report:
    """5,000 connections read and write values of 100 KB."""
    fill(Link(), 200, 1, 100_000)
    links: list[Link] = nodes.links(5000)
    insert, select = nodes.prepare(INSERT), nodes.prepare("SELECT v FROM k.t WHERE k = ? AND c = 0")
    reads = load(links, lambda index: execution(select, number(index % 200)), 15_000, depth=1)
    writes = load(links, lambda index: row(insert, index, 1, 100_000), 10_000, depth=1)
    return {"reads": outcomes(reads), "writes": outcomes(writes)}


def pages(nodes: Cluster) -> Report:
    """512 reads of 5 MB at once."""
    fill(Link(), 20, 5000, 1000)
    select: bytes = nodes.prepare("SELECT * FROM k.t WHERE k = ?")
    return outcomes(load(nodes.links(8), lambda index: execution(select, number(index % 20)), 512, depth=64))


def transactions(nodes: Cluster) -> Report:
    """256 transactions read 5 MB from eight partitions each, after the same statement has found only empty ones."""
    fill(Link(), 2048, 40, 16_000)
    text: str = "BEGIN TRANSACTION SELECT * FROM k.t WHERE k IN (?, ?, ?, ?, ?, ?, ?, ?); COMMIT TRANSACTION"
    select: bytes = nodes.prepare(text)

    def request(index: int) -> bytes:
        return execution(select, *[number(8 * index + offset) for offset in range(8)])

    links: list[Link] = nodes.links(32)
    load(links, lambda index: request(256 + index), 512, depth=1)
    nodes.settle()
    return {name: outcomes(load(links, request, 256, depth=8)) for name in ("first", "again")}


def tables(nodes: Cluster) -> Report:
    """Writes to one table, and to 2,000."""
    link: Link = Link()
    link.run(KEYSPACE, *[ROWS.replace("k.t", f"k.t{index}") for index in range(2000)])
    inserts: list[bytes] = [link.prepare(INSERT.replace("k.t", f"k.t{index}")) for index in range(2000)]

    def write(active: int) -> Report:
        before: float = nodes.cpu()
        done = load([link], lambda index: row(inserts[index % active], index, 1, 200), 1_200_000, depth=1024)
        return {**outcomes(done), "cpu µs": round((nodes.cpu() - before) / 1.2, 1)}

    return {"one": write(1), "all": write(2000)}


def vectors(nodes: Cluster) -> Report:
    """Builds an index of 100,000 vectors with 768 dimensions, and again in a major compaction."""
    link: Link = Link()
    link.run(KEYSPACE, "CREATE TABLE k.t (k int PRIMARY KEY, v vector<float, 768>)")
    insert: bytes = link.prepare("INSERT INTO k.t (k, v) VALUES (?, ?)")
    floats: bytes = struct.pack(">800768f", *[random.gauss(0, 1) for _ in range(800_768)])
    done = load(
        [link],
        lambda index: execution(insert, number(index), floats[32 * index : 32 * index + 3072]),
        100_000,
        depth=64,
    )
    link.run("CREATE INDEX ON k.t (v) USING 'sai'")
    nodes.settle()
    for command in "flush", "compact":
        subprocess.run([MARTLET, "nodetool", command], check=True, capture_output=True)
    return outcomes(done)


def flood(nodes: Cluster, text: str, rows: int) -> Report:
    """Offers ten times the peak rate for ten seconds, and then half of it."""
    fill(Link(), 8, rows, 20)
    links, select = nodes.links(6), nodes.prepare(text)
    bodies: list[bytes] = [execution(select, number(key)) for key in range(8)]

    def run(count: float, depth: int = 0, rate: float = 0) -> tuple[dict[int, list[float]], float]:
        start: float = time.monotonic()
        done = load(links, lambda _: random.choice(bodies), int(count), depth, rate)
        return done, len(done.get(-1, [])) / (time.monotonic() - start)

    peak: float = run(3 * run(200, depth=8)[1], depth=8)[1]
    during, served = run(100 * peak, rate=10 * peak)
    after = run(peak, rate=peak / 2)[0]
    peak = (peak + run(3 * peak, depth=8)[1]) / 2
    report: Report = {"peak": round(peak), "share of peak": round(served / peak, 2), "during": outcomes(during)}
    for name, code in ("served", -1), ("refused", OVERLOADED):
        report[f"{name} p50, p99 ms"] = [percentile(during.get(code, []), share) for share in (0.5, 0.99)]
    return {**report, "after": outcomes(after), "after p99 ms": percentile(after[-1], 0.99)}


def scan(login: tuple[str, str], total: "multiprocessing.sharedctypes.Synchronized[int]") -> None:
    """Pages through k.t again and again, and counts the bytes."""
    link: Link = Link(1, login)
    select: bytes = link.prepare("SELECT * FROM k.t")
    state: bytes = b""
    while True:
        page: bytes = link.request(
            10, select + struct.pack(">HBi", 4, 14 if state else 6, 5000) + (sized(state) if state else b"")
        )
        state = page[16 : 16 + int.from_bytes(page[12:16], "big")] if page[7] & 2 else b""
        with total.get_lock():
            total.value += len(page)


def priority(nodes: Cluster) -> Report:
    """The latency of point reads beside four scans, with and without a service level."""
    link: Link = Link(1, ("cassandra", next(nodes.folder.glob("1/*password*")).read_text().split()[-1]))
    fill(link, 200_000, 1, 500)
    subprocess.run([MARTLET, "nodetool", "flush"], check=True, capture_output=True)
    link.run(*[f"CREATE ROLE {role} WITH LOGIN = true AND PASSWORD = 'secret'" for role in ("low", "normal")])
    link.run("GRANT SELECT ON k.t TO low", "GRANT SELECT ON k.t TO normal")
    link.run("CREATE SERVICE LEVEL scans WITH SHARES = 100", "ATTACH SERVICE LEVEL scans TO low")
    select: bytes = link.prepare("SELECT v FROM k.t WHERE k = ? AND c = 0")
    nodes.settle()
    report: Report = {}
    for name, role in ("alone", ""), ("100 shares", "low"), ("no service level", "normal"), ("alone again", ""):
        total = multiprocessing.Value("q", 0)
        scans = [multiprocessing.Process(target=scan, args=((role, "secret"), total)) for _ in range(4 if role else 0)]
        for process in scans:
            process.start()
        latencies: list[float] = []
        end: float = time.monotonic() + 5
        while (start := time.monotonic()) < end:
            link.request(10, execution(select, number(random.randrange(200_000))))
            if start < end - 4:
                total.value = 0
            else:
                latencies.append(time.monotonic() - start)
            time.sleep(0.0005)
        report[name] = {
            "p50 ms": percentile(latencies, 0.5),
            "p99 ms": percentile(latencies, 0.99),
            "scan MB/s": total.value // 4_000_000,
        }
        for process in scans:
            process.kill()
    return report


CASES: dict[str, Callable[[Cluster], Report]] = {
    "connections": connections,
    "pages": pages,
    "transactions": transactions,
    "tables": tables,
    "vectors": vectors,
    "short-reads": lambda nodes: flood(nodes, "SELECT max(v), min(v) FROM k.t WHERE k = ?", 800),
    "long-reads": lambda nodes: flood(nodes, "SELECT max(v), min(v) FROM k.t WHERE k = ?", 20_000),
    "priority": priority,
}

if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for case in [word for word in sys.argv[3:] if "=" not in word] or CASES:
        settings: list[str] = ["memory_budget=1GiB", *[word for word in sys.argv[3:] if "=" in word]]
        with cluster(
            MARTLET, COUNT, settings + ["authenticator=PasswordAuthenticator"] * (case == "priority")
        ) as started:
            began: float = time.monotonic()
            result: Report = {"case": case, **CASES[case](started), "seconds": round(time.monotonic() - began)}
            started.settle()
            print(
                json.dumps(
                    {**result, "peak MiB": started.memory("VmHWM"), "later MiB": started.memory("VmRSS")},
                    ensure_ascii=False,
                ),
                flush=True,
            )
