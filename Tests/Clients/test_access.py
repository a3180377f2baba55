"""Logins and roles as people meet them: drivers that we did not write, cqlsh, nodetool, and nodes that are killed."""

import contextlib
import json
import os
import pathlib
import re
import ssl
import stat
import struct
import subprocess
import threading
import time
import urllib.request

import pytest
from cassandra import AuthenticationFailed, Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable
from cassandra.connection import ConnectionShutdown

import asking
import connections
import pods
import wire
from martlet_cluster import MartletCluster
from martlet_node import ROOT, MartletNode, binary, free_port

CERTIFICATES = ROOT / "Tests/Hosts/TLSHostTests/Resources"
AUTHORITY = CERTIFICATES / "authority.pem"
PREFIX = "client_encryption_options."
ENCRYPTED = {
    PREFIX + "enabled": "true", PREFIX + "certificate": CERTIFICATES / "server.pem",
    PREFIX + "key": CERTIFICATES / "server.key",
}
SHOWN = {**ENCRYPTED, PREFIX + "require_client_auth": "optional", PREFIX + "trusted_certificates": AUTHORITY}
AUTHENTICATE, AUTH_RESPONSE, AUTH_SUCCESS = 0x03, 0x0F, 0x10
SCHEMA = [
    "CREATE KEYSPACE birds WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': %d}",
    "CREATE TABLE birds.seen (id int PRIMARY KEY, name text)",
    "CREATE ROLE anna WITH PASSWORD = 'a secret' AND LOGIN = true",
    "GRANT SELECT ON KEYSPACE birds TO anna",
    "GRANT MODIFY ON TABLE birds.seen TO anna",
]


def logged_in(node, user="cassandra", password="first", **settings):
    """A session of the Python driver."""
    return connections.connected(node, auth_provider=PlainTextAuthProvider(user, password), **settings)


def martlet(*arguments, status=0, **variables):
    """Runs one of the tools and returns all that it has printed."""
    done = subprocess.run(
        [binary(), *map(str, arguments)], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60,
        env={**os.environ, **variables})
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


# Drivers


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    """A node that takes clients with TLS and without it."""
    asking.build_go(tmp_path_factory.mktemp("go"))
    node = MartletNode(
        tmp_path_factory.mktemp("access") / "node", authenticator="PasswordAuthenticator", initial_password="first",
        **ENCRYPTED, **{PREFIX + "optional": "true"}).start()
    with logged_in(node) as session:
        for text in SCHEMA:
            session.execute(text % 1 if "%d" in text else text)
    yield node
    node.stop()


DRIVERS = {
    asking.python: "AuthenticationFailed", asking.cpp: "Bad credentials", asking.scyllapy_rust: "bad credentials",
    asking.scylladb_rust: "bad credentials", asking.rsylla_rust: "bad credentials", asking.cqlsh: "AuthenticationFailed",
    asking.go: "incorrect",
}


@pytest.mark.parametrize("encrypted", [False, True], ids=["plain", "tls"])
@pytest.mark.parametrize("ask", DRIVERS, ids=lambda ask: ask.__name__)
def test_a_driver_logs_in_and_does_what_its_role_may(place, ask, encrypted):
    if encrypted and ask is asking.rsylla_rust:
        ask = asking.scylladb_rust  # rsylla has no TLS; the same driver has it elsewhere
    settings = {"authority": AUTHORITY} if encrypted else {}
    name = f"{ask.__name__} {encrypted}"
    texts = [f"INSERT INTO birds.seen (id, name) VALUES (1, '{name}')", "SELECT name FROM birds.seen WHERE id = 1"]
    assert name in ask(place, "anna", "a secret", texts, **settings)
    with pytest.raises(BaseException, match="User anna has no DROP permission on <table birds.seen>"):
        ask(place, "anna", "a secret", ["DROP TABLE birds.seen"], **settings)
    with pytest.raises(BaseException, match=DRIVERS[ask]) as refused:
        ask(place, "anna", "a guess", texts, **settings)
    assert "a guess" not in str(refused.value)


def test_a_driver_without_a_login_is_told_so(place):
    with pytest.raises(NoHostAvailable) as refused, connections.connected(place):
        pass
    assert [type(error) for error in refused.value.errors.values()] == [AuthenticationFailed]


def test_all_connections_of_an_application_log_in_at_once(make_node):
    node = make_node(authenticator="PasswordAuthenticator", initial_password="first").start()
    clients = [wire.WireClient(node.port, options=False) for _ in range(150)]
    startup = struct.pack(">H", 1) + wire.string("CQL_VERSION") + wire.string("3.0.0")
    for client in clients:
        assert client.request(wire.STARTUP, startup).opcode == AUTHENTICATE
    # None of them is known yet, as after each start of a node.
    for client in clients:
        client.send(AUTH_RESPONSE, wire.value(b"\0cassandra\0first"))
    assert [client.receive().opcode for client in clients] == [AUTH_SUCCESS] * len(clients)
    for client in clients:
        client.close()


