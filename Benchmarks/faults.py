"""Latency while one of three nodes is sick: faults.py MARTLET PLOT.svg [SETTING=VALUE…]

Sends QUORUM reads, writes and logged batches through node 1 at a fixed rate, and applies one fault after another.
Prints a line of JSON for each fault, and plots the p99 latency of each second. The hung disks need root, mkfs.ext4 and
loop devices.
"""

import contextlib
import json
import math
import os
import pathlib
import selectors
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from wire import Cluster, Link, cluster, execution, number

RATE: int = 200
FAULT_SECONDS: int = 15
RECOVERY_SECONDS: int = 25
# The time that coordinators have to notice a fault.
GRACE_SECONDS: int = 5
STATEMENTS: dict[str, str] = {
    "read": "SELECT v FROM k.t WHERE k = ?",
    "write": "INSERT INTO k.t (k, v) VALUES (?, 'value')",
    "logged batch": "BEGIN BATCH UPDATE k.t SET v = 'a' WHERE k = ?; UPDATE k.t SET v = 'b' WHERE k = ?; APPLY BATCH",
}
COLORS: dict[str, str] = {"read": "#0969da", "write": "#1a7f37", "logged batch": "#bc4c00"}
Fault = Callable[[], contextlib.AbstractContextManager[None]]
# The latencies in seconds of one kind of request, by error code or -1.
Outcomes = dict[int, list[float]]


