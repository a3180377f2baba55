"""Backups of clusters whose nodes fail or change, and restores into clusters of other sizes."""

import concurrent.futures
import contextlib
import datetime
import os
import threading
import time

import pytest
from cassandra import ConsistencyLevel, InvalidRequest, WriteTimeout

import s3_server
from martlet_cluster import MartletCluster, nodetool

TTL = 1_000_000
PROFILE = {"timeout": 180, "consistency_level": ConsistencyLevel.QUORUM}


@contextlib.contextmanager
def started(folder, count, settings):
    cluster = MartletCluster(folder)
    try:
        yield cluster.up("--nodes", count, *(f"--set={key}={value}" for key, value in settings.items()))
    finally:
        cluster.destroy()


def rows(session, table):
    """By key: the value and write time, and the earliest and latest second at which the TTL can end."""
    before = int(time.time())
    found = session.execute(f"SELECT k, v, writetime(v), ttl(v) FROM {table}").all()
    after = int(time.time())
    return {key: ((value, written), before + ttl, after + ttl) for key, value, written, ttl in found}


def assert_same_rows(restored, original):
    for key, (cell, earliest, latest) in restored.items():
        assert cell == original[key][0]
        assert earliest <= original[key][2] and original[key][1] <= latest


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """The S3 settings, the rows, how many of them preceded the backup, and a time before they were dropped."""
    running = s3_server.running_minio if "MARTLET_MINIO" in os.environ else s3_server.running
    with running("backups") as settings:
        with (
            started(tmp_path_factory.mktemp("source"), 3, settings) as cluster,
            cluster.session(1, **PROFILE) as session,
        ):
            session.execute(
                "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
            )
            session.execute("CREATE TABLE shop.orders (k int PRIMARY KEY, v text)")
            session.execute(
                "CREATE BACKUP SCHEDULE s FOR KEYSPACE shop TO 's3://backups/archive' "
                "WITH every = '24h' AND continuous = true AND archive_interval = '1s'"
            )
            deadline = time.monotonic() + 120
            while not session.execute("SHOW BACKUP SCHEDULES").one().last_success:
                assert time.monotonic() < deadline
                time.sleep(0.2)
            keys, done = [], threading.Event()

            def write(until):
                while not until():
                    key = len(keys)
                    with contextlib.suppress(WriteTimeout):
                        session.execute(
                            f"INSERT INTO shop.orders (k, v) VALUES ({key}, 'v{key}') USING TTL {TTL + key}"
                        )
                        keys.append(key)

            write(lambda: len(keys) == 300)
            with concurrent.futures.ThreadPoolExecutor() as pool:
                load = pool.submit(write, lambda: done.wait(0.005))
                try:
                    cluster.run("kill", 3)
                    acknowledged = len(keys)
                    session.execute("BACKUP KEYSPACE shop TO 's3://backups/full'")
                finally:
                    done.set()
                load.result()
            original = rows(session, "shop.orders")
            moment = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
            session.execute("DROP TABLE shop.orders")
            cluster.run("down")
        yield settings, original, acknowledged, moment


@pytest.mark.parametrize("count", [2, 5])
def test_a_backup_and_a_point_in_time_restore_into_another_cluster(source, count, tmp_path):
    settings, original, acknowledged, moment = source
    with started(tmp_path, count, settings) as cluster, cluster.session(1, **PROFILE) as session:
        session.execute("RESTORE KEYSPACE shop FROM 's3://backups/full'")
        restored = rows(session, "shop.orders")
        assert restored.keys() >= set(range(acknowledged))
        assert_same_rows(restored, original)

        session.execute(f"RESTORE TABLE shop.orders FROM 's3://backups/archive' AS shop.orders_before AS OF '{moment}'")
        restored = rows(session, "shop.orders_before")
        assert restored.keys() == original.keys()
        assert_same_rows(restored, original)


@pytest.fixture
def single(tmp_path):
    """One node with a row in tests.t, and a session."""
    settings = {"backup_destinations": f"file://{tmp_path}", "auto_bootstrap": "false"}
    with started(tmp_path / "cluster", 1, settings) as cluster, cluster.session(1, **PROFILE) as session:
        session.execute("CREATE KEYSPACE tests WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        session.execute("CREATE TABLE tests.t (k int PRIMARY KEY)")
        session.execute("INSERT INTO tests.t (k) VALUES (1)")
        yield cluster, session


def test_files_with_equal_statistics_are_different_objects(single, tmp_path):
    cluster, session = single
    nodetool(cluster, "disableautocompaction")
    nodetool(cluster, "snapshot", "-t", "s", "tests")
    nodetool(cluster, "import", "tests", "t", *cluster.folder.glob("node1/data/snapshots/s/*"))
    session.execute(f"BACKUP KEYSPACE tests TO 'file://{tmp_path}/backup'")
    assert len(list(tmp_path.glob("backup/**/*.sst"))) == 2


def test_a_backup_fails_while_ranges_are_unstreamed(single, tmp_path):
    cluster, session = single
    cluster.run("add")
    backup = f"BACKUP CLUSTER TO 'file://{tmp_path}/backup'"
    with pytest.raises(InvalidRequest, match=r"nodetool rebuild.*nodetool cleanup --force tests"):
        session.execute(backup)
    nodetool(cluster, "cleanup", "--force", "tests")
    session.execute(backup)
