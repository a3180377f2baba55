"""The way of Cassandra's files into a cluster, and what is shown of files without a node."""

import json
import pathlib
import re
import subprocess
import tarfile

import pytest
from cassandra import ConsistencyLevel

from martlet_cluster import MartletCluster, nodetool
from martlet_node import binary

# Snapshots of two nodes of Cassandra 5.0.2 that had the same replicas, and what one of them answered.
SNAPSHOTS = pathlib.Path(__file__).parent / "cassandra" / "moved.tar.gz"
TABLES = ["counters", "events", "overlap"]


@pytest.fixture(scope="module")
def restored(tmp_path_factory):
    folder = tmp_path_factory.mktemp("restore")
    with tarfile.open(SNAPSHOTS) as archive:
        archive.extractall(folder, filter="data")
    return folder


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = MartletCluster(tmp_path_factory.mktemp("cassandra")).up("--nodes", 3)
    yield cluster
    cluster.destroy()


def sstable(*arguments, status=0, folder=None):
    """Runs `martlet sstable` and returns what it has printed, errors behind the rest."""
    done = subprocess.run(
        [binary(), "sstable", *map(str, arguments)], cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True,
        timeout=170)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def rows(folder, table):
    return [json.loads(line) for line in (folder / f"expected/{table}.jsonl").read_text().splitlines()]


