"""The state of exports and consumers has the permissions and masks of the table whose keys it holds."""

import os
import subprocess

import pytest
from cassandra import InvalidRequest, Unauthorized

import test_change_operations
from martlet_node import binary
from test_change_operations import CONSUMERS, read

guarded = test_change_operations.guarded
roles = test_change_operations.roles

MASK = "ALTER TABLE t ALTER k MASKED WITH DEFAULT"


def export(node, keyspace, user):
    arguments = ["--mode", "rows", "--consumer", "c", "--no-follow", "--host", f"127.0.0.1:{node.port}"]
    login = {**os.environ, "MARTLET_USERNAME": user, "MARTLET_PASSWORD": "first"}
    done = subprocess.run(
        [binary(), "changes", f"{keyspace}.t", *arguments], env=login, capture_output=True, text=True, timeout=120
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_exported_keys_follow_later_masks_and_grants(guarded, roles):
    admin, reader, name = roles
    export(guarded, name, "cassandra")
    admin.execute(f"GRANT ALL ON t_export_keys TO {name}")
    reader.execute("ALTER TABLE t_export_keys WITH cdc = true")
    reader.execute(
        "CREATE MATERIALIZED VIEW v AS SELECT * FROM t_export_keys "
        "WHERE consumer IS NOT NULL AND clustering IS NOT NULL PRIMARY KEY (consumer, partition, clustering)"
    )
    row = "WHERE partition = 0x00000001 AND consumer = 'c' AND clustering = 0x"
    point = f"SELECT key FROM t_export_keys {row}"
    reads = [
        point,
        reader.prepare(point),
        "SELECT * FROM t_export_keys",
        "SELECT * FROM v",
        "SELECT * FROM changes(t_export_keys)",
        f"DELETE FROM t_export_keys {row} IF key = ''",
        f"BEGIN TRANSACTION {point}; COMMIT TRANSACTION",
    ]
    assert reader.execute(point).one().key == "[1]"
    for change, missing in [
        (f"GRANT SELECT_MASKED ON t TO {name}", None),
        (MASK, "UNMASK"),
        (f"GRANT UNMASK ON t TO {name}", None),
        (f"REVOKE SELECT ON t FROM {name}", "SELECT"),
        ("DROP TABLE t", None),
        (f"REVOKE UNMASK ON t_export_keys FROM {name}", "UNMASK"),
    ]:
        admin.execute(change)
        for statement in reads * 2:
            if missing:
                with pytest.raises(Unauthorized, match=f"no {missing} permission"):
                    reader.execute(statement)
            else:
                reader.execute(statement)


def test_an_exporter_needs_only_the_documented_grants(guarded, roles):
    admin, _, name = roles
    admin.execute(MASK)
    export(guarded, name, "cassandra")
    for grant in "UNMASK ON t", "SELECT, MODIFY ON t_export_keys", "SELECT, MODIFY ON t_export_ranges":
        admin.execute(f"GRANT {grant} TO {name}")
    admin.execute("DELETE FROM t WHERE k = 1")
    assert '"op":"d"' in export(guarded, name, name).replace(" ", "")


@pytest.mark.parametrize(
    "table, key",
    [
        ("t_export_ranges", " AND number = 0"),
        ("t_export_positions", ""),
        (CONSUMERS, " AND keyspace_name = '{}' AND table_name = 't'"),
    ],
)
def test_only_a_position_within_a_snapshot_is_masked(guarded, roles, table, key):
    admin, reader, name = roles
    export(guarded, name, "cassandra")
    admin.execute("CREATE TABLE t_export_positions (consumer text PRIMARY KEY, position text)")
    admin.execute(f"GRANT ALL ON {table} TO {name}")
    row = "WHERE consumer = 'c'" + key.format(name)
    select = f"SELECT position FROM {table} {row}"
    within, after = read(admin, "snapshot")[0][0].position, read(admin)[1]

    def shown(position):
        reader.execute(f"UPDATE {table} SET position = '{position}' {row}")
        reads = [select, reader.prepare(select)]
        if table != CONSUMERS:  # which has no serial quorum on one node
            reads += [f"BEGIN TRANSACTION {select}; COMMIT TRANSACTION", f"DELETE FROM {table} {row} IF position = ''"]
        return {reader.execute(statement).one().position for statement in reads}

    assert shown(within) == {within}
    admin.execute(MASK)
    admin.execute(f"GRANT SELECT_MASKED ON t TO {name}")
    assert shown(after) == {after}
    assert shown(within) == {"masked"}
    assert within not in str(list(reader.execute(f"SELECT JSON * FROM {table}")))
    with pytest.raises(Unauthorized, match="UNMASK"):
        read(reader, "masked")
    admin.execute(f"GRANT UNMASK ON t TO {name}")
    assert shown(within) == {within}


def test_a_filter_does_not_reveal_a_masked_position(roles):
    admin, reader, name = roles
    admin.execute(MASK)
    admin.execute(f"GRANT SELECT, MODIFY ON {CONSUMERS} TO {name}")
    row = f"WHERE keyspace_name = '{name}' AND table_name = 't' AND consumer = 'c'"
    within = read(admin, "snapshot")[0][0].position
    admin.execute(f"UPDATE {CONSUMERS} SET position = '{within}' {row}")
    select = f"SELECT position FROM {CONSUMERS} {row} AND position > '{within[:-1]}' ALLOW FILTERING"
    for table in CONSUMERS, "t":
        with pytest.raises(Unauthorized, match="SELECT_MASKED"):
            reader.execute(select)
        admin.execute(f"GRANT SELECT_MASKED ON {table} TO {name}")
    assert reader.execute(select).one().position == "masked"


@pytest.mark.parametrize("table", ["t_export_positions", "unrelated_export_positions"])
def test_a_position_is_replaced_conditionally_without_unmask(roles, table):
    admin, reader, name = roles
    admin.execute(MASK)
    admin.execute(f"CREATE TABLE {table} (job text PRIMARY KEY, position text)")
    admin.execute(f"GRANT SELECT, MODIFY ON {table} TO {name}")
    reader.execute(f"INSERT INTO {table} (job, position) VALUES ('j', 'a')")
    update = f"UPDATE {table} SET position = 'b' WHERE job = 'j' IF position"
    assert reader.execute(f"{update} = 'a'").was_applied
    if table == "t_export_positions":
        with pytest.raises(Unauthorized, match="SELECT_MASKED"):
            reader.execute(f"{update} > 'a'")


@pytest.mark.parametrize("form", ["BEGIN TRANSACTION {}; COMMIT TRANSACTION", "{} IF EXISTS"])
def test_appending_to_a_position_does_not_remove_its_mask(roles, form):
    admin, reader, name = roles
    admin.execute(MASK)
    admin.execute("CREATE TABLE t_export_positions (consumer text PRIMARY KEY, position text)")
    admin.execute(f"GRANT SELECT, MODIFY ON t_export_positions TO {name}")
    admin.execute(f"GRANT SELECT_MASKED ON t TO {name}")
    append = form.format("UPDATE t_export_positions SET position += 'z' WHERE consumer = 'c'")
    with pytest.raises(Unauthorized, match="UNMASK"):
        reader.execute(append)
    admin.execute(f"GRANT UNMASK ON t TO {name}")
    reader.execute(append)


def test_a_declared_mask_does_not_replace_that_of_a_position(roles):
    admin, reader, name = roles
    admin.execute(MASK)
    admin.execute("CREATE TABLE t_export_positions (consumer text PRIMARY KEY, position text)")
    admin.execute(f"GRANT ALL ON t_export_positions TO {name}")
    within = read(admin, "snapshot")[0][0].position
    admin.execute(f"INSERT INTO t_export_positions (consumer, position) VALUES ('c', '{within}')")
    reader.execute("ALTER TABLE t_export_positions ALTER position MASKED WITH mask_outer(1, 0)")
    assert reader.execute("SELECT position FROM t_export_positions").one().position == "*asked"


@pytest.mark.parametrize("is_masked", [True, False])
def test_a_new_table_does_not_unmask_the_keys_of_a_dropped_one(guarded, roles, is_masked):
    admin, reader, name = roles
    export(guarded, name, "cassandra")
    within, row = read(admin, "snapshot")[0][0].position, "WHERE consumer = 'c' AND number = 0"
    admin.execute(f"UPDATE t_export_ranges SET position = '{within}' {row}")
    admin.execute(
        "CREATE MATERIALIZED VIEW v AS SELECT * FROM t_export_ranges "
        "WHERE consumer IS NOT NULL AND number IS NOT NULL PRIMARY KEY (number, consumer)"
    )
    admin.execute(f"GRANT SELECT ON KEYSPACE {name} TO {name}")
    if is_masked:
        admin.execute(MASK)
    admin.execute("DROP TABLE t")
    admin.execute("CREATE TABLE t (k int PRIMARY KEY)")
    if is_masked:
        with pytest.raises(Unauthorized, match="no UNMASK permission on <table .*t_export_keys>"):
            reader.execute("SELECT key FROM t_export_keys")
        assert reader.execute(f"SELECT position FROM t_export_ranges {row}").one().position == "masked"
        masks = admin.execute(f"SELECT table_name FROM system_schema.column_masks WHERE keyspace_name = '{name}'")
        assert {mask.table_name for mask in masks} == {"t_export_keys", "t_export_ranges", "v"}
        admin.execute(f"GRANT UNMASK ON KEYSPACE {name} TO {name}")
    assert "[1]" in {found.key for found in reader.execute("SELECT key FROM t_export_keys")}
    assert reader.execute(f"SELECT position FROM t_export_ranges {row}").one().position == within


@pytest.mark.parametrize("end", ["DROP TABLE t", "ALTER TABLE t WITH cdc = false"])
def test_a_position_stays_hidden_after_its_feed_has_ended(roles, end):
    admin, reader, name = roles
    admin.execute(MASK)
    admin.execute(f"GRANT SELECT ON ALL KEYSPACES TO {name}")
    # The masked tables of other tests would mask every scan.
    for other in {mask.keyspace_name for mask in admin.execute("SELECT * FROM system_schema.column_masks")} - {name}:
        admin.execute(f"GRANT UNMASK ON KEYSPACE {other} TO {name}")
    row = f"WHERE keyspace_name = '{name}' AND table_name = 't' AND consumer = 'c'"
    within = read(admin, "snapshot")[0][0].position
    admin.execute(f"UPDATE {CONSUMERS} SET position = '{within}' {row}")
    admin.execute(end)
    assert within not in str(list(reader.execute(f"SELECT JSON * FROM {CONSUMERS}")))
    with pytest.raises(Unauthorized, match="SELECT_MASKED"):
        reader.execute(f"SELECT consumer FROM {CONSUMERS} WHERE position > '0' ALLOW FILTERING")

    admin.execute("DROP TABLE IF EXISTS t")
    admin.execute(test_change_operations.CREATE)
    point = f"SELECT position FROM {CONSUMERS} {row}"
    for select in point, reader.prepare(point), f"SELECT max(position) FROM {CONSUMERS} {row}":
        assert reader.execute(select).one()[0] == "ended"
    with pytest.raises(InvalidRequest, match="not from the current change feed"):
        read(reader, "ended")
    admin.execute(f"GRANT MODIFY ON {CONSUMERS} TO {name}")
    for probe in f"{point} AND position > '0' ALLOW FILTERING", f"DELETE FROM {CONSUMERS} {row} IF position > '0'":
        with pytest.raises(Unauthorized, match="SELECT_MASKED"):
            reader.execute(probe)
    admin.execute(f"GRANT UNMASK ON {CONSUMERS} TO {name}")
    assert reader.execute(point).one().position == within


def test_a_consumer_resumes_a_snapshot_with_the_documented_grants(roles):
    admin, reader, name = roles
    admin.execute(f"GRANT SELECT, MODIFY ON {CONSUMERS} TO {name}")
    row = f"WHERE keyspace_name = '{name}' AND table_name = 't' AND consumer = 'c'"
    within = read(reader, "snapshot")[0][0].position
    reader.execute(f"UPDATE {CONSUMERS} SET position = '{within}' {row}")
    position, timestamp = reader.execute(f"SELECT position, writetime(position) FROM {CONSUMERS} {row}").one()
    assert position == within and timestamp
    read(reader, position)


def test_dropping_a_table_warns_of_its_exported_keys(guarded, roles):
    admin, _, name = roles
    export(guarded, name, "cassandra")
    assert "t_export_keys still holds" in str(admin.execute("DROP TABLE t").response_future.warnings)
