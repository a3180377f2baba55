"""Change feeds through the Python driver."""

import json
import pathlib
import re
import time

import pytest
from cassandra import InvalidRequest
from cassandra.protocol import ConfigurationException
from cassandra.query import SimpleStatement

CDC = "WITH cdc = true"
IMAGES = "WITH cdc = {'preimage': true}"


def read(session, table, position="oldest", more="", page=5000):
    """The changes after a position, and the next position."""
    text = f"SELECT * FROM changes({table}) WHERE position = '{position}' {more}"
    *changes, progress = session.execute(SimpleStatement(text, fetch_size=page))
    assert progress.operation == "progress"
    return changes, progress.position


def run(session, table, *statements):
    for statement in statements:
        session.execute(statement.replace("@", table))


def ids(changes):
    return [change.id for change in changes]


def decoded(changes, column):
    return [json.loads(getattr(change, column) or "null") for change in changes]


def test_every_kind_of_write_arrives_in_order_whatever_its_timestamp(session, new_table):
    table = new_table("k int, c int, s int static, v double, PRIMARY KEY (k, c)", CDC)
    run(
        session,
        table,
        "INSERT INTO @ (k, c, v) VALUES (1, 2, NaN) USING TIMESTAMP 90",
        "UPDATE @ USING TIMESTAMP 80 SET s = 4 WHERE k = 1",
        "DELETE v FROM @ USING TIMESTAMP 70 WHERE k = 1 AND c = 2",
        "DELETE FROM @ USING TIMESTAMP 60 WHERE k = 1 AND c = 2",
        "DELETE FROM @ USING TIMESTAMP 50 WHERE k = 1 AND c > 2 AND c <= 5",
        "DELETE FROM @ USING TIMESTAMP 40 WHERE k = 1",
        "TRUNCATE @",
        "ALTER TABLE @ ADD w int",
        "INSERT INTO @ (k, c, w) VALUES (2, 1, 1) IF NOT EXISTS",
        "INSERT INTO @ (k, c, w) VALUES (2, 1, 2) IF NOT EXISTS",
    )
    changes, position = read(session, table)
    assert [(change.operation, change.key, change.data) for change in changes] == [
        ("insert", '{"k": 1, "c": 2}', '{"v": "NaN"}'),
        ("update", '{"k": 1}', '{"s": 4}'),
        ("update", '{"k": 1, "c": 2}', '{"v": null}'),
        ("delete", '{"k": 1, "c": 2}', None),
        ("range_delete", '{"k": 1}', None),
        ("partition_delete", '{"k": 1}', None),
        ("truncate", None, None),
        ("schema", None, None),
        ("insert", '{"k": 2, "c": 1}', '{"w": 1}'),
    ]
    assert json.loads(changes[4].details) == {
        "timestamp": 50,
        "start": {"key": {"c": 2}, "inclusive": False},
        "end": {"key": {"c": 5}, "inclusive": True},
    }
    assert read(session, table, position)[0] == []
    assert ids(read(session, table, page=1)[0]) == ids(changes)
    for index, change in enumerate(changes):
        assert ids(read(session, table, change.position, "LIMIT 2")[0]) == ids(changes[index + 1 : index + 3])


def test_collection_operations_name_their_elements(session, new_table):
    table = new_table("k int PRIMARY KEY, m map<decimal, text>, s set<int>", CDC)
    run(
        session,
        table,
        "UPDATE @ USING TIMESTAMP 5 SET m[1.50] = 'a', s = s - {3} WHERE k = 1",
        "UPDATE @ USING TIMESTAMP 7 SET s = {4} WHERE k = 1",
    )
    changes, _ = read(session, table)
    assert decoded(changes, "data") == [{}, {"s": [4]}]
    assert [details["cells"] for details in decoded(changes, "details")] == [
        [
            {"column": "m", "element": 1.5, "value": "a", "timestamp": 5},
            {"column": "s", "element": 3, "deleted": True, "timestamp": 5},
        ],
        [{"column": "s", "deleted": True, "timestamp": 6}, {"column": "s", "element": 4, "timestamp": 7}],
    ]
    assert "1.50" in changes[0].details


