"""The process: how soon it answers, what it takes when idle, how it is told what to do, how it ends."""

import socket
import subprocess
import time
import urllib.error
import urllib.request

import pytest

import wire
from martlet_node import ROOT, binary, free_port


def seconds_to_first_answer(node):
    started = time.monotonic()
    node.start()
    with wire.WireClient(node.port) as client:
        client.query("SELECT key FROM system.local WHERE key = 'local'")
    return time.monotonic() - started


def test_the_first_answer_comes_soon(make_node, record_property):
    node = make_node()
    first = seconds_to_first_answer(node)
    assert node.stop() == 0
    again = seconds_to_first_answer(node)
    record_property("start to first answered query, new folder", f"{first:.3f} s")
    record_property("start to first answered query, existing folder", f"{again:.3f} s")
    assert first < 5 and again < 5


def test_an_idle_node_is_small(make_node, record_property):
    node = make_node().start()
    with wire.WireClient(node.port) as client:
        client.query("SELECT key FROM system.local")
    time.sleep(1)
    size = node.resident_bytes
    record_property("resident memory when idle", f"{size / 2**20:.1f} MiB")
    assert size < 512 << 20


def test_an_unknown_setting_stops_the_start_with_a_suggestion(tmp_path):
    done = subprocess.run(
        [binary(), "node", "--data-dir", str(tmp_path), "--set", "commitlog_sinc=batch"], capture_output=True, text=True,
        timeout=30,
    )
    assert done.returncode != 0 and "commitlog_sync" in done.stdout + done.stderr


@pytest.mark.parametrize("setting", ["shards=many", "commitlog_sync=sometimes", "memtable_heap_space=3 apples"])
def test_a_wrong_value_stops_the_start(tmp_path, setting):
    done = subprocess.run(
        [binary(), "node", "--data-dir", str(tmp_path), "--set", setting], capture_output=True, text=True, timeout=30
    )
    assert done.returncode != 0 and setting.split("=")[0] in done.stdout + done.stderr


@pytest.mark.parametrize("admin_port", ["0", "-1"])
def test_the_documented_configuration_is_accepted(make_node, admin_port):
    node = make_node()
    node.process = subprocess.Popen(
        [binary(), "node", "--config", str(ROOT / "conf/martlet.yaml"), "--data-dir",
         str(node.folder / "data"), "--native-port", str(node.port), "--internode-port", "0",
         "--admin-port", admin_port],
        stdin=subprocess.DEVNULL, stdout=open(node.log, "ab"), stderr=subprocess.STDOUT,
    )
    node.wait_until_open()
    with wire.WireClient(node.port) as client:
        client.query("SELECT key FROM system.local")
    assert node.stop() == 0


def test_empty_and_nested_values_of_the_file_are_applied_or_named(make_node, tmp_path):
    node, file = make_node(), tmp_path / "martlet.yaml"
    file.write_text(
        "rack: ''\n"
        "cluster_name:\n"
        "data_center: \u201ceast\u201d\n"
        "audit_logging_options: {excluded_keyspaces: ''}\n"
        "seed_provider: [{class_name: SimpleSeedProvider, parameters: [{seeds: 127.0.0.1, seed: 127.0.0.2}]}]\n"
        "default_compaction: {class_name: SizeTieredCompactionStrategy, parameters: [{min_threshold: 7}]}\n"
    )
    node.process = subprocess.Popen(
        [binary(), "node", "--config", str(file), "--data-dir", str(node.folder / "data"), "--set", "seeds=",
         "--native-port", str(node.port), "--internode-port", "0", "--admin-port", "0"],
        stdin=subprocess.DEVNULL, stdout=open(node.log, "ab"), stderr=subprocess.STDOUT,
    )
    node.wait_until_open()
    with wire.WireClient(node.port) as client:
        settings = dict(wire.cells(client.query("SELECT name, value FROM system_views.settings")))
    assert not settings[b"audit_logging_options.excluded_keyspaces"]
    assert b"min_threshold=7" in settings[b"default_compaction"]
    assert "The empty value of rack has no effect" in node.log.read_text()
    assert "cluster_name on line 2 has no value; its default is Test Cluster" in node.log.read_text()
    assert "data_center on line 3 includes typographic quotes" in node.log.read_text()
    assert "The key seed below seed_provider has no effect" in node.log.read_text()


