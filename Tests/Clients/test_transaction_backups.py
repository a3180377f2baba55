"""Backups and points in time of a bank under load have each transaction and logged batch wholly or not at all."""

import concurrent.futures
import contextlib
import datetime
import itertools
import random
import signal
import threading
import time

import pytest
from cassandra import ConsistencyLevel, DriverException
from cassandra.cluster import NoHostAvailable

from martlet_cluster import MartletCluster

ACCOUNTS = tuple(range(20))
TABLES = "checking", "savings"
TRANSFER = """BEGIN TRANSACTION
    UPDATE bank.checking SET balance -= ? WHERE id = ?; UPDATE bank.savings SET balance += ? WHERE id = ?;
COMMIT TRANSACTION"""
LOAN = """BEGIN BATCH
    UPDATE bank.checking SET balance = -5 WHERE id = :id; UPDATE bank.savings SET balance = 5 WHERE id = :id;
APPLY BATCH"""


@pytest.fixture
def cluster(tmp_path):
    (tmp_path / "backups").mkdir()
    made = MartletCluster(tmp_path / "cluster")
    yield made.up("--nodes", 4, "--set", f"backup_destinations=file://{tmp_path}/backups")
    made.destroy()


@contextlib.contextmanager
def load(session):
    stopped, transfer, loan = threading.Event(), session.prepare(TRANSFER), session.prepare(LOAN)

    def work(client):
        generator = random.Random(client)
        while not stopped.is_set():
            amount = generator.randint(1, 999)
            with contextlib.suppress(DriverException, NoHostAvailable):
                session.execute(transfer, [amount, generator.choice(ACCOUNTS), amount, generator.choice(ACCOUNTS)])
                if amount < 200:
                    session.execute(loan, {"id": generator.randrange(100, 1 << 30)})

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        futures = [pool.submit(work, client) for client in range(6)]
        try:
            yield
        finally:
            stopped.set()
    for future in futures:
        future.result()


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_every_restore_has_the_exact_total_although_a_node_is_killed(cluster, tmp_path):
    url, backups, times = f"'file://{tmp_path}/backups'", [], []
    with (
        cluster.session(1, timeout=120, consistency_level=ConsistencyLevel.QUORUM) as admin,
        cluster.session(consistency_level=ConsistencyLevel.QUORUM) as clients,
    ):
        admin.execute("CREATE KEYSPACE bank WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        for table in TABLES:
            admin.execute(f"CREATE TABLE bank.{table} (id int PRIMARY KEY, balance bigint)")
            admin.execute(f"UPDATE bank.{table} SET balance = 0 WHERE id IN {ACCOUNTS}")
        admin.execute(f"CREATE BACKUP SCHEDULE s FOR KEYSPACE bank TO {url} WITH every = '24h' AND continuous = true")
        while not admin.execute(f"SHOW BACKUPS IN {url}").all():
            time.sleep(0.1)
        with load(clients):
            for count in range(20):
                backups.append(admin.execute(f"BACKUP KEYSPACE bank TO {url}").one()[0])
                if count == 10:
                    cluster.signal(4, signal.SIGKILL)
                for _ in range(2 + count % 2):
                    time.sleep(0.05)
                    times.append(datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds"))
        cluster.run("start", 4)
        moved = set()
        for point in [f"WITH backup = '{backup}' AND" for backup in backups] + [f"AS OF '{at}' WITH" for at in times]:
            admin.execute(f"RESTORE KEYSPACE bank FROM {url} AS copy {point} overwrite = true")
            sums = [admin.execute(f"SELECT sum(balance) FROM copy.{table}").one()[0] for table in TABLES]
            assert sum(sums) == 0, point
            moved.add(sums[0])
        assert len(moved) > 10
        partial = admin.execute(f"RESTORE TABLE bank.savings FROM {url} AS copy.alone")
        assert "(bank.checking) are restored in part" in " ".join(partial.response_future.warnings)


@pytest.mark.slow
def test_a_batch_is_not_restored_without_the_plain_deletion_before_it(cluster, tmp_path):
    url, keys = f"'file://{tmp_path}/backups'", itertools.count()
    with cluster.session(timeout=120, consistency_level=ConsistencyLevel.ALL) as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
        for table in "abcdef":
            session.execute(f"CREATE TABLE k.{table} (k int PRIMARY KEY, old int, new int)")
            session.execute(f"UPDATE k.{table} SET old = 1 WHERE k IN {tuple(range(300))}")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            backup = pool.submit(session.execute, f"BACKUP KEYSPACE k TO {url}")
            while not backup.done():
                row = f"WHERE k = {next(keys)};"
                session.execute(f"DELETE FROM k.a {row}")
                session.execute(f"BEGIN BATCH UPDATE k.a SET new = 1 {row} UPDATE k.f SET new = 1 {row} APPLY BATCH")
        session.execute(f"RESTORE KEYSPACE k FROM {url} AS copy WITH backup = '{backup.result().one()[0]}'")
        first, last = (session.execute(f"SELECT * FROM copy.{table}").all() for table in "af")
        assert not [row for row in first if row.old and row.new]
        assert {row.k for row in first if row.new} == {row.k for row in last if row.new}


@pytest.mark.slow
def test_a_time_at_which_a_datacenter_was_lost_is_restored_with_a_warning(tmp_path):
    (tmp_path / "backups").mkdir()
    cluster, url = MartletCluster(tmp_path / "cluster"), f"file://{tmp_path}/backups"
    # Six nodes have five voters, so west cannot have the majority, in whichever order the nodes join.
    cluster.up("--dc", "east:4,west:2", "--set", f"backup_destinations={url}")
    try:
        with cluster.session(1, timeout=120) as admin:
            admin.execute("CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'east': 3}")
            admin.execute("CREATE TABLE k.t (k int PRIMARY KEY)")
            admin.execute(f"CREATE BACKUP SCHEDULE s FOR KEYSPACE k TO '{url}' WITH every = '1h' AND continuous = true")
            while not admin.execute(f"SHOW BACKUPS IN '{url}'").all():
                time.sleep(0.1)

            def warnings(*killed):
                for number in killed:
                    cluster.signal(number, signal.SIGKILL)
                at = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
                done = admin.execute(f"RESTORE KEYSPACE k FROM '{url}' AS copy AS OF '{at}' WITH overwrite = true")
                return " ".join(done.response_future.warnings or [])

            assert "stopped archiving" not in warnings()
            assert "stopped archiving" in warnings(5, 6)
            cluster.run("start", 5)
            assert "stopped archiving" in warnings()
            backup = admin.execute(f"BACKUP KEYSPACE k TO '{url}'")
            assert "parts of transactions" not in " ".join(backup.response_future.warnings or [])
    finally:
        cluster.destroy()
