"""Rankings with filters, and intersected indexes: filters.py MARTLET synthetic|real|pairs [NODES]

Needs numpy and tantivy. Prints the CPU time of the nodes for each query, with default settings and at QUORUM.
`pairs` also runs on earlier releases.
"""

import functools
import importlib
import pathlib
import re
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

from corpus import clustered_vectors, descriptions, embeddings, numpy, zipf_texts
from wire import Cluster, Link, cluster, execution, load, number

tantivy: Any = importlib.import_module("tantivy")

ROWS: int = 500_000
QUERIES: int = 100
SHARES: list[float] = [0.0001, 0.001, 0.01, 0.1, 0.5]


def timed(search: Callable[[Any], Any], queries: list[Any], clock: Callable[[], float]) -> tuple[float, list[Any]]:
    """The milliseconds for a query once the caches are warm, and the results."""
    results: list[Any] = [search(query) for query in queries]
    start: float = clock()
    for query in queries * 2:
        search(query)
    return (clock() - start) * 500 / len(queries), results


def select(nodes: Cluster, clause: str, queries: list[bytes]) -> tuple[float, list[Any]]:
    """Runs a statement with one marker. Its results are sets of IDs."""
    link, statement = Link(), nodes.prepare(f"SELECT id FROM k.t {clause}")

    def search(query: bytes) -> set[int]:
        return {key for _, key in struct.iter_unpack(">ii", link.request(10, execution(statement, query))[16:])}

    return timed(search, queries, nodes.cpu)