def test_a_counter_shows_its_new_value(session, new_table):
    table = new_table("k int PRIMARY KEY, n counter", CDC)
    run(session, table, "UPDATE @ SET n = n + 5 WHERE k = 1", "UPDATE @ SET n = n - 2 WHERE k = 1")
    assert decoded(read(session, table)[0], "data") == [{"n": 5}, {"n": 3}]


def test_a_counter_has_the_same_shards_in_a_change_and_in_a_snapshot(session, new_table):
    table = new_table("k int PRIMARY KEY, n counter", CDC)
    run(session, table, "UPDATE @ SET n = n + 5 WHERE k = 1", "UPDATE @ SET n = n - 7 WHERE k = 1")
    changes = read(session, table)[0] + read(session, table, "snapshot")[0]
    (first,), (second,), (stored,) = (details["cells"][0]["shards"] for details in decoded(changes, "details"))
    assert (first["count"], second["count"]) == (5, -2)
    assert first["id"] == second["id"] and first["clock"] < second["clock"]
    assert stored == second


def test_a_counter_value_is_never_older_than_the_previous_one(session, new_table, monkeypatch):
    table = new_table("k int PRIMARY KEY, n counter", CDC)
    for timestamp in (20, 10, 30):
        monkeypatch.setattr(session.cluster, "timestamp_generator", lambda timestamp=timestamp: timestamp)
        run(session, table, "UPDATE @ SET n = n + 1 WHERE k = 1")
    cells = [details["cells"][0] for details in decoded(read(session, table)[0], "details")]
    assert [(cell["value"], cell["timestamp"]) for cell in cells] == [(1, 20), (2, 20), (3, 30)]


def test_images_follow_the_row(session, new_table):
    table = new_table("k int, c int, l list<int>, PRIMARY KEY (k, c)", IMAGES)
    run(
        session,
        table,
        "INSERT INTO @ (k, c, l) VALUES (1, 1, [1])",
        "UPDATE @ SET l = l + [2] WHERE k = 1 AND c = 1 IF EXISTS",
        "DELETE FROM @ WHERE k = 1",
        "INSERT INTO @ (k, c, l) VALUES (1, 1, [3]) USING TIMESTAMP 1",
    )
    changes, _ = read(session, table)
    first, second = {"k": 1, "c": 1, "l": [1]}, {"k": 1, "c": 1, "l": [1, 2]}
    assert decoded(changes, "before") == [None, first, None, None]
    assert decoded(changes, "after") == [first, second, None, None]


@pytest.mark.parametrize("page", [1, 4, 5000])
def test_a_snapshot_goes_on_with_the_changes(session, new_table, page):
    table = new_table("k int, c int, s int static, PRIMARY KEY (k, c)")
    run(session, table, *(f"INSERT INTO @ (k, c, s) VALUES ({k}, {c}, 1)" for k in range(3) for c in range(3)))
    run(session, table, "DELETE FROM @ WHERE k = 1 AND c = 1", f"ALTER TABLE @ {CDC}")
    first, position = read(session, table, "snapshot", "LIMIT 2", page)
    run(session, table, "UPDATE @ SET s = 2 WHERE k = 1")
    changes = first + read(session, table, position, page=page)[0]
    assert [change.operation for change in changes] == ["snapshot"] * 11 + ["update"]
    assert len({change.key for change in changes}) == 11


