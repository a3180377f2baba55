"""What released versions stored, as SIGKILL left it, opens whole with the present one."""

import decimal
import pathlib
import tarfile
import time

import cassandra
import pytest
from cassandra.auth import PlainTextAuthProvider

import connections
from released import KEYSPACE, LOGINS, OWNER, SETTINGS, TRANSACTION

FOLDERS = sorted((pathlib.Path(__file__).parent / "released").glob("*.tar.gz"))

ANSWERS = [
    (
        "SELECT JSON * FROM every_type",
        '{"id": 1, "a": "ascii", "b": -7, "c": "0x00ff", "d": true, "e": "2024-02-29", "f": 12345.678900, "g": -1.5, '
        '"h": "1mo2d3h", "i": 3.25, "j": "0:0:0:0:0:0:0:1", "k": -32768, '
        '"l": "23:59:59.999999999", "m": "2024-02-29 12:34:56.789Z", '
        '"n": "50554d6e-29bb-11e5-b345-feff819cdc9f", "o": -128, "p": "123e4567-e89b-12d3-a456-426614174000", '
        '"q": "naïve 😀", "r": -123456789012345678901234567890, "s": [3, 1, 2], "t": ["a", "b"], "u": {"x": 1}, '
        '"v": [7, "seven"], "w": {"street": "Main", "number": 1, "tags": ["t"]}, '
        '"x": {"street": "Side", "number": 2, "tags": null}, "y": [1.5, -2.5, 3.5], "z": {"k": [1, 2]}}',
    ),
    ("SELECT at, value, note FROM events WHERE sensor = 's'", (3, 3.5, "static"), (2, 2.5, "static")),
    ("SELECT n FROM hits", 42),
    ("SELECT id, old, stays FROM changed", (1, None, 10), (2, "new", 20)),
    ("SELECT owner FROM locks WHERE name = 'l'", "second"),
    ("SELECT price FROM prices WHERE item = 1", decimal.Decimal("19.90"), decimal.Decimal(100)),
    ("SELECT v FROM tagged_keys", 2),
    ("SELECT v FROM tagged_keys WHERE k = {'dc': 'y', 'host': 'x'} AND c = {'a', 'b'}", 2),
    ("SELECT k FROM tagged WHERE m = {'dc': 'y', 'host': 'x'} ALLOW FILTERING", 1, 2),
]


# The first release that had roles is 1.2.
WITH_ROLES = [path for path in FOLDERS if path.name.startswith("1.") and path.name != "1.1.tar.gz"]
# The first one that had indexes is 1.3.
WITH_INDEXES = [path for path in WITH_ROLES if path.name != "1.2.tar.gz"]
# The first one that had BACKUP is 1.10.
WITH_BACKUPS = [path for path in WITH_INDEXES if path.name not in ("1.3.tar.gz", "1.4.tar.gz")]
# The first one that had views, functions and compact tables is 1.12.
WITH_VIEWS = [path for path in WITH_BACKUPS if path.name != "1.10.tar.gz"]
WITH_CONTAINS = [path for path in WITH_VIEWS if path.name != "1.12.tar.gz"]
WITH_EXACT_KEYS = [path for path in WITH_CONTAINS if path.name != "1.13.tar.gz"]
WITH_FEEDS = [folder for folder in WITH_EXACT_KEYS if not folder.name.startswith("1.14.")]
WITH_TRANSACTIONS = [folder for folder in WITH_FEEDS if not folder.name.startswith(("1.15.", "1.17."))]
WITH_MODES = [folder for folder in WITH_TRANSACTIONS if not folder.name.startswith("1.18.")]
WITH_SEARCH = [folder for folder in WITH_MODES if not folder.name.startswith("1.19.")]
WITH_LEVELS = [folder for folder in WITH_SEARCH if not folder.name.startswith("1.20.")]
WITH_EXPIRY = [folder for folder in WITH_LEVELS if not folder.name.startswith("1.21.")]