def test_snapshots_of_several_nodes_come_in_once(cluster, restored):
    refused = subprocess.run(
        [binary(), "nodetool", "-p", str(cluster.admin_port()), "import", str(restored)], capture_output=True, text=True,
        timeout=60)
    assert refused.returncode == 2 and "CREATE KEYSPACE moved" in refused.stderr
    cluster.cql(1, "CREATE KEYSPACE moved WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
    # The second time from the working folder, at another node.
    shown = nodetool(cluster, "import", restored)
    assert shown.count("moved.overlap: ") == 2
    assert all(f"SSTables in {restored}/{old}/moved/overlap-" in shown for old in ("db1", "db2"))
    assert sstable(
        "import", "-h", "127.0.0.2", "-p", cluster.admin_port(), "db2", folder=restored).count("moved.counters: ") == 1
    for number in (1, 2, 3):
        with cluster.session(number, keyspace="moved") as session:
            for table in TABLES:
                found = [json.loads(row[0]) for row in session.execute(f"SELECT JSON * FROM {table}")]
                assert found == [line["row"] for line in rows(restored, table)], table
    # Two requests at ONE may reach different replicas.
    with cluster.session(keyspace="moved", consistency_level=ConsistencyLevel.QUORUM) as session:
        times = session.execute("SELECT k, c, writetime(a) AS a FROM overlap").all()
        assert [row.a for row in times] == [line["writetime"].get("a") for line in rows(restored, "overlap")]
        session.execute("UPDATE counters SET hits = hits + 1 WHERE k = 'a' AND c = 0")
        assert session.execute("SELECT hits FROM counters WHERE k = 'a' AND c = 0").one().hits == 1002


def test_an_import_says_that_the_cluster_is_too_small_for_a_quorum(restored, tmp_path):
    single = MartletCluster(tmp_path).up("--nodes", 1)
    try:
        single.cql(1, "CREATE KEYSPACE moved WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        shown = sstable("import", "-p", single.admin_port(), restored / "db1", status=2)
        assert "(replicas required: 2, up: 1). The cluster has too few nodes" in shown and f"({restored}/db1/" in shown
    finally:
        single.destroy()


def test_a_damaged_file_is_named_and_the_other_tables_come(cluster, restored, tmp_path):
    folder = tmp_path / "moved"
    for table in ("overlap", "events"):
        source = next((restored / "db1/moved").glob(f"{table}-*/snapshots/move"))
        target = folder / source.parent.parent.name
        target.mkdir(parents=True)
        for file in source.iterdir():
            (target / file.name).write_bytes(file.read_bytes())
    broken = next(folder.glob("overlap-*/nb-1-big-Data.db"))
    data = bytearray(broken.read_bytes())
    data[10] ^= 1
    broken.write_bytes(data)
    done = subprocess.run(
        [binary(), "nodetool", "-p", str(cluster.admin_port()), "import", str(folder)], capture_output=True, text=True,
        timeout=60)
    assert done.returncode == 2
    assert "1 of 2 tables were not imported, the others were" in done.stderr and f"{broken} is corrupt at byte" in done.stderr
    assert re.search(r"moved\.\w+ was imported: [1-9]\d* rows in [1-9]\d* partitions", done.stderr), done.stderr
    assert f"{broken} is corrupt at byte" in sstable("verify", folder, status=1)


def test_files_are_shown_without_a_node(cluster, restored):
    counters = next((restored / "db1/moved").glob("counters-*/snapshots/move"))
    lines = [json.loads(line) for line in sstable("dump", counters).splitlines()]
    assert lines[0]["partition"]["key"] == ["a"] and lines[0]["rows"][0]["type"] == "static_block"
    assert "Table: moved.counters" in sstable("stats", counters)
    # Those of a node too, from its data folder and from a snapshot.
    cluster.cql(1, "CREATE KEYSPACE own WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    cluster.cql(1, "CREATE TABLE own.t (k int, c int, v text, PRIMARY KEY (k, c))")
    cluster.cql(1, "INSERT INTO own.t (k, c, v) VALUES (1, 2, 'x') USING TIMESTAMP 5; DELETE FROM own.t WHERE k = 1 AND c > 7")
    nodetool(cluster, "snapshot", "-t", "kept", "own")
    snapshot = next((cluster.folder / "node1").glob("**/snapshots/kept/own.t-*"))
    for folder in (snapshot, next((cluster.folder / "node1").glob("**/shards-1"))):
        shown = [json.loads(line) for line in sstable("dump", folder).splitlines() if '"value":"x"' in line]
        assert shown[0]["partition"]["key"] == [1]
        assert shown[0]["rows"][0]["clustering"] == [2] and shown[0]["rows"][0]["liveness_info"]["tstamp"] == "5"
        assert [row["type"] for row in shown[0]["rows"][1:]] == ["range_tombstone_bound"] * 2
        assert ": good, " in sstable("verify", folder)
    cluster.cql(1, "DROP TABLE own.t")
    assert "own.t: 1 rows in 1 partitions" in nodetool(cluster, "import", snapshot, number=2)
    assert "x" in cluster.cql(3, "CONSISTENCY ALL; SELECT v FROM own.t")
    # A node that does not run, with the tables that it makes for itself.
    nodetool(cluster, "compact", number=3)
    cluster.run("stop", 3)
    assert ": good, " in sstable("verify", cluster.folder / "node3")


@pytest.mark.parametrize("fault", ["Data.db is missing", "broken link", "manifest.json is truncated"])
def test_a_partial_copy_is_refused(cluster, tmp_path, fault):
    with tarfile.open(SNAPSHOTS) as archive:
        archive.extractall(tmp_path, filter="data")
    data = min(tmp_path.rglob("*-Data.db"))
    if fault == "broken link":
        (tmp_path / "node9").symlink_to(tmp_path / "unmounted")
    elif "manifest" in fault:
        data.with_name("manifest.json").write_text('{"files": ["nb-')
    else:
        data.with_name("manifest.json").unlink(missing_ok=True)
        data.unlink()
    command = [binary(), "nodetool", "-p", str(cluster.admin_port()), "import", str(tmp_path)]
    refused = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert refused.returncode != 0
    assert fault in refused.stderr


@pytest.mark.parametrize("names", [(), ("packed", "t")])
def test_both_forms_of_the_import_warn_of_what_they_skip(cluster, tmp_path, names):
    replication = {"class": "SimpleStrategy", "replication_factor": 3}
    cluster.cql(1, f"CREATE KEYSPACE IF NOT EXISTS packed WITH replication = {replication}")
    cluster.cql(1, "CREATE TABLE IF NOT EXISTS packed.t (k int PRIMARY KEY); INSERT INTO packed.t (k) VALUES (1)")
    nodetool(cluster, "snapshot", "-t", f"s{len(names)}", "packed")
    (tmp_path / "node1").symlink_to(cluster.folder / f"node1/data/snapshots/s{len(names)}")
    (tmp_path / "node2.tgz").touch()
    (tmp_path / "node3").mkdir()
    command = [binary(), "nodetool", "-p", str(cluster.admin_port()), "import", *names, str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert re.findall(r"(node[\w.]+) was skipped", done.stderr) == ["node2.tgz", "node3"]