@pytest.mark.parametrize("page", [1, 2, 5000])
def test_a_snapshot_with_tombstones_has_every_kind_before_the_rows_that_it_covers(session, new_table, page):
    table = new_table("k int, c int, s int static, v int, w int, PRIMARY KEY (k, c)", CDC)
    run(
        session,
        table,
        "DELETE FROM @ USING TIMESTAMP 10 WHERE k = 1",
        "DELETE FROM @ USING TIMESTAMP 20 WHERE k = 1 AND c < 0",
        "DELETE s FROM @ USING TIMESTAMP 30 WHERE k = 1",
        "DELETE FROM @ USING TIMESTAMP 40 WHERE k = 1 AND c >= 2 AND c < 4",
        "DELETE FROM @ USING TIMESTAMP 50 WHERE k = 1 AND c = 2",
        "INSERT INTO @ (k, c, v, w) VALUES (1, 2, 7, null) USING TIMESTAMP 60",
        "DELETE v FROM @ USING TIMESTAMP 70 WHERE k = 1 AND c = 5",
        "DELETE FROM @ USING TIMESTAMP 80 WHERE k = 1 AND c > 8",
    )
    changes, _ = read(session, table, "snapshot_with_tombstones", page=page)
    shown = [
        (change.operation, key.get("c"), details.get("timestamp"), details.get("snapshot"))
        + tuple((cell["column"], cell["timestamp"]) for cell in details.get("cells", []) if cell.get("deleted"))
        for change, key, details in zip(changes, decoded(changes, "key"), decoded(changes, "details"), strict=True)
    ]
    assert shown == [
        ("partition_delete", None, 10, True),
        ("range_delete", None, 20, True),
        ("update", None, None, True, ("s", 30)),
        ("range_delete", None, 40, True),
        ("delete", 2, 50, True),
        ("snapshot", 2, 60, None, ("w", 60)),
        ("update", 5, None, True, ("v", 70)),
        ("range_delete", None, 80, True),
    ]
    (plain,), _ = read(session, table, "snapshot", page=page)
    assert "deleted" not in plain.details


def test_a_snapshot_with_tombstones_shows_no_expired_value(session, new_table):
    table = new_table("k int PRIMARY KEY, v text", CDC)
    run(session, table, "INSERT INTO @ (k, v) VALUES (1, 'secret') USING TIMESTAMP 5 AND TTL 1")
    while session.execute(f"SELECT * FROM {table}").all():
        time.sleep(0.1)
    changes, _ = read(session, table, "snapshot_with_tombstones")
    assert decoded(changes, "data") == [{"v": None}]
    assert changes[0].after == "null"
    cell = {"column": "v", "deleted": True, "timestamp": 5}
    assert decoded(changes, "details") == [{"snapshot": True, "expired": 5, "cells": [cell]}]


def test_readers_split_the_work_by_token(session, new_table):
    table = new_table("k int PRIMARY KEY", CDC)
    run(
        session, table, "BEGIN BATCH " + " ".join(f"INSERT INTO @ (k) VALUES ({k});" for k in range(9)) + " APPLY BATCH"
    )
    for bound in ("<= 0", "> 0"):
        changes, position = read(session, table, more=f"AND token(k) {bound}")
        rows = session.execute(f"SELECT k FROM {table} WHERE token(k) {bound}")
        assert sorted(key["k"] for key in decoded(changes, "key")) == sorted(row.k for row in rows)
    with pytest.raises(InvalidRequest, match="must be within"):
        read(session, table, position, "AND token(k) > -5")


def test_a_late_reader_gets_an_error(session, new_table):
    table = new_table("k int PRIMARY KEY", "WITH cdc = {'ttl': 1}")
    _, position = read(session, table, "now")
    run(session, table, "INSERT INTO @ (k) VALUES (1)")
    with pytest.raises(InvalidRequest, match="has expired"):
        for _ in range(600):
            assert len(read(session, table, position)[0]) == 1
            time.sleep(0.1)
    assert read(session, table)[0] == []


def test_positions_and_options_are_checked(session, new_table):
    table = new_table("k int PRIMARY KEY", CDC)
    _, position = read(session, table)
    for wrong, message in ((position[:-2], "Invalid position"), ("2999-01-01", "future")):
        with pytest.raises(InvalidRequest, match=message):
            read(session, table, wrong)
    for option in ("'ttl': 0", "'delta': 'keys'"):
        with pytest.raises(ConfigurationException, match="cdc option"):
            run(session, table, f"ALTER TABLE @ WITH cdc = {{{option}}}")
    for enabled, message in (("false", "has no change feed"), ("true", "not from the current change feed")):
        run(session, table, f"ALTER TABLE @ WITH cdc = {enabled}")
        with pytest.raises(InvalidRequest, match=message):
            read(session, table, position)


