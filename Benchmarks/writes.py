"""The CPU time of writes in two builds, in turns: writes.py EARLIER_MARTLET MARTLET

Nodes have two shards and otherwise default settings. Three nodes have three replicas, and are written at QUORUM.
"""

import statistics
import sys

from wire import Cluster, Link, cluster, execution, load, number

TURNS: int = 3
REQUESTS: int = 8_000
ROWS: int = 2 * REQUESTS
INSERT: str = "INSERT INTO k.t (k, n) VALUES (?, 0)"
UPDATE: str = "UPDATE k.t SET n = 1 WHERE k = ?"
# Each statement with its requests in flight, over eight connections.
STATEMENTS: dict[str, tuple[str, int]] = {
    "write": (INSERT, 8),
    "conditional write": (f"{UPDATE} IF EXISTS", 256),
    "transaction, two rows": (f"BEGIN TRANSACTION {UPDATE}; {UPDATE}; COMMIT TRANSACTION", 256),
    "logged batch, two rows": (f"BEGIN BATCH {UPDATE}; {UPDATE}; APPLY BATCH", 256),
}


def cost(nodes: Cluster, text: str, in_flight: int, count: int) -> float:
    """Returns the microseconds for a request. No two requests have a partition in common."""
    statement, markers = nodes.prepare(text), text.count("?")
    bodies: list[bytes] = [
        execution(statement, *(number(request * markers + marker) for marker in range(markers)))
        for request in range(count)
    ]
    links, start = nodes.links(8), nodes.cpu()
    assert list(load(links, bodies.__getitem__, count, depth=in_flight // 8)) == [-1], text
    return (nodes.cpu() - start) / count * 1e6


def measure(martlet: str, count: int) -> dict[str, float]:
    """Returns all figures of one turn."""
    with cluster(martlet, count, ["shards=2"]) as nodes:
        Link().run(
            f"CREATE KEYSPACE k WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {count}}}",
            "CREATE TABLE k.t (k int PRIMARY KEY, n int)",
        )
        cost(nodes, INSERT, 256, ROWS)
        return {name: cost(nodes, text, in_flight, REQUESTS) for name, (text, in_flight) in STATEMENTS.items()}


def main() -> None:
    """Prints the medians of the turns, and the range of their ratios."""
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    print(f"{'CPU µs':24}{'nodes':>6}{'earlier':>10}{'measured':>10}{'ratio':>8}")
    for count in (1, 3):
        turns: list[list[dict[str, float]]] = [[measure(each, count) for each in sys.argv[1:]] for _ in range(TURNS)]
        for name in STATEMENTS:
            before, after = (statistics.median(turn[side][name] for turn in turns) for side in (0, 1))
            ratios: list[float] = [turn[1][name] / turn[0][name] for turn in turns]
            spread: str = f"({min(ratios):.2f}-{max(ratios):.2f})"
            print(f"{name:24}{count:6}{before:10.1f}{after:10.1f}{after / before:8.2f} {spread}", flush=True)


if __name__ == "__main__":
    main()
