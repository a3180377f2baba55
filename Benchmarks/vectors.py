"""Vector search beside usearch: vectors.py PORT PROCESS ADMIN-PORT MARTLET DATA-FOLDER [COUNT [VECTORS.npy]]

Needs numpy and usearch. Without a file, the vectors are synthetic: 128 dimensions, in 200 Gaussian clusters.
300 further vectors are the queries. The search width of usearch grows in steps of a quarter until it reaches a
recall of 0.99, or Martlet's if that is lower.

The last fifth of the rows is written in small groups, with a search after each. The cost of these searches is the
node's CPU time until it is idle again, less that of the same writes without searches.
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
# The share of the rows that is written during the searches, and the rows for each search.
LATE_SHARE: float = 0.2
GROUP_COUNT: int = 10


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


def true_neighbours(vectors: Any, query: Any) -> set[int]:
    """By comparing all vectors."""
    return set(numpy.argpartition(-(vectors @ query), WANTED)[:WANTED].tolist())


class Table:
    """A new table with a vector index, which has the early rows in SSTables."""

    def __init__(self, vectors: Any, queries: Any) -> None:
        self.client: Client = Client()
        self.client.run("CREATE KEYSPACE v WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        self.client.run(f"CREATE TABLE v.v (id int PRIMARY KEY, v vector<float, {vectors.shape[1]}>)")
        self.client.run("CREATE INDEX ON v.v (v) USING 'sai'")
        self.insert: bytes = self.client.prepare("INSERT INTO v.v (id, v) VALUES (?, ?)")
        self.select: bytes = self.client.prepare(f"SELECT id FROM v.v ORDER BY v ANN OF ? LIMIT {WANTED}")
        self.vectors: Any = vectors
        self.values: list[bytes] = [query.astype(">f4").tobytes() for query in queries]
        self.early: int = round(len(vectors) * (1 - LATE_SHARE))
        self.write(range(self.early))
        settle()

    def write(self, rows: range) -> None:
        """Returns when all rows are acknowledged."""
        self.client.run_all(self.insert, ([number(row), self.vectors[row].astype(">f4").tobytes()] for row in rows))

    def search(self, query: int) -> list[int]:
        """The IDs of the nearest rows."""
        return ids(self.client, self.select, self.values[query % QUERY_COUNT])

    def write_late_rows(self, after_group: Callable[[int], None]) -> float:
        """Returns the CPU time. `after_group` is given the number of rows in the table."""
        start: float = node_seconds()
        for first in range(self.early, len(self.vectors), GROUP_COUNT):
            end: int = min(first + GROUP_COUNT, len(self.vectors))
            self.write(range(first, end))
            after_group(end)
        wait_until_idle()
        return node_seconds() - start

    def drop(self) -> None:
        """Returns when the node is idle."""
        self.client.run("DROP KEYSPACE v")
        wait_until_idle()


def measure_writes(table: Table, queries: Any, write_seconds: float) -> None:
    """Measures searches between writes. Recall refers to the rows that were written at the time."""
    results: list[tuple[int, list[int]]] = []
    latencies: list[float] = []

    def search(row_count: int) -> None:
        start: float = time.perf_counter()
        results.append((row_count, table.search(len(results))))
        latencies.append(time.perf_counter() - start)

    seconds: float = table.write_late_rows(search)
    # Each query once, at times that are spread over the run.
    rounds: int = len(results) // QUERY_COUNT
    sample: list[int] = [q + QUERY_COUNT * (q * rounds // QUERY_COUNT) for q in range(min(QUERY_COUNT, len(results)))]
    nearest: list[set[int]] = [
        true_neighbours(table.vectors[: results[index][0]], queries[index % QUERY_COUNT]) for index in sample
    ]
    report(
        "vectors",
        who="martlet, during writes",
        count=len(table.vectors),
        recall=round(recall(lambda index: results[sample[index]][1], nearest), 4),
        rate=round(len(results) / (seconds - write_seconds)),
        rate_with_writes=round(len(results) / seconds),
        p99_milliseconds=round(1000 * numpy.percentile(latencies, 99), 1),
    )


def measure_martlet(vectors: Any, queries: Any, nearest: list[set[int]]) -> float:
    """Measures during writes, and again after a flush. Returns the last recall."""
    start: float = node_seconds()
    table: Table = Table(vectors, queries)
    write_seconds: float = table.write_late_rows(lambda _: None)
    settle()
    built: float = node_seconds() - start
    table.drop()
    table = Table(vectors, queries)
    # Fills the block cache.
    recall(table.search, nearest)
    measure_writes(table, queries, write_seconds)
    settle()
    found: float = recall(table.search, nearest)
    speed: int = rate(table.search, QUERY_COUNT, node_seconds)
    report("vectors", who="martlet", count=len(vectors), recall=round(found, 4), rate=speed, build=round(built, 1))
    table.drop()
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
    nearest: list[set[int]] = [true_neighbours(vectors, query) for query in queries]
    measure_usearch(vectors, queries, nearest, min(0.99, measure_martlet(vectors, queries, nearest)))


if __name__ == "__main__":
    main()