def test_the_change_log_is_hidden(session, new_table):
    table = new_table("k int PRIMARY KEY", CDC)
    for statement in ("DESCRIBE SCHEMA", "SELECT * FROM system_schema.columns", "SELECT * FROM system_schema.indexes"):
        assert "$changes" not in str(session.execute(statement).all())
    for statement in ("SELECT * FROM", "TRUNCATE", "DROP TABLE", "DROP INDEX", "DESCRIBE TABLE"):
        with pytest.raises(InvalidRequest):
            session.execute(f'{statement} "{table}$changes"')


def test_the_reader_of_the_manual_follows_a_table(session, new_table):
    manual = (pathlib.Path(__file__).parents[2] / "docs/changes.md").read_text()
    names = {}
    exec(re.search(r"```python\n(.*?)```", manual, re.DOTALL)[1], names)
    table = new_table("k int PRIMARY KEY", CDC)
    run(session, table, "INSERT INTO @ (k) VALUES (1)")
    changes = (change for change in names["follow"](session, table) if change.operation != "progress")
    assert next(changes).operation == "snapshot"
    session.execute_async(f"INSERT INTO {table} (k) VALUES (2)")
    assert next(changes).key == '{"k": 2}'


@pytest.mark.parametrize("rows", ["", "AND c > 0", "AND c = 1"])
def test_a_row_that_its_own_batch_deletes_is_not_inserted(session, new_table, rows):
    table = new_table("k int, c int, v int, w int, PRIMARY KEY (k, c)", CDC)
    batch = (
        f"BEGIN BATCH DELETE FROM @ USING TIMESTAMP 5 WHERE k = 1 {rows}; "
        "INSERT INTO @ (k, c, v) VALUES (1, 1, 1) USING TIMESTAMP 5; "
    )
    later = "UPDATE @ USING TIMESTAMP 6 SET w = 2 WHERE k = 1 AND c = 1; "
    run(session, table, batch + "APPLY BATCH", batch + later + "APPLY BATCH")
    for page in (1, 100):
        assert decoded(read(session, table, page=page)[0], "data") == [None, None, {"w": 2}]


def test_all_changes_of_a_row_have_the_same_key(session, new_table):
    table = new_table("k int, c decimal, PRIMARY KEY (k, c)", CDC)
    run(session, table, "INSERT INTO @ (k, c) VALUES (1, 10.50)")
    changes, _ = read(session, table, "snapshot")
    run(session, table, "DELETE FROM @ WHERE k = 1 AND c = 10.50")
    changes += read(session, table)[0]
    assert [change.key for change in changes] == ['{"k": 1, "c": 10.5}'] * 3
    assert all('"key": {"k": 1, "c": 10.50}' in change.details for change in changes[:2])


def test_a_compact_table_deletes_rows(session, new_table):
    table = new_table("k int PRIMARY KEY, v int", IMAGES + " AND COMPACT STORAGE")
    run(session, table, "INSERT INTO @ (k, v) VALUES (1, 2)", "DELETE FROM @ WHERE k = 1")
    last = read(session, table)[0][-1]
    assert (last.operation, last.key, last.before, last.after) == ("delete", '{"k": 1}', '{"k": 1, "v": 2}', "null")


def test_a_compact_table_shows_no_hidden_column(session, new_table):
    table = new_table("k int, c int, PRIMARY KEY (k, c)", CDC + " AND COMPACT STORAGE")
    run(session, table, "INSERT INTO @ (k, c) VALUES (1, 2) USING TIMESTAMP 3")
    for position in ("oldest", "snapshot"):
        assert decoded(read(session, table, position)[0], "details") == [{"timestamp": 3, "cells": []}]


@pytest.mark.parametrize("kind", ["", "UNLOGGED"])
def test_images_do_not_change_the_size_of_a_batch(session, new_table, kind):
    table = new_table("k int PRIMARY KEY, v text", IMAGES)
    inserts = "".join(f"INSERT INTO {table} (k, v) VALUES ({k}, ?); " for k in range(30))
    batch = f"BEGIN {kind} BATCH {inserts} APPLY BATCH"
    for letter in "ab":
        session.execute(session.prepare(batch), [letter * 100] * 30)
    assert [row["v"][0] for row in decoded(read(session, table)[0][30:], "before")] == ["a"] * 30
    with pytest.raises(InvalidRequest, match="Batch too large"):
        session.execute(batch.replace("?", repr("c" * 4000)))


