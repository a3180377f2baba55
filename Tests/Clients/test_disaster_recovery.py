"""docs/operating/disaster-recovery.md word for word, and what restores do to grants and masks."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

import pytest
from cassandra import ConsistencyLevel, InvalidRequest
from cassandra.auth import PlainTextAuthProvider

import s3_server
from martlet_cluster import MartletCluster, nodetool

RUNBOOK = pathlib.Path(__file__).parents[2] / "docs/operating/disaster-recovery.md"
SECURED = {
    "authenticator": "PasswordAuthenticator",
    "authorizer": "CassandraAuthorizer",
    "network_authorizer": "CassandraNetworkAuthorizer",
}


def login(cluster, role, password):
    provider = PlainTextAuthProvider(role, password)
    return cluster.session(1, timeout=180, login=provider, consistency_level=ConsistencyLevel.QUORUM)


@contextlib.contextmanager
def started(folder, datacenter, password, settings):
    cluster = MartletCluster(folder)
    settings = {**SECURED, **settings, "initial_password": password}
    try:
        cluster.up("--dc", datacenter, *(f"--set={key}={value}" for key, value in settings.items()))
        with login(cluster, "cassandra", password) as session:
            yield cluster, session
    finally:
        cluster.destroy()


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.2)


def create_shop(session, factor):
    session.execute(f"CREATE KEYSPACE shop WITH replication = {{'class': 'NetworkTopologyStrategy', 'east': {factor}}}")
    session.execute("CREATE TABLE shop.orders (k int PRIMARY KEY, v text)")
    session.execute("INSERT INTO shop.orders (k, v) VALUES (0, 'secret')")
    session.execute("CREATE ROLE app WITH LOGIN = true AND PASSWORD = 'app' AND ACCESS TO DATACENTERS {'east'}")
    session.execute("GRANT SELECT ON shop.orders TO app")


def test_the_runbook_leads_from_an_empty_cluster_to_a_serving_one(tmp_path):
    schedule, listing, plan, restore, jobs, verify = re.findall(r"```sql\n(.*?)```", RUNBOOK.read_text(), re.DOTALL)

    def has_succeeded(session, kind):
        return any((job.kind, job.state) == (kind, "succeeded") for job in session.execute(jobs))

    with s3_server.running("bucket") as settings:
        with started(tmp_path / "lost", "east:3", "former", settings) as (cluster, session):
            create_shop(session, 3)
            session.execute(schedule)
            until(lambda: has_succeeded(session, "verify"))
            for key in range(1, 200):
                session.execute(f"INSERT INTO shop.orders (k) VALUES ({key})")
            written = session.execute("SELECT toTimestamp(now()) FROM system.local").one()[0]
            until(lambda: any(row.kind == "restorable" and row.ended > written for row in session.execute(listing)))
            for number in (1, 2, 3):
                cluster.signal(number, signal.SIGKILL)

        with started(tmp_path / "new", "west:2", "temporary", settings) as (cluster, session):
            reached = [row.ended for row in session.execute(listing) if row.kind == "restorable"][-1]
            subjects = {row.subject for row in session.execute(plan)}
            assert subjects >= {"time", "space", "schema", "role", "grant", "schedule", "result"}
            with pytest.raises(InvalidRequest):
                session.execute("SELECT * FROM shop.orders")
            message = session.execute(restore).one().message
            assert message.startswith("Restored the cluster.") and f"{reached:%H:%M:%S}" in message
            with login(cluster, "app", "app") as application:
                assert {row.k for row in application.execute("SELECT k FROM shop.orders")} == set(range(200))
            until(lambda: has_succeeded(session, "backup"))
            former, new = [row.id for row in session.execute(listing) if row.kind == "backup"]
            assert session.execute(verify).one().backup == new

            with login(cluster, "cassandra", "former") as owner:
                assert owner.execute(restore).one().backup == former
                for is_same_role in (True, False):
                    owner.execute("DROP TABLE shop.orders")
                    owner.execute(f"RESTORE TABLE shop.orders FROM 's3://bucket/prefix' WITH backup = '{former}'")
                    assert bool(list(owner.execute("LIST ALL PERMISSIONS OF app"))) == is_same_role
                    owner.execute("DROP ROLE app")
                    owner.execute("CREATE ROLE app")
                owner.execute(f"DROP BACKUP '{former}' IN 's3://bucket/prefix'")
                assert owner.execute("SHOW BACKUP SCHEDULES").one().time_of_day == "02:30"


def test_a_restore_brings_back_grants_and_keeps_masks(tmp_path):
    url = f"file://{tmp_path}"
    with started(tmp_path / "cluster", "east:1", "first", {"backup_destinations": url}) as (cluster, session):
        create_shop(session, 1)
        session.execute(f"BACKUP KEYSPACE shop TO '{url}/backups'")
        session.execute("DROP TABLE shop.orders")
        restore = f"RESTORE TABLE shop.orders FROM '{url}/backups' WITH overwrite = true"
        session.execute(restore)
        with login(cluster, "app", "app") as application:
            assert application.execute("SELECT v FROM shop.orders").one().v == "secret"
            session.execute("ALTER TABLE shop.orders ALTER v MASKED WITH DEFAULT")
            for permission in ("RESTORE", "CREATE", "DROP"):
                session.execute(f"GRANT {permission} ON KEYSPACE shop TO app")
            with pytest.raises(InvalidRequest, match="mask of shop.orders.v"):
                application.execute(restore)
            assert application.execute("SELECT v FROM shop.orders").one().v == "****"
            application.execute("DROP TABLE shop.orders")
            with pytest.raises(InvalidRequest, match="mask of shop.orders.v"):
                application.execute(restore)
        assert "masks of shop.orders.v" in session.execute(restore).one().message


def test_the_advice_of_a_restore_leads_to_the_later_writes_of_a_keyspace(tmp_path):
    url, settings = f"'file://{tmp_path}/backups'", {"backup_destinations": f"file://{tmp_path}"}
    with started(tmp_path / "lost", "east:1", "first", settings) as (_, session):
        create_shop(session, 1)
        session.execute(f"BACKUP KEYSPACE shop TO {url}")
        session.execute(f"BACKUP CLUSTER TO {url}")
        restore = f"RESTORE CLUSTER FROM {url} AS OF 'latest' WITH overwrite = true"
        assert "restore it" not in str(list(session.execute(restore + " AND dry_run = true")))
        session.execute("INSERT INTO shop.orders (k) VALUES (1)")
        session.execute(f"BACKUP KEYSPACE shop TO {url}")
    with started(tmp_path / "new", "east:1", "first", settings) as (_, session):
        (advice,) = re.findall(r"restore it (.*?true)", session.execute(restore).one().message)
        session.execute(f"RESTORE KEYSPACE shop FROM {url} {advice}")
        assert {row.k for row in session.execute("SELECT k FROM shop.orders")} == {0, 1}


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a small disk needs root")
def test_view_builds_leave_disk_space_for_their_memtables_and_for_clients(tmp_path):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=600m", "disk", tmp_path], check=True)
    try:
        # The log grows by whole segments. On a real disk one is far smaller than the headroom, which is 4 MiB here.
        settings = {"shards": 1, "commitlog_segment_size": "1MiB"}
        with started(tmp_path / "cluster", "east:1", "first", settings) as (cluster, session):
            create_shop(session, 1)
            session.execute("CREATE TABLE shop.scans (k int PRIMARY KEY, a int, v blob)")
            insert = session.prepare("INSERT INTO shop.scans (k, a, v) VALUES (?, ?, ?)")
            for key in range(1500):
                session.execute(insert, (key, key, os.urandom(50_000)))
            nodetool(cluster, "flush")
            (tmp_path / "ballast").write_bytes(b"1" * (shutil.disk_usage(tmp_path).free - (70 << 20)))
            session.execute(
                "CREATE MATERIALIZED VIEW shop.by_a AS SELECT * FROM shop.scans "
                "WHERE a IS NOT NULL AND k IS NOT NULL PRIMARY KEY (a, k)"
            )
            until(lambda: any("or drop the view" in log.read_text() for log in cluster.folder.glob("node1/*.log")))
            nodetool(cluster, "flush")
            session.execute(insert, (0, 0, b""))
            assert not any("no space left" in log.read_text() for log in cluster.folder.glob("node1/*.log"))
            (tmp_path / "ballast").unlink()
            until(lambda: session.execute("SELECT count(*) FROM shop.by_a").one()[0] == 1500)
    finally:
        subprocess.run(["umount", "--lazy", tmp_path], check=True)
