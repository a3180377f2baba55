"""Many nodes join and leave in one plan, and their data is spread evenly over nodes and shards."""

import concurrent.futures
import json
import os
import pathlib
import random
import subprocess
import sys
import time
import urllib.request

import pytest
from cassandra import ConsistencyLevel
from cassandra.concurrent import execute_concurrent_with_args
from cassandra.query import SimpleStatement

from martlet_cluster import MartletCluster, nodetool
from martlet_node import binary

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCYLLA_PYTHON = os.environ.get("MARTLET_SCYLLA_PYTHON") or ROOT / ".venv-scylla/bin/python"
REPLICAS = """
import sys
from cassandra.cluster import Cluster
with Cluster(port=int(sys.argv[1]), protocol_version=4) as cluster:
    cluster.connect()
    for key in range(12):
        print(*sorted(host.address for host in cluster.metadata.get_replicas("k", key.to_bytes(4, "big"))))
"""


class GrowingCluster(MartletCluster):
    """Starts further nodes without waiting for them."""

    def __init__(self, folder):
        super().__init__(folder)
        self.added = {}

    def start(self, number, *settings):
        ports = json.loads((self.folder / "cluster.json").read_text())
        command = [binary(), "node", "--data-dir", self.folder / f"added{number}", "--listen", f"127.0.0.{number}"]
        command += ["--seeds", "127.0.0.1", "--cluster-name", "martlet", "--rack", f"r{1 + (number - 1) % 3}"]
        command += ["--native-port", self.port, "--internode-port", ports["internode_port"]]
        command += ["--admin-port", ports["admin_port"]] + [word for one in settings for word in ("--set", one)]
        with open(self.folder / f"added{number}.log", "ab") as log:
            self.added[number] = subprocess.Popen(list(map(str, command)), stdout=log, stderr=log)

    def changes(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_port()}/ring/changes", timeout=20) as answer:
            return json.load(answer)["changes"]


@pytest.fixture
def cluster(tmp_path):
    made = GrowingCluster(tmp_path / "cluster")
    yield made
    for process in made.added.values():
        process.kill()
        process.wait()
    made.destroy()


def until(condition):
    end = time.monotonic() + 120
    while not (result := condition()):
        assert time.monotonic() < end
        time.sleep(0.05)
    return result


def fill(cluster, factor, count, size):
    with cluster.session(1) as session:
        replication = f"{{'class': 'NetworkTopologyStrategy', 'replication_factor': {factor}}}"
        session.execute(f"CREATE KEYSPACE k WITH replication = {replication}")
        session.execute("CREATE TABLE k.t (k int PRIMARY KEY, v blob)")
        insert = session.prepare("INSERT INTO k.t (k, v) VALUES (?, ?)")
        insert.consistency_level = ConsistencyLevel.ALL
        execute_concurrent_with_args(session, insert, ((key, random.randbytes(size)) for key in range(count)))


def keys(cluster):
    with cluster.session(1) as session:
        return {row.k for row in session.execute(SimpleStatement("SELECT k FROM k.t", None, ConsistencyLevel.QUORUM))}


def check_ring(cluster, node_count, row_count):
    until(lambda: nodetool(cluster, "status").count("UN  ") == node_count and not cluster.changes())
    expected = [" ".join(sorted(nodetool(cluster, "getendpoints", "k", "t", key).split())) for key in range(12)]
    for python in (sys.executable, SCYLLA_PYTHON):
        assert subprocess.check_output([python, "-c", REPLICAS, str(cluster.port)], text=True).splitlines() == expected
    assert keys(cluster) == set(range(row_count))


def test_nodes_join_rebalance_and_leave_together_and_drivers_follow(cluster):
    cluster.up("--nodes", 3, "--set", "stream_throughput_outbound=4KiB/s")
    fill(cluster, 3, 1000, 1000)
    for number in (4, 5, 6):
        cluster.start(number, f"shards={number - 3}")
    until(lambda: len(changes := cluster.changes()) == 3 and all(change["seconds_left"] for change in changes))
    assert nodetool(cluster, "ringchanges").count(" left") == 3
    for number in (1, 2, 3):
        nodetool(cluster, "setstreamthroughput", "auto", number=number)
    check_ring(cluster, 6, 1000)

    nodetool(cluster, "move", *range(1000, 1016), number=2)
    check_ring(cluster, 6, 1000)
    assert "No token needs to move" not in nodetool(cluster, "rebalance", "--dry-run")
    nodetool(cluster, "rebalance")
    check_ring(cluster, 6, 1000)
    shares = [float(word[:-1]) for word in nodetool(cluster, "status", "k").split() if word.endswith("%")]
    assert max(shares) <= 1.15 * min(shares)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda number: nodetool(cluster, "decommission", number=number), (4, 5, 6)))
    check_ring(cluster, 3, 1000)


def test_what_a_forced_cleanup_removed_can_be_imported(cluster):
    cluster.up("--nodes", 1)
    fill(cluster, 1, 100, 10)
    cluster.start(2, "auto_bootstrap=false")
    until(lambda: nodetool(cluster, "status").count("UN  ") == 2 and not cluster.changes())
    nodetool(cluster, "cleanup", "--force", "k")
    cluster.cql(1, "TRUNCATE k.t")
    (folder,) = (cluster.folder / "node1").glob("**/snapshots/cleanup-*/k.t-*")
    nodetool(cluster, "import", folder)
    assert keys(cluster) == set(range(100))
    nodetool(cluster, "clearsnapshot", "-t", folder.parent.name)
    assert "cleanup-" not in nodetool(cluster, "listsnapshots")


@pytest.mark.slow
def test_a_joiner_that_is_killed_late_keeps_all_but_the_piece_in_flight(cluster):
    cluster.up("--nodes", 1, "--set", "stream_throughput_outbound=2MiB/s")
    fill(cluster, 1, 4000, 10_000)
    cluster.start(2, "shards=1")
    before = until(lambda: [change for change in cluster.changes() if change["bytes"] and change["share"] > 0.8])[0]
    cluster.added[2].kill()
    cluster.added[2].wait()
    cluster.start(2, "shards=1")
    check_ring(cluster, 2, 4000)
    streams = json.loads(nodetool(cluster, "netstats", "--format", "json", number=2))["streams"]
    assert 0 < sum(stream["bytes"] for stream in streams) <= 1.1 * before["bytes_total"] - before["bytes"]


@pytest.mark.slow
def test_32_shards_hold_equal_shares_with_more_nodes_than_replicas(cluster):
    cluster.up("--nodes", 4, "--set", "shards=32", "--set", "commitlog_sync=periodic")
    load = ["bench", "read", f"127.0.0.1:{cluster.port}", "--rows", "150000", "--replication-factor", "1"]
    subprocess.run([binary(), *load, "--count", "1", "--warmup", "0s"], check=True, capture_output=True)
    for number in range(1, 5):
        nodetool(cluster, "flush", number=number)
        folders = list((cluster.folder / f"node{number}").glob("**/shards-*/*"))
        sizes = [sum(file.stat().st_size for file in folder.glob("*.sst")) for folder in folders]
        assert len(sizes) == 32
        assert max(sizes) <= 1.2 * sum(sizes) / 32
