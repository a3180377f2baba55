"""Work that does not need a large value does not read it, as the kernel counts the bytes."""

import itertools
import pathlib
import random
import re
import subprocess
import time

import pytest

import connections
from martlet_node import MartletNode, binary

ROW_COUNT = 80
VALUE_SIZE = 250_000
TABLE_SIZE = ROW_COUNT * VALUE_SIZE
VECTOR = [1.0] * 384
INDEX = "CREATE INDEX ON {t} "
TEXT_INDEX = INDEX + "(x) USING 'sai' WITH OPTIONS = {{'index_analyzer': 'standard'}}"
CASES = {
    "scan": ["SELECT n FROM {t}"],
    "count": ["SELECT count(*) FROM {t}"],
    "medium value": ["SELECT x FROM {t} WHERE p = 0 ORDER BY c DESC"],
    "element": ["SELECT s[90] FROM {t}"],
    "aggregate": ["SELECT max(n) FROM {t} GROUP BY p"],
    "filter": ["SELECT c FROM {t} WHERE n = 7 ALLOW FILTERING"],
    "single rows": [f"SELECT n, x FROM {{t}} WHERE p = 0 AND c = {row}" for row in range(ROW_COUNT)],
    "term index": [INDEX + "(n) USING 'sai'", "SELECT c FROM {t} WHERE n > 7"],
    "collection index": [INDEX + "(s) USING 'sai'", "SELECT c FROM {t} WHERE s CONTAINS 90"],
    "text index": [TEXT_INDEX, "SELECT c FROM {t} ORDER BY x BM25 OF 'w9' LIMIT 50"],
    "vector index": [INDEX + "(v) USING 'sai'", f"SELECT c FROM {{t}} ORDER BY v ANN OF {VECTOR} LIMIT 50"],
    "deleted partition": ["DELETE FROM {t} WHERE p = 0", "SELECT * FROM {t} WHERE p = 0"],
    "deleted range": ["DELETE FROM {t} WHERE p = 0 AND c < 79", "SELECT * FROM {t} WHERE p = 0"],
    "deleted rows": [
        f"DELETE FROM {{t}} WHERE p = 0 AND c IN {tuple(range(ROW_COUNT - 1))}",
        *["SELECT n FROM {t} WHERE p = 0 LIMIT 1"] * 20,
    ],
    "dropped column": [
        "ALTER TABLE {t} DROP a",
        "SELECT * FROM {t}",
        *[f"SELECT * FROM {{t}} WHERE p = 0 AND c = {row}" for row in range(ROW_COUNT)],
    ],
}


@pytest.fixture(scope="module")
def read_by(tmp_path_factory):
    """Runs statements on a new, flushed table, and returns the bytes that the node has read meanwhile."""
    node = MartletNode(tmp_path_factory.mktemp("large"), shards=1, file_cache_size="2MiB").start()
    numbers, source = itertools.count(), random.Random(1)

    def read_size():
        return int(re.findall(r"rchar: (\d+)", pathlib.Path(f"/proc/{node.process.pid}/io").read_text())[0])

    def measure(statements):
        table = f"t{next(numbers)}"
        session.execute(
            f"CREATE TABLE {table} (p int, c int, a blob, n int, x text, v vector<float, 384>, s set<int>, "
            "PRIMARY KEY (p, c)) WITH compaction = {'class': 'UnifiedCompactionStrategy', 'enabled': false}"
        )
        insert = session.prepare(f"INSERT INTO {table} (p, c, a, n, x, v, s) VALUES (0, ?, ?, ?, ?, ?, ?)")
        for row in range(ROW_COUNT):
            vector, elements = [source.random() for _ in VECTOR], set(range(row, row + 200))
            session.execute(insert, (row, source.randbytes(VALUE_SIZE), row, f"w{row} " * 400, vector, elements))
        subprocess.run([binary(), "nodetool", "-p", str(node.admin_port), "flush"], check=True)
        before = read_size()
        for statement in statements:
            list(session.execute(session.prepare(statement.format(t=table))))
            while any(map(any, session.execute("SELECT is_building, missing_files FROM system_views.indexes"))):
                time.sleep(0.05)
        return read_size() - before

    try:
        with connections.connected(node) as session:
            session.execute(connections.CREATE_KEYSPACE)
            session.set_keyspace(connections.KEYSPACE)
            yield measure
    finally:
        node.stop()


def test_the_bytes_of_a_selected_value_are_counted(read_by):
    assert read_by(["SELECT a FROM {t}"]) > TABLE_SIZE * 0.9


@pytest.mark.parametrize("case", CASES)
def test_other_work_leaves_the_value_on_the_disk(read_by, case):
    assert read_by(CASES[case]) < TABLE_SIZE / 8