# Nodes that are killed


@contextlib.contextmanager
def three_nodes(folder, *settings):
    cluster = MartletCluster(folder / "cluster")
    try:
        cluster.up("--nodes", 3, "--set", "authenticator=PasswordAuthenticator", "--set", "initial_password=first", *settings)
        yield cluster
    finally:
        cluster.destroy()


def test_every_node_refuses_what_was_revoked_and_one_alone_takes_logins(tmp_path):
    with three_nodes(tmp_path) as cluster, contextlib.ExitStack() as open_sessions:
        def enter(number, user="anna", password="a secret"):
            return open_sessions.enter_context(
                cluster.session(number, login=PlainTextAuthProvider(user, password)))

        first = enter(1, "cassandra", "first")
        for text in SCHEMA:
            first.execute(text % 3 if "%d" in text else text)
        sessions = [enter(number) for number in (1, 2, 3)]
        reads = [session.prepare("SELECT name FROM birds.seen WHERE id = ?") for session in sessions]
        writes = [session.prepare("INSERT INTO birds.seen (id, name) VALUES (?, 'wren')") for session in sessions]
        for session, read, write in zip(sessions, reads, writes):
            session.execute(write, [1])
            assert session.execute(read, [1]).one().name == "wren"
        # Once the statement has succeeded, nobody goes by the rules before.
        first.execute("REVOKE MODIFY ON TABLE birds.seen FROM anna")
        for session, read, write in zip(sessions, reads, writes):
            with pytest.raises(Unauthorized, match="anna has no MODIFY permission"):
                session.execute(write, [1])
            assert session.execute(read, [1]).one().name == "wren"

        cluster.run("kill", 1, 2)
        alone = enter(3)
        assert alone.execute("SELECT name FROM birds.seen WHERE id = 1").one().name == "wren"
        with pytest.raises(Unauthorized, match="anna has no MODIFY permission"):
            alone.execute("INSERT INTO birds.seen (id) VALUES (2)")
        with pytest.raises(NoHostAvailable, match="AuthenticationFailed"):
            enter(3, password="a guess")
        assert enter(3, "cassandra", "first").execute("LIST ROLES").all()


