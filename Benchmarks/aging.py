"""What zstd dictionaries save, and what a compaction does to cached reads: aging.py MARTLET dictionary|cache"""

import ctypes
import json
import pathlib
import random
import subprocess
import sys
from collections.abc import Iterator

from wire import Cluster, Link, cluster, execution, load, number

BLOCK: int = 16 << 10
KEYSPACE: str = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
# The memory of the node including its page cache, and the rows of 1 KB that are read and that are compacted.
MEMORY: int = 768 << 20
HOT_ROWS: int = 200_000
COLD_ROWS: int = 2_000_000
READS_PER_SECOND: int = 5_000


def nodetool(*words: str) -> None:
    """Runs a command on the node."""
    subprocess.run([sys.argv[1], "nodetool", *words], check=True, stdout=subprocess.DEVNULL)


def events(count: int) -> Iterator[bytes]:
    """Generates page views as JSON, with words whose frequencies follow Zipf's law."""
    source: random.Random = random.Random(1)

    def pick(choices: list[str]) -> str:
        return choices[int(len(choices) ** source.random()) - 1]

    words: list[str] = ["".join(source.choices("etaoinshrdlucmfw", k=source.randint(4, 10))) for _ in range(3_000)]
    agents: list[str] = [f"Mozilla/5.0 (Linux; {word}) Chrome/{source.randint(100, 130)}.0" for word in words[:100]]
    paths: list[str] = [f"/{pick(words)}/{pick(words)}/{pick(words)}" for _ in range(800)]
    for _ in range(count):
        user: dict[str, object] = {"id": source.randrange(10**6), "country": pick(words[:60]), "agent": pick(agents)}
        tags: list[str] = [pick(words[:300]) for _ in range(3)]
        yield json.dumps({"type": pick(words[:20]), "user": user, "path": pick(paths), "tags": tags}).encode()


def trained_size(data: bytes) -> int:
    """The size of the data in blocks at level 3, with a dictionary of 110 KiB that zstd trains on all of them."""
    zstd: ctypes.CDLL = ctypes.CDLL("libzstd.so.1")
    zstd.ZSTD_createCCtx.restype = ctypes.c_void_p
    size: type[ctypes.c_size_t] = ctypes.c_size_t
    blocks: list[bytes] = [data[start : start + BLOCK] for start in range(0, len(data), BLOCK)]
    dictionary, output = ctypes.create_string_buffer(110 << 10), ctypes.create_string_buffer(2 * BLOCK)
    sizes: ctypes.Array[ctypes.c_size_t] = (size * len(blocks))(*map(len, blocks))
    length: int = zstd.ZDICT_trainFromBuffer(dictionary, size(len(dictionary)), data, sizes, len(blocks))
    assert length > 0
    context: ctypes.c_void_p = ctypes.c_void_p(zstd.ZSTD_createCCtx())
    return length + sum(
        int(
            zstd.ZSTD_compress_usingDict(
                context, output, size(len(output)), block, size(len(block)), dictionary, size(length), 3
            )
        )
        for block in blocks
    )


def files(nodes: Cluster, table: str) -> list[pathlib.Path]:
    """The SSTables of a snapshot of a table."""
    nodetool("snapshot", "--tag", table, "--table", table, "k")
    return list((nodes.folder / "1" / "snapshots" / table).rglob("*.sst"))


def dictionary() -> None:
    """Compares an SSTable of 30 MB of JSON with the same keys and values under a trained dictionary."""
    rows: list[bytes] = list(events(150_000))
    with cluster(sys.argv[1], 1, ["shards=1"]) as nodes:
        Link().run(KEYSPACE)
        Link().run("CREATE TABLE k.events (k int PRIMARY KEY, v text) WITH compression = {'class': 'ZstdCompressor'}")
        insert: bytes = nodes.prepare("INSERT INTO k.events (k, v) VALUES (?, ?) USING TIMESTAMP 1")
        assert list(load(nodes.links(1), lambda key: execution(insert, number(key), rows[key]), len(rows), 256)) == [-1]
        nodetool("flush")
        nodetool("compact", "k")
        stored: int = sum(path.stat().st_size for path in files(nodes, "events"))
    keyed: list[bytes] = [number(key) + row for key, row in enumerate(rows)]
    random.shuffle(keyed)
    trained: int = trained_size(b"".join(keyed))
    print(f"SSTable {stored:,} bytes, trained dictionary {trained:,} bytes, ratio {stored / trained:.2f}")


