"""Change feeds with data loss, ring changes, outages and wrong clocks."""

import contextlib
import datetime
import json
import shutil
import signal
import subprocess
import time

import pytest
from cassandra import ConsistencyLevel, InvalidRequest, ReadFailure
from cassandra.policies import FallthroughRetryPolicy
from cassandra.query import SimpleStatement

from martlet_cluster import MartletCluster, nodetool

pytestmark = pytest.mark.slow

KEYS = list(range(20))
CLOCK = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec += 365 * 86400;
    return result;
}
"""


@pytest.fixture
def cluster(tmp_path):
    made = MartletCluster(tmp_path / "cluster")
    yield made
    made.destroy()


@pytest.fixture
def wrong_clock(tmp_path, monkeypatch):
    """A context in which nodes start with a wall clock that is a year ahead."""
    compiler, library = shutil.which("clang") or shutil.which("cc"), tmp_path / "clock.so"
    if not compiler:
        pytest.skip("needs a C compiler")
    subprocess.run([compiler, "-shared", "-fPIC", "-xc", "-o", library, "-"], input=CLOCK, text=True, check=True)

    @contextlib.contextmanager
    def starting():
        with monkeypatch.context() as patch:
            patch.setenv("LD_PRELOAD", str(library))
            yield

    return starting


def connect(cluster, number=1, level=ConsistencyLevel.QUORUM, **profile):
    return cluster.session(number, consistency_level=level, retry_policy=FallthroughRetryPolicy(), **profile)


def create(session, factor, cdc="true", more=""):
    replication = {"class": "NetworkTopologyStrategy", "replication_factor": factor}
    session.execute(f"CREATE KEYSPACE k WITH replication = {replication} {more}")
    session.execute(f"CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH cdc = {cdc}")


def write(session, keys=KEYS, more=""):
    for key in keys:
        session.execute(f"INSERT INTO k.t (k, v) VALUES ({key}, 0) {more}")


def rows(session, position):
    return list(session.execute(f"SELECT * FROM changes(k.t) WHERE position = '{position}'"))


def keys(session, position):
    return sorted(json.loads(row.key)["k"] for row in rows(session, position) if row.key)


def end(session, position="now"):
    return rows(session, position)[-1].position


def eventually(attempt):
    deadline = time.monotonic() + 40
    while time.monotonic() < deadline:
        with contextlib.suppress(Exception):
            return attempt()
        time.sleep(0.3)
    return attempt()


def unread_changes(cluster, factor, more=""):
    """Creates a feed, and returns a position before some changes."""
    with connect(cluster) as session:
        create(session, factor, more=more)
        position = end(session)
        write(session)
        return position


def assert_gap_is_reported(cluster, position):
    with connect(cluster) as session:
        restarts = [end(session, start) for start in ("oldest", "snapshot", "now")]
        with pytest.raises(InvalidRequest, match="begins at") as refusal:
            rows(session, "2020-01-01 00:00:00Z")
        beginning = str(refusal.value).split("begins at ")[1].split(". ")[0]
        for start in (position, beginning):
            with pytest.raises(InvalidRequest, match="The position has expired"):
                rows(session, start)
        write(session, [100])
        assert [keys(session, restart) for restart in restarts] == [[100]] * 3


def lose_change_logs(cluster, *numbers):
    before = set(cluster.folder.rglob("*.sst"))
    for number in numbers:
        nodetool(cluster, "flush", "k", "t$changes", number=number)
    lost = set(cluster.folder.rglob("*.sst")) - before
    cluster.run("stop", *numbers)
    for sstable in lost:
        sstable.unlink()
    cluster.run("start", *numbers)


@pytest.mark.parametrize(("count", "scrub"), [(1, ["k"]), (2, ["--accept-loss", "k"])])
def test_an_accepted_loss_expires_positions(cluster, count, scrub):
    position = unread_changes(cluster.up("--nodes", count), count)
    lose_change_logs(cluster, *range(1, count + 1))
    for number in range(1, count + 1):
        nodetool(cluster, "scrub", *scrub, number=number)
    cluster.run("kill", 1)
    cluster.run("start", 1)
    assert_gap_is_reported(cluster, position)


def test_a_healed_loss_keeps_positions(cluster):
    position = unread_changes(cluster.up("--nodes", 2), 2)
    lose_change_logs(cluster, 2)
    with connect(cluster) as session:
        assert eventually(lambda: keys(session, position)) == KEYS


def test_a_lost_commit_log_stops_readers(cluster):
    position = unread_changes(cluster.up("--nodes", 1, "--set", "commit_failure_policy=ignore"), 1)
    cluster.run("kill", 1)
    for segment in cluster.folder.rglob("commitlog-*.log"):
        segment.unlink()
    cluster.run("start", 1)
    with connect(cluster) as session, pytest.raises(ReadFailure):
        rows(session, position)
    nodetool(cluster, "scrub", "k", "t")
    assert_gap_is_reported(cluster, position)


@pytest.mark.parametrize("durable", ["false", "true"])
def test_changes_without_durable_writes_survive_a_crash(cluster, durable):
    position = unread_changes(cluster.up("--nodes", 1), 1, more="AND durable_writes = false")
    with connect(cluster) as session:
        session.execute(f"ALTER KEYSPACE k WITH durable_writes = {durable}")
    for more in ([100], [101]):
        cluster.run("kill", 1)
        cluster.run("start", 1)
        with connect(cluster) as session:
            write(session, more)
            assert keys(session, position) == KEYS + list(range(100, more[0] + 1))


@pytest.mark.parametrize("factor", [1, 2])
def test_assassinating_a_node_expires_positions_if_it_was_a_quorum(cluster, factor):
    position = unread_changes(cluster.up("--nodes", 3), factor)
    cluster.run("stop", 3)
    eventually(lambda: nodetool(cluster, "assassinate", "127.0.0.3"))
    if factor == 1:
        assert_gap_is_reported(cluster, position)
        with connect(cluster) as session:
            session.execute(
                f"UPDATE system_distributed.change_consumers SET position = '{position}' "
                "WHERE keyspace_name = 'k' AND table_name = 't' AND consumer = 'late'"
            )
            assert session.execute("SELECT state FROM system_views.change_consumers").one().state == "expired"
    else:
        with connect(cluster) as session:
            assert eventually(lambda: keys(session, position)) == KEYS


def test_a_sole_replica_that_joins_without_streaming_expires_positions(cluster):
    position = unread_changes(cluster.up("--nodes", 1, "--set", "auto_bootstrap=false"), 1)
    cluster.run("add")
    assert_gap_is_reported(cluster, position)


def test_a_ring_change_does_not_repeat_conditional_writes(cluster):
    with connect(cluster.up("--nodes", 1)) as session:
        create(session, 1)
        write(session, more="IF NOT EXISTS")
        for key in KEYS:
            session.execute(f"DELETE FROM k.t WHERE k = {key}")
        position = end(session)
        cluster.run("add")
        for key in KEYS:
            text = f"SELECT * FROM k.t WHERE k = {key}"
            assert not session.execute(SimpleStatement(text, consistency_level=ConsistencyLevel.SERIAL))
        assert keys(session, position) == []
        assert keys(session, "oldest") == sorted(KEYS * 2)


def test_abandoned_conditional_writes_are_finished_while_a_datacenter_is_down(cluster):
    cluster.up("--dc", "east:3,west:3")
    local = {"level": ConsistencyLevel.LOCAL_QUORUM, "serial_consistency_level": ConsistencyLevel.LOCAL_SERIAL}
    update = "UPDATE k.t SET v = 1 WHERE k = %s IF EXISTS"
    with connect(cluster, 1, **local) as session, connect(cluster, 2, **local) as doomed:
        create(session, 3)
        write(session)
        cluster.run("stop", 4, 5, 6)

        def keep_updating(_, key):
            doomed.execute_async(update, [key]).add_callback(keep_updating, key)

        for key in KEYS:
            keep_updating(None, key)
        time.sleep(1)
        cluster.signal(2, signal.SIGKILL)
        position = eventually(lambda: end(session))
        for key in KEYS:
            assert eventually(lambda key=key: session.execute(update, [key])).was_applied
        assert set(keys(session, position)) == set(KEYS)


def test_a_snapshot_has_the_tombstone_of_a_change_that_a_hint_repeats(cluster):
    cluster.up("--dc", "a:2,b:1")
    with connect(cluster) as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'a': 2, 'b': 1}")
        session.execute("CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH cdc = true")
        cluster.run("stop", 3)
        write(session, [1], "USING TIMESTAMP 5")
    cluster.run("stop", 1)
    cluster.run("start", 3)
    with connect(cluster, 2) as session:
        eventually(lambda: session.execute("DELETE FROM k.t USING TIMESTAMP 6 WHERE k = 1"))
        seen = eventually(lambda: rows(session, "snapshot_with_tombstones"))
        cluster.run("start", 1)

        def repeated():
            (change,) = [row for row in rows(session, seen[-1].position) if row.key]
            return change

        changes = [row for row in seen if row.key] + [eventually(repeated)]
    assert [(row.operation, json.loads(row.details)["timestamp"]) for row in changes] == [("delete", 6), ("insert", 5)]


def test_one_wrong_clock_does_not_move_the_feed(cluster, wrong_clock):
    position = unread_changes(cluster.up("--nodes", 3), 3)
    cluster.run("stop", 3)
    with wrong_clock():
        cluster.run("start", 3)
    with connect(cluster, 3) as session:
        write(session, [100])
        assert keys(session, position) == [*KEYS, 100]
        latest = rows(session, position)[-1].time.replace(tzinfo=datetime.timezone.utc)
        assert abs(latest.timestamp() - time.time()) < 3600


def follow_a_wrong_clock(cluster, wrong_clock, cdc):
    """Creates and reads a feed on a single node whose clock is ahead, and corrects the clock."""
    with wrong_clock():
        cluster.up("--nodes", 1)
    with connect(cluster) as session:
        create(session, 1, cdc)
        position = end(session, "oldest")
    cluster.run("stop", 1)
    cluster.run("start", 1)
    return position


def test_changes_expire_after_the_clock_was_ahead(cluster, wrong_clock):
    follow_a_wrong_clock(cluster, wrong_clock, {"enabled": "true", "ttl": 1})
    with connect(cluster) as session:
        write(session)

        def assert_empty():
            assert keys(session, "oldest") == []

        eventually(assert_empty)


def test_truncations_arrive_after_the_clock_was_ahead(cluster, wrong_clock):
    position = follow_a_wrong_clock(cluster, wrong_clock, "true")
    with connect(cluster) as session:
        write(session, [1])
        session.execute("TRUNCATE k.t")
        assert [row.operation for row in rows(session, position)] == ["insert", "truncate", "progress"]


def test_a_truncation_follows_the_writes_of_all_coordinators(cluster, wrong_clock):
    with wrong_clock():
        cluster.up("--nodes", 2)
    position = unread_changes(cluster, 1)
    cluster.run("stop", 1, 2)
    cluster.run("start", 1, 2)
    with connect(cluster, 1) as first, connect(cluster, 2) as second:
        for key in range(4):
            for before, after in ((first, second), (second, first)):
                position = end(first, position)
                write(before, [key] * 3)
                before.execute("TRUNCATE k.t")
                write(after, [100])
                operations = [row.operation for row in rows(first, position)]
                assert operations == ["insert"] * 3 + ["truncate", "insert", "progress"]


def test_the_oldest_position_precedes_truncations_after_the_clock_was_ahead(cluster, wrong_clock):
    follow_a_wrong_clock(cluster, wrong_clock, "true")
    with connect(cluster) as session:
        write(session, [1])
        session.execute("TRUNCATE k.t")
        assert [row.operation for row in rows(session, "oldest")] == ["insert", "truncate", "progress"]


def replayed(changes):
    """The keys in a consumer's copy."""
    copy = set()
    for row in changes:
        if row.operation == "truncate":
            copy.clear()
        elif row.key:
            copy.add(json.loads(row.key)["k"])
    return sorted(copy)


