"""`martlet migrate` between two real clusters."""

import concurrent.futures
import contextlib
import random
import subprocess
import threading
import time

import pytest
from cassandra import Unauthorized
from cassandra.auth import PlainTextAuthProvider

from connections import connected
from martlet_node import ROOT, binary

CERTIFICATES = ROOT / "Tests/Hosts/TLSHostTests/Resources"
SECURE = {
    "authenticator": "PasswordAuthenticator",
    "authorizer": "CassandraAuthorizer",
    "initial_password": "cassandra",
}
KEYSPACE = "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 1}"
UUID = "50554d6e-29bb-11e5-b345-feff819cdc9f"
VALUES = {
    "ascii": "''",
    "bigint": "-5",
    "blob": "0x00ff",
    "boolean": "false",
    "date": "'1969-12-31'",
    "decimal": "1.50",
    "double": "NaN",
    "duration": "1mo2d3ns",
    "float": "-0.0",
    "inet": "'::1'",
    "int": "blobAsInt(0x)",
    "smallint": "2",
    "text": "'é\n'",
    "time": "'01:02:03'",
    "timestamp": "'2020-01-01Z'",
    "timeuuid": UUID,
    "tinyint": "3",
    "uuid": UUID,
    "varint": "9" * 30,
    "tuple<int, text>": "(1, null)",
    "frozen<point>": "{x: 1}",
    "frozen<map<text, list<int>>>": "{'a': []}",
    "set<frozen<point>>": "{{x: 2, y: 1}}",
    "vector<float, 2>": "[1, 2]",
}
PARTITIONS = 300
WRITES = [
    "UPDATE k.t SET v = {n}, l = [{n}, 1] WHERE {row}",
    "UPDATE k.t SET s = {n} WHERE {partition}",
    "UPDATE k.t SET u.y = {n} WHERE {row}",
    "UPDATE k.t USING TTL 5000 SET m[{n}] = 'ttl' WHERE {row}",
    "UPDATE k.t SET m = {{{n}: 'new'}} WHERE {row}",
    "DELETE m[1] FROM k.t WHERE {row}",
    "DELETE FROM k.t WHERE {row}",
    "DELETE FROM k.t WHERE {partition} AND c > 1",
]
PLANTED = [
    "DELETE FROM k.t WHERE {} AND c = 0",
    "UPDATE k.t SET v = 1 WHERE {} AND c = 9",
    "UPDATE k.t SET v = -1 WHERE {} AND c = 0",
    "UPDATE k.t SET c0 = null WHERE {} AND c = 0",
    "UPDATE k.t SET s = -1 WHERE {}",
    "UPDATE k.t SET l = [2, 1] WHERE {} AND c = 0",
    "UPDATE k.t USING TTL 900 SET m[1] = 'a' WHERE {} AND c = 0",
    "UPDATE k.t SET u.y = 0 WHERE {} AND c = 0",
    "UPDATE k.t SET c5 = 1.5 WHERE {} AND c = 0",
    "UPDATE k.counts SET n = n + 1 WHERE {}",
]


def login(node, user="cassandra", password="cassandra"):
    return connected(node, auth_provider=PlainTextAuthProvider(user, password))


def partition(number):
    return f'"p" = {number} AND "Q" = \'x\''


class Move:
    def __init__(self, address, source, node, target):
        self.address, self.source, self.node, self.target = address, source, node, target

    def start(self, step, *arguments):
        clusters = ["--source", self.address, "--target", f"127.0.0.1:{self.node.port}"]
        logins = [f"--{side}{name}=cassandra" for side in ("source-", "") for name in ("username", "password")]
        command = [binary(), "migrate", step, *clusters, *logins, *arguments]
        return subprocess.Popen(
            command, cwd=self.node.folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )

    def __call__(self, *arguments, status=0):
        process = self.start(*arguments)
        output = process.communicate()[0]
        assert process.returncode == status, output
        return output

    def copied_ranges(self):
        state = self.node.folder / "martlet-migrate.state"
        return state.read_text().split().count("-") if state.exists() else 0

    @contextlib.contextmanager
    def dual_writes(self):
        stopped, choices = threading.Event(), random.Random(1)

        def write():
            while not stopped.wait(0.005):
                key = partition(choices.randrange(20, PARTITIONS))
                text = choices.choice(WRITES).format(
                    n=choices.randrange(4), partition=key, row=f"{key} AND c = {choices.randrange(4)}"
                )
                self.source.execute(text)
                self.target.execute(text)

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                stopped.set()
            writer.result()


