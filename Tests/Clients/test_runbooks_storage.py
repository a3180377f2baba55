"""The commands of docs/operating/faults.md, on real processes."""

import shutil
import time

import pytest

from martlet_cluster import MartletCluster, nodetool

ROWS = 20


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    shared = MartletCluster(tmp_path_factory.mktemp("runbooks") / "cluster").up(
        "--nodes", 2, "--set", "shards=1", "--set", "commitlog_segment_size=1MiB"
    )
    yield shared
    shared.destroy()


def fill(cluster, keyspace, factor):
    inserts = "".join(f"INSERT INTO {keyspace}.t (id) VALUES ({number});" for number in range(ROWS))
    cluster.cql(
        1,
        f"CREATE KEYSPACE {keyspace} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}};"
        f"CREATE TABLE {keyspace}.t (id int PRIMARY KEY); CONSISTENCY ALL; {inserts}",
    )


def count(cluster, keyspace, number=1):
    with cluster.session(number) as session:
        return len(session.execute(f"SELECT id FROM {keyspace}.t").all())


def data(cluster, number):
    return cluster.folder / f"node{number}/data"


def flush(cluster, keyspace, number):
    """Flushes a keyspace and returns its new SSTables."""
    before = set(data(cluster, number).glob("shards-*/*/*.sst"))
    nodetool(cluster, "flush", keyspace, number=number)
    return set(data(cluster, number).glob("shards-*/*/*.sst")) - before


def wait_for(cluster, words, *command, number=1):
    end = time.monotonic() + 60
    while words not in (said := nodetool(cluster, *command, number=number)):
        assert time.monotonic() < end, said
        time.sleep(0.2)


def test_a_lost_commit_log_heals_after_a_start_that_ignores_it(cluster, monkeypatch):
    fill(cluster, "log", 2)
    cluster.run("kill", 2)
    for segment in data(cluster, 2).rglob("commitlog-*.log"):
        segment.unlink()
    with pytest.raises(RuntimeError, match="commit_failure_policy"):
        cluster.run("start", 2)
    monkeypatch.setenv("MARTLET_COMMIT_FAILURE_POLICY", "ignore")
    cluster.run("start", 2)
    wait_for(cluster, "Corrupt SSTables: 0", "verify", "--status", number=2)
    assert count(cluster, "log", number=2) == ROWS
    nodetool(cluster, "repair", "log", number=2)


def test_a_missing_shard_folder_heals(cluster):
    fill(cluster, "folder", 2)
    cluster.run("stop", 2)
    shutil.rmtree(data(cluster, 2) / "shards-1/0")
    cluster.run("start", 2)
    wait_for(cluster, "Corrupt SSTables: 0", "verify", "--status", number=2)
    assert count(cluster, "folder", number=2) == ROWS


def test_a_loss_on_all_replicas_waits_until_it_is_accepted_and_a_backup_restores_it(cluster):
    fill(cluster, "both", 2)
    lost = flush(cluster, "both", 1) | flush(cluster, "both", 2)
    nodetool(cluster, "snapshot", "-t", "good", "both")
    cluster.run("stop", 1, 2)
    for sstable in lost:
        sstable.unlink()
    cluster.run("start", 1, 2)
    wait_for(cluster, "--accept-loss", "verify", "--status")
    assert "has incomplete data of both.t" in nodetool(cluster, "status")
    nodetool(cluster, "snapshot", "-t", "bad", "both", status=2)
    nodetool(cluster, "scrub", "both", "t", status=2)
    assert "the loss was accepted" in nodetool(cluster, "scrub", "--accept-loss", "both", "t")
    wait_for(cluster, "Corrupt SSTables: 0", "verify", "--status", number=2)
    assert count(cluster, "both") == 0
    nodetool(cluster, "import", "both", "t", *data(cluster, 1).glob("snapshots/good/both.t-*"))
    assert count(cluster, "both") == ROWS


def test_cleanup_keeps_no_snapshot_of_what_was_handed_over(cluster):
    fill(cluster, "fewer", 2)
    cluster.cql(1, "ALTER KEYSPACE fewer WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    nodetool(cluster, "cleanup", "fewer")
    assert "cleanup-" not in nodetool(cluster, "listsnapshots")
    assert count(cluster, "fewer") == ROWS


def test_a_table_dropped_while_a_node_was_down_becomes_a_snapshot(cluster):
    fill(cluster, "gone", 2)
    sstables = flush(cluster, "gone", 2)
    cluster.run("stop", 2)
    cluster.cql(1, "DROP TABLE gone.t")
    cluster.run("start", 2)
    wait_for(cluster, "dropped-", "listsnapshots", number=2)
    assert sstables and not any(sstable.exists() for sstable in sstables)