def test_the_environment_is_read_and_the_service_manager_is_told(make_node, monkeypatch, tmp_path):
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    manager.bind(str(tmp_path / "notify"))
    manager.settimeout(20)
    probes = free_port()
    monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
    monkeypatch.setenv("MARTLET_CLUSTER_NAME", "Birds & Co")
    monkeypatch.setenv("MARTLET_PROBE_PORT", str(probes))
    monkeypatch.setenv("MARTLET_CASSANDRA_VARIABLES", "true")
    monkeypatch.setenv("CASSANDRA_DC", "east")
    monkeypatch.setenv("MAX_HEAP_SIZE", "1G")
    node = make_node().start()
    assert manager.recv(100) == b"READY=1"
    with wire.WireClient(node.port) as client:
        [row] = wire.cells(client.query("SELECT cluster_name, data_center FROM system.local"))
    assert row == [b"Birds & Co", b"east"]
    assert "MAX_HEAP_SIZE has no effect" in node.log.read_text()

    def status(path):
        try:
            return urllib.request.urlopen(f"http://127.0.0.1:{probes}{path}").status
        except urllib.error.HTTPError as error:
            return error.code

    paths = ["/health", "/ready", "/stop", "/metrics", "/settings"]
    assert [status(path) for path in paths] == [200, 200, 200, 200, 404]
    assert node.stop() == 0
    assert manager.recv(100) == b"STOPPING=1"
    manager.close()


def test_a_port_that_is_taken_is_named(make_node):
    first = make_node().start()
    second = make_node("second")
    second.port = first.port
    # The port is open already, so that waiting for it says nothing about the second process.
    second.start()
    assert second.process.wait(timeout=20) != 0
    assert str(first.port) in second.log.read_text()
    assert first.is_running


def test_the_shell_of_martlet_runs_statements(node, session, new_table):
    name = new_table("k int PRIMARY KEY, v text")
    address = f"127.0.0.1:{node.port}"

    def shell(*arguments, **settings):
        return subprocess.run(
            [binary(), "cql", address, *arguments], capture_output=True, text=True, timeout=30, **settings
        )

    done = shell("-k", "tests", "-e", f"INSERT INTO {name} (k, v) VALUES (1, 'žluť'); SELECT * FROM {name}")
    assert done.returncode == 0 and "žluť" in done.stdout, done
    done = shell("-k", "tests", input=f"SELECT v\nFROM {name};\n")
    assert done.returncode == 0 and "žluť" in done.stdout, done
    assert shell("-e", "SELECT * FROM nowhere.nothing").returncode != 0


@pytest.mark.parametrize("setting, hours", [("utc", 12), ("local", 10)])
def test_timestamps_without_a_zone(make_node, monkeypatch, setting, hours):
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    node = make_node(timestamps_without_zone=setting).start()
    done = subprocess.run(
        [binary(), "cql", f"127.0.0.1:{node.port}", "-e",
         "SELECT to_unix_timestamp((timestamp)'2024-07-01 12:00') FROM system.local"],
        capture_output=True, text=True, timeout=30,
    )
    assert str(1719792000000 + hours * 3600000) in done.stdout, done.stdout + done.stderr


def test_a_node_gets_through_any_number_of_timestamps_in_its_zone(make_node, monkeypatch):
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    node = make_node(timestamps_without_zone="local").start()
    times = ", ".join(["'2024-07-01 12:00'"] * 10_000)
    with wire.WireClient(node.port) as client:
        for number in range(30):
            answer = client.query(f"SELECT (list<timestamp>)[{times}], (int){number} FROM system.local")
            assert answer.opcode == wire.RESULT, answer


def test_an_argument_that_is_not_utf8_is_refused(node):
    done = subprocess.run(
        [binary(), "cql", f"127.0.0.1:{node.port}", "-e", b"SELECT 'Zo\xeb' FROM system.local"], capture_output=True,
        text=True, timeout=30,
    )
    assert done.returncode != 0 and "UTF-8" in done.stderr
