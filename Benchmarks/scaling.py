"""Grows three nodes to six under a QUORUM load, and shrinks them again: scaling.py MARTLET FOLDER [MIB] [SETTING…]

Prints a line of JSON for each phase. CPU time is that of all nodes, less what the load costs a quiet cluster. The nodes
use 127.0.0.1 to 127.0.0.6 with the default ports, and their data goes to FOLDER/1 to FOLDER/6, which may be mounts.
"""

import concurrent.futures
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

MARTLET: str = sys.argv[1]
FOLDER: pathlib.Path = pathlib.Path(sys.argv[2])
ROWS: int = int(sys.argv[3] if len(sys.argv) > 3 else 3072) * 1024
SETTINGS: list[str] = ["shards=2", "continuous_repair=false", "stream_throughput_outbound=0MiB/s", *sys.argv[4:]]
RATE: int = 300
NODES: dict[int, subprocess.Popen[bytes]] = {}


def start(number: int) -> None:
    """Starts a node in one of three racks."""
    command: list[str] = [MARTLET, "node", "--data-dir", str(FOLDER / str(number)), "--listen", f"127.0.0.{number}"]
    command += ["--seeds", "127.0.0.1", "--rack", f"rack{number % 3}"]
    for setting in [f"commitlog_directory={FOLDER}/log{number}", *SETTINGS]:
        command += ["--set", setting]
    with open(FOLDER / f"{number}.log", "ab") as log:
        NODES[number] = subprocess.Popen(command, stdout=log, stderr=log)


def add(*numbers: int) -> None:
    """Starts nodes together, and waits until all accept clients."""
    for number in numbers:
        start(number)
    for number in numbers:
        while True:
            assert NODES[number].poll() is None, f"node {number} has exited"
            with socket.socket() as probe:
                if probe.connect_ex((f"127.0.0.{number}", 9042)) == 0:
                    break
            time.sleep(0.1)


def nodetool(number: int, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs a command at a node."""
    command: list[str] = [MARTLET, "nodetool", "-h", f"127.0.0.{number}", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def on_each(numbers: list[int], *arguments: str) -> None:
    """Runs a command at several nodes together. Release 1.20 refuses a decommission beside another."""

    def insist(number: int) -> None:
        while (done := nodetool(number, *arguments)).returncode != 0:
            assert "in progress" in done.stderr, done.stderr
            time.sleep(1)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(insist, numbers))


def bench(workload: str, *arguments: str) -> subprocess.Popen[bytes]:
    """Starts a load of rows of 1 KiB through the first three nodes."""
    command: list[str] = [MARTLET, "bench", workload, "127.0.0.1,127.0.0.2,127.0.0.3", "--rows", str(ROWS)]
    command += ["--columns", "4", "--value-size", "250", "--replication-factor", "3", "--warmup", "0s"]
    return subprocess.Popen([*command, "--format", "json", *arguments], stdout=subprocess.PIPE)


def cpu_seconds() -> float:
    """Includes the nodes that have exited, which stay in the process table until they are waited for."""
    fields: list[list[str]] = [pathlib.Path(f"/proc/{node.pid}/stat").read_text().split() for node in NODES.values()]
    return sum(int(stat[13]) + int(stat[14]) for stat in fields) / os.sysconf("SC_CLK_TCK")


def mebibytes(number: int) -> int:
    """The size of a node's data directory, with its snapshots."""
    done = subprocess.run(["du", "-sm", FOLDER / str(number)], capture_output=True, text=True, check=False)
    return int(done.stdout.split()[0])


def measure(phase: str, work: Callable[[], None], quiet_share: float = 0) -> float:
    """Runs a phase under the load, and returns the CPU seconds that it took in each second."""
    load = bench("mixed", "--skip-preload", "--consistency", "QUORUM", "--rate", str(RATE), "--duration", "60m")
    time.sleep(1)
    began, used = time.monotonic(), cpu_seconds()
    try:
        work()
    finally:
        seconds, used = time.monotonic() - began, cpu_seconds() - used
        load.send_signal(signal.SIGINT)
    report: dict[str, Any] = json.loads(load.communicate()[0])
    figures: dict[str, Any] = {"seconds": round(seconds, 1), "cpu_seconds": round(used - quiet_share * seconds, 1)}
    figures |= {"p99_us": report["latency_us"]["p99"], "errors": report["errors"]}
    figures["MiB"] = [mebibytes(number) for number in NODES]
    print(json.dumps({"phase": phase} | figures), flush=True)
    return used / seconds


def settle() -> None:
    """Waits until the compactions have ended."""
    while True:
        used: float = cpu_seconds()
        time.sleep(3)
        if cpu_seconds() - used < 0.2:
            return


def copy_new_nodes() -> None:
    """Copies what the new nodes have stored, as the limit for any way of moving it."""
    os.sync()
    began: float = time.monotonic()
    (FOLDER / "copy").mkdir()
    subprocess.run(["cp", "-r", "--reflink=never", "4", "5", "6", "copy"], cwd=FOLDER, check=True)
    os.sync()
    print(json.dumps({"phase": "cp and sync", "seconds": round(time.monotonic() - began, 1)}), flush=True)
    shutil.rmtree(FOLDER / "copy")


def main() -> None:
    """Runs the phases."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    for number in (1, 2, 3):
        add(number)
    replication: str = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 3}"
    subprocess.run([MARTLET, "cql", "-e", f"CREATE KEYSPACE bench WITH replication = {replication}"], check=True)
    bench("read", "--consistency", "ALL", "--count", "1").communicate()
    on_each([1, 2, 3], "flush")
    settle()
    quiet_share: float = measure("quiet", lambda: time.sleep(10))
    measure("grow", lambda: add(4, 5, 6), quiet_share)
    measure("cleanup", lambda: on_each([1, 2, 3], "cleanup"), quiet_share)
    settle()
    copy_new_nodes()
    measure("shrink", lambda: on_each([4, 5, 6], "decommission"), quiet_share)


if __name__ == "__main__":
    try:
        main()
    finally:
        for process in NODES.values():
            process.kill()
