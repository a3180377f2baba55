"""Which reads count toward the rate limit of a role, and how COPY adapts to it."""

import subprocess

import pytest
from cassandra.auth import PlainTextAuthProvider
from cassandra.protocol import OverloadedErrorMessage

import connections
from martlet_node import MartletNode, binary

SETTINGS = {"authenticator": "PasswordAuthenticator", "initial_password": "first", "role_requests_per_second": 1}
SCHEMA = [
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE k.t (id int PRIMARY KEY)",
    "CREATE FUNCTION k.f(a text) CALLED ON NULL INPUT RETURNS text LANGUAGE java AS 'return a;'",
    "CREATE FUNCTION k.g(a text, b text) CALLED ON NULL INPUT RETURNS text LANGUAGE java AS 'return b;'",
    "CREATE AGGREGATE k.last(text) SFUNC g STYPE text",
    "CREATE ROLE ann WITH PASSWORD = 'second' AND LOGIN = true",
    "GRANT MODIFY ON k.t TO ann",
    "GRANT EXECUTE ON ALL FUNCTIONS TO ann",
]


@pytest.fixture
def node(tmp_path):
    node = MartletNode(tmp_path, **SETTINGS)
    node.start()
    yield node
    node.stop()


def test_reads_of_system_tables_count_if_they_call_a_function(node):
    with connections.connected(node, auth_provider=PlainTextAuthProvider("cassandra", "first")) as root:
        for statement in SCHEMA:
            root.execute(statement)
    with connections.connected(node, auth_provider=PlainTextAuthProvider("ann", "second")) as ann:
        # Uses up the next ten minutes of the limit.
        ann.execute("BEGIN BATCH " + "INSERT INTO k.t (id) VALUES (1); " * 600 + "APPLY BATCH")
        assert ann.execute("SELECT key FROM system.local").one()
        for statement in (
            "SELECT k.f(key) FROM system.local",
            "SELECT k.last(column_name) FROM system_schema.columns",
            "SELECT key FROM system.local WHERE key = k.f('local')",
        ):
            with pytest.raises(OverloadedErrorMessage, match="role_requests_per_second"):
                ann.execute(statement)


def test_copy_waits_for_the_limit_and_adds_to_each_counter_once(node, tmp_path):
    with connections.connected(node, auth_provider=PlainTextAuthProvider("cassandra", "first")) as root:
        for statement in (*SCHEMA, "CREATE TABLE k.c (id int PRIMARY KEY, n counter)", "GRANT ALL ON k.c TO ann"):
            root.execute(statement)
    rows = ["1,5", "2,6", "3,7"]
    (tmp_path / "in").write_text("\n".join(rows))
    statements = "COPY k.c FROM 'in' WITH MAXBATCHSIZE = 2 AND MAXATTEMPTS = 1; COPY k.c TO 'out' WITH PAGESIZE = 2"
    shell = [binary(), "cql", f"127.0.0.1:{node.port}", "-u", "ann", "-p", "second", "-e", statements]
    subprocess.run(shell, cwd=tmp_path, check=True, timeout=60)
    assert sorted((tmp_path / "out").read_text().split()) == rows
