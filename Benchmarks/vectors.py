"""Vector search beside usearch: vectors.py PORT PROCESS ADMIN-PORT MARTLET DATA-FOLDER [COUNT [VECTORS.npy]]

Needs numpy and usearch. Without a file, the vectors are synthetic: 128 dimensions, in 200 Gaussian clusters.
300 further vectors are the queries. usearch gets the smallest search width that reaches a recall of 0.99, or
Martlet's if that is lower.
"""

import importlib
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from indexes import ROWS, Client, number, settle
from probe import ids, node_seconds, rate, report, wait_until_idle

numpy: Any = importlib.import_module("numpy")
usearch: Any = importlib.import_module("usearch.index")

WANTED: int = 10
QUERY_COUNT: int = 300
# The share of the rows that is written after the last flush, for the measurement during writes.
LATE_SHARE: float = 0.2


def draw(count: int) -> Any:
    """Vectors of length 1."""
    if len(sys.argv) > 7:
        vectors: Any = numpy.load(sys.argv[7])[:count].astype(numpy.float32)
    else:
        random: Any = numpy.random.default_rng(1)
        centres: Any = random.standard_normal((200, 128), dtype=numpy.float32)
        vectors = centres[random.integers(200, size=count)] + random.standard_normal((count, 128), dtype=numpy.float32)
    return vectors / numpy.linalg.norm(vectors, axis=1, keepdims=True)


def recall(search: Callable[[int], Sequence[int]], nearest: list[set[int]]) -> float:
    """The share of the true neighbours that a search finds."""
    return sum(len(set(search(query)) & best) for query, best in enumerate(nearest)) / WANTED / len(nearest)


def measure_martlet(vectors: Any, queries: Any, nearest: list[set[int]]) -> float:
    """Measures with rows in memory, and again after a flush. Returns the last recall."""
    client: Client = Client()
    client.run("CREATE KEYSPACE v WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    client.run(f"CREATE TABLE v.v (id int PRIMARY KEY, v vector<float, {vectors.shape[1]}>)")
    client.run("CREATE INDEX ON v.v (v) USING 'sai'")
    insert: bytes = client.prepare("INSERT INTO v.v (id, v) VALUES (?, ?)")
    select: bytes = client.prepare(f"SELECT id FROM v.v ORDER BY v ANN OF ? LIMIT {WANTED}")
    values: list[bytes] = [query.astype(">f4").tobytes() for query in queries]

    def search(query: int) -> list[int]:
        return ids(client, select, values[query])

    def load(rows: range) -> None:
        client.run_all(insert, ([number(row), vectors[row].astype(">f4").tobytes()] for row in rows))

    early: int = round(len(vectors) * (1 - LATE_SHARE))
    start: float = node_seconds()
    load(range(early))
    settle()
    load(range(early, len(vectors)))
    wait_until_idle()
    built: float = node_seconds() - start
    # The first searches start the clustering of the rows in memory.
    recall(search, nearest)
    wait_until_idle()
    found: float = recall(search, nearest)
    speed: int = rate(search, QUERY_COUNT, node_seconds)
    report("vectors", who="martlet, rows in memory", count=len(vectors), recall=round(found, 4), rate=speed)
    start = node_seconds()
    settle()
    built += node_seconds() - start
    found = recall(search, nearest)
    speed = rate(search, QUERY_COUNT, node_seconds)
    report("vectors", who="martlet", count=len(vectors), recall=round(found, 4), rate=speed, build=round(built, 1))
    client.run("DROP KEYSPACE v")
    return found


def measure_usearch(vectors: Any, queries: Any, nearest: list[set[int]], target: float) -> None:
    """Builds and searches in one thread."""
    index: Any = usearch.Index(ndim=vectors.shape[1], metric="cos", dtype="f32")
    start: float = time.process_time()
    index.add(numpy.arange(len(vectors)), vectors, threads=1)
    built: float = time.process_time() - start

    def search(query: int) -> list[int]:
        return list(index.search(queries[query], WANTED, threads=1).keys.tolist())

    index.expansion_search = 16
    while (found := recall(search, nearest)) < target and index.expansion_search < 2048:
        index.expansion_search += index.expansion_search // 4
    speed: int = rate(search, QUERY_COUNT, time.process_time)
    report("vectors", who="usearch", count=len(vectors), recall=round(found, 4), rate=speed, build=round(built, 1))


def main() -> None:
    """Runs both on the same vectors."""
    drawn: Any = draw(ROWS + QUERY_COUNT)
    vectors, queries = drawn[:-QUERY_COUNT], drawn[-QUERY_COUNT:]
    nearest: list[set[int]] = [set(numpy.argpartition(-(vectors @ q), WANTED)[:WANTED].tolist()) for q in queries]
    measure_usearch(vectors, queries, nearest, min(0.99, measure_martlet(vectors, queries, nearest)))


if __name__ == "__main__":
    main()
