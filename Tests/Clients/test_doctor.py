"""nodetool doctor: each test causes a problem, and requires that its culprit is named."""

import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Session
from cassandra.query import BatchStatement, BatchType

from browser import Browser
from martlet_cluster import MartletCluster, nodetool
from martlet_node import binary

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounts and network namespaces need root")

FAST_CLOCK = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME) now->tv_sec += 30;
    return result;
}
"""


@pytest.fixture
def cluster(tmp_path: pathlib.Path) -> Iterator[MartletCluster]:
    """A cluster that has not been started."""
    made = MartletCluster(tmp_path / "cluster")
    yield made
    made.destroy()


def start(cluster: MartletCluster, nodes: int, *settings: str, factor: int = 0) -> None:
    """Starts the nodes, with a table k.t."""
    cluster.up("--nodes", nodes, *[word for setting in settings for word in ("--set", setting)])
    cluster.cql(1, "; ".join(schema(factor or nodes)))


def schema(factor: int) -> list[str]:
    """The statements that create k.t."""
    return [
        f"CREATE KEYSPACE k WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}}",
        "CREATE TABLE k.t (k text, c int, n int, v blob, PRIMARY KEY (k, c))",
    ]


def write(session: Session, text: str, values: Iterable[tuple[Any, ...]]) -> None:
    """Executes a statement for each of the values, in batches."""
    prepared, rows = session.prepare(text), list(values)
    for first in range(0, len(rows), 100):
        batch = BatchStatement(BatchType.UNLOGGED)
        for row in rows[first : first + 100]:
            batch.add(prepared, row)
        session.execute(batch)


def grow(session: Session, key: str, megabytes: int) -> None:
    """Writes a partition that does not compress."""
    insert = session.prepare("INSERT INTO k.t (k, c, v) VALUES (?, ?, ?)")
    for row in range(megabytes):
        session.execute(insert, (key, row, os.urandom(1_000_000)))


def wait_until(condition: Callable[[], object], describe: Callable[[], object]) -> None:
    """Fails with the description if the condition never holds."""
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, describe()
        time.sleep(0.3)


def await_finding(command: list[str], check: str, culprit: str) -> dict[str, Any]:
    """Runs a nodetool's doctor until it names the culprit, and returns that finding."""
    runs, found = [], []

    def is_named() -> bool:
        runs.append(
            subprocess.run(
                [*command, "doctor", "--format", "json"], capture_output=True, text=True, timeout=60, check=False
            )
        )
        findings = json.loads(runs[-1].stdout or "{}").get("findings", [])
        found.extend(each for each in findings if each["check"] == check and culprit in each["culprit"])
        return bool(found)

    wait_until(is_named, lambda: runs[-1])
    assert runs[-1].returncode == 3
    assert (pathlib.Path(__file__).parents[2] / re.findall(r"docs/\S+\.md", found[0]["fix"])[0]).exists()
    manual = (pathlib.Path(__file__).parents[2] / "docs/operating/doctor.md").read_text()
    for link in re.findall(rf"\[`{check}`\]\((?:\.\./)?(.*?)\)", manual):
        assert link in found[0]["fix"]
    return found[0]


def finding(cluster: MartletCluster, check: str, culprit: str, *options: str) -> dict[str, Any]:
    """Waits for a finding at the first node."""
    return await_finding(
        [binary(), "nodetool", "-h", "127.0.0.1", "-p", str(cluster.admin_port()), *options], check, culprit
    )


