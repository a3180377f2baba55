"""Nodes as processes, and a minimal CQL client that can offer far more load than a driver."""

import contextlib
import pathlib
import re
import selectors
import socket
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import cast

QUORUM: int = 4
OVERLOADED: int = 0x1001
HEADER: struct.Struct = struct.Struct(">BBhBi")


def sized(value: bytes) -> bytes:
    """Encodes the protocol's [bytes]."""
    return struct.pack(">i", len(value)) + value


def number(value: int) -> bytes:
    """Encodes an int."""
    return struct.pack(">i", value)


def execution(statement: bytes, *values: bytes) -> bytes:
    """The body of an EXECUTE at QUORUM with the drivers' default page size."""
    return statement + struct.pack(">HBH", QUORUM, 7, len(values)) + b"".join(map(sized, values)) + number(5000)


class Link:
    """A connection with protocol v4."""

    def __init__(self, node: int = 1, login: tuple[str, str] | None = None) -> None:
        self.socket: socket.socket = socket.create_connection((f"127.0.0.{node}", 9042))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input: bytearray = bytearray()
        self.output: bytearray = bytearray()
        self.sent: dict[int, float] = {}
        self.stream: int = 0
        self.request(1, b"\0\1\0\x0bCQL_VERSION\0\x053.0.0")
        if login:
            self.request(15, sized(f"\0{login[0]}\0{login[1]}".encode()))

    def request(self, opcode: int, body: bytes) -> bytes:
        """Sends a request and returns the body of its response."""
        self.socket.sendall(HEADER.pack(4, 0, 0, opcode, len(body)) + body)
        _, flags, _, kind, size = HEADER.unpack(self.socket.recv(9, socket.MSG_WAITALL))
        answer: bytes = self.socket.recv(size, socket.MSG_WAITALL) if size else b""
        if kind == 0:
            raise RuntimeError(answer[6:300].decode(errors="replace"))
        return answer[4 + int.from_bytes(answer[2:4], "big") :] if flags & 8 else answer

    def run(self, *texts: str) -> None:
        """Executes statements."""
        for text in texts:
            self.request(7, sized(text.encode()) + b"\0\1\0")

    def prepare(self, text: str) -> bytes:
        """Returns the statement's ID with its length."""
        return self.request(9, sized(text.encode()))[4:22]

    def queue(self, body: bytes, now: float) -> None:
        """Adds an EXECUTE to the output, unless half of the streams are in use."""
        if len(self.sent) < 16_384:
            while self.stream in self.sent:
                self.stream = (self.stream + 1) % 32_768
            self.sent[self.stream] = now
            self.output += HEADER.pack(4, 0, self.stream, 10, len(body)) + body

    def flush(self) -> None:
        """Sends as much as the socket takes."""
        with contextlib.suppress(BlockingIOError):
            del self.output[: self.socket.send(self.output, socket.MSG_DONTWAIT)]

    def receive(self, latencies: dict[int, list[float]]) -> int:
        """Records the latencies of the responses that have arrived, by error code or -1. Returns their number."""
        data: bytes = self.socket.recv(1 << 18)
        assert data, "the node has closed a connection"
        self.input += data
        offset, count, now = 0, 0, time.monotonic()
        while len(self.input) >= offset + 13:
            _, _, stream, kind, size = HEADER.unpack_from(self.input, offset)
            if len(self.input) < offset + 9 + size:
                break
            code: int = int.from_bytes(self.input[offset + 9 : offset + 13], "big") if kind == 0 else -1
            latencies.setdefault(code, []).append(now - self.sent.pop(stream))
            offset, count = offset + 9 + size, count + 1
        del self.input[:offset]
        return count