@pytest.mark.slow
def test_a_running_cluster_changes_over_to_logins(tmp_path):
    """The way of docs/operating/security.md: no request fails, and in the end nobody gets in without a password."""
    cluster = MartletCluster(tmp_path / "cluster")
    errors, is_over = [], threading.Event()
    closed = None

    def write(session):
        insert = session.prepare("INSERT INTO birds.seen (id, name) VALUES (?, 'wren')")
        while not is_over.is_set():
            try:
                session.execute(insert, [1])
            except Exception as error:
                errors.append(error)
            time.sleep(0.005)

    try:
        cluster.up("--nodes", 3)
        cluster.cql(1, ";".join(SCHEMA[:2]) % 3)
        with cluster.session(login=PlainTextAuthProvider("anna", "a secret")) as session:
            writer = threading.Thread(target=write, args=[session])
            writer.start()

            def await_connections():
                deadline = time.monotonic() + 60
                while not all(state["open_count"] for state in session.get_pool_state().values()) or len(
                        session.get_pool_state()) < 3:
                    assert time.monotonic() < deadline, session.get_pool_state()
                    time.sleep(0.1)

            process = (cluster.folder / "node1/martlet.pid").read_text().strip()
            command = pathlib.Path(f"/proc/{process}/cmdline").read_text().split("\0")[:-1]
            logins = "authenticator=PasswordAuthenticator"
            cluster.run("stop", 1)
            with open(tmp_path / "closed.log", "ab") as log:
                closed = subprocess.Popen(
                    [*command, "--set", logins, "--set", "initial_password=first", "--set", "rpc_address=127.0.0.9",
                     "--set", "broadcast_rpc_address=127.0.0.1"], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            deadline = time.monotonic() + 60
            while "Startup complete" not in (tmp_path / "closed.log").read_text():
                assert time.monotonic() < deadline, (tmp_path / "closed.log").read_text()
                time.sleep(0.1)
            martlet("cql", f"127.0.0.9:{cluster.port}", "-u", "cassandra", "-p", "first", "-e", ";".join(SCHEMA[2:]))
            closed.terminate()
            closed.wait()
            plan = cluster.folder / "cluster.json"
            changed = json.loads(plan.read_text())
            changed["settings"].append(logins)
            plan.write_text(json.dumps(changed))
            cluster.run("start", 1)
            for number in (2, 3):
                await_connections()
                cluster.run("stop", number)
                cluster.run("start", number)
            await_connections()
            is_over.set()
            writer.join()
        assert errors == []
        for number in (1, 2, 3):
            with pytest.raises(NoHostAvailable, match="AuthenticationFailed"), cluster.session(number):
                pass
    finally:
        is_over.set()
        if closed is not None:
            closed.kill()
        cluster.destroy()


def test_whoever_loses_the_right_to_log_in_is_sent_away(place):
    with logged_in(place) as first:
        first.execute("CREATE ROLE guest WITH PASSWORD = 'guest' AND LOGIN = true")
        with logged_in(place, "guest", "guest") as guest:
            guest.execute("SELECT key FROM system.local")
            first.execute("ALTER ROLE guest WITH LOGIN = false")
            with pytest.raises(Exception):
                guest.execute("SELECT key FROM system.local")
        first.execute("DROP ROLE guest")


# Certificates


def context(certificate=None):
    made = ssl.create_default_context(cafile=str(AUTHORITY))
    if certificate:
        made.load_cert_chain(CERTIFICATES / f"{certificate}.pem", CERTIFICATES / f"{certificate}.key")
    return made


def test_a_certificate_takes_the_place_of_a_password(make_node):
    node = make_node(
        authenticator="MutualTlsAuthenticator,PasswordAuthenticator", initial_password="first", **SHOWN).start()

    def who(**settings):
        with connections.connected(node, ssl_context=context(settings.pop("certificate", None)), **settings) as session:
            return session.execute("LIST ROLES").one().role

    first = PlainTextAuthProvider("cassandra", "first")
    with connections.connected(node, ssl_context=context(), auth_provider=first) as session:
        session.execute("CREATE ROLE feeder WITH LOGIN = true")
        session.execute("CREATE ROLE keeper WITH LOGIN = true")
        session.execute("ADD IDENTITY 'spiffe://martlet.test/client' TO ROLE feeder")
        session.execute("ADD IDENTITY 'Nobody' TO ROLE keeper")
        assert who(certificate="client") == "feeder"
        assert who(certificate="nameless") == "keeper"
        # A certificate that is bound to nobody is no hindrance for whoever has a password.
        assert who(certificate="operator", auth_provider=first) == "cassandra"
        for certificate in [None, "operator"]:
            with pytest.raises(NoHostAvailable, match="AuthenticationFailed"):
                who(certificate=certificate)
        with connections.connected(node, ssl_context=context("nameless")) as keeper:
            session.execute("DROP IDENTITY 'Nobody'")
            with pytest.raises((NoHostAvailable, ConnectionShutdown, Unauthorized)):
                keeper.execute("LIST ROLES")
        with pytest.raises(NoHostAvailable, match="AuthenticationFailed"):
            who(certificate="nameless")


def test_certificates_alone(make_node):
    node = make_node(
        authenticator="MutualTlsAuthenticator", initial_identity="spiffe://martlet.test/client",
        **{**SHOWN, PREFIX + "require_client_auth": "true"}).start()
    with connections.connected(node, ssl_context=context("client")) as session:
        assert session.execute("LIST ROLES").one().role == "cassandra"
    with pytest.raises(NoHostAvailable, match="ADD IDENTITY"):
        with connections.connected(node, ssl_context=context("operator")):
            pass


def test_certificates_alone_take_one_for_the_first_superuser(make_node):
    node = make_node(authenticator="MutualTlsAuthenticator", **{**SHOWN, PREFIX + "require_client_auth": "true"})
    with pytest.raises(RuntimeError, match="set initial_identity"):
        node.start()
    node.start(initial_identity="spiffe://martlet.test/client")
    with connections.connected(node, ssl_context=context("client")) as session:
        assert session.execute("LIST ROLES").one().role == "cassandra"


def test_what_contradicts_itself_is_said_before_there_is_a_cluster(make_node):
    node = make_node(authenticator="MutualTlsAuthenticator")
    with pytest.raises(RuntimeError, match="require_client_auth"):
        node.start()
    assert "founded" not in node.log.read_text()


# The first superuser, and roles from elsewhere


def test_the_first_password_is_in_a_file_for_the_owner_alone(make_node):
    node = make_node(authenticator="PasswordAuthenticator").start()
    file = node.folder / "data/initial-password"
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    password = file.read_text().strip()
    assert len(password) >= 20 and password not in node.log.read_text()
    with logged_in(node, password=password) as session:
        session.execute("ALTER ROLE cassandra WITH PASSWORD = 'another'")
    node.stop()
    file.unlink()
    node.start()
    assert not file.exists()
    with logged_in(node, password="another"):
        pass


def test_the_first_password_is_given(make_node, tmp_path, monkeypatch):
    file = tmp_path / "password"
    file.write_text("from a file\nnot this\n")
    from_file = make_node("file", authenticator="PasswordAuthenticator", initial_password_file=file).start()
    monkeypatch.setenv("MARTLET_INITIAL_PASSWORD", "from outside")
    from_outside = make_node("outside", authenticator="PasswordAuthenticator", admin_port=free_port()).start()
    assert "from outside" not in martlet("nodetool", "-p", from_outside.settings["admin_port"], "getsetting")
    for node, password in [(from_file, "from a file"), (from_outside, "from outside")]:
        assert not (node.folder / "data/initial-password").exists()
        with logged_in(node, password=password) as session:
            value = session.execute("SELECT value FROM system_views.settings WHERE name = 'initial_password'").one()
            assert value is None or password not in str(value.value)


def test_who_is_locked_out_becomes_a_superuser_again(make_node):
    node = make_node(authenticator="PasswordAuthenticator", initial_password="first").start()
    with logged_in(node) as session:
        session.execute("CREATE ROLE chief WITH PASSWORD = 'forgotten' AND SUPERUSER = true AND LOGIN = true")
    node.stop()
    node.start(reset_superuser="chief", initial_password="found")
    with logged_in(node, "chief", "found") as session:
        assert session.execute("LIST SUPERUSERS").all()
    assert "remove the setting reset_superuser" in node.log.read_text()


# What a Cassandra has made of the password 'cassandra'.
HASH_OF_CASSANDRA = "$2a$10$vbfmLdkQdUz3Rmw.fF7Ygu6GuphqHndpJKTvElqAciUJ4SZ3pwquu"


def test_a_password_moves_over_from_cassandra(place):
    with logged_in(place) as session:
        session.execute(f"CREATE ROLE moved WITH HASHED PASSWORD = '{HASH_OF_CASSANDRA}' AND LOGIN = true")
        with logged_in(place, "moved", "cassandra"):
            pass
        kept = session.execute("SELECT salted_hash FROM system_auth.roles WHERE role = 'moved'").one()
        assert kept.salted_hash == HASH_OF_CASSANDRA


# Operators


def test_operators_use_their_roles(make_node):
    node = make_node(
        authenticator="PasswordAuthenticator", initial_password="first", admin_roles="true", admin_port=free_port()).start()
    with logged_in(node) as session:
        for name, permission in [("looker", "SELECT"), ("doer", "EXECUTE")]:
            session.execute(f"CREATE ROLE {name} WITH PASSWORD = '{name}' AND LOGIN = true")
            session.execute(f"GRANT {permission} ON ALL MBEANS TO {name}")

    def nodetool(*arguments, status=0):
        return martlet("nodetool", "-p", node.settings["admin_port"], *arguments, status=status)

    assert "UN " in nodetool("-u", "looker", "-pw", "looker", "status")
    assert "EXECUTE ON ALL MBEANS" in nodetool("-u", "looker", "-pw", "looker", "flush", status=1)
    nodetool("-u", "doer", "-pw", "doer", "flush")
    assert "incorrect" in nodetool("-u", "doer", "-pw", "wrong", "flush", status=1)
    nodetool("status", status=1)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, for a network of its own")
def test_a_node_says_what_stands_open(tmp_path):
    network = pods.Network(tmp_path, f"open{os.getpid()}")
    clients, nodes, admin = free_port(), free_port(), free_port()
    process = None
    try:
        namespace, address = network.join("node")
        with open(tmp_path / "log", "ab") as log:
            process = subprocess.Popen(
                ["ip", "netns", "exec", namespace, binary(), "node", "--data-dir", str(tmp_path / "data"), "--listen",
                 address, "--native-port", str(clients), "--internode-port", str(nodes), "--admin-port", str(admin)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        deadline = time.monotonic() + 30
        while "Startup complete" not in (tmp_path / "log").read_text():
            assert process.poll() is None and time.monotonic() < deadline, (tmp_path / "log").read_text()
            time.sleep(0.05)
        words = network.inside(namespace, binary(), "nodetool", "-h", "127.0.0.1", "-p", str(admin), "status").stdout
        assert f"Anyone who can reach {address}:{clients} can read and change all data" in words
        assert f"Anyone who can reach {address}:{nodes} can impersonate a node" in words
        metrics = network.inside(
            namespace, "python3", "-c",
            f"import urllib.request as r; print(r.urlopen('http://127.0.0.1:{admin}/metrics').read().decode())").stdout
        assert re.findall(r'^martlet_open_doors\{door="(\w+)"\} 1$', metrics, re.MULTILINE) == ["clients", "nodes"]
    finally:
        if process is not None:
            process.kill()
            process.wait()
        network.close()
