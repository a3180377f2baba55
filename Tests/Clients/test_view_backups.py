"""Materialized views in driver metadata, snapshots, imports, backups and restores."""

import datetime
import subprocess
import time

import pytest
from cassandra import InvalidRequest

import connections
from martlet_node import MartletNode, binary

VIEW = "CREATE MATERIALIZED VIEW {} AS SELECT * FROM t WHERE p IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, p)"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("views")
    (folder / "backups").mkdir()
    started = MartletNode(folder, backup_destinations=f"file://{folder}/backups").start()
    yield started
    started.stop()


@pytest.fixture
def session(node, new_name):
    with connections.connected(node, request_timeout=120) as opened:
        name = new_name("k")
        opened.execute(f"CREATE KEYSPACE {name} WITH replication = {{'class': 'SimpleStrategy'}}")
        opened.set_keyspace(name)
        opened.execute("CREATE TABLE t (p int PRIMARY KEY, v text)")
        opened.execute(VIEW.format("w"))
        opened.execute("INSERT INTO t (p, v) VALUES (1, 'saved')")
        yield opened


def views(session, keyspace=None):
    query = "SELECT * FROM system_schema.views WHERE keyspace_name = %s"
    return {row.view_name: row for row in session.execute(query, [keyspace or session.keyspace])}


def wait_for_values(session, view, values):
    for _ in range(600):
        if {row.v for row in session.execute(f"SELECT v FROM {view}")} == values:
            return
        time.sleep(0.1)
    pytest.fail(f"{view} does not have {values}")


def run(*arguments, succeeds=True):
    done = subprocess.run([binary(), *map(str, arguments)], capture_output=True, text=True, timeout=120, check=False)
    assert (done.returncode == 0) == succeeds, done.stderr
    return done.stdout + done.stderr


def test_the_snapshot_of_a_view_can_be_dumped_and_is_not_imported(node, session):
    keyspace = session.keyspace
    assert list(session.cluster.metadata.keyspaces[keyspace].tables["t"].views) == ["w"]
    nodetool = ("nodetool", "-p", node.admin_port)
    run(*nodetool, "snapshot", "-t", "kept", keyspace)
    snapshot = next(node.folder.glob(f"**/snapshots/kept/{keyspace}.w-*"))
    dump = run("sstable", "dump", snapshot)
    assert '"key":["saved"]' in dump and '"name":"[liveness]"' in dump
    assert "Import its base table" in run(*nodetool, "import", keyspace, "w", snapshot, succeeds=False)

    session.execute("DROP MATERIALIZED VIEW w")
    session.execute("DROP TABLE t")
    assert "was skipped" in run(*nodetool, "import", snapshot.parent)
    session.execute((snapshot / "schema.cql").read_text())
    wait_for_values(session, "w", {"saved"})


def test_an_imported_row_appears_in_a_view_that_still_has_its_tombstone(node, session):
    keyspace, nodetool = session.keyspace, ("nodetool", "-p", node.admin_port)
    session.execute("ALTER TABLE t WITH tombstone_gc = {'mode': 'immediate'}")
    run(*nodetool, "snapshot", "-t", "undeleted", keyspace)
    session.execute("DELETE FROM t WHERE p = 1")
    time.sleep(2)  # tombstones are dated in seconds
    for command in ("flush", "compact", "checkviews"):
        run(*nodetool, command, keyspace)
    run(*nodetool, "import", next(node.folder.glob(f"**/snapshots/undeleted/{keyspace}.t-*")))
    wait_for_values(session, "t", {"saved"})
    wait_for_values(session, "w", {"saved"})


def test_a_restore_creates_and_builds_the_views_of_its_tables(node, session):
    keyspace, url = session.keyspace, f"file://{node.folder}/backups"
    with pytest.raises(InvalidRequest, match="is a materialized view"):
        session.execute(f"BACKUP TABLE w TO '{url}'")
    session.execute(f"BACKUP KEYSPACE {keyspace} TO '{url}'")
    before = views(session)["w"].id
    assert len(list(node.folder.glob("backups/**/*.sst"))) == 1
    session.execute("INSERT INTO t (p, v) VALUES (2, 'later')")
    session.execute(VIEW.format("later"))

    with pytest.raises(InvalidRequest, match="is taken by a materialized view"):
        session.execute(f"RESTORE TABLE t FROM '{url}' AS later WITH overwrite = true")
    session.execute(f"RESTORE TABLE t FROM '{url}' AS u")
    result = session.execute(f"RESTORE TABLE t FROM '{url}' WITH overwrite = true")
    assert "later was dropped" in str(result.response_future.warnings)
    assert {name: row.base_table_name for name, row in views(session).items()} == {"w": "t", "u_w": "u"}
    assert views(session)["w"].id != before
    session.execute(f"RESTORE KEYSPACE {keyspace} FROM '{url}' AS copied")
    for table, view in [("t", "w"), ("u", "u_w"), ("copied.t", "copied.w")]:
        session.execute(f"INSERT INTO {table} (p, v) VALUES (3, '{table}')")
        wait_for_values(session, view, {"saved", table})


