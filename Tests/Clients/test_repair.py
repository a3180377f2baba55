"""Repair with real processes, as an operator runs it."""

import collections
import concurrent.futures
import json
import subprocess
import time

import pytest
from cassandra import ConsistencyLevel as Level
from cassandra.query import SimpleStatement

from martlet_cluster import MartletCluster, nodetool
from martlet_node import binary

ROWS = 20_000


@pytest.fixture
def cluster(tmp_path):
    made = MartletCluster(tmp_path / "cluster").up("--nodes", 3)
    yield made
    made.destroy()


def repair(cluster, *arguments, number=1, status=0):
    return json.loads(nodetool(cluster, "repair", "--format", "json", *arguments, number=number, status=status))


def write(session, statement, values):
    window = collections.deque()
    for each in values:
        window.append(session.execute_async(statement, each))
        if len(window) > 200:
            window.popleft().result()
    for each in window:
        each.result()


def make(session):
    session.execute(
        "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3}")
    session.execute("CREATE TABLE k.t (id int PRIMARY KEY, v int)")
    insert = session.prepare("INSERT INTO k.t (id, v) VALUES (?, ?)")
    insert.consistency_level = Level.ALL
    write(session, insert, ((number, number) for number in range(ROWS)))
    return insert


def alone(cluster, number):
    """What one node has, asked of it alone."""
    for other in {1, 2, 3} - {number}:
        cluster.run("stop", other)
    with cluster.session(number, timeout=60) as session:
        rows = session.execute(SimpleStatement("SELECT id, v FROM k.t", consistency_level=Level.ONE))
        found = {row.id: row.v for row in rows}
    for other in {1, 2, 3} - {number}:
        cluster.run("start", other)
    return found


@pytest.mark.slow
def test_only_what_a_node_missed_is_streamed(cluster):
    with cluster.session(1, timeout=30) as session:
        insert = make(session)
        for number in (1, 2, 3):
            nodetool(cluster, "disablehandoff", number=number)
            # It would bring what was missed by itself, and some of it before the repair counts.
            nodetool(cluster, "repair", "--off", number=number)
        cluster.run("stop", 3)
        insert.consistency_level = Level.QUORUM
        write(session, insert, ((number, -number) for number in range(0, 20_000, 100)))
        delete = session.prepare("DELETE FROM k.t WHERE id = ?")
        delete.consistency_level = Level.QUORUM
        write(session, delete, ((number,) for number in range(50, 10_050, 100)))
        cluster.run("start", 3)
        nodetool(cluster, "repair", "--off", number=3)
        summary = repair(cluster, "k")
        assert summary["rows_streamed"] <= 3000 and summary["differences"] >= 300, summary
        again = repair(cluster, "k")
        assert again["rows_streamed"] == 0 and again["differences"] == 0, again
    expected = {number: number for number in range(ROWS)}
    expected.update({number: -number for number in range(0, 20_000, 100)})
    for number in range(50, 10_050, 100):
        del expected[number]
    assert alone(cluster, 3) == expected


def test_equal_replicas_stream_nothing_and_read_no_data(cluster):
    with cluster.session(1, timeout=30) as session:
        make(session)
    first = repair(cluster, "k", "t")
    assert first["rows_streamed"] == 0 and first["differences"] == 0
    second = repair(cluster, "k", "t")
    assert second["rows_streamed"] == 0 and second["bytes_read"] == 0, second
    fresh = repair(cluster, "--full", "k", "t")
    assert fresh["rows_streamed"] == 0 and fresh["rows_compared"] >= ROWS, fresh


def test_a_repair_says_what_it_cannot_do(cluster):
    with cluster.session(1, timeout=30) as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        session.execute("CREATE TABLE k.t (id int PRIMARY KEY, v int)")
    nodetool(cluster, "repair", "nothing", status=1)
    nodetool(cluster, "repair", "--status", "nothing", status=1)
    nodetool(cluster, "repair", "--status", "k", "nothing", status=1)
    assert repair(cluster, "--full", "--preview", "k")["kind"] == "validate"
    assert repair(cluster, "--status", "k")["running_repairs"] == []
    cluster.run("kill", 3)
    nodetool(cluster, "repair", "k", status=2)
    end = time.monotonic() + 20
    while "DN  127.0.0.3" not in nodetool(cluster, "status"):
        assert time.monotonic() < end
        time.sleep(0.1)
    nodetool(cluster, "repair", "--force", "k")


