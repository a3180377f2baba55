"""The CPU time of writes and uncached reads without and with encryption at rest: encryption.py MARTLET"""

import contextlib
import os
import random
import statistics
import subprocess
import sys

from wire import Cluster, Link, cluster, execution, load, number

ROWS: int = 300_000
ROUNDS: int = 10
READS: int = 2_000


def measure(nodes: Cluster) -> tuple[float, float]:
    """Microseconds for a write of 100 bytes with its share of flushes, and for a read from the disk."""
    Link().run("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    Link().run("CREATE TABLE k.t (k int PRIMARY KEY, v blob)")
    insert: bytes = nodes.prepare("INSERT INTO k.t (k, v) VALUES (?, ?)")
    select: bytes = nodes.prepare("SELECT v FROM k.t WHERE k = ?")
    links, start = nodes.links(1), nodes.cpu()
    assert list(load(links, lambda key: execution(insert, number(key), os.urandom(100)), ROWS, depth=256)) == [-1]
    subprocess.run([sys.argv[1], "nodetool", "flush"], check=True)
    nodes.settle()
    written: float = nodes.cpu()
    for _ in range(ROUNDS):
        for path in nodes.folder.rglob("*.sst"):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert list(load(links, lambda _: execution(select, number(random.randrange(ROWS))), READS, depth=64)) == [-1]
    return (written - start) / ROWS * 1e6, (nodes.cpu() - written) / ROUNDS / READS * 1e6


def main() -> None:
    """Prints the medians of five alternating runs."""
    runs: dict[str, list[tuple[float, float]]] = {"": [], f"echo {os.urandom(32).hex()}": []}
    for command in list(runs) * 5:
        with cluster(
            sys.argv[1], 1, ["shards=1", "file_cache_size=2MiB", f"encryption_key_command={command}"]
        ) as nodes:
            runs[command].append(measure(nodes))
    for index, name in enumerate(["write", "uncached read"]):
        plain, encrypted = (statistics.median(run[index] for run in results) for results in runs.values())
        print(f"{name}: {plain:.2f} µs plain, {encrypted:.2f} µs encrypted, ratio {encrypted / plain:.2f}")


if __name__ == "__main__":
    main()
