"""Makes the data folder of a released version that `test_released.py` opens with the present one.

    MARTLET_BINARY=…/martlet python support/released.py released/COMMIT.tar.gz

with the executable of that release; the folder `released` has one file for each release that wrote another format.
"""

import pathlib
import sys
import tarfile
import tempfile

from cassandra.auth import PlainTextAuthProvider

import connections
from martlet_node import MartletNode

SETTINGS = {"shards": 2, "commitlog_segment_size": "1MiB", "commitlog_total_space": "4MiB"}
# For a node whose clients log in.
LOGINS = {"authenticator": "PasswordAuthenticator", "initial_password": "cassandra"}
OWNER = PlainTextAuthProvider("cassandra", "cassandra")
KEYSPACE = "kept"
TRANSACTION = (
    "BEGIN TRANSACTION USING ID 00000000-0000-4000-8000-000000000001 LET t = (SELECT n FROM tickets WHERE id = 1); SELECT t.n; "
    "UPDATE tickets SET n += 1 WHERE id = 1; INSERT INTO tickets (id, n) VALUES (2, t.n); COMMIT TRANSACTION"
)
# What is written before all memtables are written to files.
EARLIER = [
    "CREATE KEYSPACE kept WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "USE kept",
    "CREATE TYPE address (street text, number int, tags frozen<set<text>>)",
    "CREATE TABLE every_type (id int PRIMARY KEY, a ascii, b bigint, c blob, d boolean, e date, f decimal, g double, "
    "h duration, i float, j inet, k smallint, l time, m timestamp, n timeuuid, o tinyint, p uuid, q text, r varint, "
    "s list<int>, t set<text>, u map<text, int>, v tuple<int, text>, w frozen<address>, x address, y vector<float, 3>, "
    "z frozen<map<text, frozen<list<int>>>>)",
    "INSERT INTO every_type JSON '{\"id\": 1, \"a\": \"ascii\", \"b\": -7, \"c\": \"0x00ff\", \"d\": true, "
    "\"e\": \"2024-02-29\", \"f\": 12345.678900, \"g\": -1.5, \"h\": \"1mo2d3h\", \"i\": 3.25, \"j\": \"::1\", "
    "\"k\": -32768, \"l\": \"23:59:59.999999999\", \"m\": \"2024-02-29 12:34:56.789Z\", "
    "\"n\": \"50554d6e-29bb-11e5-b345-feff819cdc9f\", \"o\": -128, \"p\": \"123e4567-e89b-12d3-a456-426614174000\", "
    "\"q\": \"naïve 😀\", \"r\": -123456789012345678901234567890, \"s\": [3, 1, 2], \"t\": [\"b\", \"a\"], "
    "\"u\": {\"x\": 1}, \"v\": [7, \"seven\"], \"w\": {\"street\": \"Main\", \"number\": 1, \"tags\": [\"t\"]}, "
    "\"x\": {\"street\": \"Side\", \"number\": 2}, \"y\": [1.5, -2.5, 3.5], \"z\": {\"k\": [1, 2]}}'",
    "CREATE TABLE events (sensor text, at int, value double, note text static, PRIMARY KEY (sensor, at)) "
    "WITH CLUSTERING ORDER BY (at DESC) AND compression = {'class': 'ZstdCompressor'}",
    "INSERT INTO events (sensor, note) VALUES ('s', 'static')",
    "INSERT INTO events (sensor, at, value) VALUES ('s', 1, 1.5)",
    "INSERT INTO events (sensor, at, value) VALUES ('s', 2, 2.5)",
    "INSERT INTO events (sensor, at, value) VALUES ('s', 3, 3.5)",
    "CREATE TABLE hits (page text PRIMARY KEY, n counter)",
    "UPDATE hits SET n = n + 41 WHERE page = 'a'",
    "CREATE TABLE changed (id int PRIMARY KEY, old text, stays int)",
    "INSERT INTO changed (id, old, stays) VALUES (1, 'gone', 10)",
    "CREATE TABLE prices (item int, price decimal, PRIMARY KEY (item, price))",
    "INSERT INTO prices (item, price) VALUES (1, 100)",
    "INSERT INTO prices (item, price) VALUES (1, 19.90)",
    "CREATE TABLE tagged_keys (k frozen<map<text, text>>, c frozen<set<text>>, v int, PRIMARY KEY (k, c))",
    "CREATE TABLE tagged (k int PRIMARY KEY, m frozen<map<text, text>>)",
    "CREATE TABLE people (id int PRIMARY KEY, name text MASKED WITH mask_inner(1, null), note text)",
    "INSERT INTO people (id, name, note) VALUES (1, 'Alice', 'clear')",
    "CREATE TABLE cities (id int PRIMARY KEY, country text, size int CHECK size > 0, place vector<float, 2>)",
    "CREATE INDEX by_country ON cities (country)",
    "CREATE INDEX ON cities (place) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}",
    "INSERT INTO cities (id, country, size, place) VALUES (1, 'no', 5, [1, 1])",
    "INSERT INTO cities (id, country, size, place) VALUES (2, 'se', 6, [2, 1])",
    "CREATE MATERIALIZED VIEW by_size AS SELECT size, id, country FROM cities WHERE size IS NOT NULL AND id IN (1, 3, 5) "
    "PRIMARY KEY (size, id)",
    "UPDATE cities SET size = 8 WHERE id = 1",
    "CREATE TABLE labels (k int, m frozen<map<text, int>>, PRIMARY KEY (k, m))",
    "CREATE MATERIALIZED VIEW labelled AS SELECT * FROM labels WHERE k IS NOT NULL AND m CONTAINS KEY 'a' AND m CONTAINS 2 "
    "PRIMARY KEY (m, k)",
    "INSERT INTO labels (k, m) VALUES (1, {'a': 1, 'b': 2})",
    "CREATE TABLE points (k tuple<int, int, int> PRIMARY KEY, v int)",
    "CREATE MATERIALIZED VIEW by_value AS SELECT * FROM points WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k)",
    "INSERT INTO points (k, v) VALUES ((1, 2), 7)",
    "CREATE FUNCTION plus(a int, b int) RETURNS NULL ON NULL INPUT RETURNS int LANGUAGE java AS 'return a + b;'",
    "CREATE AGGREGATE total(int) SFUNC plus STYPE int INITCOND 100",
    "CREATE TABLE dense (k int, a int, b int, v int, PRIMARY KEY (k, a, b)) WITH COMPACT STORAGE",
    "INSERT INTO dense (k, a, v) VALUES (1, 2, 3)",
    "CREATE TABLE orders (id int PRIMARY KEY, state text) WITH cdc = {'enabled': true, 'ttl': 630720000, 'preimage': true}",
    "INSERT INTO orders (id, state) VALUES (1, 'new')",
    "ALTER TABLE orders ADD note text",
    "CREATE ROLE staff",
    "GRANT EXECUTE ON FUNCTION kept.plus(int, int) TO staff",
    "CREATE ROLE reader WITH PASSWORD = 'kept' AND LOGIN = true",
    "GRANT SELECT ON people TO staff",
    "GRANT staff TO reader",
    "CREATE SERVICE LEVEL reports WITH SHARES = 200",
    "ATTACH SERVICE LEVEL reports TO staff",
    "CREATE TABLE articles (id int PRIMARY KEY, body text)",
    "CREATE INDEX ON articles (body) USING 'sai' WITH OPTIONS = {'index_analyzer': 'english'}",
    "INSERT INTO articles (id, body) VALUES (1, 'Migrating swifts')",
    "CREATE TABLE offers (id int PRIMARY KEY, price int, title text, place vector<float, 2>)",
    "CREATE INDEX ON offers (price) USING 'sai'",
    "CREATE INDEX ON offers (title) USING 'sai' WITH OPTIONS = {'index_analyzer': 'english'}",
    "CREATE INDEX ON offers (place) USING 'sai'",
    "INSERT INTO offers (id, price, title, place) VALUES (1, 1, 'nest', [1, 1]) USING TTL 30",
    "INSERT INTO offers (id, price, title, place) VALUES (2, 2, 'nest', [2, 1]) USING TTL 630720000",
    "CREATE TABLE documents (id int PRIMARY KEY, n int, body text, seen set<int>)",
    f"INSERT INTO documents (id, n, body, seen) VALUES (1, 7, '{'text' * 50_000}', {set(range(4_000))})",
]
# What only the commit log has when the process is killed.
LATER = [
    "DELETE FROM events WHERE sensor = 's' AND at < 2",
    "UPDATE hits SET n = n + 1 WHERE page = 'a'",
    "INSERT INTO cities (id, country, size, place) VALUES (3, 'no', 7, [3, 1])",
    "UPDATE orders SET state = 'paid' WHERE id = 1",
    "ALTER TABLE changed DROP old",
    "ALTER TABLE changed ADD old text",
    "INSERT INTO changed (id, old, stays) VALUES (2, 'new', 20)",
    "CREATE TABLE locks (name text PRIMARY KEY, owner text)",
    "INSERT INTO locks (name, owner) VALUES ('l', 'first') IF NOT EXISTS",
    "UPDATE locks SET owner = 'second' WHERE name = 'l' IF owner = 'first'",
    "CREATE TABLE tickets (id int PRIMARY KEY, n int) WITH gc_grace_seconds = 630720000",
    "INSERT INTO tickets (id, n) VALUES (1, 1)",
    TRANSACTION,
    "CREATE TABLE seats (id int PRIMARY KEY, guest text) WITH transactional_mode = 'full'",
    "INSERT INTO seats (id, guest) VALUES (1, 'first')",
    "INSERT INTO articles (id, body) VALUES (2, 'Swifts')",
]