@pytest.fixture
def move(make_node):
    tls = {
        "enabled": "true",
        "optional": "true",
        "certificate": CERTIFICATES / "server.pem",
        "key": CERTIFICATES / "server.key",
    }
    old = make_node(
        "old", data_center="old", **SECURE, **{f"client_encryption_options.{key}": value for key, value in tls.items()}
    ).start()
    new = make_node("new", **SECURE).start()
    with login(old) as source, login(new) as target:
        source.execute(KEYSPACE)
        yield Move(f"127.0.0.1:{old.port}", source, new, target)


def fill(session):
    names = [f"c{index}" for index in range(len(VALUES))]
    declared = ", ".join(f"{name} {kind}" for name, kind in zip(names, VALUES, strict=True))
    session.execute("CREATE TYPE k.point (x int, y int)")
    session.execute(
        f'CREATE TABLE k.t (p int, "Q" text, c int, s int static, v int, l list<int>, m map<int, text>, u point, '
        f'{declared}, PRIMARY KEY ((p, "Q"), c)) WITH CLUSTERING ORDER BY (c DESC)'
    )
    session.execute('CREATE TABLE k.counts (p int, "Q" text, n counter, s counter static, PRIMARY KEY (p, "Q"))')
    insert = session.prepare(
        f'INSERT INTO k.t (p, "Q", c, s, v, l, m, u, {", ".join(names)}) '
        f"VALUES (?, 'x', ?, 1, 1, [1, 2], {{1: 'a', 2: 'b'}}, {{x: 1}}, {', '.join(VALUES.values())}) USING TTL ?"
    )
    for number in range(PARTITIONS):
        for future in [session.execute_async(insert, [number, row, row * 9000]) for row in range(3)]:
            future.result()
    for number in range(20):
        session.execute(f"UPDATE k.counts SET n = n + {number} WHERE {partition(number)}")
        session.execute(f"UPDATE k.counts SET n = n + 1, s = s + 1 WHERE p = -1 AND \"Q\" = '{number}'")
    session.execute(f"UPDATE k.t SET s = 1 WHERE {partition(-1)}")
    session.execute("INSERT INTO k.t (p, \"Q\", c) VALUES (-2, 'x', 0)")
    session.execute(f"UPDATE k.t USING TTL 7000 SET m[3] = 'later', u.y = 2 WHERE {partition(15)} AND c = 0")


def test_a_killed_copy_under_dual_writes_resumes_and_verify_finds_what_is_planted(move):
    fill(move.source)
    assert "Counters are copied as totals" in move("check")
    assert "migrate schema" in move("copy", status=2)
    move("schema")
    with move.dual_writes():
        with move.start("copy", "--table", "k.t", "--rate", "100") as copy:
            while move.copied_ranges() < 100 and copy.poll() is None:
                time.sleep(0.05)
            copy.kill()
        assert "k.t: resuming at" in move("copy")
        move("verify")
    move("copy", "--restart")
    move("verify", "--sample", "50", "--protocol-version", "4")
    times = f"writetime(v), writetime(s), writetime(m), writetime(u.y) FROM k.t WHERE {partition(15)}"
    for selection in ("JSON * FROM k.t", "* FROM k.counts", times):
        assert move.source.execute(f"SELECT {selection}").all() == move.target.execute(f"SELECT {selection}").all()

    for number, text in enumerate(PLANTED):
        move.target.execute(text.format(partition(number)))
    output = move("verify", status=1)
    assert [number for number in range(PARTITIONS) if partition(number) in output] == list(range(10))
    assert "stopped after 2 differences" in move("verify", "--max-differences", "2", status=1)


