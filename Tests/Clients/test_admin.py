"""The admin port's checks of credentials and parameters, and what the audit log says about refusals."""

import base64
import contextlib
import http.client
import json
import socket
import ssl
import struct
import time

import pytest

import connections
import wire
from martlet_node import ROOT

CERTIFICATES = ROOT / "Tests/Hosts/TLSHostTests/Resources"
PASSWORD = "a long password"
LOGIN = {"authenticator": "PasswordAuthenticator", "initial_password": PASSWORD}
AUDIT = {"audit_logging_options.enabled": "true"}
ROLES = {
    "admin_roles": "true",
    "admin_tls_certificate": CERTIFICATES / "server.pem",
    "admin_tls_key": CERTIFICATES / "server.key",
    "admin_tls_trusted_certificates": CERTIFICATES / "authority.pem",
    "admin_tls_require_client_auth": "optional",
}


def started(node, **settings):
    """Starts a node and waits for the end of its startup, which comes after its client port opens."""
    offset = node.log.stat().st_size if node.log.exists() else 0
    node.start(**settings)
    while b"Startup complete" not in node.log.read_bytes()[offset:]:
        assert node.is_running, node.end_of_log()
        time.sleep(0.02)
    return node


def ask(node, method, path, body=None, user=None, certified=False):
    """Returns the status and the last line of the response."""
    if "admin_tls_key" in node.settings:
        context = ssl.create_default_context(cafile=str(CERTIFICATES / "authority.pem"))
        if certified:
            context.load_cert_chain(CERTIFICATES / "client.pem", CERTIFICATES / "client.key")
        connection = http.client.HTTPSConnection("127.0.0.1", node.admin_port, timeout=60, context=context)
    else:
        connection = http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=60)
    headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()} if user else {}
    with contextlib.closing(connection):
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, json.loads(response.read().splitlines()[-1])


def run(node, *statements):
    for statement in statements:
        status, answer = ask(node, "POST", "/query", json.dumps({"statement": statement}), user="cassandra")
        assert status == 200, answer


def audited(node, kind):
    """Stops the node, and returns its audit log entries of one type."""
    node.stop()
    files = sorted((node.folder / "data/audit").iterdir())
    entries = [json.loads(line) for file in files for line in file.read_text().splitlines()]
    return [entry for entry in entries if entry["type"] == kind]


@pytest.fixture
def with_roles(make_node):
    node = started(make_node(**LOGIN, **ROLES, **AUDIT))
    run(
        node, "CREATE ROLE ops WITH LOGIN = true", "GRANT EXECUTE ON ALL MBEANS TO ops",
        "ADD IDENTITY 'spiffe://martlet.test/client' TO ROLE ops",
    )
    return node


def test_a_node_without_passwords_refuses_them_at_the_admin_port(with_roles):
    encryption = {
        "enabled": "true", "require_client_auth": "true", "certificate": CERTIFICATES / "server.pem",
        "key": CERTIFICATES / "server.key", "trusted_certificates": CERTIFICATES / "authority.pem",
    }
    with_roles.stop()
    started(
        with_roles,
        authenticator="MutualTlsAuthenticator",
        **{f"client_encryption_options.{key}": value for key, value in encryption.items()},
    )
    assert ask(with_roles, "POST", "/hints/pause", certified=True)[0] == 200
    assert ask(with_roles, "POST", "/hints/pause", user="cassandra")[0] == 401


def test_a_change_is_audited_under_the_role_of_the_certificate(with_roles):
    for user in [None, "anna"]:
        assert ask(with_roles, "POST", "/hints/pause", user=user, certified=True)[0] == 200
    assert [entry["user"] for entry in audited(with_roles, "JMX")][-3:] == ["cassandra", "ops", "ops"]