def test_a_snapshot_that_overlaps_a_truncation_keeps_no_rows(cluster):
    with connect(cluster.up("--nodes", 2)) as session:
        create(session, 2)
        for _ in range(10):
            write(session)
            truncation = session.execute_async("TRUNCATE k.t")
            snapshots = [rows(session, "snapshot") for _ in range(5)]
            truncation.result()
            write(session, [100])
            for snapshot in snapshots:
                assert replayed(snapshot + rows(session, snapshot[-1].position)) == [100]


@pytest.mark.parametrize("streams", ["true", "false"])
def test_a_new_node_does_not_repeat_an_earlier_truncation(cluster, streams):
    with connect(cluster.up("--nodes", 1, "--set", f"auto_bootstrap={streams}")) as session:
        create(session, 1, cdc="false")
        session.execute("TRUNCATE k.t")
        cluster.run("add")
        session.execute("ALTER TABLE k.t WITH cdc = true")
        write(session)
        for start in ["oldest"] + [f"{row.time:%F %T.%f}"[:-3] + "Z" for row in rows(session, "oldest") if row.key]:
            assert {row.operation for row in rows(session, start)} == {"insert", "progress"}


@pytest.mark.parametrize("streams", ["true", "false"])
def test_the_changes_of_a_new_node_follow_an_earlier_truncation(cluster, streams):
    with connect(cluster.up("--nodes", 1, "--set", f"auto_bootstrap={streams}")) as session:
        create(session, 1)
        write(session, [100])
        session.execute("TRUNCATE k.t")
        cluster.run("add")
        moved = [key for key in KEYS if "127.0.0.2" in nodetool(cluster, "getendpoints", "k", "t", str(key))]
        assert moved
        write(session, moved)
        assert replayed(rows(session, "oldest")) == moved