def load(
    links: list[Link], body: Callable[[int], bytes], count: int, depth: int = 0, rate: float = 0
) -> dict[int, list[float]]:
    """Sends requests, keeping `depth` in flight on each link, or at a fixed rate. Returns the latencies by outcome."""
    latencies: dict[int, list[float]] = {}
    unsent: set[Link] = set()
    sent, start = 0, time.monotonic()

    def send(link: Link, wanted: int) -> None:
        nonlocal sent
        now: float = time.monotonic()
        for _ in range(min(wanted, count - sent)):
            link.queue(body(sent), now)
            sent += 1
        unsent.add(link)

    with selectors.DefaultSelector() as selector:
        for link in links:
            selector.register(link.socket, selectors.EVENT_READ, link)
            send(link, depth)
        while sent < count or any(link.sent for link in links):
            if rate:
                time.sleep(0.002)
                due: int = (int((time.monotonic() - start) * rate) - sent) // len(links)
                for link in links:
                    send(link, due)
            for link in list(unsent):
                link.flush()
                if not link.output:
                    unsent.remove(link)
            for key, _ in selector.select(0 if rate else 0.01):
                answered: int = key.data.receive(latencies)
                if depth and answered:
                    send(key.data, answered)
    return latencies


class Cluster:
    """Nodes at 127.0.0.1 and the following addresses, with the default ports."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder: pathlib.Path = folder
        self.processes: list[subprocess.Popen[bytes]] = []

    def launch(self, command: list[str]) -> subprocess.Popen[bytes]:
        """Starts a process whose output goes to the cluster's log."""
        with open(self.folder / "log", "ab") as log:
            return subprocess.Popen(command, stdout=log, stderr=log)

    def add(self, martlet: list[str], settings: list[str]) -> None:
        """Starts the next node, and does not wait for it."""
        index: int = len(self.processes) + 1
        command: list[str] = [*martlet, "node", "--data-dir", f"{self.folder}/{index}", "--listen", f"127.0.0.{index}"]
        command += ["--seeds", "127.0.0.1", *[word for setting in settings for word in ("--set", setting)]]
        self.processes.append(self.launch(command))

    def kill(self, index: int) -> None:
        """Kills the node at 127.0.0.`index`."""
        self.processes[index - 1].kill()
        self.processes[index - 1].wait()

    def restart(self, index: int) -> None:
        """Starts a killed node again, and does not wait for it."""
        self.processes[index - 1] = self.launch(cast(list[str], self.processes[index - 1].args))

    def wait(self, index: int) -> None:
        """Returns when a node serves clients."""
        while True:
            assert self.processes[index - 1].poll() is None, (self.folder / "log").read_text()
            with contextlib.suppress(OSError):
                Link(index)
                return
            time.sleep(0.05)

    def links(self, count: int) -> list[Link]:
        """Connects to the nodes in turn."""
        return [Link(1 + index % len(self.processes)) for index in range(count)]

    def prepare(self, text: str) -> bytes:
        """Prepares a statement on every node."""
        return [link.prepare(text) for link in self.links(len(self.processes))][0]

    def memory(self, field: str) -> int:
        """The largest value of a field of /proc/PID/status, in MiB."""
        texts: list[str] = [pathlib.Path(f"/proc/{process.pid}/status").read_text() for process in self.processes]
        return max(int(re.findall(rf"{field}:\s+(\d+)", text)[0]) >> 10 for text in texts)

    def cpu(self) -> float:
        """The CPU seconds of all nodes."""
        return sum(time.clock_gettime((~process.pid << 3) | 2) for process in self.processes)

    def settle(self) -> None:
        """Waits until the nodes have been idle for two seconds."""
        before: float = -1
        while self.cpu() - before > 0.1 * len(self.processes):
            before = self.cpu()
            time.sleep(2)


@contextlib.contextmanager
def cluster(martlet: str, count: int, settings: list[str], parent: str | None = None) -> Iterator[Cluster]:
    """Starts nodes in the folders 1, 2 and so on of `parent`, by default a temporary folder."""
    with contextlib.nullcontext(parent) if parent else tempfile.TemporaryDirectory() as folder:
        nodes: Cluster = Cluster(pathlib.Path(folder))
        try:
            for index in range(1, count + 1):
                nodes.add([martlet], settings)
                nodes.wait(index)
            yield nodes
        finally:
            for process in nodes.processes:
                process.kill()
                process.wait()
