"""Operations that wait for a change of replication, and repair validation after a purge, with real processes."""

import json
import random
import time

import pytest
from cassandra import ConsistencyLevel as Level
from cassandra.concurrent import execute_concurrent_with_args
from cassandra.query import SimpleStatement

from martlet_cluster import MartletCluster, nodetool

THROTTLE = "stream_throughput_outbound=1KiB/s"
# At that throttle, a node needs about half an hour to stream its share: longer than a test may run.
ROWS = {number: random.Random(number).randbytes(4000) for number in range(1000)}


@pytest.fixture
def cluster(tmp_path):
    """Two nodes that exchange no rows through hints or continuous repair, and whose streams are throttled."""
    made = MartletCluster(tmp_path / "cluster")
    settings = ("shards=1", "continuous_repair=false", "hinted_handoff_enabled=false", THROTTLE)
    try:
        yield made.up("--nodes", 2, *[word for setting in settings for word in ("--set", setting)])
    finally:
        made.destroy()


def report(cluster, *arguments, number=1):
    return json.loads(nodetool(cluster, *arguments, "--format", "json", number=number))


def until(read, condition):
    """Calls `read` until its result meets the condition, and returns that result."""
    end = time.monotonic() + 90
    while not condition(found := read()):
        assert time.monotonic() < end, found
        time.sleep(0.1)
    return found


def replication(factor):
    return f"replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': {factor}}}"


def ring_changes(cluster, number=1):
    return [change["kind"] for change in report(cluster, "ringchanges", number=number)["changes"]]


def begin_throttled_change(cluster):
    """Raises the replication factor of a keyspace from 1 to 2. The change lasts until `finish_change`."""
    with cluster.session(1, timeout=60) as session:
        session.execute(f"CREATE KEYSPACE k WITH {replication(1)}")
        session.execute("CREATE TABLE k.t (id int PRIMARY KEY, v blob)")
        insert = session.prepare("INSERT INTO k.t (id, v) VALUES (?, ?)")
        execute_concurrent_with_args(session, insert, ROWS.items(), concurrency=20)
        session.execute(f"ALTER KEYSPACE k WITH {replication(2)}")
    until(lambda: nodetool(cluster, "netstats"), lambda text: "Receiving" in text)


def finish_change(cluster):
    for number in (1, 2):
        nodetool(cluster, "setstreamthroughput", 0, number=number)
    for number in (1, 2):
        until(lambda number=number: ring_changes(cluster, number), lambda kinds: not kinds)


def operation(cluster, identity):
    return next(each for each in report(cluster, "operations")["operations"] if each["id"] == identity)


@pytest.mark.slow
def test_abortremovenode_takes_back_a_node_whose_removal_never_began(cluster):
    def voters():
        return report(cluster, "describecluster")["voters"]

    # The change of replication does not need a node of another datacenter, so the removal has to wait its turn.
    cluster.run("add", "--dc", "west")
    dead = next(node["host_id"] for node in report(cluster, "status")["nodes"] if node["address"] == "127.0.0.3")
    until(voters, lambda found: dead in found)
    begin_throttled_change(cluster)
    cluster.run("kill", 3)
    until(lambda: nodetool(cluster, "status", number=2), lambda text: "DN  127.0.0.3" in text)
    nodetool(cluster, "removenode", "--background", dead, number=2)
    # A node that is given up is no metadata voter.
    until(voters, lambda found: dead not in found)
    # Only the node that ran the command knows of the waiting removal.
    cluster.run("kill", 2)
    cluster.run("start", 2)
    finish_change(cluster)
    until(lambda: nodetool(cluster, "status"), lambda text: "UN  127.0.0.2" in text)
    assert dead not in voters()
    assert f"127.0.0.3 ({dead}) is given up" in nodetool(cluster, "ringchanges")

    nodetool(cluster, "abortremovenode", dead)

    until(voters, lambda found: dead in found)
    assert "DN  127.0.0.3" in nodetool(cluster, "status")
    assert report(cluster, "ringchanges")["given_up"] == []
    # Nothing is left to abort.
    nodetool(cluster, "abortremovenode", dead, status=1)


@pytest.mark.slow
def test_a_cleanup_and_a_rebuild_can_be_stopped_while_they_wait_for_a_change_of_replication(cluster):
    begin_throttled_change(cluster)

    for command in ("cleanup", "rebuild"):
        identity = report(cluster, command, "--background")["id"]

        def read(identity=identity):
            return operation(cluster, identity)

        waiting = until(read, lambda found: "Waiting for the change of replication of k" in (found["activity"] or ""))
        assert waiting["state"] == "running", waiting
        nodetool(cluster, "operations", identity, "--stop")
        ended = until(read, lambda found: found["state"] != "running")
        assert ended["state"] == "stopped", ended
        assert ring_changes(cluster) == ["replication"]

    finish_change(cluster)
    # Each node is read while the other is down, so that it answers from its own rows.
    for number, other in ((1, 2), (2, 1)):
        cluster.run("stop", other)
        with cluster.session(number) as session:
            rows = session.execute(SimpleStatement("SELECT id, v FROM k.t", consistency_level=Level.ONE))
            assert {row.id: row.v for row in rows} == ROWS, f"node {number}"
        cluster.run("start", other)


def test_validation_reports_no_difference_after_one_replica_has_purged_tombstones(cluster):
    def has_tombstone(number):
        """The row was never written, so only its tombstone can bring the key into an SSTable."""
        files = cluster.folder.glob(f"node{number}/data/shards-*/0/*.sst")
        return any(b"deleted-key" in read_if_present(file) for file in files)

    def purge_on_first_node():
        nodetool(cluster, "repair", "--full", "k")
        nodetool(cluster, "compact", "k", "t")
        return not has_tombstone(1)

    cluster.cql(
        1,
        f"CREATE KEYSPACE k WITH {replication(2)};"
        "CREATE TABLE k.t (id text PRIMARY KEY) WITH gc_grace_seconds = 0 AND compression = {'enabled': false}"
        " AND compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': false}"
        " AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': 1};"
        "CONSISTENCY ALL; INSERT INTO k.t (id) VALUES ('survivor'); DELETE FROM k.t WHERE id = 'deleted-key'",
    )
    for number in (1, 2):
        nodetool(cluster, "flush", "k", number=number)
        assert has_tombstone(number)
    # Only a repair that starts after the propagation delay allows the purge.
    until(purge_on_first_node, bool)

    for number in (1, 2):
        summary = report(cluster, "repair", "--validate", "--fail-on-differences", "k", number=number)
        assert (summary["differences"], summary["wrong_hashes"], summary["rows_compared"]) == (0, 0, 1), summary

    assert has_tombstone(2) and not has_tombstone(1)


def read_if_present(file):
    """Returns the bytes of an SSTable, or none if compaction has deleted it since it was listed."""
    try:
        return file.read_bytes()
    except FileNotFoundError:
        return b""
