"""The log, the metrics and the slow request log name the node or table that is responsible."""

import contextlib
import json
import re
import signal
import time
import urllib.request

import pytest
from cassandra import ConsistencyLevel, Unavailable, WriteTimeout
from cassandra.query import BatchStatement, BatchType

from martlet_cluster import MartletCluster, nodetool


@pytest.fixture
def pair(tmp_path):
    cluster = MartletCluster(tmp_path / "cluster")
    try:
        cluster.up("--nodes", 2, "--set", "slow_query_log_timeout=1us", "--set", "continuous_repair_window=10s")
        cluster.cql(1, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
        cluster.cql(1, "CREATE TABLE k.a (k int PRIMARY KEY); CREATE TABLE k.b (k int PRIMARY KEY)")
        yield cluster
    finally:
        cluster.destroy()


def get(cluster, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{cluster.admin_port()}{path}", timeout=20) as response:
        return response.read().decode()


def await_match(pattern, read):
    deadline = time.monotonic() + 120
    while not re.search(pattern, read()):
        assert time.monotonic() < deadline, pattern
        time.sleep(0.2)


def test_a_dead_node_and_the_overdue_table_are_named(pair):
    log = pair.folder / "node1/martlet.log"
    release = re.search(r"martlet\.release=(\S+)", log.read_text())[1]
    assert f'martlet_release="{release}"' in get(pair, "/metrics")
    pair.run("kill", 2)
    await_match(r"A node is down .*host\.address=127\.0\.0\.2:", log.read_text)
    await_match(r'martlet_repair_overdue_ranges{keyspace="k",table="a"} [1-9]', lambda: get(pair, "/metrics"))
    assert nodetool(pair, "repair", "--status").startswith("Overdue: ")


def test_slow_batches_name_their_tables(pair):
    with pair.session(1) as session:
        for kind, tables in [(BatchType.UNLOGGED, "aa"), (BatchType.LOGGED, "bab")]:
            batch = BatchStatement(kind)
            for key, table in enumerate(tables):
                batch.add(session.prepare(f"INSERT INTO k.{table} (k) VALUES (?)"), [key])
            session.execute(batch)
        session.execute("USE k")
        session.execute("BEGIN BATCH INSERT INTO a (k) VALUES (1); INSERT INTO b (k) VALUES (2) APPLY BATCH")
        session.execute("SELECT count(*) FROM b")
    shapes = {each["statement"] for each in json.loads(get(pair, "/slow"))["requests"]}
    assert any(shape.endswith("FROM b of k.b") for shape in shapes)
    assert {shape for shape in shapes if "BATCH" in shape} == {"BATCH on k.a", "BATCH on k.a, k.b"}


def test_a_slow_write_names_the_silent_replica(pair):
    with pair.session(1, consistency_level=ConsistencyLevel.ALL) as session:
        def write():
            pair.signal(2, signal.SIGSTOP)
            with contextlib.suppress(WriteTimeout, Unavailable):
                session.execute(BatchStatement(BatchType.UNLOGGED).add("INSERT INTO k.a (k) VALUES (1)"))
            pair.signal(2, signal.SIGCONT)
            return get(pair, "/slow")

        await_match(r"\d+ ms waiting for node 127\.0\.0\.2:", write)