def test_a_failed_login_is_audited_after_its_client_has_gone(make_node):
    node = started(make_node(**LOGIN, **AUDIT))
    with wire.WireClient(node.port, options=False) as client:
        client.request(wire.STARTUP, b"\0\1" + wire.string("CQL_VERSION") + wire.string("3.0.0"))
        client.send(wire.AUTH_RESPONSE, wire.value(b"\0cassandra\0wrong"))
        # A response shows that the node has read the password.
        with contextlib.suppress(wire.WireError):
            client.request(wire.OPTIONS, b"")
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    deadline = time.monotonic() + 10
    while time.monotonic() < deadline and not any(file.stat().st_size for file in node.folder.glob("data/audit/*")):
        time.sleep(0.05)
    assert [entry["user"] for entry in audited(node, "LOGIN_ERROR")] == ["cassandra"]


def test_a_failed_batch_is_audited_whichever_keyspace_comes_first(make_node):
    node = started(make_node(**AUDIT, **{"audit_logging_options.included_keyspaces": "b"}))
    for name in "ab":
        run(
            node, connections.CREATE_KEYSPACE.replace(connections.KEYSPACE, name),
            f"CREATE TABLE {name}.t (k int PRIMARY KEY)",
        )
    with wire.WireClient(node.port) as client:
        for names in ["ab", "ba", "aa"]:
            inserts = [b"\0" + wire.long_string(f"INSERT INTO {name}.t (k) VALUES (1)") + b"\0\0" for name in names]
            with pytest.raises(wire.WireError):
                client.request(wire.BATCH, b"\1\0\2" + b"".join(inserts) + wire.parameters(4, consistency=3))
    assert len(audited(node, "REQUEST_FAILURE")) == 2


def test_an_empty_filter_deletes_nothing(make_node):
    node = started(make_node())
    run(node, connections.CREATE_KEYSPACE, "CREATE TABLE tests.t (k int PRIMARY KEY)")
    assert ask(node, "POST", "/snapshot?tag=kept&keyspace=tests")[1]["state"] == "done"
    assert len(ask(node, "GET", "/listsnapshots")[1]["snapshots"]) == 1
    paths = [f"/clearsnapshot?all&{name}=" for name in ["older_than", "older_than_timestamp", "keyspace", "tag"]]
    for path in paths + ["/hints/truncate?node=", "/cleanup?keyspace=", "/scrub?accept_loss&keyspace="]:
        assert ask(node, "POST", path)[0] == 400, path
    both = "/clearsnapshot?all&older_than=1ms&older_than_timestamp=2020-01-01T00:00:00Z"
    assert ask(node, "POST", both) == (200, {"removed": 0})
    assert ask(node, "POST", "/clearsnapshot?all") == (200, {"removed": 1})


def test_a_switch_takes_only_true_or_false(make_node):
    node = started(make_node())
    for path in ["/hints/datacenter?name=datacenter1&enabled=", "/repair/continuous?enabled="]:
        assert [ask(node, "POST", path + value)[0] for value in ["False", "yes"]] == [200, 400]
    assert not ask(node, "GET", "/repair/status")[1]["enabled"]


def test_concurrent_changes_of_settings_all_take_effect(make_node):
    node = started(make_node(shards=2))
    names = ["read_request_timeout", "write_request_timeout", "range_request_timeout"]
    clients = {name: http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=60) for name in names}
    for value in range(7001, 7051):
        for name, client in clients.items():
            client.request("POST", f"/settings?name={name}&value={value}ms")
        for client in clients.values():
            client.getresponse().read()
        shown = ask(node, "GET", "/settings?name=" + "&name=".join(names))[1]["settings"]
        assert [setting["value"] for setting in shown] == [f"{value}ms"] * 3
    for client in clients.values():
        client.close()


@pytest.fixture
def with_snapshot(make_node):
    node = started(make_node())
    run(
        node, connections.CREATE_KEYSPACE, "CREATE TABLE tests.t (k int PRIMARY KEY, v int, w int)",
        "INSERT INTO tests.t (k, v) VALUES (1, blobAsInt(0x))",
    )
    assert ask(node, "POST", "/snapshot?tag=kept&keyspace=tests")[1]["state"] == "done"
    return node


