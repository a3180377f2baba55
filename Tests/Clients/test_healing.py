"""Self-healing when SSTables return, and while the ring changes."""

import os
import re
import shutil
import signal
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from cassandra import ConsistencyLevel

from martlet_cluster import MartletCluster, nodetool


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[MartletCluster]:
    made = MartletCluster(tmp_path / "cluster")
    yield made
    made.destroy()


def start(cluster: MartletCluster, nodes: int, factor: int, *settings: str) -> None:
    common = ("shards=1", "commitlog_segment_size=1MiB", "continuous_repair=false", "hinted_handoff_enabled=false")
    cluster.up("--nodes", nodes, *[word for setting in common + settings for word in ("--set", setting)])
    cluster.cql(
        1,
        f"CREATE KEYSPACE k WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}};"
        "CREATE TABLE k.t (id text PRIMARY KEY) WITH gc_grace_seconds = 0 AND compression = {'enabled': false}"
        " AND compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': false}"
        " AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': 1}",
    )


def sstables(cluster: MartletCluster, number: int, key: str) -> set[Path]:
    """Flushes the table and returns the SSTables that have a key."""
    nodetool(cluster, "flush", "k", number=number)
    files = cluster.folder.glob(f"node{number}/data/shards-*/0/*.sst")
    return {file for file in files if key.encode() in file.read_bytes()}


def until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.3)


def wait_for(cluster: MartletCluster, number: int, words: str) -> None:
    until(lambda: words in nodetool(cluster, "verify", "--status", number=number))


def keys(cluster: MartletCluster) -> list[str]:
    return re.findall("survivor|deleted", cluster.cql(1, "CONSISTENCY ALL; SELECT id FROM k.t"))


@pytest.mark.parametrize("tries_to_heal", [False, True])
def test_a_failed_healing_leaves_no_deleted_rows(cluster: MartletCluster, tmp_path: Path, tries_to_heal: bool) -> None:
    start(cluster, 2, 2)
    cluster.cql(1, "CONSISTENCY ALL; INSERT INTO k.t (id) VALUES ('deleted'); INSERT INTO k.t (id) VALUES ('survivor')")
    rows = sstables(cluster, 2, "deleted")
    cluster.cql(1, "CONSISTENCY ALL; DELETE FROM k.t WHERE id = 'deleted'")
    (tombstone,) = sstables(cluster, 2, "deleted") - rows

    def purge() -> bool:
        nodetool(cluster, "repair", "k")
        nodetool(cluster, "compact", "k")
        return not sstables(cluster, 1, "deleted")

    until(purge)
    (compacted,) = sstables(cluster, 1, "survivor")
    cluster.run("stop", 1, 2)
    tombstone.unlink()
    compacted.rename(tmp_path / "away")
    if tries_to_heal:
        cluster.run("start", 1, 2)
        wait_for(cluster, 1, "all replicas have lost data")
        cluster.run("stop", 1, 2)
    (tmp_path / "away").rename(compacted)
    cluster.run("start", 1, 2)
    for number in (1, 2):
        wait_for(cluster, number, "Corrupt SSTables: 0")
    assert keys(cluster) == ["survivor"]


@pytest.mark.parametrize("restarts", [True, False])
def test_healing_keeps_an_sstable_that_was_put_back(cluster: MartletCluster, tmp_path: Path, restarts: bool) -> None:
    start(cluster, 2, 2)
    cluster.run("stop", 2)
    cluster.cql(1, "CONSISTENCY ONE; INSERT INTO k.t (id) VALUES ('survivor')")
    (path,) = sstables(cluster, 1, "survivor")
    cluster.run("stop", 1)
    path.rename(tmp_path / "away")
    cluster.run("start", 1)
    wait_for(cluster, 1, "replicas are down")
    (tmp_path / "away").rename(path)
    if restarts:
        cluster.run("stop", 1)
        cluster.run("start", 1)
    cluster.run("start", 2)
    wait_for(cluster, 1, "Corrupt SSTables: 0")
    assert keys(cluster) == ["survivor"]


