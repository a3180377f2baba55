"""How much ring changes and self-healing store and send."""

import os
import random
import re
import shutil
import subprocess
import time

import pytest
from cassandra import ConsistencyLevel
from cassandra.query import BatchStatement, BatchType

from martlet_cluster import MartletCluster, nodetool

pytestmark = pytest.mark.slow
ROWS = 100_000


@pytest.fixture
def cluster(tmp_path):
    made = MartletCluster(tmp_path / "cluster")
    yield made
    made.destroy()


def start(cluster, layout, replication):
    settings = ("shards=4", "commitlog_segment_size=1MiB", "commitlog_total_space=4MiB", "continuous_repair=false")
    cluster.up("--dc", layout, *[word for setting in settings for word in ("--set", setting)])
    cluster.cql(
        1,
        f"CREATE KEYSPACE k WITH replication = {{'class': 'NetworkTopologyStrategy', {replication}}};"
        "CREATE TABLE k.t (id int, c int, v blob, PRIMARY KEY (id, c))",
    )
    write(cluster, range(ROWS // 20), range(20))


def write(cluster, partitions, rows):
    values = random.Random(rows[0])
    with cluster.session(1) as session:
        insert = session.prepare("INSERT INTO k.t (id, c, v) VALUES (?, ?, ?)")
        pending = []
        for partition in partitions:
            batch = BatchStatement(BatchType.UNLOGGED, consistency_level=ConsistencyLevel.ALL)
            for row in rows:
                batch.add(insert, (partition, row, values.randbytes(600)))
            pending.append(session.execute_async(batch))
            if len(pending) > 32:
                pending.pop(0).result()
        for request in pending:
            request.result()


def sstables(cluster, number):
    nodetool(cluster, "flush", "k", number=number)
    until(lambda: re.search(r"pending tasks\W+0", nodetool(cluster, "compactionstats", number=number)))
    return {file: file.stat().st_size for file in cluster.folder.glob(f"node{number}/data/shards-*/*/*.sst")}


def sent(cluster, *numbers):
    """All bytes that these nodes have sent to others."""
    total = 0
    for number in numbers:
        with cluster.session(number) as session:
            total += sum(row[0] for row in session.execute("SELECT sent_bytes FROM system_views.internode_outbound"))
    return total


def count(cluster, number):
    with cluster.session(number, timeout=60, consistency_level=ConsistencyLevel.ONE) as session:
        return session.execute("SELECT count(*) FROM k.t").one()[0]


def until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.3)


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a small disk needs root")
def test_a_node_whose_disk_is_85_percent_full_is_replaced_on_an_equal_disk(cluster):
    start(cluster, "east:4", "'east': 3")
    sstables(cluster, 4)
    cluster.run("kill", 4)
    data = cluster.folder / "node4" / "data"
    used = sum(file.stat().st_blocks * 512 for file in data.rglob("*") if file.name != "reserve")
    shutil.rmtree(data)
    data.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={used * 100 // 85}", "disk", data], check=True)
    try:
        cluster.run("start", 4, "--replace")
        print(f"The replacement uses {shutil.disk_usage(data).used} of {used * 100 // 85} bytes")
        for number in (2, 3):
            cluster.run("stop", number)
        assert count(cluster, 4) == ROWS
    finally:
        subprocess.run(["umount", "--lazy", data], check=True)


def test_healing_half_a_percent_of_a_table_transfers_under_five(cluster):
    start(cluster, "east:3", "'east': 3")
    nodetool(cluster, "disableautocompaction", number=3)
    nodetool(cluster, "compact", "k", number=3)
    old = sstables(cluster, 3)
    write(cluster, range(ROWS // 200), [20])
    lost = sstables(cluster, 3).keys() - old.keys()
    cluster.run("stop", 3)
    for file in lost:
        file.unlink()
    before = sent(cluster, 1, 2)
    cluster.run("start", 3)
    until(lambda: "Corrupt SSTables: 0" in nodetool(cluster, "verify", "--status", number=3))
    share = (sent(cluster, 1, 2, 3) - before) / sum(old.values())
    print(f"Healing has sent {share:.2%} of the table")
    assert 0.004 < share < 0.05
    for number in (1, 2):
        cluster.run("stop", number)
    assert count(cluster, 3) == ROWS + ROWS // 200
    with cluster.session(3) as session:
        states = session.execute("SELECT state FROM system_views.range_states WHERE keyspace_name = 'k'")
        assert [row[0] for row in states] == ["complete"]


def test_removing_a_datacenter_after_a_repair_transfers_under_one_percent(cluster):
    start(cluster, "east:3,west:1", "'east': 3, 'west': 1")
    nodetool(cluster, "repair", "k")
    idle, size, before = nodetool(cluster, "ringchanges"), sum(sstables(cluster, 1).values()), sent(cluster, 1, 2, 3, 4)
    cluster.cql(1, "ALTER KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'east': 3}")
    until(lambda: nodetool(cluster, "ringchanges") == idle)
    share = (sent(cluster, 1, 2, 3, 4) - before) / size
    print(f"The removal has sent {share:.2%} of one replica")
    assert share < 0.01
    assert count(cluster, 1) == ROWS