def test_an_unknown_filter_deletes_nothing(with_snapshot):
    paths = ["/clearsnapshot?all&" + query for query in ["keyspaces=system", "keyspace=tests&table=u", "olderthan=1d"]]
    for path in paths + ["/hints/truncate?host=a", "/cleanup?force=true&keyspaces=tests", "/scrub?accept_loss&ks=a"]:
        assert ask(with_snapshot, "POST", path)[0] == 400, path
    assert ask(with_snapshot, "POST", "/clearsnapshot?all", "keyspace=system")[0] == 400
    assert ask(with_snapshot, "POST", "/clearsnapshot?all") == (200, {"removed": 1})


def test_an_import_does_not_ignore_its_target(with_snapshot):
    path = "/import?directory=" + ask(with_snapshot, "GET", "/listsnapshots")[1]["snapshots"][0]["directory"]
    for target in ["&tables=tests.u", "&keyspace=other", "&keyspace=tests&table=", "&keyspace=&table="]:
        assert ask(with_snapshot, "POST", path + target)[0] == 400, target
    assert ask(with_snapshot, "POST", path + "&keyspace=tests&table=t")[1]["state"] == "done"


def test_an_empty_value_is_not_shown_as_null(with_snapshot):
    body = json.dumps({"statement": "SELECT v, w FROM tests.t"})
    assert ask(with_snapshot, "POST", "/query", body)[1]["rows"] == [["", None]]


def test_a_view_that_cannot_be_read_is_an_error(with_snapshot):
    body = json.dumps({"statement": "SELECT name FROM system_views.snapshots"})
    assert ask(with_snapshot, "POST", "/query", body)[1]["rows"] == [["kept"]]
    folder = with_snapshot.folder / "data/snapshots"
    folder.rename(folder.with_name("moved"))
    folder.symlink_to("snapshots")
    assert ask(with_snapshot, "GET", "/listsnapshots")[0] == 503
    assert "Cannot read system_views.snapshots" in ask(with_snapshot, "POST", "/query", body)[1]["error"]


def test_switches_are_shown_in_the_settings(make_node):
    node = started(make_node(continuous_repair="true"))
    switches = {"hinted_handoff_enabled": "/hints/disable", "continuous_repair": "/repair/continuous?enabled=false"}
    for name, path in switches.items():
        assert ask(node, "POST", path)[0] == 200
        assert ask(node, "GET", f"/settings?name={name}")[1]["settings"][0]["value"] == "false"


def test_a_drained_node_refuses_ring_changes(make_node):
    node = started(make_node())
    assert ask(node, "POST", "/drain")[1]["state"] == "done"
    for path in ["/ring/decommission?wait=false", "/ring/move?token=5&wait=false"]:
        assert ask(node, "POST", path)[0] == 503, path


def test_an_empty_object_counts_as_no_body(with_snapshot):
    assert ask(with_snapshot, "POST", "/clearsnapshot?all", '{"keyspace": "system"}')[0] == 400
    assert ask(with_snapshot, "POST", "/hints/truncate", "{ }\n")[0] == 200
    assert ask(with_snapshot, "POST", "/clearsnapshot?all", "{}") == (200, {"removed": 1})


def test_concurrent_switches_of_the_native_transport_run_in_turn(make_node):
    node = started(make_node(shards=2))
    clients = [http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=60) for _ in range(4)]

    def together(*paths):
        for client, path in zip(clients, paths, strict=False):
            client.request("POST", path)
        return [json.loads(client.getresponse().read().splitlines()[-1]) for client in clients[: len(paths)]]

    enable, disable = "/binary/enable", "/binary/disable"
    for _ in range(50):
        assert together(enable, enable, disable, enable) == [{}] * 4
        assert together(disable) == [{}]
    assert together(enable, "/drain")[1]["state"] == "done"
    assert ask(node, "GET", "/binary") == (200, {"running": False})
    for client in clients:
        client.close()


def test_a_change_of_this_node_refuses_the_name_of_another(make_node):
    node = started(make_node())
    for path in ["/ring/decommission?node=127.0.0.2", "/ring/move?token=5&node=127.0.0.2"]:
        assert ask(node, "POST", path)[0] == 400, path