@pytest.mark.parametrize("removes", [False, True])
def test_a_lost_commit_log_hides_no_rows(
    cluster: MartletCluster, monkeypatch: pytest.MonkeyPatch, removes: bool
) -> None:
    start(cluster, 3, 2, "stream_throughput_outbound=1KiB/s")
    # Streaming this table keeps the removal from ending, and from flushing the other one.
    cluster.cql(1, "CREATE TABLE k.ballast (id int PRIMARY KEY, v blob)")
    with cluster.session(1, consistency_level=ConsistencyLevel.ALL) as session:
        for number in range(100 if removes else 0):
            session.execute("INSERT INTO k.ballast (id, v) VALUES (%s, %s)", (number, os.urandom(20_000)))
        metadata = session.cluster.metadata
        shared = [
            key
            for key in map(str, range(60))
            if all(host.address != "127.0.0.3" for host in metadata.get_replicas("k", key.encode()))
        ]
        if removes:
            cluster.run("stop", 3)
            until(lambda: "DN " in nodetool(cluster, "status"))
            nodetool(cluster, "removenode", "--background", "127.0.0.3")
            until(lambda: "127.0.0.3" in nodetool(cluster, "ringchanges", number=2))
        for key in shared:
            session.execute("INSERT INTO k.t (id) VALUES (%s)", (key,))
    cluster.run("kill", 2)
    for segment in cluster.folder.glob("node2/**/commitlog-*.log"):
        segment.unlink()
    monkeypatch.setenv("MARTLET_COMMIT_FAILURE_POLICY", "ignore")
    cluster.run("start", 2)
    until(lambda: nodetool(cluster, "status", number=2).count("UN ") >= (2 if removes else 3))
    with cluster.session(2) as session:
        assert shared
        assert [key for key in shared if not session.execute("SELECT id FROM k.t WHERE id = %s", (key,)).all()] == []
    if removes:
        wait_for(cluster, 2, "nodetool scrub")
        nodetool(cluster, "setstreamthroughput", 0)
        nodetool(cluster, "scrub", "k", "t", number=2)
        assert "k.t" not in nodetool(cluster, "verify", "--status", number=2)


def test_healing_keeps_an_unreadable_sstable_in_a_snapshot(cluster: MartletCluster) -> None:
    start(cluster, 2, 2)
    cluster.cql(1, "CONSISTENCY ALL; INSERT INTO k.t (id) VALUES ('survivor')")
    (path,) = sstables(cluster, 1, "survivor")
    cluster.run("stop", 1)
    path.write_bytes(b"unreadable")
    cluster.run("start", 1)
    until(lambda: not path.exists())
    kept = cluster.folder.glob("node1/data/snapshots/corrupt-*/*/*.sst")
    assert [file.read_bytes() for file in kept] == [b"unreadable"]
    assert "corrupt-" in nodetool(cluster, "listsnapshots")


@pytest.mark.slow
def test_healing_keeps_an_sstable_that_returns_during_the_stream(cluster: MartletCluster, tmp_path: Path) -> None:
    start(cluster, 2, 2, "stream_throughput_outbound=1KiB/s")
    with cluster.session(1, consistency_level=ConsistencyLevel.ALL) as session:
        for _ in range(100):
            session.execute("INSERT INTO k.t (id) VALUES (%s)", (os.urandom(10_000).hex(),))
    cluster.run("stop", 2)
    cluster.cql(1, "CONSISTENCY ONE; INSERT INTO k.t (id) VALUES ('survivor')")
    (path,) = sstables(cluster, 1, "survivor")
    cluster.run("stop", 1)
    path.rename(tmp_path / "away")
    cluster.run("start", 1, 2)
    until(lambda: "Self-healing" in nodetool(cluster, "netstats"))
    (tmp_path / "away").rename(path)
    nodetool(cluster, "setstreamthroughput", 0, number=2)
    wait_for(cluster, 1, "Corrupt SSTables: 0")
    assert "survivor" in cluster.cql(1, "CONSISTENCY ALL; SELECT id FROM k.t WHERE id = 'survivor'")