def create(nodes: Cluster, columns: dict[str, str], row: Callable[[int], list[bytes]], count: int) -> None:
    """Fills a table that has an index on each column."""
    factor: int = min(3, len(nodes.processes))
    Link().run(f"CREATE KEYSPACE k WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
    Link().run(f"CREATE TABLE k.t (id int PRIMARY KEY, {', '.join(map(' '.join, columns.items()))})")
    for name, kind in columns.items():
        options: str = " WITH OPTIONS = {'index_analyzer': 'english'}" if kind == "text" else ""
        Link().run(f"CREATE INDEX ON k.t ({name}) USING 'sai'{options}")
    insert: bytes = nodes.prepare(f"INSERT INTO k.t (id, {', '.join(columns)}) VALUES (?{', ?' * len(columns)})")
    assert list(load(nodes.links(1), lambda key: execution(insert, number(key), *row(key)), count, depth=32)) == [-1]
    for index in range(len(nodes.processes)):
        subprocess.run([sys.argv[1], "nodetool", "-h", f"127.0.0.{index + 1}", "flush"], check=True)
    nodes.settle()


def tantivy_times(texts: list[str], tenants: Any, queries: list[str]) -> list[float]:
    """Milliseconds without a filter, and then for each share."""
    builder: Any = tantivy.SchemaBuilder()
    builder.add_unsigned_field("id", fast=True)
    builder.add_text_field("tenant", tokenizer_name="raw", index_option="basic")
    builder.add_text_field("body", tokenizer_name="en_stem", index_option="freq")
    index: Any = tantivy.Index(builder.build())
    writer: Any = index.writer(heap_size=500_000_000, num_threads=1)
    for row, text in enumerate(texts):
        document: Any = tantivy.Document(body=text, tenant=str(tenants[row]))
        document.add_unsigned("id", row)
        writer.add_document(document)
    writer.commit()
    writer.wait_merging_threads()
    index.reload()
    searcher: Any = index.searcher()

    def search(form: str, query: str) -> Any:
        hits: Any = searcher.search(index.parse_query(form.format(query), ["body"]), 10, count=False).hits
        return searcher.fast_field_values("id", [address for _, address in hits])

    forms: list[str] = ["{}", *(f"+tenant:{tenant} +({{}})" for tenant in range(len(SHARES)))]
    return [timed(functools.partial(search, form), queries, time.process_time)[0] for form in forms]


def rankings(nodes: Cluster, texts: list[str], queries: list[str], vectors: Any) -> None:
    """The vectors after those of the rows are the queries. Each share is selected by a value, and by a range."""
    vectors = (vectors / numpy.linalg.norm(vectors, axis=1, keepdims=True)).astype("f4")
    encoded: list[bytes] = [vector.tobytes() for vector in vectors.astype(">f4")]
    prices: Any = numpy.random.default_rng(2).permutation(len(texts))
    tenants: Any = numpy.searchsorted(numpy.cumsum(SHARES) * len(texts), prices, side="right")
    columns: dict[str, str] = {
        "tenant": "int",
        "price": "int",
        "body": "text",
        "v": f"vector<float, {len(vectors[0])}>",
    }
    create(nodes, columns, lambda k: [number(tenants[k]), number(prices[k]), texts[k].encode(), encoded[k]], len(texts))
    cases: list[tuple[str, Any]] = [("", prices >= 0)]
    cases += [(f"WHERE tenant = {tenant}", tenants == tenant) for tenant in range(len(SHARES))]
    cases += [(f"WHERE price < {round(s * len(texts))}", prices < round(s * len(texts))) for s in SHARES]
    similarities: Any = vectors[len(texts) :] @ vectors[: len(texts)].T
    theirs: list[str] = [f"{each:.2f}" for each in tantivy_times(texts, tenants, queries)] + [""] * len(SHARES)
    print(f"{len(texts):<22}   share  BM25 ms  tantivy   ANN ms   recall")
    for (clause, matches), other in zip(cases, theirs, strict=True):
        by_text, _ = select(nodes, f"{clause} ORDER BY body BM25 OF ? LIMIT 10", [text.encode() for text in queries])
        by_vector, found = select(nodes, f"{clause} ORDER BY v ANN OF ? LIMIT 10", encoded[len(texts) :])
        rows: Any = numpy.flatnonzero(matches)
        best: list[set[int]] = [
            set(rows[(-row[rows]).argpartition(min(10, len(rows) - 1))[:10]]) for row in similarities
        ]
        recall: float = sum(len(one & two) for one, two in zip(found, best, strict=True)) / sum(map(len, best))
        print(f"{clause:22} {matches.mean():7.2%} {by_text:8.2f} {other:>8} {by_vector:8.2f} {recall:8.3f}", flush=True)


def pairs(nodes: Cluster) -> None:
    """Two conditions that each match a tenth of the rows, and ten rows together."""

    def row(key: int) -> list[bytes]:
        other: int = key % 10 if key < 100 else (key + 1) % 10
        return [number(key % 10), number(other), f"shoes in color{other}".encode()]

    create(nodes, {"a": "int", "b": "int", "body": "text"}, row, ROWS)
    for clause in ("WHERE a = ? AND b = 3", "WHERE a = ? AND body : 'color3'"):
        milliseconds, found = select(nodes, clause, [number(3)] * 5)
        assert found[0] == set(range(3, 100, 10))
        print(f"{clause}: {milliseconds:.1f} ms")


def main() -> None:
    """Runs one part."""
    with cluster(sys.argv[1], int(sys.argv[3]) if sys.argv[3:] else 1, []) as nodes:
        if sys.argv[2] == "pairs":
            pairs(nodes)
        elif sys.argv[2] == "real":
            texts: list[str] = descriptions()
            queries: list[str] = [" ".join(re.findall(r"\w{4,}", t.lower())[:3]) or "tool" for t in texts[-QUERIES:]]
            cache: pathlib.Path = pathlib.Path(__file__).parents[1] / ".build" / "embeddings.npy"
            rankings(nodes, texts[:-QUERIES], queries, embeddings(texts, cache))
        else:
            rankings(nodes, *zipf_texts(ROWS, QUERIES), clustered_vectors(ROWS + QUERIES))


if __name__ == "__main__":
    main()