def test_a_cluster_is_healthy_under_load_until_problems_arise(cluster: MartletCluster) -> None:
    start(cluster, 3)
    with cluster.session(2) as session:
        read = session.prepare("SELECT * FROM k.t WHERE k = ?")
        for number in (1, 2, 3):
            write(
                session, "INSERT INTO k.t (k, c, n) VALUES (?, ?, ?)", ((str(key), number, key) for key in range(3_000))
            )
            reads = [session.execute_async(read, (str(key),)) for key in range(500)]
            assert (
                nodetool(cluster, "doctor", number=number)
                == "The cluster is healthy: examined 3 nodes and found no problems.\n"
            )
            assert all(each.result().one() for each in reads)
        session.execute("SELECT * FROM k.t WHERE n = 987654 ALLOW FILTERING").all()
    scan = finding(cluster, "filtering_scan", "k.t")
    assert scan["nodes"] == ["127.0.0.2"]
    assert re.search(r"client 127\S+ with ALLOW FILTERING on n ", scan["evidence"])
    assert "987654" not in str(scan)
    nodetool(cluster, "settimeout", "read", 1234, number=3)
    assert "1234" in finding(cluster, "settings_differ", "read_request_timeout on 127.0.0.3")["evidence"]
    cluster.cql(1, "CREATE KEYSPACE lone WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    assert finding(cluster, "replication", "lone")["severity"] == "critical"
    cluster.run("stop", 3)
    finding(cluster, "node_down", "127.0.0.3")
    assert nodetool(cluster, "doctor", status=3).splitlines()[2] == "CRITICAL Node down: 127.0.0.3"


def test_a_prepared_filter_within_a_partition(cluster: MartletCluster) -> None:
    start(cluster, 1)
    with cluster.session(1) as session:
        write(session, "INSERT INTO k.t (k, c, n) VALUES ('wide', ?, 0)", ((row,) for row in range(1_100)))
        read = session.prepare("SELECT c FROM k.t WHERE k = ? AND c < ? AND n = 1 ALLOW FILTERING")
        for _ in range(5):
            session.execute(read, ("wide", 500))
        assert "healthy" in nodetool(cluster, "doctor")
        session.execute(read, ("wide", 2_000))
    assert "client 127." in finding(cluster, "filtering_scan", "k.t")["evidence"]


def test_scans_over_partitions_that_return_nothing(cluster: MartletCluster) -> None:
    start(cluster, 1)
    with cluster.session(1) as session:
        write(session, "INSERT INTO k.t (k, c) VALUES (?, 0)", ((str(key),) for key in range(3_000)))
        for ending in ("", "LIMIT 5"):
            assert session.execute(f"SELECT k FROM k.t WHERE c = 0 {ending} ALLOW FILTERING").all()
        assert "healthy" in nodetool(cluster, "doctor")
        session.execute("SELECT k FROM k.t WHERE c = 1 ALLOW FILTERING")
        write(session, "DELETE FROM k.t WHERE k = ?", ((str(key),) for key in range(3_000)))
        session.execute("SELECT k FROM k.t")
    assert "FILTERING on c " in finding(cluster, "filtering_scan", "k.t")["evidence"]
    assert " 3000 tombstones" in finding(cluster, "tombstone_reads", "k.t")["evidence"]


def test_disabled_compaction_and_more_replicas_than_nodes(cluster: MartletCluster) -> None:
    start(cluster, 1, factor=3)
    assert "needs 2 replicas" in finding(cluster, "replication", "keyspace k")["evidence"]
    nodetool(cluster, "disableautocompaction", "k", "t")
    for row in range(10):
        cluster.cql(1, f"INSERT INTO k.t (k, c) VALUES ('a', {row})")
        nodetool(cluster, "flush", "k", "t")
    assert "is disabled" in finding(cluster, "compaction_behind", "k.t on 127.0.0.1")["evidence"]


def test_the_dashboard_leads_with_a_hot_partition(cluster: MartletCluster, tmp_path: pathlib.Path) -> None:
    start(cluster, 1)
    with cluster.session(1) as session:
        read = session.prepare("SELECT * FROM k.t WHERE k = ?")
        for _ in range(20):
            for each in [session.execute_async(read, ("<i>star</i>\x1b[2J",)) for _ in range(200)]:
                each.result()
    hot = finding(cluster, "hot_partition", "k.t, partition <i>star</i>")
    assert "\x1b" not in nodetool(cluster, "doctor", status=3)
    page = Browser(tmp_path / "profile")
    try:
        page.call("Page.navigate", url=f"http://127.0.0.1:{cluster.admin_port()}/")
        page.wait_for("main > section:first-of-type", "k.t, partition <i>star</i>")
        page.wait_for("#findings", hot["fix"])
        page.wait_for("#health.bad", "1 problem")
        page.wait_for(".plot .event")
        assert page.evaluate("past.now - past.start() < past.range / 2")
    finally:
        page.close()


def test_reads_report_the_tombstones_that_were_scanned_for_them(cluster: MartletCluster) -> None:
    start(cluster, 2, "tombstone_failure_threshold=18000", factor=1)
    cases = {f"queue{number}{is_traced}": (number, is_traced) for number in (1, 2) for is_traced in (False, True)}
    with cluster.session(1) as session:
        for table in cases:
            session.execute(f"CREATE TABLE k.{table} (k text, c int, PRIMARY KEY (k, c))")
            write(session, f"DELETE FROM k.{table} WHERE k = 'jobs' AND c = ?", ((row,) for row in range(20_000)))
    cluster.run("down")
    cluster.run("up")
    for table, (number, is_traced) in cases.items():
        with cluster.session(number) as session:
            result = session.execute(
                session.prepare(f"SELECT * FROM k.{table} WHERE k = ? LIMIT 1"), ("jobs",), trace=is_traced
            )
        counts = re.findall(r"(\d+) tombstone cells", str(result.response_future.warnings))
        assert [int(count) for count in counts] == [pytest.approx(20_000, rel=0.2)], table
        assert counts[0] in finding(cluster, "tombstone_reads", f"k.{table.lower()}, partition jobs")["evidence"]


def test_a_key_is_shown_only_to_roles_that_may_read_it(cluster: MartletCluster) -> None:
    cluster.up("--nodes", 1, "--logins", "--set", "admin_roles=true", "--set", "partition_size_warn_threshold=1MiB")
    watcher = ("-u", "watcher", "-pw", "watching")
    with cluster.session(1, login=PlainTextAuthProvider("cassandra", "cassandra")) as owner:
        for statement in [
            *schema(1),
            "CREATE ROLE watcher WITH LOGIN = true AND PASSWORD = 'watching'",
            "GRANT SELECT ON ALL MBEANS TO watcher",
            "GRANT SELECT ON system.top_partitions TO watcher",
            "GRANT SELECT ON system_views.system_logs TO watcher",
        ]:
            owner.execute(statement)
        grow(owner, "whale", 2)
        nodetool(cluster, "-u", "cassandra", "-pw", "cassandra", "flush")
        with cluster.session(1, login=PlainTextAuthProvider("watcher", "watching")) as session:

            def shows_key() -> list[bool]:
                with ThreadPoolExecutor() as pool:
                    sampling = pool.submit(nodetool, cluster, *watcher, "toppartitions", "k", "t", "2000")
                    while not sampling.done():
                        owner.execute("SELECT k FROM k.t WHERE k = 'whale' LIMIT 1")
                answers = [
                    sampling.result(),
                    finding(cluster, "large_partition", "k.t", *watcher),
                    nodetool(cluster, *watcher, "tablestats", "k.t"),
                    session.execute("SELECT * FROM system.top_partitions").all(),
                ]
                return ["whale" in str(answer) for answer in answers]

            def logged(reader: Session) -> str:
                return str(reader.execute("SELECT message FROM system_views.system_logs").all())

            wait_until(lambda: "whale" in logged(owner), lambda: logged(owner))
            assert "whale" not in logged(session)
            assert shows_key() == [False] * 4
            owner.execute("GRANT SELECT ON k.t TO watcher")
            assert shows_key() == [True] * 4
            owner.execute("ALTER TABLE k.t ALTER k MASKED WITH DEFAULT")
            assert shows_key() == [False] * 4


@pytest.mark.slow
def test_a_large_partition_and_the_node_and_shard_that_hold_it(cluster: MartletCluster) -> None:
    start(cluster, 2, "shards=2", factor=1)
    with cluster.session(1) as session:
        grow(session, "whale", 120)
    owner = nodetool(cluster, "getendpoints", "k", "t", "whale").strip()
    cluster.run("down")
    cluster.run("up")
    assert finding(cluster, "large_partition", "k.t, partition whale")["nodes"] == [owner]
    log = cluster.folder / f"node{owner[-1]}/martlet.log"
    wait_until(lambda: re.search("A partition is large.*whale", log.read_text()), log.read_text)
    nodetool(cluster, "compact", "k", number=int(owner[-1]))
    finding(cluster, "uneven_nodes", owner)
    assert "k.t" in finding(cluster, "uneven_shards", owner)["evidence"]


@pytest.mark.slow
def test_overdue_repair_a_shared_rack_and_a_hung_node(cluster: MartletCluster) -> None:
    start(cluster, 4, "continuous_repair=false", "continuous_repair_window=1m", factor=3)
    assert "rack r1 " in finding(cluster, "rack_layout", "keyspace k")["evidence"]
    assert "k.t" in finding(cluster, "overdue_repair", "keyspace k")["evidence"]
    cluster.signal(4, signal.SIGSTOP)
    report = json.loads(nodetool(cluster, "doctor", "--format", "json", status=3))
    assert (report["examined"], report["findings"][0]["culprit"]) == (3, "127.0.0.4")


@pytest.mark.slow
def test_background_work_that_falls_behind(cluster: MartletCluster, tmp_path: pathlib.Path) -> None:
    start(cluster, 1, "view_build_throughput=1KiB/s", f"backup_destinations=file://{tmp_path}")
    with cluster.session(1) as session:
        write(
            session,
            "INSERT INTO k.t (k, c, n, v) VALUES (?, 0, 0, ?)",
            ((str(key), bytes(200)) for key in range(10_000)),
        )
        session.execute(
            "CREATE MATERIALIZED VIEW k.by_c AS SELECT * FROM k.t "
            "WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)"
        )
        session.execute("CREATE TABLE k.orders (k int PRIMARY KEY) WITH cdc = {'enabled': true, 'ttl': 60}")
        session.execute(
            "INSERT INTO system_distributed.change_consumers (keyspace_name, table_name, consumer, position) "
            "VALUES ('k', 'orders', 'search', %s)",
            (session.execute("SELECT position FROM changes(k.orders)").one().position,),
        )
        session.execute(f"CREATE BACKUP SCHEDULE often FOR CLUSTER TO 'file://{tmp_path}/backups' WITH every = '1m'")
    wait_until(lambda: "succeeded" in nodetool(cluster, "backupjobs"), lambda: nodetool(cluster, "backupjobs"))
    (tmp_path / "backups").rename(tmp_path / "moved")
    (tmp_path / "backups").touch()
    finding(cluster, "lagging_consumer", "search of k.orders")
    finding(cluster, "stale_view", "k.by_c")
    finding(cluster, "old_backup", "schedule often")


@pytest.mark.slow
def test_a_fast_clock(cluster: MartletCluster, tmp_path: pathlib.Path) -> None:
    subprocess.run(
        ["clang", "-shared", "-fPIC", "-xc", "-", "-o", tmp_path / "clock.so"], input=FAST_CLOCK, text=True, check=True
    )
    start(cluster, 3)
    cluster.run("stop", 3)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("LD_PRELOAD", str(tmp_path / "clock.so"))
        cluster.run("start", 3, check=False)
    assert "seconds ahead" in finding(cluster, "clock_skew", "127.0.0.3")["evidence"]


@needs_root
@pytest.mark.slow
def test_a_small_disk_and_an_open_port(tmp_path: pathlib.Path) -> None:
    # In its own network namespace, the node's open port is reachable by nobody.
    script = (
        'ip link set lo up && mount -t tmpfs -o size=600m disk "$1" && echo isolated && '
        'exec "$0" node --data-dir "$1" '
        "--listen 127.0.0.1 --set rpc_address=0.0.0.0 --set broadcast_rpc_address=127.0.0.1 >&2"
    )
    with subprocess.Popen(
        ["unshare", "--net", "--mount", "sh", "-c", script, binary(), tmp_path], stdout=subprocess.PIPE
    ) as node:
        try:
            assert node.stdout.readline() == b"isolated\n"
            command = [
                "nsenter",
                "--net",
                "--target",
                str(node.pid),
                binary(),
                "nodetool",
                "-h",
                "127.0.0.1",
                "-p",
                "7199",
            ]
            assert await_finding(command, "disk_space", f"{tmp_path} on 127.0.0.1")["severity"] == "critical"
            assert "AllowAllAuthenticator" in await_finding(command, "open_port", "CQL")["evidence"]
        finally:
            node.kill()