@pytest.mark.parametrize(("layout", "is_last_forced"), [("b:1,a:1,c:1", False), ("b:1,a:2", True)])
@pytest.mark.slow
def test_a_range_stays_unstreamed_if_a_down_node_regains_and_loses_it(
    cluster: MartletCluster, layout: str, is_last_forced: bool
) -> None:
    cluster.up("--dc", layout, "--set", "shards=1")
    idle = nodetool(cluster, "ringchanges")
    cluster.cql(
        1,
        "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'a': 1};"
        "CREATE TABLE k.t (id text PRIMARY KEY); INSERT INTO k.t (id) VALUES ('survivor')",
    )
    cluster.run("stop", 2)
    until(lambda: "DN " in nodetool(cluster, "status"))
    for factor, is_forced in ((0, True), (1, True), (0, is_last_forced)):
        replication = {"class": "NetworkTopologyStrategy", "a": factor, "b": 1}
        cluster.cql(1, f"ALTER KEYSPACE k WITH replication = {replication}")
        if is_forced:
            nodetool(cluster, "forceringchange", "k")
        until(lambda: nodetool(cluster, "ringchanges") == idle)
    cluster.run("start", 2)
    until(lambda: "DN " not in nodetool(cluster, "status"))
    nodetool(cluster, "rebuild", "-ks", "k")
    assert keys(cluster) == ["survivor"]


@pytest.mark.slow
def test_a_forced_removal_streams_from_live_replicas_after_its_coordinator_restarts(cluster: MartletCluster) -> None:
    start(cluster, 3, 2, "stream_throughput_outbound=1KiB/s")
    written = sorted(os.urandom(10_000).hex() for _ in range(200))
    with cluster.session(1, consistency_level=ConsistencyLevel.ALL) as session:
        for key in written:
            session.execute("INSERT INTO k.t (id) VALUES (%s)", (key,))
    cluster.run("stop", 3)
    until(lambda: "DN " in nodetool(cluster, "status"))
    nodetool(cluster, "removenode", "--force", "--background", "127.0.0.3")
    until(lambda: "Receiving" in nodetool(cluster, "netstats"))
    cluster.run("stop", 1)
    nodetool(cluster, "setstreamthroughput", 0, number=2)
    log = cluster.folder / "node1" / "martlet.log"
    waits = log.read_text().count("A topology change is waiting")
    cluster.signal(2, signal.SIGSTOP)
    with ThreadPoolExecutor(1) as pool:
        starting = pool.submit(cluster.run, "start", 1)
        try:
            until(lambda: log.read_text().count("A topology change is waiting") > waits)
        finally:
            cluster.signal(2, signal.SIGCONT)
        starting.result()
    nodetool(cluster, "setstreamthroughput", 0)
    until(lambda: "No ring changes" in nodetool(cluster, "ringchanges"))
    for number, other in ((1, 2), (2, 1)):
        cluster.run("stop", other)
        with cluster.session(number) as session:
            assert len(set(written) - {row.id for row in session.execute("SELECT id FROM k.t")}) == 0
        cluster.run("start", other)


def test_the_replacement_of_a_sole_replica_applies_no_truncated_paxos_decision(cluster: MartletCluster) -> None:
    start(cluster, 1, 1)
    cluster.cql(1, "ALTER TABLE k.t WITH gc_grace_seconds = 864000")
    cluster.cql(1, "".join(f"INSERT INTO k.t (id) VALUES ('{key}') IF NOT EXISTS;" for key in range(40)))
    cluster.run("add")
    cluster.run("add")
    cluster.cql(1, "TRUNCATE k.t")
    cluster.run("stop", 3)
    shutil.rmtree(cluster.folder / "node3" / "data")
    cluster.run("start", 3, "--replace")
    with cluster.session(3, consistency_level=ConsistencyLevel.SERIAL) as session:
        assert [key for key in range(40) if session.execute(f"SELECT id FROM k.t WHERE id = '{key}'").all()] == []