def test_a_cluster_repair_is_resumed_after_its_coordinator_was_killed(tmp_path):
    cluster = MartletCluster(tmp_path / "cluster").up(
        "--nodes", 3, "--set", "continuous_repair=false", "--set", "hinted_handoff_enabled=false")
    try:
        for name, factor in (("k", 2), ("single", 1)):
            cluster.cql(1, f"CREATE KEYSPACE {name} WITH replication = "
                           f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
            assert f"keyspace {name} has no replicated tables" in nodetool(cluster, "repair", name)
            cluster.cql(1, f"CREATE TABLE {name}.t (id text PRIMARY KEY)")
        assert "Nothing to repair.\nSkipped in single: each range has one replica" in nodetool(cluster, "repair", "single")
        cluster.run("stop", 3)
        cluster.cql(1, "".join(f"INSERT INTO k.t (id) VALUES ('key{number}');" for number in range(60)))
        nodetool(cluster, "repair", "--cluster", "k", status=2)
        cluster.run("kill", 1)
        cluster.run("start", 1)
        cluster.run("start", 3)
        end = time.monotonic() + 120
        while any(nodetool(cluster, "status", number=number).count("UN ") < 3 for number in (1, 2, 3)):
            assert time.monotonic() < end
            time.sleep(0.1)
        assert "is unfinished" in nodetool(cluster, "repair", "--status")
        check = ("repair", "--cluster", "--preview", "--fail-on-differences", "k")
        shown = nodetool(cluster, *check, status=3)
        missing = repair(cluster, "--cluster", "--preview", "k")["differences"]
        assert f"node 127.0.0.3: {missing} absent" in shown and 'sample keys: "key' in shown
        resumed = repair(cluster, "--resume")
        assert 0 < resumed["ranges_resumed"] < resumed["ranges"] and resumed["rows_streamed"] == missing, resumed
        nodetool(cluster, *check, number=2)
        nodetool(cluster, "repair", "--resume", status=1)
    finally:
        cluster.destroy()


@pytest.mark.parametrize("is_altered_while_down", [False, True])
def test_a_replica_that_lost_unlogged_counts_does_not_erase_them_on_others(cluster, is_altered_while_down):
    increment = SimpleStatement("UPDATE k.c SET n = n + 1 WHERE id = 1", consistency_level=Level.ALL)
    alter = "ALTER KEYSPACE k WITH durable_writes = true"
    for number in (1, 2, 3):
        # A repair would flush the counts.
        nodetool(cluster, "repair", "--off", number=number)
    with cluster.session(3, timeout=30) as session:
        session.execute(
            "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3} "
            "AND durable_writes = false"
        )
        session.execute("CREATE TABLE k.c (id int PRIMARY KEY, n counter)")
        for _ in range(20):
            session.execute(increment)
        if not is_altered_while_down:
            session.execute(alter)
    cluster.run("kill", 3)
    if is_altered_while_down:
        with cluster.session(1, timeout=30) as session:
            session.execute(alter)
    cluster.run("start", 3)

    with cluster.session(3, timeout=30) as session:
        session.execute(increment)
        assert session.execute(SimpleStatement("SELECT n FROM k.c", consistency_level=Level.ALL)).one().n == 21


def test_a_paused_repair_of_the_cluster_is_listed_as_a_job_until_it_resumes(cluster):
    with cluster.session(1, timeout=30) as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        session.execute("CREATE TABLE k.t (id int PRIMARY KEY)")
    nodetool(cluster, "setrepairhours", "22:00-06:00")
    assert nodetool(cluster, "getrepairhours", number=2).strip() == "22:00-06:00 UTC"
    nodetool(cluster, "pauserepair")
    assert "Repair is paused" in nodetool(cluster, "repair", "--status", "--cluster", number=3)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(repair, cluster, "--cluster", "k")
        try:
            deadline = time.monotonic() + 60
            while "resumerepair" not in nodetool(cluster, "jobs", number=2):
                assert not running.done()
                assert time.monotonic() < deadline
        finally:
            nodetool(cluster, "resumerepair", number=3)
        assert running.result()["state"] == "completed"
    assert "done" in nodetool(cluster, "jobs", "--all", number=2)


def test_a_repair_does_not_wait_for_a_change_of_replication_whose_source_is_damaged(tmp_path):
    cluster = MartletCluster(tmp_path / "cluster").up("--nodes", 2, "--set", "shards=1")
    replication = "KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': %d}"
    try:
        cluster.cql(1, f"CREATE {replication % 1};"
                       "CREATE TABLE k.t (id int PRIMARY KEY, v text) WITH compression = {'enabled': false}")
        with cluster.session(1) as session:
            write(session, session.prepare("INSERT INTO k.t (id, v) VALUES (?, ?)"), ((n, "x" * 400) for n in range(1000)))
        nodetool(cluster, "flush", "k")
        cluster.run("stop", 1)
        path = max((cluster.folder / "node1/data").glob("shards-*/0/*.sst"), key=lambda file: file.stat().st_size)
        contents = bytearray(path.read_bytes())
        contents[len(contents) // 2] ^= 1
        path.write_bytes(contents)
        cluster.run("start", 1)
        cluster.cql(1, f"ALTER {replication % 2}")
        done = subprocess.run([binary(), "nodetool", "-p", str(cluster.admin_port()), "repair", "k"],
                              capture_output=True, text=True, timeout=120)
        assert done.returncode == 2 and "127.0.0.1 has incomplete data" in done.stderr, done.stderr
        nodetool(cluster, "scrub", "k", "t")
        nodetool(cluster, "repair", "k")
    finally:
        cluster.destroy()
