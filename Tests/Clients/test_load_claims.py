"""What the load generator reports, checked against the nodes' metrics, the kernel and the stored rows."""

import contextlib
import itertools
import json
import re
import signal
import socket
import socketserver
import struct
import subprocess
import threading
import time
import urllib.request

import pytest

import wire
from martlet_cluster import MartletCluster
from martlet_node import binary


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = MartletCluster(tmp_path_factory.mktemp("claims") / "cluster")
    try:
        yield cluster.up("--nodes", 3, "--set", "commitlog_sync=periodic")
    finally:
        cluster.destroy()


def bench(server, line, nodes=(1, 2, 3), status=0):
    workload, *options = line.split()
    target = ",".join(f"127.0.0.{number}:{server.port}" for number in nodes)
    done = subprocess.run(
        [
            binary(),
            "bench",
            workload,
            target,
            "--rows",
            "200",
            "--warmup",
            "0s",
            "--in-flight",
            "4",
            "--format",
            "json",
            *options,
        ],
        capture_output=True,
        text=True,
        timeout=100,
        stdin=subprocess.DEVNULL,
    )
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr if status == 2 else json.loads(done.stdout)


def coordinated_writes(cluster, number):
    with urllib.request.urlopen(f"http://127.0.0.{number}:{cluster.admin_port()}/metrics", timeout=20) as answer:
        found = re.findall(
            r'martlet_client_request_latency_seconds_count\{request="Write"\} (\d+)', answer.read().decode()
        )
    return sum(map(int, found))


def cpu_seconds(processes):
    """Reads each process's CPU clock. /proc has only whole ticks, whose rounding can exceed the setup's time."""
    return sum(time.clock_gettime((~process << 3) | 2) for process in processes)


@pytest.mark.parametrize("routing", ["", "--token-aware"])
def test_paced_requests_reach_every_node_as_reported(cluster, routing):
    before = [coordinated_writes(cluster, number) for number in (1, 2, 3)]
    setup = bench(cluster, f"write --count 150 --rate 300 --in-flight 200 --replication-factor 3 {routing}")["setup"]
    counted = [coordinated_writes(cluster, number) - before[number - 1] for number in (1, 2, 3)]
    assert list(setup["coordinators"].values()) == counted
    assert min(counted) > 0 if routing else counted == [50, 50, 50]
    assert (setup["nodes"], setup["replication_factor"], setup["durability"]) == (3, 3, "commitlog_sync periodic")
    assert setup["statements"]["write"][0].startswith('INSERT INTO "bench".kv5') and re.search(
        r"\d\.\d", setup["server"]
    )


def test_cpu_time_is_that_of_the_targets(cluster):
    load = "batch --replication-factor 3 --consistency ALL --count"
    for number, process in enumerate(cluster.processes(), 1):
        assert bench(cluster, f"{load} 1", nodes=[number])["setup"]["server_pids"] == [process]
    before = cpu_seconds(cluster.processes())
    done = bench(cluster, f"{load} 3000")
    counted = cpu_seconds(cluster.processes()) - before
    reported = done["server_cpu_us"] * done["requests"] / 1e6
    assert counted / 2 < reported <= counted, "the kernel's count includes the setup"


def test_a_setup_that_defeats_the_question_is_reported(cluster):
    line = "read --skip-preload --count 20 --keyspace single"
    bench(cluster, line)
    done = bench(cluster, line + " --consistency QUORUM --replication-factor 3 --connections 2 --drop")
    assert done["setup"]["replication_factor"] == 1
    for words in ("factor 3 was not applied", "one replica", "20 reads found no row", "No request went to 127.0.0.3"):
        assert words in " ".join(done["warnings"])


def test_clusters_are_compared_and_dropping_leaves_no_snapshot(cluster, node, session):
    first, second = bench(cluster, f"mixed --count 101 --keyspace rivals --drop --against 127.0.0.1:{node.port}")[
        "runs"
    ]
    assert [(run["requests"], run["missing"], run["setup"]["nodes"]) for run in (first, second)] == [
        (101, 0, 3),
        (101, 0, 1),
    ]
    assert not set(first["setup"]["server_pids"]) & set(second["setup"]["server_pids"])
    assert "The clusters differ in node count: 3 against 1." in first["warnings"]
    assert "rivals" not in [row.keyspace_name for row in session.execute("SELECT * FROM system_views.snapshots")]
    assert not list(cluster.folder.glob("**/snapshots/*/rivals*"))


def test_inserts_of_later_turns_are_new_rows(node, session):
    runs = bench(node, "ycsb-d --count 400 --consistency ONE,ALL --keyspace grows --verify", nodes=[1])["runs"]
    inserted = sum(run["operations"]["insert"]["requests"] for run in runs)
    assert session.execute("SELECT count(*) FROM grows.usertable").one()[0] == 200 + inserted


def test_the_connections_of_several_threads_reach_every_node(cluster):
    done = bench(cluster, "write --count 30 --threads 2 --connections 3 --replication-factor 3")
    assert min(done["setup"]["coordinators"].values()) > 0


