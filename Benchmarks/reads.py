"""The CPU time of reads in two builds, in turns: reads.py EARLIER_MARTLET MARTLET [NODES]

Each node has two shards. More than one node have three replicas, and are read at QUORUM.
"""

import json
import statistics
import subprocess
import sys

from wire import Cluster, Link, cluster, execution, load, number

TURNS: int = 2
SUMMED_ROWS: int = 400_000
LOADS: dict[str, list[str]] = {
    "inbox": ["inbox", "--rows", "20000", "--in-flight", "8"],
    "index": ["index", "--rows", "20000", "--in-flight", "8", "--read-percent", "100"],
    "read on its shard": ["read", "--token-aware"],
    "read on any shard": ["read"],
}


def bench(nodes: Cluster, arguments: list[str]) -> float:
    """Returns the microseconds for a request."""
    factor: int = min(3, len(nodes.processes))
    command: list[str] = [sys.argv[2], "bench", *arguments, "--format=json", "--warmup=1s", "--duration=3s"]
    command += ["--consistency=QUORUM", f"--replication-factor={factor}"]
    command += [f"--server-pid={process.pid}" for process in nodes.processes]
    return float(json.loads(subprocess.run(command, capture_output=True, check=True).stdout)["server_cpu_us"])


def sums(martlet: str, nodes: Cluster) -> dict[str, float]:
    """Returns the microseconds for each row of a sum over flushed tables."""
    factor: int = min(3, len(nodes.processes))
    Link().run(f"CREATE KEYSPACE k WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
    tables: dict[str, tuple[int, str]] = {"narrow": (1, ""), "wide": (100, ""), "expiring": (100, " USING TTL 86400")}
    found: dict[str, float] = {}
    for table, (width, using) in tables.items():
        Link().run(f"CREATE TABLE k.{table} (k int, c int, v int, PRIMARY KEY (k, c))")
        insert: bytes = nodes.prepare(f"INSERT INTO k.{table} (k, c, v) VALUES (?, ?, ?){using}")
        rows: list[bytes] = [
            execution(insert, number(row // width), number(row), number(1)) for row in range(SUMMED_ROWS)
        ]
        assert list(load(nodes.links(1), rows.__getitem__, SUMMED_ROWS, depth=64)) == [-1]
        for index in range(len(nodes.processes)):
            subprocess.run([martlet, "nodetool", "-h", f"127.0.0.{index + 1}", "flush"], check=True)
        nodes.settle()
        link, request = Link(), execution(nodes.prepare(f"SELECT sum(v) FROM k.{table}"))
        assert link.request(10, request).endswith(number(SUMMED_ROWS))
        start: float = nodes.cpu()
        for _ in range(5):
            link.request(10, request)
        found[f"sum, a row, {table}"] = (nodes.cpu() - start) * 1e6 / 5 / SUMMED_ROWS
    return found


def measure(martlet: str) -> dict[str, float]:
    """Returns all figures of one turn."""
    with cluster(martlet, int(sys.argv[3]) if sys.argv[3:] else 1, ["shards=2", "commitlog_sync=periodic"]) as nodes:
        found: dict[str, float] = sums(martlet, nodes)
        for name, arguments in LOADS.items():
            found[name] = bench(nodes, arguments)
            nodes.settle()
        return found


def main() -> None:
    """Prints the means of the turns."""
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    turns: list[list[dict[str, float]]] = [[measure(martlet) for martlet in sys.argv[1:3]] for _ in range(TURNS)]
    print(f"{'CPU µs':24}{'earlier':>10}{'measured':>10}{'ratio':>8}")
    for name in turns[0][0]:
        before, after = (statistics.mean(turn[side][name] for turn in turns) for side in (0, 1))
        print(f"{name:24}{before:10.3f}{after:10.3f}{after / before:8.2f}")


if __name__ == "__main__":
    main()