@pytest.fixture(params=FOLDERS, ids=lambda path: path.name.removesuffix(".tar.gz"))
def opened(request, make_node):
    """A session with a node that runs on what a release stored."""
    node = make_node(**SETTINGS)
    with tarfile.open(request.param) as archive:
        archive.extractall(node.folder, filter="data")
    node.start()
    # Release 1.0 stored unsorted keys, which a node moves in the background after it has started.
    deadline = time.monotonic() + 30
    while request.param.name == "998ccc5.tar.gz" and "Moved rows whose keys" not in node.log.read_text():
        assert time.monotonic() < deadline, node.end_of_log()
        time.sleep(0.02)
    with connections.connected(node, KEYSPACE) as session:
        yield session


def test_what_a_release_stored_is_there(opened):
    given = [
        (statement, *(row[0] if len(row) == 1 else tuple(row) for row in opened.execute(statement)))
        for statement, *_ in ANSWERS
    ]
    assert given == ANSWERS


def test_what_a_release_stored_can_be_changed(opened):
    opened.execute("UPDATE hits SET n = n + 8 WHERE page = 'a'")
    opened.execute("DELETE FROM tagged_keys WHERE k = {'host': 'x', 'dc': 'y'} AND c = {'b', 'a'}")
    applied = opened.execute("UPDATE locks SET owner = 'third' WHERE name = 'l' IF owner = 'second'").one()
    assert applied.applied
    assert opened.execute("SELECT n FROM hits").one().n == 50
    assert not opened.execute("SELECT v FROM tagged_keys").all()


