"""Compares BACKUP and RESTORE with rclone, on MinIO over loopback: backup.py MARTLET [GIB [NODES]]

Every node has a replica of every row, and GIB is the size of all replicas together.
Needs `minio` and `rclone` on the PATH, the default ports and 9000 free, and NODES + 3 times GIB in TMPDIR.
Prints one line of JSON for each figure.
"""

import json
import os
import re
import secrets
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

ENDPOINT: str = "127.0.0.1:9000"
BACKUP: str = "BACKUP KEYSPACE bench TO 's3://bench/backups'"
ROW_BYTES: int = 1000
MIB: int = 1 << 20


def run(*words: object) -> str:
    return subprocess.run([str(word) for word in words], check=True, stdout=subprocess.PIPE, text=True).stdout


def martlet(*words: object) -> str:
    return run(sys.argv[1], *words)


def nodetool(nodes: int, *words: object) -> None:
    for number in range(1, nodes + 1):
        martlet("nodetool", "-h", f"127.0.0.{number}", *words)


def report(name: str, **figures: float) -> None:
    print(json.dumps({"name": name} | {key: round(value, 3) for key, value in figures.items()}), flush=True)


def seconds(work: Callable[[], object]) -> float:
    """Includes writing the page cache out, which Martlet waits for and rclone does not."""
    os.sync()
    start: float = time.monotonic()
    work()
    os.sync()
    return time.monotonic() - start


def memory(pid: int) -> int:
    return int(re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) * 1024


def compare(name: str, statement: str, rclone_seconds: float, pids: list[int]) -> None:
    samples: dict[int, list[int]] = {pid: [memory(pid)] for pid in pids}
    done: threading.Event = threading.Event()

    def sample() -> None:
        while not done.wait(0.05):
            for pid in pids:
                samples[pid].append(memory(pid))

    threading.Thread(target=sample, daemon=True).start()
    taken: float = seconds(lambda: martlet("cql", "-e", statement))
    done.set()
    report(
        name,
        seconds=taken,
        rclone_seconds=rclone_seconds,
        speed_ratio=rclone_seconds / taken,
        added_mib=max(max(series) - series[0] for series in samples.values()) / MIB,
    )


def stored_bytes() -> int:
    return int(json.loads(run("rclone", "size", "--json", "s3:bench/backups"))["bytes"])


def read_p99(shape: list[object]) -> float:
    result: str = martlet(
        "bench", "read", *shape, "--skip-preload", "--rate", 5000, "--duration", "15s", "--format", "json"
    )
    return float(re.findall(r'"p99": *([\d.]+)', result)[0])


def compare_latency(shape: list[object], rate: int, minio_pid: int) -> None:
    os.sync()
    read_p99(shape)
    alone: float = read_p99(shape)
    martlet("cql", "-e", f"{BACKUP} WITH incremental = false AND detached = true AND throttle = '{rate}MiB/s'")
    for name in ("read p99", "read p99, MinIO at idle priority"):
        during: float = read_p99(shape)
        report(name, throttle_mib=rate, alone_microseconds=alone, during_microseconds=during, ratio=during / alone)
        # A real object store does not compete with the node and its clients for CPU time.
        run("chrt", "--all-tasks", "--idle", "--pid", 0, minio_pid)


def measure(folder: Path, gib: float, nodes: int, minio_pid: int) -> None:
    rows: int = int(gib * 1024 * MIB / ROW_BYTES / nodes)
    shape: list[object] = ["--keyspace", "bench", "--rows", rows, "--columns", 5, "--value-size", ROW_BYTES // 5]
    martlet("bench", "read", *shape, "--duration", "1s", "--replication-factor", nodes, "--consistency", "ALL")
    nodetool(nodes, "flush")
    # A restart frees the memory of the load, which the backup could otherwise reuse unnoticed.
    martlet("cluster", "down", "--dir", folder / "cluster")
    martlet("cluster", "up", "--dir", folder / "cluster")
    nodetool(nodes, "disableautocompaction")
    nodetool(nodes, "stop", "COMPACTION")
    nodetool(nodes, "snapshot", "-t", "files", "bench")
    pids: list[int] = [int(path.read_text()) for path in folder.glob("cluster/node*/martlet.pid")]
    upload: float = seconds(
        lambda: run("rclone", "copy", folder / "cluster", "s3:bench/copy", "--include", "/*/data/snapshots/files/**")
    )
    download: float = seconds(lambda: run("rclone", "copy", "s3:bench/copy", folder / "copy"))
    run("rclone", "purge", "s3:bench/copy")
    run("rclone", "purge", folder / "copy")

    compare("backup", BACKUP, upload, pids)
    first: int = stored_bytes()
    martlet("cql", "-e", BACKUP)
    report("second backup", first_mib=first / MIB, percent=100 * (stored_bytes() - first) / first)
    compare("restore", "RESTORE KEYSPACE bench FROM 's3://bench/backups' AS restored", download, pids)
    martlet("cql", "-e", "DROP KEYSPACE restored")
    compare_latency(shape, max(1, min(50, first // MIB // 40) // nodes), minio_pid)


def main() -> None:
    if len(sys.argv) not in (2, 3, 4):
        sys.exit(__doc__)
    gib: float = float(sys.argv[2]) if len(sys.argv) > 2 else 5
    nodes: int = int(sys.argv[3]) if len(sys.argv) > 3 else 1
    secret: str = secrets.token_hex()
    os.environ.update(
        MINIO_ROOT_USER="bench",
        MINIO_ROOT_PASSWORD=secret,
        MINIO_UPDATE="off",
        MINIO_BROWSER="off",
        AWS_ACCESS_KEY_ID="bench",
        AWS_SECRET_ACCESS_KEY=secret,
        RCLONE_CONFIG="",
        RCLONE_CONFIG_S3_TYPE="s3",
        RCLONE_S3_PROVIDER="Minio",
        RCLONE_S3_ENDPOINT=f"http://{ENDPOINT}",
        RCLONE_S3_ACCESS_KEY_ID="bench",
        RCLONE_S3_SECRET_ACCESS_KEY=secret,
    )
    with tempfile.TemporaryDirectory() as name:
        folder: Path = Path(name)
        with subprocess.Popen(["minio", "server", "--quiet", "--address", ENDPOINT, folder / "s3"]) as minio:
            try:
                martlet(
                    "cluster",
                    "up",
                    "--dir",
                    folder / "cluster",
                    "--nodes",
                    nodes,
                    "--set",
                    "auto_snapshot=false",
                    "--set",
                    "backup_destinations=s3://bench",
                    "--set",
                    f"backup_s3_endpoint=http://{ENDPOINT}",
                )
                measure(folder, gib, nodes, minio.pid)
            finally:
                minio.terminate()
                martlet("cluster", "destroy", "--dir", folder / "cluster")


if __name__ == "__main__":
    main()
