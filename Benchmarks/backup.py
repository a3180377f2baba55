"""Compares BACKUP and RESTORE with rclone, on one node and MinIO over loopback: backup.py MARTLET [GIB]

Needs `minio` and `rclone` on the PATH, the default ports and 9000 free, and four times the data size in TMPDIR.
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


def compare(name: str, statement: str, rclone_seconds: float, pid: int) -> None:
    samples: list[int] = [memory(pid)]
    done: threading.Event = threading.Event()

    def sample() -> None:
        while not done.wait(0.05):
            samples.append(memory(pid))

    threading.Thread(target=sample, daemon=True).start()
    taken: float = seconds(lambda: martlet("cql", "-e", statement))
    done.set()
    report(
        name,
        seconds=taken,
        rclone_seconds=rclone_seconds,
        speed_ratio=rclone_seconds / taken,
        added_mib=(max(samples) - samples[0]) / MIB,
    )


def stored_bytes() -> int:
    return int(json.loads(run("rclone", "size", "--json", "s3:bench/backups"))["bytes"])


def read_p99(shape: list[object]) -> float:
    result: str = martlet(
        "bench", "read", *shape, "--skip-preload", "--rate", 5000, "--duration", "15s", "--format", "json"
    )
    return float(re.findall(r'"p99": *([\d.]+)', result)[0])


def measure(folder: Path, gib: float) -> None:
    rows: int = int(gib * 1024 * MIB / ROW_BYTES)
    shape: list[object] = ["--keyspace", "bench", "--rows", rows, "--columns", 5, "--value-size", ROW_BYTES // 5]
    martlet("bench", "read", *shape, "--duration", "1s")
    martlet("nodetool", "flush")
    # A restart frees the memory of the load, which the backup could otherwise reuse unnoticed.
    martlet("cluster", "down", "--dir", folder / "cluster")
    martlet("cluster", "up", "--dir", folder / "cluster")
    martlet("nodetool", "disableautocompaction")
    martlet("nodetool", "stop", "COMPACTION")
    martlet("nodetool", "snapshot", "-t", "files", "bench")
    pid: int = int((folder / "cluster/node1/martlet.pid").read_text())
    upload: float = seconds(
        lambda: run("rclone", "copy", folder / "cluster/node1/data/snapshots/files", "s3:bench/copy")
    )
    download: float = seconds(lambda: run("rclone", "copy", "s3:bench/copy", folder / "copy"))
    run("rclone", "purge", "s3:bench/copy")
    run("rclone", "purge", folder / "copy")

    compare("backup", BACKUP, upload, pid)
    first: int = stored_bytes()
    martlet("cql", "-e", BACKUP)
    report("second backup", first_mib=first / MIB, percent=100 * (stored_bytes() - first) / first)
    compare("restore", "RESTORE KEYSPACE bench FROM 's3://bench/backups' AS restored", download, pid)
    martlet("cql", "-e", "DROP KEYSPACE restored")

    read_p99(shape)
    alone: float = read_p99(shape)
    rate: int = max(1, min(50, first // MIB // 20))
    martlet("cql", "-e", f"{BACKUP} WITH incremental = false AND detached = true AND throttle = '{rate}MiB/s'")
    during: float = read_p99(shape)
    report("read p99", throttle_mib=rate, alone_microseconds=alone, during_microseconds=during, ratio=during / alone)


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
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
                    1,
                    "--set",
                    "auto_snapshot=false",
                    "--set",
                    "backup_destinations=s3://bench",
                    "--set",
                    f"backup_s3_endpoint=http://{ENDPOINT}",
                )
                measure(folder, float(sys.argv[2]) if len(sys.argv) == 3 else 5)
            finally:
                minio.terminate()
                martlet("cluster", "destroy", "--dir", folder / "cluster")


if __name__ == "__main__":
    main()
