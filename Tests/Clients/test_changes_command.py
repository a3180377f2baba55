"""`martlet changes`: JSON lines, named consumers and the export to Kafka."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import socket
import ssl
import struct
import subprocess
import threading
import time

import pytest
from cassandra import ConsistencyLevel, DriverException
from cassandra.cluster import NoHostAvailable

from martlet_cluster import MartletCluster
from martlet_node import ROOT, binary

CERTIFICATES = ROOT / "Tests/Hosts/TLSHostTests/Resources"


@pytest.fixture
def table(new_table):
    return new_table("k int, c int, v text, PRIMARY KEY (k, c)", "WITH cdc = true")


def command(node, table, *arguments):
    return [binary(), "changes", f"tests.{table}", "--host", f"127.0.0.1:{node.port}", *map(str, arguments)]


def changes(*arguments, status=0):
    """The printed changes, or after a failure the error."""
    done = subprocess.run(command(*arguments), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=90)
    assert done.returncode == status, done.stderr
    return done.stderr if status else [json.loads(line) for line in done.stdout.splitlines()]


def export(node, table, kafka, *arguments, status=0):
    return changes(node, table, "--to", kafka.url, "--consumer", "kafka", "--no-follow", *arguments, status=status)


@contextlib.contextmanager
def running(*arguments, **options):
    """Kills the command at the end of the block."""
    with subprocess.Popen(command(*arguments), stdin=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def insert(session, table, *numbers):
    for number in numbers:
        session.execute(f"INSERT INTO {table} (k, c, v) VALUES ({number}, 0, 'é\n')")


def keys(lines):
    return [line["key"]["k"] for line in lines]


def test_lines_resume_from_a_position_and_split_by_token(node, session, table):
    insert(session, table, 1, 2, 3)
    lines = changes(node, table)
    assert [(line["operation"], line["data"]) for line in lines] == [("insert", {"v": "é\n"})] * 3
    # A position also records how far its reader has checked for gaps.
    resumed = changes(node, table, "--from", lines[0]["position"])
    assert [{**line, "position": None} for line in resumed] == [{**line, "position": None} for line in lines[1:]]
    assert keys(changes(node, table, "--from", resumed[0]["position"])) == [3]
    assert changes(node, table, "--from", "now") == []
    token = session.execute(f"SELECT token(k) FROM {table} WHERE k = 1").one()[0]
    assert keys(changes(node, table, "--end-token", token)) == [1]
    assert keys(changes(node, table, "--start-token", token, "--from", "snapshot")) == [2, 3]


def test_a_consumer_follows_stops_and_resumes_without_repeats(node, session, table):
    with running(node, table, "--follow", "--consumer", "a", stdout=subprocess.PIPE) as process:
        for number in (1, 2):
            insert(session, table, number)
            assert keys([json.loads(process.stdout.readline())]) == [number]
        process.terminate()
        assert process.wait() == 0
    insert(session, table, 3)
    assert keys(changes(node, table, "--consumer", "a", "--from", "now")) == [3]
    assert keys(changes(node, table, "--consumer", "a", "--reset")) == [1, 2, 3]


def test_a_position_from_a_clock_that_was_ahead_is_overwritten(node, session, table):
    insert(session, table, 1, 2)
    session.execute(
        "UPDATE system_distributed.change_consumers USING TIMESTAMP %s SET position = %s "
        "WHERE keyspace_name = 'tests' AND table_name = %s AND consumer = 'a'",
        [int((time.time() + 3600) * 1e6), changes(node, table)[0]["position"], table],
    )
    assert keys(changes(node, table, "--consumer", "a", "--reset")) == [1, 2]
    insert(session, table, 3)
    assert keys(changes(node, table, "--consumer", "a")) == [3]
    assert changes(node, table, "--consumer", "a") == []


def test_a_full_disk_does_not_advance_a_consumer(node, session, table):
    insert(session, table, 1)
    with open("/dev/full", "wb") as full, running(node, table, "--consumer", "a", stdout=full) as process:
        assert process.wait() == 2
    assert keys(changes(node, table, "--consumer", "a")) == [1]


def test_mistakes_are_explained(node, table, new_table, kafka):
    assert "cdc = true" in changes(node, new_table("k int PRIMARY KEY"), "--follow", "--consumer", "a", status=2)
    assert "Invalid position" in changes(node, table, "--from", "then", status=2)
    assert "require --consumer" in changes(node, table, "--to", kafka.url, status=64)
    assert "must be less" in changes(node, table, "--start-token", 2**63 - 1, status=64)
    assert "lingerms" in export(node, table, kafka, "-X", "lingerms=1", status=2)


def test_it_connects_with_the_tls_flags_of_the_shell(make_node):
    settings = {"enabled": "true", "certificate": CERTIFICATES / "server.pem", "key": CERTIFICATES / "server.key"}
    node = make_node(**{f"client_encryption_options.{key}": value for key, value in settings.items()}).start()
    assert "--ssl" in changes(node, "t", status=1)
    assert "certificate" in changes(node, "t", "--ssl", "--cafile", CERTIFICATES / "stranger-authority.pem", status=1)
    assert "does not exist" in changes(node, "t", "--ssl", "--cafile", CERTIFICATES / "authority.pem", status=2)


def test_the_changes_of_a_partition_stay_in_order_in_one_kafka_partition(node, session, table, kafka):
    for c in range(6):
        session.execute(f"INSERT INTO {table} (k, c, v) VALUES (1, {c}, 'é')")
    session.execute(f"DELETE FROM {table} WHERE k = 1 AND c = 0")
    session.execute(f"DELETE FROM {table} WHERE k = 1")
    insert(session, table, *range(2, 10))
    export(node, table, kafka, "-X", "queue.buffering.max.messages=3")
    messages = kafka.messages()
    own = [message for message in messages if message[1]["k"] == 1]
    assert [value and value["op"] for _, _, value in own] == [*"ccccccd", None, "m"]
    assert (own[0][1], own[0][2]["after"]) == ({"k": 1, "c": 0}, {"k": 1, "c": 0, "v": "é"})
    assert len({message[0] for message in own}) == 1 < len({message[0] for message in messages})


def test_the_position_is_stored_only_after_kafka_has_acknowledged(node, session, table, kafka):
    session.execute(f"INSERT INTO {table} (k, c, v) VALUES (1, 0, '{'x' * 1000}')")
    assert "message.max.bytes" in export(node, table, kafka, "-X", "message.max.bytes=1000", status=2)
    kafka.refuse_next_write()
    assert "did not acknowledge" in export(node, table, kafka, status=2)
    export(node, table, kafka)
    export(node, table, kafka)
    assert [key for _, key, _ in kafka.messages()] == [{"k": 1, "c": 0}]


def test_a_snapshot_that_fails_early_still_exports_later_deletions(node, session, table, kafka):
    for c, value in enumerate(["a", "b", "c", "x" * 2000]):
        session.execute(f"INSERT INTO {table} (k, c, v) VALUES (1, {c}, '{value}')")
    limits = ("-X", "message.max.bytes=1500", "-X", "queue.buffering.max.messages=1")
    export(node, table, kafka, "--from", "snapshot", *limits, status=2)
    session.execute(f"DELETE FROM {table} WHERE k = 1 AND c IN (0, 1)")
    export(node, table, kafka, "--from", "snapshot")
    compacted = {key["c"]: value for _, key, value in kafka.messages()}
    assert [c for c, value in compacted.items() if value] == [2, 3]


def test_a_snapshot_has_a_position_before_its_first_row(session, table):
    session.execute(f"INSERT INTO {table} (k, c, v) VALUES (1, 1, 'a')")
    (start,) = session.execute(f"SELECT * FROM changes({table}) WHERE position = 'snapshot' LIMIT 0")
    session.execute(f"DELETE FROM {table} WHERE k = 1 AND c = 1")
    rest = session.execute(f"SELECT operation FROM changes({table}) WHERE position = '{start.position}'")
    assert [row.operation for row in rest] == ["delete", "progress"]


def test_a_later_host_is_tried(node, table):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert changes(node, table, "--host", f"127.0.0.1:{closed.getsockname()[1]}, 127.0.0.1:{node.port}") == []


def receive_login(listener):
    """Acts as a broker with TLS up to the SASL token, since the mock cluster has neither."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATES / "server.pem", CERTIFICATES / "server.key")
    with context.wrap_socket(listener.accept()[0], server_side=True) as peer, peer.makefile("rb") as stream:
        versions = struct.pack(">hbhhhbib", 0, 2, 17, 0, 0, 0, 0, 0)  # ApiVersions v3: only SaslHandshake v0
        mechanisms = struct.pack(">hih5s", 0, 1, 5, b"PLAIN")
        for answer in (versions, mechanisms):
            request = stream.read(int.from_bytes(stream.read(4), "big"))
            peer.sendall(struct.pack(">i", 4 + len(answer)) + request[4:8] + answer)
        return stream.read(int.from_bytes(stream.read(4), "big"))