def test_wrong_values_in_the_warmup_are_reported(node):
    bench(node, "read --count 1 --rows 20 --keyspace early", nodes=[1])
    line = "mixed --count 1 --rows 20 --keyspace early --verify --skip-preload --warmup 500ms"
    assert bench(node, line, nodes=[1], status=1)["verified"]["wrong"] > 0


def test_a_node_that_dies_in_the_warmup_gives_no_clean_result(make_node):
    node = make_node().start()
    line = f"bench read 127.0.0.1:{node.port} --rows 20 --rate 50 --warmup 1m --verify --format json"
    with subprocess.Popen([binary(), *line.split()], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as load:
        assert "warming up\n" in load.stderr
        node.kill()
        load.send_signal(signal.SIGINT)
        done = json.loads(load.communicate(timeout=100)[0])
    assert (load.returncode, done["verified"]["unread"], list(done["errors_by_kind"])) == (1, 20, ["connection"])


class BusyProxy(socketserver.StreamRequestHandler):
    """Relays protocol v4, answers the first writes with Overloaded, and adds a warning to every result."""

    def handle(self):
        with socket.create_connection(("127.0.0.1", self.server.node.port)) as node, node.makefile("rb") as answers:
            while header := self.rfile.read(9):
                _, _, stream, opcode, length = struct.unpack(">BBhBI", header)
                body = self.rfile.read(length)
                if opcode == wire.EXECUTE and next(self.server.executed) < self.server.refusals:
                    self.wfile.write(
                        wire.frame(0x84, wire.ERROR, struct.pack(">i", 0x1001) + wire.string("busy"), stream)
                    )
                    continue
                node.sendall(header + body)
                _, flags, _, opcode, length = struct.unpack(">BBhBI", answers.read(9))
                body = answers.read(length)
                if opcode == wire.RESULT and not flags:
                    flags, body = 8, b"\0\1" + wire.string("a warning from the server") + body
                self.wfile.write(wire.frame(0x84, opcode, body, stream, flags))


@contextlib.contextmanager
def busy_proxy(node, refusals):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), BusyProxy) as proxy:
        proxy.node, proxy.refusals, proxy.executed, proxy.port = (
            node,
            refusals,
            itertools.count(),
            proxy.server_address[1],
        )
        threading.Thread(target=proxy.serve_forever, args=(0.02,)).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()


def test_the_preload_tries_five_times_and_warnings_hide_no_rows(node):
    line = "read --rows 1 --count 10 --verify --protocol-version 4 --connections 1"
    with busy_proxy(node, refusals=4) as proxy:
        done = bench(proxy, line, nodes=[1])
    assert done["verified"]["rows"] == 11 and done["missing"] == 0 and "row_count" not in done
    with busy_proxy(node, refusals=5) as proxy:
        assert "because: busy" in bench(proxy, line, nodes=[1], status=2)


def test_levels_are_compared_also_with_a_node_down(cluster, tmp_path):
    line = "mixed --count 50 --keyspace levels --verify --token-aware --consistency QUORUM,ALL"
    runs = bench(cluster, line)["runs"]
    assert [(run["consistency"], run["requests"], run["setup"]["replication_factor"]) for run in runs] == [
        ("QUORUM", 50, 3),
        ("ALL", 50, 3),
    ]
    report = tmp_path / "levels.html"
    cluster.run("stop", 3)
    try:
        quorum, everyone = bench(cluster, f"{line} --report {report}", nodes=[3, 1], status=1)["runs"]
    finally:
        cluster.run("start", 3)
    assert quorum["errors"] == 0 and quorum["verified"]["old"] == 0 and "is left out" in quorum["warnings"][0]
    assert sum(everyone["errors_by_kind"].values()) == 50 and "unavailable" in everyone["errors_by_kind"]
    shown = subprocess.run(
        [
            "chromium",
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            f"--user-data-dir={tmp_path / 'profile'}",
            "--dump-dom",
            report.as_uri(),
        ],
        capture_output=True,
        text=True,
        timeout=100,
        check=True,
    ).stdout
    assert re.findall(r"</span>(\w+)</label>", shown) == ["QUORUM", "ALL"]
    assert '<path class="error-bar"' in shown and "errors (ALL)" in shown


def test_a_verified_write_ignores_the_rows_of_an_unverified_run(node):
    bench(node, "write --count 200 --keyspace reused", nodes=[1])
    assert bench(node, "write --count 5 --keyspace reused --verify", nodes=[1])["verified"]["wrong"] == 0


@pytest.mark.slow
def test_the_wait_for_a_frozen_node_is_not_measured(make_node):
    node = make_node().start()
    line = f"bench write 127.0.0.1:{node.port} --rate 50 --duration 2s --warmup 0s --format json"
    with subprocess.Popen([binary(), *line.split()], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as run:
        next((shown for shown in run.stderr if "requests/s" in shown), None)
        node.process.send_signal(signal.SIGSTOP)
        try:
            result = json.loads(run.communicate(timeout=100)[0])
        finally:
            node.process.send_signal(signal.SIGCONT)
    # Responses are awaited for another 10 s.
    assert result["seconds"] < 12
