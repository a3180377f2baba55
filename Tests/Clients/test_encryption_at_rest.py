"""Encryption at rest, judged by the bytes in the files of real nodes."""

import json
import re
import subprocess
import time

import pytest
from cassandra import ConsistencyLevel, InvalidRequest

from martlet_cluster import MartletCluster, nodetool
from martlet_node import binary

OLD, NEW = "0a" * 32, "1b" * 32
MARKER = "zqxjmarker"
PROFILE = {"timeout": 120, "consistency_level": ConsistencyLevel.QUORUM}
PLAIN = "compression = {'enabled': false}"


@pytest.fixture
def cluster(tmp_path):
    made = MartletCluster(tmp_path / "cluster")
    (tmp_path / "keys").write_text(OLD)
    yield made
    made.destroy()


def until(condition):
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.2)


def files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def create(session, factor):
    session.execute(
        f"CREATE KEYSPACE k WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}}"
    )
    session.execute(f"CREATE TABLE k.t (k text, c text, v text, PRIMARY KEY (k, c)) WITH {PLAIN}")


def insert(name, table="k.t"):
    return f"INSERT INTO {table} (k, c, v) VALUES ('{MARKER}{name}', '{MARKER}', 'a {MARKER}')"


def write_by_every_path(session, name):
    session.execute(insert(name), trace=True)
    session.execute(session.prepare(insert(name + "p")))
    session.execute(insert(name + "c") + " IF NOT EXISTS")
    session.execute(f"BEGIN BATCH {insert(name + 'a')}; {insert(name + 'b')}; APPLY BATCH")
    session.execute(f"BEGIN TRANSACTION {insert(name, 'k.u')}; {insert(name + 't', 'k.u')}; COMMIT TRANSACTION")


@pytest.mark.parametrize("encrypted", [True, False])
def test_markers_are_in_no_file_if_there_is_a_key(cluster, tmp_path, encrypted):
    url = f"file://{tmp_path}/destination"
    settings = [f"backup_destinations={url}", "hints_flush_period=100ms"]
    settings += [f"encryption_key_command=cat {tmp_path}/keys"] * encrypted
    cluster.up("--nodes", 3, *(f"--set={setting}" for setting in settings))
    with cluster.session(1, **PROFILE) as session:
        create(session, 3)
        for statement in [
            f"CREATE TABLE k.u (k text PRIMARY KEY, c text, v text) WITH {PLAIN} AND cdc = true",
            "CREATE INDEX ON k.t (v)",
            "CREATE INDEX ON k.u (v) USING 'sai' WITH OPTIONS = {'index_analyzer': 'standard'}",
            "CREATE MATERIALIZED VIEW k.by_c AS SELECT * FROM k.t WHERE k IS NOT NULL AND c IS NOT NULL "
            f"PRIMARY KEY (c, k) WITH {PLAIN}",
            "CREATE KEYSPACE e WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
            f"CREATE TYPE e.{MARKER} (a int)",
        ]:
            session.execute(statement)
        write_by_every_path(session, "flushed")
        session.execute(
            f"CREATE BACKUP SCHEDULE s FOR CLUSTER TO '{url}' "
            "WITH every = '24h' AND continuous = true AND archive_interval = '1s'"
        )
        until(lambda: session.execute("SHOW BACKUP SCHEDULES").one().last_success)
        nodetool(cluster, "snapshot", "k")
        nodetool(cluster, "compact", "k")
        write_by_every_path(session, "archived")
        session.execute(f"RESTORE TABLE k.t FROM '{url}' AS k.copy AS OF 'latest'")
        assert len(session.execute("SELECT k FROM k.copy").all()) == 10
        cluster.run("add")
        cluster.run("kill", 3)
        until(lambda: "\nDN" in nodetool(cluster, "status"))
        for number in range(4):
            write_by_every_path(session, f"hinted{number}")
        until(lambda: any(path.stat().st_size for path in tmp_path.rglob("*.hints")))
    cluster.run("kill", 1, 2, 4)
    stored = files(cluster.folder) | files(tmp_path / "destination")
    assert not any(OLD.encode() in content or bytes.fromhex(OLD) in content for content in stored.values())
    found = {
        "metadata" if path.parent.name == "metadata" else path.suffix
        for path, content in stored.items()
        if MARKER.encode() in content and path.name != "martlet.log"
    }
    assert not found if encrypted else found >= {".sst", ".idx", ".log", ".hints", ".segment", ".catalog", "metadata"}
    cluster.run("start", 1, 2, 3, 4)
    until(lambda: not any(tmp_path.rglob("*.hints")))
    assert "(30 rows)" in cluster.cql(1, "CONSISTENCY QUORUM; SELECT k FROM k.t")


