"""Full-text search beside tantivy and SQLite's FTS5: search.py PORT PROCESS ADMIN-PORT MARTLET DATA-FOLDER [COUNT]

Needs numpy and tantivy. A document has about 85 words, drawn by Zipf's law from 200,000. A query has one to four
words of a document, any of which may match, and asks for the IDs of the ten best. All engines lowercase and stem
English, in one thread.
"""

import importlib
import pathlib
import sqlite3
import tempfile
import time
from collections.abc import Callable, Sequence
from typing import Any

from corpus import zipf_texts
from indexes import ROWS, Client, number, settle, size
from probe import ids, node_megabytes, node_seconds, rate, report

tantivy: Any = importlib.import_module("tantivy")

WANTED: int = 10
QUERY_COUNT: int = 300


def measure(
    who: str, search: Callable[[int], Sequence[int]], clock: Callable[[], float], built: float, byte_count: int
) -> list[set[int]]:
    """Prints the figures of an engine, and returns its results."""
    found: list[set[int]] = [set(search(query)) for query in range(QUERY_COUNT)]
    speed: int = rate(search, QUERY_COUNT, clock)
    report("search", who=who, count=ROWS, rate=speed, indexed=round(ROWS / built), megabytes=round(byte_count / 1e6))
    return found


def measure_martlet(documents: list[str], queries: list[str]) -> list[set[int]]:
    """The time to index includes the commit log, the rows themselves, flushes and compactions."""
    client: Client = Client()
    client.run("CREATE KEYSPACE s WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    client.run("CREATE TABLE s.s (id int PRIMARY KEY, body text)")
    client.run("CREATE INDEX ON s.s (body) USING 'sai' WITH OPTIONS = {'index_analyzer': 'english'}")
    insert: bytes = client.prepare("INSERT INTO s.s (id, body) VALUES (?, ?)")
    select: bytes = client.prepare(f"SELECT id FROM s.s ORDER BY body BM25 OF ? LIMIT {WANTED}")
    start: float = node_seconds()
    client.run_all(insert, ([number(row), text.encode()] for row, text in enumerate(documents)))
    settle()
    built: float = node_seconds() - start
    found: list[set[int]] = measure(
        "martlet", lambda query: ids(client, select, queries[query].encode()), node_seconds, built, size(".idx")
    )
    report("search", who="martlet", count=ROWS, resident_megabytes=node_megabytes())
    client.run("DROP KEYSPACE s")
    return found


def measure_tantivy(documents: list[str], queries: list[str], folder: pathlib.Path) -> list[set[int]]:
    """Without positions and without counting the matches, which is its fastest."""
    schema: Any = tantivy.SchemaBuilder()
    schema.add_unsigned_field("id", fast=True)
    schema.add_text_field("body", tokenizer_name="en_stem", index_option="freq")
    folder.mkdir()
    index: Any = tantivy.Index(schema.build(), path=str(folder))
    start: float = time.process_time()
    writer: Any = index.writer(heap_size=500_000_000, num_threads=1)
    for row, text in enumerate(documents):
        document: Any = tantivy.Document()
        document.add_unsigned("id", row)
        document.add_text("body", text)
        writer.add_document(document)
    writer.commit()
    writer.wait_merging_threads()
    built: float = time.process_time() - start
    index.reload()
    searcher: Any = index.searcher()

    def search(query: int) -> list[int]:
        hits: Any = searcher.search(index.parse_query(queries[query], ["body"]), WANTED, count=False).hits
        return list(searcher.fast_field_values("id", [address for _, address in hits]))

    return measure("tantivy", search, time.process_time, built, sum(file.stat().st_size for file in folder.iterdir()))


def measure_sqlite(documents: list[str], queries: list[str], path: pathlib.Path) -> None:
    """A contentless table, which stores only the index."""
    database: sqlite3.Connection = sqlite3.connect(path)
    database.execute("PRAGMA cache_size = -500000")
    database.execute("CREATE VIRTUAL TABLE s USING fts5(body, content='', tokenize='porter')")
    start: float = time.process_time()
    database.executemany("INSERT INTO s (rowid, body) VALUES (?, ?)", enumerate(documents))
    database.commit()
    built: float = time.process_time() - start
    select: str = f"SELECT rowid FROM s WHERE s MATCH ? ORDER BY rank LIMIT {WANTED}"

    def search(query: int) -> list[int]:
        return [row for (row,) in database.execute(select, [" OR ".join(queries[query].split())])]

    measure("fts5", search, time.process_time, built, path.stat().st_size)
    database.close()


def main() -> None:
    """Runs all three on the same documents."""
    documents, queries = zipf_texts(ROWS, QUERY_COUNT)
    own: list[set[int]] = measure_martlet(documents, queries)
    with tempfile.TemporaryDirectory() as folder:
        other: list[set[int]] = measure_tantivy(documents, queries, pathlib.Path(folder, "tantivy"))
        measure_sqlite(documents, queries, pathlib.Path(folder, "fts5"))
    shared: int = sum(len(ours & theirs) for ours, theirs in zip(own, other, strict=True))
    report("search", who="martlet", count=ROWS, same_as_tantivy=round(shared / sum(map(len, other)), 3))


if __name__ == "__main__":
    main()