def test_roles_keep_their_passwords_and_grants(move):
    for text in [
        "CREATE TABLE k.t (k int PRIMARY KEY, v text MASKED WITH DEFAULT)",
        "CREATE INDEX ON k.t (v)",
        "CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.t WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k)",
        "CREATE FUNCTION k.f (a int, b list<text>) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return a;'",
        "INSERT INTO k.t (k, v) VALUES (1, 'secret')",
        "CREATE ROLE readers",
        "CREATE ROLE 'O''Neil' WITH LOGIN = true AND PASSWORD = 'one'",
        "GRANT readers TO 'O''Neil'",
        "GRANT SELECT ON k.t TO readers",
        "GRANT EXECUTE ON FUNCTION k.f (int, list<text>) TO readers",
        "CREATE ROLE taken WITH LOGIN = true AND PASSWORD = 'two'",
        "GRANT readers TO taken",
        f"ALTER ROLE taken WITH ACCESS TO DATACENTERS {{'{move.source.hosts[0].datacenter}'}}",
    ]:
        move.source.execute(text)
    move.target.execute("CREATE ROLE taken WITH LOGIN = true AND PASSWORD = 'other'")
    assert "FAILED   role taken" in move("schema", status=2)
    assert not move.target.execute("LIST ALL PERMISSIONS OF taken").all()
    move.target.execute("DROP ROLE taken")
    move("schema")
    assert move.target.execute("LIST ROLES OF taken").all()[-1].datacenters == "datacenter1"
    move("schema")
    move.source.execute("REVOKE readers FROM taken")
    assert "FAILED   GRANT 'readers' TO 'taken'" in move("schema", status=2)
    assert "GRANT UNMASK" in move("copy", "--source-username", "O'Neil", "--source-password", "one", status=2)
    move("copy")
    move("verify", "--write-times")
    with login(move.node, "O'Neil", "one") as session:
        assert session.execute("SELECT k.f(k, ['a']), v FROM k.t").one() == (1, "****")
        with pytest.raises(Unauthorized):
            session.execute("TRUNCATE k.t")


def test_mistakes_are_explained(move):
    move.source.execute("CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH default_time_to_live = 900")
    move.source.execute("INSERT INTO k.t (k) VALUES (1)")
    assert "certificate" in move("check", "--source-cafile", CERTIFICATES / "stranger-authority.pem", status=2)
    assert "works    table k.t" in move("check", "--source-cafile", CERTIFICATES / "authority.pem")
    assert "same cluster" in move("schema", "--target", move.address, status=2)
    assert "no datacenter west" in move("schema", "--datacenter", "old=west", status=2)
    assert "no table k.u" in move("verify", "--table", "k.u", status=2)
    move("schema")
    assert "--state" in move("copy", "--state", "martlet.log", status=2)
    assert "--unknown-ttl" in move("copy", status=2)
    assert "1 rows have an assumed" in move("copy", "--unknown-ttl", "row")
    move.source.execute("ALTER TABLE k.t ALTER v MASKED WITH DEFAULT")
    assert "does not mask the column v with mask_default()." in move("schema", status=2)
    move.node.stop()
    move.node.start(authorizer="AllowAllAuthorizer")
    move.source.execute("CREATE ROLE reader")
    move.source.execute("GRANT SELECT ON k.t TO reader")
    assert "every role everything" in move("schema", status=2)
    move.source.execute("ALTER TABLE k.t ADD w int")
    assert 'lacks "w"' in move("schema", status=2)
    assert "Repeat the step with --restart" in move("copy", "--restart", status=2)


def test_a_password_hash_of_scylladb_logs_in(make_node):
    node = make_node(**SECURE).start()
    hashed = "$6$saltsalt$gzY3OAolfMFSB9Ld7iMdOQlViFqO3IOPeU0zkHsD.58tcMxRAFD0Qjfi2sjus3i.8aqWarEvFPREqzp18Jm291"
    with login(node) as session:
        session.execute("CREATE ROLE app WITH LOGIN = true AND HASHED PASSWORD = %s", [hashed])
    with login(node, "app", "right") as session:
        assert session.execute("LIST ROLES").one().role == "app"
    with pytest.raises(Exception, match="incorrect"), login(node, "app", "wrong"):
        pass