@pytest.mark.parametrize("authority", ["authority.pem", "stranger-authority.pem"])
def test_the_password_of_the_environment_reaches_only_a_trusted_broker(node, table, tmp_path, authority):
    file = tmp_path / "kafka.properties"
    file.write_text(
        f"security.protocol=SASL_SSL\nssl.ca.location={CERTIFICATES / authority}\nsasl.mechanism=PLAIN\n"
        "sasl.username=me\n"
    )
    environment = os.environ | {"KAFKA_SASL_PASSWORD": "secret"}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(30)
        url = f"kafka://127.0.0.1:{listener.getsockname()[1]}/changes"
        with running(node, table, "--to", url, "--consumer", "a", "--kafka-config", file, env=environment):
            if authority == "authority.pem":
                assert receive_login(listener) == b"\0me\0secret"
            else:
                with pytest.raises(ssl.SSLError):
                    receive_login(listener)


@contextlib.contextmanager
def load(session):
    """Yields the growing list of acknowledged keys."""
    written, ending = [], threading.Event()

    def write():
        for number in itertools.takewhile(lambda _: not ending.wait(0.02), itertools.count()):
            with contextlib.suppress(DriverException, NoHostAvailable):
                session.execute(f"INSERT INTO tests.t (k) VALUES ({number})")
                written.append(number)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield written
        finally:
            ending.set()
            writer.result()