def test_a_view_restored_into_another_keyspace_does_not_name_the_old_one(node, session):
    keyspace, url = session.keyspace, f"file://{node.folder}/backups"
    session.execute("CREATE TYPE u (a int)")
    session.execute("CREATE TABLE b (p frozen<u> PRIMARY KEY)")
    session.execute(
        f"CREATE MATERIALIZED VIEW x AS SELECT * FROM b WHERE p = (frozen<{keyspace}.u>) {{a: 1}} PRIMARY KEY (p)"
    )
    session.execute(f"BACKUP KEYSPACE {keyspace} TO '{url}'")
    session.execute(f"RESTORE KEYSPACE {keyspace} FROM '{url}' AS moved")
    assert views(session, "moved")["x"].where_clause == "p = {a: 1}"


def test_a_renamed_index_leaves_later_indexes_their_names(node, session):
    keyspace, url = session.keyspace, f"file://{node.folder}/backups"
    session.execute("CREATE TABLE u (p int PRIMARY KEY, v text)")
    session.execute("CREATE INDEX i ON t (v)")
    session.execute("CREATE INDEX t_v_idx ON u (v)")
    session.execute(f"BACKUP KEYSPACE {keyspace} TO '{url}'")
    session.execute("DROP INDEX i")
    session.execute("CREATE TABLE other (p int PRIMARY KEY, v text)")
    session.execute("CREATE INDEX i ON other (v)")
    session.execute(f"RESTORE KEYSPACE {keyspace} FROM '{url}' WITH overwrite = true")
    rows = session.execute("SELECT * FROM system_schema.indexes WHERE keyspace_name = %s", [keyspace])
    assert {row.table_name: row.index_name for row in rows} == {"other": "i", "t": "t_v_idx_1", "u": "t_v_idx"}


@pytest.mark.parametrize("setting", ["materialized_views_enabled", "user_defined_functions_enabled"])
def test_a_restore_creates_nothing_that_is_disabled(node, session, make_node, setting):
    keyspace, url = session.keyspace, f"file://{node.folder}/backups"
    session.execute("CREATE FUNCTION f() CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return 1;'")
    session.execute("CREATE TABLE plain (p int PRIMARY KEY)")
    session.execute(f"BACKUP KEYSPACE {keyspace} TO '{url}'")
    other = make_node(backup_destinations=url, **{setting: "false"}).start()
    with connections.connected(other, request_timeout=120) as client:
        with pytest.raises(InvalidRequest, match=setting):
            client.execute(f"RESTORE KEYSPACE {keyspace} FROM '{url}'")
        client.execute(f"RESTORE TABLE {keyspace}.plain FROM '{url}'")


def test_a_restore_as_of_a_time_has_the_views_of_that_time(node, session):
    url = f"file://{node.folder}/backups"

    def restorable_time():
        now = datetime.datetime.now(datetime.UTC)
        for _ in range(600):
            for row in session.execute(f"SHOW BACKUPS IN '{url}'"):
                if row.kind == "restorable" and row.ended.replace(tzinfo=datetime.UTC) > now:
                    return row.ended.isoformat(timespec="milliseconds") + "Z"
            time.sleep(0.1)
        pytest.fail("the archive does not advance")

    session.execute(
        f"CREATE BACKUP SCHEDULE s FOR TABLE t TO '{url}' "
        "WITH every = '24h' AND continuous = true AND archive_interval = '1s'"
    )
    restorable_time()
    session.execute(VIEW.format("x"))
    session.execute("DROP MATERIALIZED VIEW w")
    session.execute("UPDATE t SET v = 'archived' WHERE p = 1")
    session.execute(f"RESTORE TABLE t FROM '{url}' AS u AS OF '{restorable_time()}'")
    assert set(views(session)) == {"x", "u_x"}
    wait_for_values(session, "u_x", {"archived"})


@pytest.mark.parametrize("columns", ["*", "p, v"])
def test_a_view_gets_the_values_that_return_with_a_dropped_column(session, columns):
    session.execute("CREATE TABLE u (p int, v text, x int, PRIMARY KEY (p, v))")
    session.execute("UPDATE u SET x = 7 WHERE p = 1 AND v = 'back'")
    session.execute("ALTER TABLE u DROP x USING TIMESTAMP 1000")
    session.execute(VIEW.format("by_v").replace("* FROM t", f"{columns} FROM u"))
    # The check that follows the build would add the row too.
    for _ in range(600):
        rows = session.execute("SELECT keyspace_name, view_name, checked_at FROM system_views.materialized_views")
        if any(row[:2] == (session.keyspace, "by_v") and row.checked_at for row in rows):
            break
        time.sleep(0.1)
    assert session.execute("SELECT v FROM by_v").all() == []
    session.execute("ALTER TABLE u ADD x int")
    wait_for_values(session, "by_v", {"back"})