def test_a_rebuild_does_not_repeat_a_truncation_from_before_the_feed(cluster):
    with connect(cluster.up("--nodes", 1, "--set", "auto_bootstrap=false")) as session:
        create(session, 1)
        session.execute("ALTER TABLE k.t WITH cdc = false")
        session.execute("TRUNCATE k.t")
        cluster.run("add")
        session.execute("ALTER TABLE k.t WITH cdc = true")
        moved = [key for key in KEYS if "127.0.0.2" in nodetool(cluster, "getendpoints", "k", "t", str(key))]
        assert moved
        write(session, moved)
        nodetool(cluster, "rebuild", number=2)
        assert replayed(rows(session, "oldest")) == moved


def finish_ring_changes(cluster):
    def check():
        assert "No ring changes" in nodetool(cluster, "ringchanges")

    eventually(check)


@pytest.mark.parametrize("is_forced", [True, False])
def test_positions_expire_when_rows_are_left_behind_and_when_they_are_recovered(cluster, is_forced):
    cluster.up("--dc", "a:2,b:1")
    replication = "KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', %s}"
    with connect(cluster) as session:
        session.execute("CREATE " + replication % "'a': 2")
        session.execute("CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH cdc = true")
        position = end(session)
        write(session)
        if is_forced:
            cluster.run("stop", 3)
            # The Python driver would wait for the stopped node's schema.
            cluster.cql(1, "ALTER " + replication % "'b': 1")
            nodetool(cluster, "forceringchange", "k")
            cluster.run("start", 3)
        else:
            session.execute("ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 0}")
            finish_ring_changes(cluster)
            session.execute("ALTER " + replication % "'b': 1")
        finish_ring_changes(cluster)
    with connect(cluster, 3) as session:
        restart = eventually(lambda: end(session, "snapshot"))
        with pytest.raises(InvalidRequest, match="The position has expired"):
            rows(session, position)
        nodetool(cluster, "rebuild", "-ks", "k", number=3)

        def check_restart():
            with contextlib.suppress(InvalidRequest):
                raise AssertionError(rows(session, restart))

        eventually(check_restart)
        assert keys(session, "snapshot") == KEYS