def test_an_invalid_counter_batch_counts_nothing(session, new_table):
    table = new_table("k int PRIMARY KEY, n counter", CDC)
    updates = "".join(f"UPDATE {table} SET n = n + ? WHERE k = {k}; " for k in range(3))
    with pytest.raises(InvalidRequest):
        session.execute(session.prepare(f"BEGIN COUNTER BATCH {updates} APPLY BATCH"), [1, 1, None])
    assert session.execute(f"SELECT * FROM {table}").all() == []


def test_an_image_omits_static_columns_that_are_not_written(session, new_table):
    table = new_table("k int, c int, s list<blob> static, PRIMARY KEY (k, c)")
    for _ in range(5):
        session.execute(session.prepare(f"UPDATE {table} SET s = s + ? WHERE k = 1"), [[bytes(4 << 20)]])
    run(session, table, f"ALTER TABLE @ {IMAGES}", "INSERT INTO @ (k, c) VALUES (1, 1)", "DELETE FROM @ WHERE k = 1")
    assert decoded(read(session, table)[0], "after") == [{"k": 1, "c": 1}, None]


def test_a_time_before_the_feed_began_is_not_a_silent_gap(session, new_table):
    table = new_table("k int PRIMARY KEY", CDC)
    run(session, table, "INSERT INTO @ (k) VALUES (1)")
    moment = read(session, table)[0][0].time.isoformat(timespec="milliseconds") + "Z"
    assert len(read(session, table, moment)[0]) == 1
    run(session, table, "ALTER TABLE @ WITH cdc = false", "DELETE FROM @ WHERE k = 1", f"ALTER TABLE @ {CDC}")
    with pytest.raises(InvalidRequest, match="begins at"):
        read(session, table, moment)


def test_a_snapshot_with_a_limit_passes_deleted_rows_in_few_pages(session, new_table):
    table = new_table("k int, c int, v int, PRIMARY KEY (k, c)", CDC)
    run(session, table, f"DELETE v FROM @ WHERE k = 1 AND c IN {tuple(range(100))}")
    run(session, table, "UPDATE @ SET v = 1 WHERE k = 1 AND c IN (100, 101)")
    result = session.execute(f"SELECT * FROM changes({table}) WHERE position = 'snapshot' LIMIT 1")
    result.fetch_next_page()
    first, progress = result.current_rows
    assert [key["c"] for key in decoded([first, *read(session, table, progress.position)[0]], "key")] == [100, 101]


def test_drivers_see_which_tables_have_a_feed(session, new_table):
    select = "SELECT cdc FROM system_schema.tables WHERE keyspace_name = %s AND table_name = %s"
    for options, expected in ((CDC, True), ("", None)):
        table = new_table("k int PRIMARY KEY", options)
        assert session.execute(select, [session.keyspace, table]).one().cdc is expected


def test_an_ipv4_mapped_address_has_a_key_of_its_own(session, new_table):
    table = new_table("k inet PRIMARY KEY", CDC)
    addresses = ["::ffff:1.2.3.4", "1.2.3.4"]
    for address in addresses:
        session.execute(session.prepare(f"INSERT INTO {table} (k) VALUES (?)"), [address])
    changes, _ = read(session, table, "oldest")
    assert [key["k"] for key in decoded(changes, "key")] == addresses


def test_a_decimal_partition_key_keeps_a_negative_scale(session, new_table):
    table = new_table("k decimal PRIMARY KEY", CDC)
    numbers = ["100", "1E+2", "10E+1"]
    run(session, table, *[f"INSERT INTO @ (k) VALUES ({number})" for number in numbers])
    changes, _ = read(session, table, "oldest")
    assert [change.key for change in changes] == [f'{{"k": {number}}}' for number in numbers]