def await_progress(session, exporter):
    """Waits until the exporter has stored several new positions."""
    seen = set()
    while len(seen) < 10:
        assert exporter.poll() is None
        with contextlib.suppress(DriverException, NoHostAvailable):
            seen.update(session.execute("SELECT position FROM system_distributed.change_consumers"))
        time.sleep(0.1)


@pytest.mark.slow
def test_kafka_gets_every_acknowledged_change_while_nodes_and_the_exporter_fail(tmp_path, kafka, request):
    cluster = MartletCluster(tmp_path / "cluster")
    request.addfinalizer(cluster.destroy)
    cluster.up("--nodes", 3)
    arguments = (cluster, "t", "--to", kafka.url, "--consumer", "kafka")
    with cluster.session(consistency_level=ConsistencyLevel.QUORUM) as session:
        session.execute("CREATE KEYSPACE tests WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        session.execute("CREATE TABLE tests.t (k int PRIMARY KEY) WITH cdc = true")
        with load(session) as written:
            with running(*arguments) as exporter:
                await_progress(session, exporter)
                cluster.run("kill", 1)
                await_progress(session, exporter)
            cluster.run("start", 1)
            with running(*arguments) as exporter:
                cluster.run("add")
                await_progress(session, exporter)
    export(cluster, "t", kafka)
    exported = {key["k"] for _, key, _ in kafka.messages()}
    assert written
    assert set(written) - exported == set()


def test_an_export_at_local_quorum_needs_one_datacenter_and_can_move(tmp_path, request):
    cluster = MartletCluster(tmp_path / "cluster")
    request.addfinalizer(cluster.destroy)
    cluster.up("--dc", "east:1,west:1")

    def run(number, key):
        with cluster.session(number) as session:
            session.execute(f"INSERT INTO tests.t (k) VALUES ({key})")
        arguments = ("--consumer", "c", "--consistency", "LOCAL_QUORUM", "--host", f"127.0.0.{number}:{cluster.port}")
        return [change["key"]["k"] for change in changes(cluster, "t", *arguments)]

    replication = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}"
    cluster.cql(1, f"CREATE KEYSPACE tests WITH replication = {replication}")
    cluster.cql(1, "CREATE TABLE tests.t (k int PRIMARY KEY) WITH cdc = true")
    assert run(1, 1) == [1]
    assert run(2, 2) == [2]
    cluster.run("stop", 1)
    assert run(2, 3) == [3]
    assert run(2, 4) == [4]