def test_a_snapshot_completes_a_range_tombstone_that_other_replicas_have_split(cluster):
    cluster.up("--nodes", 3, "--set", "hinted_handoff_enabled=false", "--set", "continuous_repair=false")
    cluster.cql(
        1,
        "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};"
        "CREATE TABLE k.t (k int, c int, PRIMARY KEY (k, c)) WITH cdc = true;"
        "CONSISTENCY ALL; DELETE FROM k.t USING TIMESTAMP 10 WHERE k = 1 AND c >= 0 AND c < 100",
    )
    cluster.run("stop", 2, 3)
    cluster.cql(1, "CONSISTENCY ONE; DELETE FROM k.t USING TIMESTAMP 20 WHERE k = 1 AND c >= 20 AND c < 30")
    cluster.run("start", 2)
    with connect(cluster) as session:
        query = "SELECT * FROM changes(k.t) WHERE position = 'snapshot_with_tombstones' LIMIT 1"
        seen = eventually(lambda: list(session.execute(query)))
    cluster.run("start", 3)
    cluster.run("stop", 1)
    with connect(cluster, 2) as session:
        seen += eventually(lambda: rows(session, seen[-1].position))
    assert [json.loads(row.details)["end"]["key"]["c"] for row in seen if row.key] == [20, 100]