def states(cluster, *destination):
    groups = json.loads(nodetool(cluster, "encryptionstatus", "-F", "json", *destination))["groups"]
    return {group["state"] for group in groups}


def test_encryption_is_switched_on_rotated_and_switched_off(cluster, tmp_path):
    keys, url, data = tmp_path / "keys", f"file://{tmp_path}/destination", cluster.folder / "node1/data"
    cluster.up("--nodes", 1, f"--set=backup_destinations={url}")

    def restart(*settings, check=True):
        cluster.run("stop", 1, check=False)
        plan = json.loads((cluster.folder / "cluster.json").read_text())
        plan["settings"] = [f"backup_destinations={url}", *settings]
        (cluster.folder / "cluster.json").write_text(json.dumps(plan))
        cluster.run("start", 1, check=check)

    with cluster.session(1, **PROFILE) as session:
        create(session, 1)
        session.execute(insert(""))
    restart(f"encryption_key_file={keys}")
    assert states(cluster) == {"unencrypted", "current key"}
    nodetool(cluster, "upgradesstables", "-a")
    until(lambda: states(cluster) == {"current key"})
    cluster.cql(1, f"BACKUP KEYSPACE k TO '{url}'")
    old_id = re.search(r"Current key: (\w+)", nodetool(cluster, "encryptionstatus"))[1]

    cluster.run("stop", 1)
    before = files(data)
    keys.write_text(NEW)
    restart(f"encryption_key_file={keys}", check=False)
    restart(check=False)
    assert (cluster.folder / "node1/martlet.log").read_text().count(f"encrypted with the key {old_id}") >= 2
    assert files(data) == before

    for text in (f"{NEW}\n{OLD}", NEW):
        keys.write_text(text)
        restart(f"encryption_key_file={keys}")
    assert states(cluster) == {"other key", "current key"}
    nodetool(cluster, "snapshot", "k")
    snapshot = next(data.rglob("schema.cql")).parent
    dump = [binary(), "sstable", "dump", "--encryption-key-file", keys, snapshot]
    assert MARKER in subprocess.run(dump, capture_output=True, text=True, check=True).stdout
    nodetool(cluster, "clearsnapshot", "--all")
    cluster.cql(1, f"BACKUP KEYSPACE k TO '{url}'")
    assert states(cluster, url) == {"other key", "current key"}

    restart(f"encryption_key_file={keys}", "encryption_at_rest=none")
    nodetool(cluster, "upgradesstables", "-a")
    until(lambda: states(cluster) == {"unencrypted"})
    restart()
    with cluster.session(1, **PROFILE) as session:
        assert session.execute("SELECT k FROM k.t").one().k == MARKER
        with pytest.raises(InvalidRequest, match="encrypted with the key"):
            session.execute(f"VERIFY BACKUP IN '{url}'")

    cluster.destroy()
    settings = [f"backup_destinations={url}", f"encryption_key_file={keys}", "encryption_at_rest=backups"]
    cluster.up("--nodes", 1, *(f"--set={setting}" for setting in settings))
    assert MARKER in cluster.cql(1, f"RESTORE KEYSPACE k FROM '{url}'; SELECT k FROM k.t")
    assert states(cluster) == {"unencrypted"}


def test_a_successor_with_a_new_key_does_not_need_the_former_one_after_a_backup(cluster, tmp_path):
    keys, url = tmp_path / "keys", f"file://{tmp_path}/destination"
    options = ["--nodes", 1, f"--set=backup_destinations={url}", f"--set=encryption_key_file={keys}"]
    with cluster.up(*options).session(1, **PROFILE) as session:
        create(session, 1)
        session.execute(insert(""))
        first = session.execute(f"BACKUP CLUSTER TO '{url}'").one().id
    cluster.destroy()
    keys.write_text(f"{NEW}\n{OLD}")
    cluster.up(*options).cql(1, f"RESTORE CLUSTER FROM '{url}' WITH successor = true; BACKUP CLUSTER TO '{url}'")
    cluster.run("stop", 1)
    keys.write_text(NEW)
    cluster.run("start", 1)
    assert "intact" in cluster.cql(1, f"VERIFY BACKUP '{first}' IN '{url}'")


def test_a_failed_key_command_stops_a_node_that_ignores_sigchld(tmp_path):
    """The container image starts the node in this way."""
    command = [binary(), "node", "--data-dir", tmp_path, "--set", "encryption_key_command=echo part; exit 2"]
    done = subprocess.run(
        ["bash", "-c", "trap '' CHLD; exec \"$@\"", "-", *command], capture_output=True, text=True, timeout=60
    )
    assert done.returncode == 1 and "ended with status 2" in done.stdout + done.stderr
