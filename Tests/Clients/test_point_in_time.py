"""Continuous archiving and RESTORE AS OF through a driver, with a directory as the destination."""

import datetime
import re
import subprocess
import time
import urllib.request

import pytest
from cassandra import InvalidRequest

import connections
from martlet_node import MartletNode, binary, free_port


@pytest.fixture
def node(tmp_path):
    (tmp_path / "backups").mkdir()
    started = MartletNode(tmp_path, backup_destinations=f"file://{tmp_path}/backups", probe_port=free_port()).start()
    yield started
    started.stop()


def wait_for_span(session, url, kind, past=None):
    for _ in range(600):
        for row in session.execute(f"SHOW BACKUPS IN '{url}'"):
            if row.kind == kind and (past is None or row.ended.replace(tzinfo=datetime.UTC) > past):
                return row
        time.sleep(0.1)
    pytest.fail(f"SHOW BACKUPS has no row of the kind {kind}")


def test_a_truncated_table_is_restored_as_of_a_listed_time(node):
    url = f"file://{node.folder}/backups"
    with connections.connected(node) as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        session.execute("CREATE TABLE k.t (p int PRIMARY KEY, v int)")
        session.execute("INSERT INTO k.t (p, v) VALUES (0, 0)")
        session.execute(
            f"CREATE BACKUP SCHEDULE s FOR KEYSPACE k TO '{url}' "
            "WITH every = '24h' AND continuous = true AND archive_interval = '1s'"
        )
        wait_for_span(session, url, "restorable")
        for key in range(1, 50):
            session.execute("INSERT INTO k.t (p, v) VALUES (%s, %s)", (key, key))
        wanted = list(session.execute("SELECT p, v, writetime(v) FROM k.t"))
        span = wait_for_span(session, url, "restorable", past=datetime.datetime.now(datetime.UTC))
        session.execute("TRUNCATE k.t")

        restore = f"RESTORE TABLE k.t FROM '{url}' AS k.earlier AS OF "
        with pytest.raises(InvalidRequest, match="no backup was taken"):
            session.execute(restore + "'2020-01-01 10:15:00Z'")
        session.execute(restore + f"'{span.ended.isoformat(timespec='milliseconds')}Z'")
        assert list(session.execute("SELECT p, v, writetime(v) FROM k.earlier")) == wanted
        assert wait_for_span(session, url, "gap").message

    with urllib.request.urlopen(f"http://127.0.0.1:{node.settings['probe_port']}/metrics", timeout=60) as response:
        metrics = dict(re.findall(r'martlet_backup_archive_(\w+)\{schedule="s"\} (\d+)', response.read().decode()))
    assert metrics["interval_seconds"] == "1"
    assert int(metrics["lag_seconds"]) < 3600


def test_a_schedule_that_begins_without_tables_has_no_gap(node):
    url = f"file://{node.folder}/backups"
    with connections.connected(node) as session:
        session.execute(f"CREATE BACKUP SCHEDULE s FOR CLUSTER TO '{url}' WITH every = '24h' AND continuous = true")
        wait_for_span(session, url, "restorable")
        assert not [row for row in session.execute(f"SHOW BACKUPS IN '{url}'") if row.kind == "gap" and row.ended]


@pytest.mark.parametrize("end", [MartletNode.kill, MartletNode.stop])
def test_a_drained_node_has_archived_all_writes(node, end):
    url = f"file://{node.folder}/backups"
    with connections.connected(node) as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        session.execute("CREATE TABLE k.t (p int PRIMARY KEY)")
        session.execute(
            f"CREATE BACKUP SCHEDULE s FOR KEYSPACE k TO '{url}' "
            "WITH every = '24h' AND continuous = true AND archive_interval = '1h'"
        )
        wait_for_span(session, url, "backup")
        session.execute("INSERT INTO k.t (p) VALUES (1)")
    nodetool = [binary(), "nodetool", "-p", str(node.admin_port)]
    subprocess.run([*nodetool, "drain"], check=True)
    refused = subprocess.run([*nodetool, "import", "k", "t", node.folder / "backups"], capture_output=True, check=False)
    end(node)
    now = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
    with connections.connected(node.start()) as session:
        session.execute(f"RESTORE TABLE k.t FROM '{url}' AS k.earlier AS OF '{now}'")
        assert [row.p for row in session.execute("SELECT p FROM k.earlier")] == [1]
    assert b"is drained" in refused.stderr