def test_images_keep_expiring_rows_while_the_feed_is_ahead_of_the_clocks(cluster, wrong_clock):
    with wrong_clock():
        cluster.up("--nodes", 1)
    with connect(cluster) as session:
        create(session, 1, "{'postimage': true}")
        position = end(session)
    cluster.run("stop", 1)
    cluster.run("start", 1)
    with connect(cluster) as session:
        write(session, [1], "USING TTL 3600")
        assert json.loads(rows(session, position)[0].after) == {"k": 1, "v": 0}


def test_the_images_of_a_repeated_change_include_a_later_deletion(cluster):
    cluster.up("--dc", "a:2,b:1")
    nodetool(cluster, "pausehandoff")
    with connect(cluster) as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'a': 2, 'b': 1}")
        session.execute("CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH cdc = {'postimage': true}")
        cluster.run("stop", 3)
        write(session, [1])
    cluster.run("start", 3)
    with connect(cluster, level=ConsistencyLevel.ALL) as session:
        eventually(lambda: session.execute("DELETE FROM k.t WHERE k = 1"))
        position = end(session, "oldest")
        nodetool(cluster, "resumehandoff")
        repeated = eventually(lambda: next(row for row in rows(session, position) if row.operation == "insert"))
    assert (repeated.before, repeated.after) == ("null", "null")


def test_a_start_before_an_expired_schema_event_is_refused(cluster):
    with connect(cluster.up("--nodes", 1)) as session:
        create(session, 1, "{'ttl': 1}")
        start = rows(session, "now")[-1].time.isoformat(" ", "milliseconds") + "Z"
        session.execute("ALTER TABLE k.t DROP v")
        time.sleep(1.2)
        session.execute("ALTER TABLE k.t ADD w int")
        with pytest.raises(InvalidRequest, match="The position has expired"):
            rows(session, start)
