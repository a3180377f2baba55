"""Read latency in a large ring with many tables: ring.py MARTLET

Three nodes with 512 tokens each have as many ranges as 96 nodes with 16. Prints a line of JSON with the p99 of point
reads through node 3 and the CPU use of all nodes: when quiet, during schema changes, and after node 3 was killed.
"""

import json
import sys
import threading
import time

from wire import Cluster, Link, cluster, execution, number

TABLE_COUNT: int = 300
RATE: int = 200
SECONDS: int = 20
REPLICATION: str = "{'class': 'SimpleStrategy', 'replication_factor': 3}"


def measure(nodes: Cluster, name: str, quiet: float | None = None) -> float:
    """Prints and returns the p99 in milliseconds. The reads are an open loop."""
    link: Link = Link(3)
    statement: bytes = link.prepare("SELECT k FROM k.t0 WHERE k = ?")
    outcomes: dict[int, list[float]] = {}
    start, cpu = time.monotonic(), nodes.cpu()
    for step in range(SECONDS * RATE):
        link.queue(execution(statement, number(step)), start + step / RATE)
        link.flush()
        while sum(map(len, outcomes.values())) <= step:
            link.receive(outcomes)
        time.sleep(max(0, start + (step + 1) / RATE - time.monotonic()))
    times: list[float] = sorted(one for part in outcomes.values() for one in part)
    p99: float = 1000 * times[len(times) * 99 // 100]
    figures: dict[str, float] = {
        "p99_ms": round(p99, 2),
        "ratio": round(p99 / (quiet or p99), 2),
        "errors": len(times) - len(outcomes.get(-1, [])),
        "cores": round((nodes.cpu() - cpu) / (time.monotonic() - start), 2),
    }
    print(json.dumps({"phase": name, **figures}), flush=True)
    return p99


def change_schema(ended: threading.Event) -> None:
    """Creates a keyspace and a table each second."""
    link: Link = Link(1)
    count: int = 0
    while not ended.wait(1):
        count += 1
        link.run(
            f"CREATE KEYSPACE n{count} WITH replication = {REPLICATION}",
            f"CREATE TABLE n{count}.t (k int PRIMARY KEY)",
        )


def main() -> None:
    """Runs the three phases."""
    with cluster(sys.argv[1], 3, ["num_tokens=512"]) as nodes:
        tables: list[str] = [f"CREATE TABLE k.t{index} (k int PRIMARY KEY)" for index in range(TABLE_COUNT)]
        Link(1).run(f"CREATE KEYSPACE k WITH replication = {REPLICATION}", *tables)
        nodes.settle()
        quiet: float = measure(nodes, "quiet")
        ended: threading.Event = threading.Event()
        changes: threading.Thread = threading.Thread(target=change_schema, args=(ended,))
        changes.start()
        measure(nodes, "schema changes", quiet)
        ended.set()
        changes.join()
        nodes.kill(3)
        nodes.restart(3)
        nodes.wait(3)
        measure(nodes, "after a kill", quiet)


if __name__ == "__main__":
    main()
