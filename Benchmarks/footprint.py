"""Measures what an idle node pays for each shard, peer, client connection and SSTable: footprint.py MARTLET

The nodes use 127.0.0.1 to 127.0.0.6 with the default ports. Memory is anonymous resident memory, without the kernel's.
"""

import contextlib
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

MARTLET: str = sys.argv[1]
IDLE_SECONDS: int = 5
Usage = tuple[int, int]


def run(*arguments: str) -> str:
    """Runs a command of the executable."""
    return subprocess.run([MARTLET, *arguments], check=True, capture_output=True, text=True).stdout


def connect(number: int = 1) -> socket.socket:
    """Waits for a node, and returns a connection that has finished its handshake."""
    while True:
        with contextlib.suppress(ConnectionRefusedError):
            client: socket.socket = socket.create_connection((f"127.0.0.{number}", 9042))
            body: bytes = b"\0\1\0\x0bCQL_VERSION\0\x053.0.0"
            client.sendall(struct.pack(">BBhBi", 4, 0, 0, 1, len(body)) + body)
            client.recv(9)
            return client
        time.sleep(0.1)


@contextlib.contextmanager
def node(folder: str, shards: int, number: int = 1) -> Iterator[int]:
    """Runs a node, and yields its process ID."""
    command: list[str] = [MARTLET, "node", "--data-dir", f"{folder}/{number}", "--listen", f"127.0.0.{number}"]
    command += ["--seeds", "127.0.0.1", "--shards", str(shards), "--set", "continuous_repair=false"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            connect(number).close()
            yield process.pid
        finally:
            process.terminate()


def usage(pid: int) -> Usage:
    """Returns KiB of memory and the number of open files, once the node is idle."""
    folder: pathlib.Path = pathlib.Path(f"/proc/{pid}")
    time.sleep(IDLE_SECONDS)
    memory: int = int((folder / "status").read_text().split("RssAnon:")[1].split()[0])
    return memory, len(list((folder / "fd").iterdir()))


def report(name: str, before: Usage, after: Usage, count: int) -> None:
    """Prints the cost of one of several things."""
    memory, files = ((new - old) / count for old, new in zip(before, after, strict=True))
    print(f"{name}: {memory:.1f} KiB, {files:.1f} open files", flush=True)


def measure_network(folder: str) -> None:
    """Measures shards, clients and peers."""
    with node(f"{folder}/small", 2) as pid:
        small: Usage = usage(pid)
    with node(folder, 64) as pid, contextlib.ExitStack() as stack:
        alone: Usage = usage(pid)
        report("shard", small, alone, 62)
        for _ in range(640):
            stack.enter_context(connect())
        report("client connection", alone, usage(pid), 640)
        usages: list[Usage] = []
        for numbers in ((2, 3), (4, 5, 6)):
            for number in numbers:
                stack.enter_context(node(folder, 64, number))
            # Requests through all shards open the links.
            load: list[str] = ["--rows", "1000", "--count", "10000", "--connections", "64", "--warmup", "0s"]
            run("bench", "read", *load, "--replication-factor", "3", "--consistency", "ALL")
            usages.append(usage(pid))
        report("peer with 64 shards", usages[0], usages[1], 3)


def measure_sstables(folder: str) -> None:
    """Prints what a node reports for the SSTables of 1 GiB of rows, which is too little to see in its process."""
    with node(folder, 1):
        load: list[str] = ["--rows", "1048576", "--columns", "4", "--value-size", "250", "--count", "1"]
        run("bench", "read", *load, "--warmup", "0s")
        run("nodetool", "compact")
        for line in run("nodetool", "tablestats", "bench").splitlines():
            if any(word in line for word in ("SSTable count", "Space used (live)", "memory used", "filter space")):
                print(line.strip())


if __name__ == "__main__":
    for measure in (measure_network, measure_sstables):
        with tempfile.TemporaryDirectory() as directory:
            measure(directory)