def limit_memory(process: int) -> pathlib.Path:
    """Moves a process into a control group of its own, which limits its page cache. This needs root."""
    lines: list[str] = pathlib.Path(f"/proc/{process}/cgroup").read_text().splitlines()
    current: str | None = next((line.partition(":memory:")[2] for line in lines if ":memory:" in line), None)
    if current is None:
        sys.exit("This measurement needs the memory controller of cgroup v1.")
    # The group is a child of the current one, whose limits therefore still apply.
    group: pathlib.Path = pathlib.Path("/sys/fs/cgroup/memory" + current, f"martlet-{process}")
    group.mkdir()
    (group / "memory.limit_in_bytes").write_text(str(MEMORY))
    (group / "cgroup.procs").write_text(str(process))
    return group


def measure_cache(nodes: Cluster) -> None:
    """Reads a table that fits into the page cache before, during and after the compaction of one that does not."""
    Link().run(KEYSPACE)
    links: list[Link] = nodes.links(1)
    for table, count in ("hot", HOT_ROWS), ("cold", COLD_ROWS):
        Link().run(f"CREATE TABLE k.{table} (k int PRIMARY KEY, v blob)")
        insert: bytes = nodes.prepare(f"INSERT INTO k.{table} (k, v) VALUES (?, ?)")

        def write(key: int, statement: bytes = insert) -> bytes:
            return execution(statement, number(key), random.randbytes(1_000))

        assert list(load(links, write, count, depth=64)) == [-1]
        nodetool("flush")
    nodetool("compact", "k", "hot")
    nodes.settle()
    select: bytes = nodes.prepare("SELECT v FROM k.hot WHERE k = ?")
    hot: list[pathlib.Path] = files(nodes, "hot")

    def read(count: int, depth: int = 0) -> list[float]:
        rate: int = 0 if depth else READS_PER_SECOND
        return load(links, lambda _: execution(select, number(random.randrange(HOT_ROWS))), count, depth, rate)[-1]

    def report(name: str, latencies: list[float]) -> None:
        resident: bytes = subprocess.check_output(["fincore", "--bytes", "--noheadings", "--output", "RES", *hot])
        share: float = sum(map(int, resident.split())) / sum(path.stat().st_size for path in hot)
        tail: float = sorted(latencies)[len(latencies) * 99 // 100]
        print(f"{name}: p99 {tail * 1e3:.2f} ms over {len(latencies):,} reads, then {share:.0%} of the table cached")

    read(3 * HOT_ROWS, depth=64)
    report("before", read(10 * READS_PER_SECOND))
    during: list[float] = []
    with subprocess.Popen([sys.argv[1], "nodetool", "compact", "k", "cold"], stdout=subprocess.DEVNULL) as compaction:
        while compaction.poll() is None:
            during += read(READS_PER_SECOND)
    assert compaction.returncode == 0
    report("during", during)
    report("after", read(10 * READS_PER_SECOND))


def cache() -> None:
    """Runs that measurement on a node with little memory."""
    group: pathlib.Path | None = None
    try:
        with cluster(sys.argv[1], 1, ["shards=1", "memory_budget=256MiB", "commitlog_sync=periodic"]) as nodes:
            group = limit_memory(nodes.processes[0].pid)
            measure_cache(nodes)
    finally:
        if group:
            group.rmdir()


if __name__ == "__main__":
    {"dictionary": dictionary, "cache": cache}[sys.argv[2]]()