@pytest.mark.parametrize("folder", WITH_ROLES, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_roles_of_a_release_may_what_they_might(folder, make_node):
    node = make_node(**SETTINGS, **LOGINS)
    with tarfile.open(folder) as archive:
        archive.extractall(node.folder, filter="data")
    node.start()
    with connections.connected(node, KEYSPACE, auth_provider=PlainTextAuthProvider("reader", "kept")) as session:
        assert session.execute("SELECT name, note FROM people").all() == [("A****", "clear")]
        with pytest.raises(cassandra.Unauthorized, match="User reader has no MODIFY permission on <table kept.people>"):
            session.execute("INSERT INTO people (id) VALUES (2)")
    if folder in WITH_LEVELS:
        with connections.connected(node, auth_provider=OWNER) as session:
            assert "200" in [row.value for row in session.execute("LIST EFFECTIVE SERVICE LEVEL OF reader")]


@pytest.mark.parametrize("folder", WITH_INDEXES, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_indexes_of_a_release_find_what_they_found(folder, make_node):
    node = make_node(**SETTINGS)
    with tarfile.open(folder) as archive:
        archive.extractall(node.folder, filter="data")
    node.start()
    with connections.connected(node, KEYSPACE) as session:
        assert sorted(session.execute("SELECT id FROM cities WHERE country = 'no'").all()) == [(1,), (3,)]
        assert session.execute("SELECT id FROM cities ORDER BY place ANN OF [2.8, 1] LIMIT 2").all() == [(3,), (2,)]
        with pytest.raises(cassandra.InvalidRequest, match="size"):
            session.execute("INSERT INTO cities (id, size) VALUES (4, 0)")


@pytest.mark.parametrize("opened", WITH_EXPIRY, indirect=True, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_index_entries_of_a_release_keep_their_expiry(opened):
    live = sorted(opened.execute("SELECT id FROM offers"))
    assert (2,) in live
    for clause in ("WHERE price > 0", "WHERE title : 'nest'", "ORDER BY place ANN OF [1, 1] LIMIT 2"):
        assert sorted(opened.execute(f"SELECT id FROM offers {clause}")) == live


@pytest.mark.parametrize("opened", WITH_EXPIRY, indirect=True, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_large_rows_of_a_release_are_read_whole_and_in_parts(opened):
    assert opened.execute("SELECT body, seen FROM documents").all() == [("text" * 50_000, set(range(4_000)))]
    assert opened.execute("SELECT n, seen[3000] FROM documents WHERE id = 1").all() == [(7, 3000)]


@pytest.mark.parametrize("folder", WITH_BACKUPS, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_a_backup_of_a_release_can_be_restored(folder, make_node, tmp_path):
    node = make_node(**SETTINGS, backup_destinations=f"file://{tmp_path}")
    with tarfile.open(folder) as archive:
        archive.extractall(node.folder, filter="data")
    node.start()
    with connections.connected(node, request_timeout=120) as session:
        assert [job.state for job in session.execute("SHOW BACKUP JOBS")] == ["succeeded"]
        session.execute(f"RESTORE KEYSPACE kept FROM 'file://{node.folder}/backup' AS earlier")
        assert session.execute("SELECT v FROM earlier.tagged_keys").all() == [(1,)]


@pytest.mark.parametrize("opened", WITH_VIEWS, indirect=True, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_views_functions_and_compact_tables_of_a_release_work(opened):
    opened.execute("UPDATE cities SET size = 9 WHERE id IN (4, 5)")
    assert sorted(opened.execute("SELECT * FROM by_size")) == [(7, 3, "no"), (8, 1, "no"), (9, 5, None)]
    assert opened.execute("SELECT total(id) FROM cities").all() == [(115,)]
    assert opened.execute("SELECT * FROM dense").all() == [(1, 2, None, 3)]


@pytest.mark.parametrize("opened", WITH_CONTAINS, indirect=True, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_a_view_of_a_release_filters_by_elements(opened):
    for key, labels in enumerate(({"a": 2}, {"a": 1}, {"b": 2}, {}), start=2):
        opened.execute("INSERT INTO labels (k, m) VALUES (%s, %s)", (key, labels))
    assert sorted(opened.execute("SELECT k FROM labelled")) == [(1,), (2,)]


@pytest.mark.parametrize("opened", WITH_EXACT_KEYS, indirect=True, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_a_view_of_a_release_moves_a_row_with_a_short_tuple_key(opened):
    assert opened.execute("SELECT v FROM by_value").all() == [(7,)]
    assert opened.execute("SELECT toJson(k) FROM by_value").all() == [("[1, 2]",)]
    opened.execute("UPDATE points SET v = 8 WHERE k = (1, 2)")
    assert opened.execute("SELECT v FROM by_value").all() == [(8,)]


@pytest.mark.parametrize("opened", WITH_FEEDS, indirect=True, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_a_change_feed_of_a_release_continues(opened):
    opened.execute("DELETE FROM orders WHERE id = 1")
    changes = opened.execute("SELECT * FROM changes(orders)").all()
    assert [change.operation for change in changes] == ["insert", "schema", "update", "delete", "progress"]
    assert changes[2].data == '{"state": "paid"}'
    assert '"state": "new"' in changes[2].before


@pytest.mark.parametrize("folder", WITH_TRANSACTIONS, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_a_transaction_of_a_release_is_not_applied_again(folder, make_node):
    node = make_node(**SETTINGS, **LOGINS)
    with tarfile.open(folder) as archive:
        archive.extractall(node.folder, filter="data")
    with connections.connected(node.start(), KEYSPACE, auth_provider=OWNER) as session:
        assert session.execute(TRANSACTION).one()[0] == 1
        assert session.execute("SELECT id, n FROM tickets WHERE id IN (1, 2)").all() == [(1, 2), (2, 1)]


@pytest.mark.parametrize("folder", WITH_MODES, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_a_table_of_a_release_keeps_its_transactional_mode(folder, make_node):
    node = make_node(**SETTINGS, **LOGINS)
    with tarfile.open(folder) as archive:
        archive.extractall(node.folder, filter="data")
    with connections.connected(node.start(), KEYSPACE, auth_provider=OWNER) as session:
        assert "transactional_mode = 'full'" in session.execute("DESCRIBE TABLE seats").one().create_statement
        assert session.execute("SELECT guest FROM seats WHERE id = 1").one()[0] == "first"


@pytest.mark.parametrize("opened", WITH_SEARCH, indirect=True, ids=lambda path: path.name.removesuffix(".tar.gz"))
def test_a_full_text_index_of_a_release_finds_and_ranks(opened):
    assert opened.execute("SELECT id FROM articles WHERE body : 'migration'").all() == [(1,)]
    assert opened.execute("SELECT id FROM articles ORDER BY body BM25 OF 'swift' LIMIT 2").all() == [(2,), (1,)]