@dataclass
class Phase:
    """A fault, or the recovery from one, with the outcomes of each of its seconds."""

    name: str
    seconds: list[dict[str, Outcomes]] = field(default_factory=list)

    def p99(self, kind: str, seconds: slice) -> float:
        """In milliseconds, including the requests that failed."""
        times: list[float] = sorted(t for one in self.seconds[seconds] for part in one[kind].values() for t in part)
        return round(1000 * times[len(times) * 99 // 100], 2) if times else math.inf

    def errors(self, seconds: slice) -> int:
        """The number of requests that failed."""
        kinds: list[Outcomes] = [outcomes for one in self.seconds[seconds] for outcomes in one.values()]
        return sum(len(times) for outcomes in kinds for code, times in outcomes.items() if code >= 0)


class Traffic:
    """An open loop with one connection for each kind of request."""

    def __init__(self) -> None:
        self.links: dict[str, Link] = {kind: Link(1) for kind in STATEMENTS}
        self.statements: dict[str, bytes] = {kind: link.prepare(STATEMENTS[kind]) for kind, link in self.links.items()}
        self.count: int = 0
        self.selector: selectors.BaseSelector = selectors.DefaultSelector()
        for kind, link in self.links.items():
            self.selector.register(link.socket, selectors.EVENT_READ, kind)

    def run(self, name: str, seconds: int) -> Phase:
        """Each response counts in the second in which it arrives."""
        phase: Phase = Phase(name, [{kind: {} for kind in STATEMENTS} for _ in range(seconds)])
        start: float = time.monotonic()
        for step in range(seconds * RATE):
            self.count += 1
            # A read finds a row that was written a moment ago.
            keys: dict[str, list[int]] = {
                "read": [self.count - 10],
                "write": [self.count],
                "logged batch": [-2 * self.count, -2 * self.count - 1],
            }
            for kind, link in self.links.items():
                link.queue(execution(self.statements[kind], *map(number, keys[kind])), time.monotonic())
                link.flush()
            while (left := start + (step + 1) / RATE - time.monotonic()) > 0:
                for key, _ in self.selector.select(left):
                    self.links[key.data].receive(phase.seconds[step // RATE][key.data])
        return phase


@contextlib.contextmanager
def slowed() -> Iterator[None]:
    """Node 3 delays its messages by 200 ms."""

    def delay(value: str) -> None:
        address: str = f"http://127.0.0.3:7199/settings?name=added_internode_delay&value={value}"
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address, data=b"").close()

    delay("200ms")
    yield
    delay("0ms")


@contextlib.contextmanager
def pausing(nodes: Cluster) -> Iterator[None]:
    """Node 3 is suspended for 450 of every 500 ms."""
    ended: threading.Event = threading.Event()

    def repeat() -> None:
        while not ended.wait(0.05):
            nodes.processes[2].send_signal(signal.SIGSTOP)
            time.sleep(0.45)
            nodes.processes[2].send_signal(signal.SIGCONT)

    thread: threading.Thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


@contextlib.contextmanager
def frozen(folder: pathlib.Path) -> Iterator[None]:
    """No write to a file system completes."""
    subprocess.run(["fsfreeze", "--freeze", folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", folder], check=True)


@contextlib.contextmanager
def killed(nodes: Cluster) -> Iterator[None]:
    """Node 3 is dead, which the other faults are compared with."""
    nodes.processes[2].kill()
    yield


@contextlib.contextmanager
def own_disks(folder: pathlib.Path) -> Iterator[bool]:
    """Gives each node a file system of its own, and tells whether that was possible."""
    with contextlib.ExitStack() as mounts:
        for node in "123":
            (folder / node).mkdir()
            image: str = f"{folder}/{node}.img"
            commands: list[list[str]] = [
                ["mkfs.ext4", "-q", image, "4G"],
                ["mount", "-o", "loop", image, f"{folder}/{node}"],
            ]
            if os.geteuid() != 0 or any(subprocess.run(one, stdout=subprocess.DEVNULL).returncode for one in commands):
                print("The hung disks are skipped, because no loop device can be mounted.", file=sys.stderr)
                yield False
                return
            mounts.callback(subprocess.check_call, ["umount", f"{folder}/{node}"])
            (folder / node / "lost+found").rmdir()
        yield True


def plot(phases: list[Phase]) -> str:
    """An SVG image with a logarithmic axis from 0.1 ms to 10 s. A red mark is a second with errors."""
    step: float = 840 / sum(len(phase.seconds) for phase in phases)

    def height(milliseconds: float) -> float:
        return round(280 - 50 * (math.log10(min(max(milliseconds, 0.1), 10_000)) + 1), 1)

    shapes: list[str] = ['<rect width="920" height="320" fill="white"/>']
    points: dict[str, list[str]] = {kind: [] for kind in STATEMENTS}
    left: float = 60
    for phase in phases:
        width: float = step * len(phase.seconds)
        if phase.name != "healthy":
            shapes.append(f'<rect x="{left:.0f}" y="30" width="{width:.0f}" height="250" fill="#eaeef2"/>')
            shapes.append(f'<text x="{left + width / 2:.0f}" y="22" text-anchor="middle">{phase.name}</text>')
        for index in range(len(phase.seconds)):
            second, x = slice(index, index + 1), left + step * (index + 0.5)
            for kind in STATEMENTS:
                points[kind].append(f"{x:.0f},{height(phase.p99(kind, second))}")
            if phase.errors(second):
                shapes.append(f'<circle cx="{x:.0f}" cy="36" r="3" fill="#cf222e"/>')
        left += width
    for value in (0.1, 1, 10, 100, 1000, 10_000):
        shapes.append(f'<path d="M60 {height(value)}H900" stroke="#d0d7de"/>')
        shapes.append(f'<text x="55" y="{height(value) + 4}" text-anchor="end">{value} ms</text>')
    for index, (kind, color) in enumerate(COLORS.items()):
        shapes.append(f'<polyline points="{" ".join(points[kind])}" fill="none" stroke="{color}"/>')
        shapes.append(f'<text x="{60 + 160 * index}" y="305" fill="{color}">p99 of {kind}</text>')
    head: str = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 920 320" font-family="sans-serif" font-size="11">'
    return "\n".join([head, *shapes, "</svg>\n"])


def measure(nodes: Cluster, has_disks: bool) -> list[Phase]:
    """Applies each fault in turn."""
    Link(1).run(
        "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
        "CREATE TABLE k.t (k int PRIMARY KEY, v text)",
    )
    faults: dict[str, Fault] = {"slow link": slowed, "pauses": lambda: pausing(nodes)}
    if has_disks:
        faults["hung disk"] = lambda: frozen(nodes.folder / "3")
        faults["hung coordinator"] = lambda: frozen(nodes.folder / "1")
    faults["killed"] = lambda: killed(nodes)
    traffic: Traffic = Traffic()
    phases: list[Phase] = []
    for name, fault in faults.items():
        phases.append(traffic.run("healthy", RECOVERY_SECONDS))
        with fault():
            phases.append(traffic.run(name, FAULT_SECONDS))
        late: slice = slice(GRACE_SECONDS, None)
        p99s: dict[str, float] = {kind: phases[-1].p99(kind, late) for kind in STATEMENTS}
        errors: dict[str, int] = {"early": phases[-1].errors(slice(GRACE_SECONDS)), "late": phases[-1].errors(late)}
        print(json.dumps({"fault": name, "p99_ms": p99s, "errors": errors}), flush=True)
    return phases


def main() -> None:
    """Runs the benchmark."""
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    settings: list[str] = ["shards=1", "memory_budget=1GiB", *sys.argv[3:]]
    with tempfile.TemporaryDirectory() as folder, own_disks(pathlib.Path(folder)) as has_disks:
        with cluster(sys.argv[1], 3, settings, folder) as nodes:
            pathlib.Path(sys.argv[2]).write_text(plot(measure(nodes, has_disks)))


if __name__ == "__main__":
    main()