def collection(*entries):
    """The bytes of a set, or of a map's keys and values in turn, in the order in which a client has them."""
    return b"".join(len(entry).to_bytes(4, "big") + entry for entry in entries)


def unsorted_set(*entries):
    return len(entries).to_bytes(4, "big") + collection(*entries)


def unsorted_map(*entries):
    return (len(entries) // 2).to_bytes(4, "big") + collection(*entries)


def write_unsorted(session, number):
    """Maps and sets whose entries a client sends in no order, as clients of every language do."""
    key, tags = unsorted_map(b"host", b"x", b"dc", b"y"), unsorted_set(b"b", b"a")
    for statement, values in (
        ("INSERT INTO tagged_keys (k, c, v) VALUES (?, ?, ?)", [key, tags, number.to_bytes(4, "big")]),
        ("INSERT INTO tagged (k, m) VALUES (?, ?)", [number.to_bytes(4, "big"), key]),
    ):
        prepared = session.prepare(statement)
        bound = prepared.bind([None] * len(values))
        bound.values = values
        session.execute(bound)


def make(target):
    with tempfile.TemporaryDirectory() as folder:
        node = MartletNode(folder, **SETTINGS, **LOGINS, backup_destinations=f"file://{folder}").start()
        with connections.connected(node, auth_provider=OWNER) as session:
            for statement in EARLIER:
                session.execute(statement)
            write_unsorted(session, 1)
            session.execute("GRANT BACKUP ON KEYSPACE kept TO reader")
            session.execute(f"BACKUP CLUSTER TO 'file://{folder}/backup'")
        # A stop in order writes all memtables to files.
        node.stop()
        node.start()
        with connections.connected(node, KEYSPACE, auth_provider=OWNER) as session:
            for statement in LATER:
                session.execute(statement)
            write_unsorted(session, 2)
        node.kill()
        with tarfile.open(target, "w:gz") as archive:
            archive.add(pathlib.Path(folder) / "data", "data")
            archive.add(pathlib.Path(folder) / "backup", "backup")


if __name__ == "__main__":
    make(sys.argv[1])
