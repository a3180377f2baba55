"""Has two storage engines do the same work in turns and prints what each needed: see Benchmarks/peers."""
import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile

RUN = 1000  # rows of a partition in the table of runs


def parts(rows):
    """Name, requests, whether the cache holds everything, whether it is filled before, what has to be loaded."""
    return [
        ("load-random", rows, True, False, None),
        ("read-cached", rows, True, True, "load-random"),
        ("read-absent", rows, True, False, "load-random"),
        ("read-uncached", rows // 4, False, False, "load-random"),
        ("load-ordered", rows // RUN * RUN, True, False, None),
        ("scan-10", rows // 4, True, True, "load-ordered"),
        ("scan-1000", rows // 200, True, False, "load-ordered"),
        ("read-write", rows, True, True, "load-random"),
        ("overwrite", rows, True, False, "load-random"),
    ]


TITLES = {
    "load-random": "load, random order",
    "load-ordered": "load, key order",
    "read-cached": "read a row, cached",
    "read-uncached": "read a row, uncached",
    "read-absent": "read an absent key",
    "scan-10": "scan 10 rows",
    "scan-1000": "scan 1,000 rows",
    "read-write": "read while write",
    "overwrite": "overwrite",
}


class Engine:
    def __init__(self, name, program, folder, settings):
        self.name = name
        os.makedirs(folder)
        self.process = subprocess.Popen(
            [program, folder] + [f"{key}={value}" for key, value in settings.items()],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def carry_out(self, *order):
        self.process.stdin.write(" ".join(str(int(field) if isinstance(field, bool) else field) for field in order) + "\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        if not line:
            sys.exit(f"{self.name} has ended in part {order[0]}.")
        return json.loads(line)

    def stop(self):
        self.process.stdin.close()
        self.process.wait()


def total(results):
    """One figure of several turns: sums, and of files what there was in the end."""
    sums = dict(results[-1])
    for field in ("requests", "seconds", "settled_seconds", "user_seconds", "system_seconds", "written_bytes", "read_bytes",
                  "row_bytes"):
        sums[field] = sum(result[field] for result in results)
    sums["cpu_us"] = (sums["user_seconds"] + sums["system_seconds"]) * 1e6 / sums["requests"]
    sums["per_second"] = sums["requests"] / sums["settled_seconds"]
    return sums


def row(title, ours, theirs, live_bytes):
    """A line of the table."""
    is_write = ours["written_bytes"] > 0 and title in (TITLES["load-random"], TITLES["load-ordered"], TITLES["overwrite"])
    moved = "written_bytes" if is_write else "read_bytes"
    cells = [f"{title:22}", f"{ours['per_second']:10,.0f}", f"{theirs['per_second']:10,.0f}",
             f"{ours['cpu_us']:9.2f}", f"{theirs['cpu_us']:9.2f}", f"{theirs['cpu_us'] / ours['cpu_us']:7.2f}"]
    for result in (ours, theirs):
        cells.append(f"{result[moved] / max(1, result['row_bytes']):7.2f}")
    for result in (ours, theirs):
        cells.append(f"{result['table_bytes'] / max(1, live_bytes):6.2f}")
    cells.append(f"{ours['files']:4}/{theirs['files']}")
    return " ".join(cells)


def main():
    options = argparse.ArgumentParser(prog="Benchmarks/peers", description="Martlet's storage engine beside RocksDB.")
    options.add_argument("martlet", help=argparse.SUPPRESS)
    options.add_argument("rocksdb", help=argparse.SUPPRESS)
    options.add_argument("--rows", type=int, default=1 << 20, help="rows of each table, a power of two")
    options.add_argument("--value", type=int, default=200, help="bytes of a value")
    options.add_argument("--block", type=int, default=4, help="KiB of a block before compression")
    options.add_argument("--memtable", type=int, default=32, help="MiB that unflushed rows may take; half of it is flushed")
    options.add_argument("--small-cache", type=int, default=8, help="MiB of the cache in which next to nothing is found")
    options.add_argument("--turns", type=int, default=4, help="how often the engines take turns in a part")
    options.add_argument("--only", help="parts, with commas between: " + ", ".join(TITLES))
    options.add_argument("--age", type=int, help="only load one table, and overwrite its rows this many times")
    options.add_argument("--garbage", type=int, default=100, help="with --age: RocksDB's space amplification limit, percent")
    options.add_argument("--runs", type=int, default=8, help="with --age: the sorted runs at which RocksDB compacts")
    options.add_argument("--folder", help="where the data goes (default: a temporary folder)")
    options.add_argument("--output", default=".build-peers/peers.jsonl", help="where the lines of JSON go")
    chosen = options.parse_args()
    if chosen.rows < 1 << 14 or chosen.rows & chosen.rows - 1:
        options.error("--rows is a power of two from 16384 on")
    only = set(chosen.only.split(",")) if chosen.only else set(TITLES)
    if not only <= set(TITLES):
        options.error("there is no part " + ", ".join(sorted(only - set(TITLES))))
    wanted = [part for part in parts(chosen.rows)
              if part[0] in only or any(other[4] == part[0] for other in parts(chosen.rows) if other[0] in only)]
    folder = tempfile.mkdtemp(prefix="peers-", dir=chosen.folder)
    try:
        if chosen.age:
            age(chosen, folder)
        else:
            measure(chosen, wanted, folder)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def start(chosen: argparse.Namespace, folder: str, **more: int) -> list[Engine]:
    """Starts both engines with the same settings."""
    settings = {"rows": chosen.rows, "value": chosen.value, "block": chosen.block << 10, "memtable": chosen.memtable << 20,
                "filter": 105, "sync": 10000, **more}
    return [Engine("martlet", chosen.martlet, folder + "/martlet", settings),
            Engine("rocksdb", chosen.rocksdb, folder + "/rocksdb", settings)]


def age(chosen: argparse.Namespace, folder: str) -> None:
    """Prints the bytes written and the space taken while random rows are overwritten, after a first round to age the table."""
    cache, step = chosen.small_cache << 20, chosen.rows // 16
    for engine in start(chosen, folder, garbage=chosen.garbage, runs=chosen.runs):
        loaded = engine.carry_out("load-random", 0, chosen.rows, cache, False, True)
        results = [engine.carry_out("overwrite", first, first + step, cache, False, False)
                   for first in range(0, (1 + chosen.age) * chosen.rows, step)][16:]
        engine.stop()
        shutil.rmtree(f"{folder}/{engine.name}")
        sums, spaces = total(results), [result["table_bytes"] / loaded["table_bytes"] for result in results]
        print(f"{engine.name}: {loaded['table_bytes'] / 1e9:.1f} GB loaded, {sums['cpu_us']:.1f} µs a write, "
              f"amplification {sums['written_bytes'] / sums['row_bytes']:.2f}, "
              f"space {sum(spaces) / len(spaces):.2f} on average and {max(spaces):.2f} at most", flush=True)


def measure(chosen, wanted, folder):
    engines = start(chosen, folder)
    large = max(64 << 20, chosen.rows * (chosen.value + 64) * 4)
    print(f"{'':22} {'requests/s':>21} {'CPU µs/request':>19} {'ratio':>7} {'amplification':>15} {'space':>13} {'files':>6}")
    print(f"{'':22} {'martlet':>10} {'rocksdb':>10} {'martlet':>9} {'rocksdb':>9} {'':7} {'martlet':>7} {'rocksdb':>7} "
          f"{'martl.':>6} {'rocks.':>6}")
    live = set()
    with open(chosen.output, "a") as output:
        for name, count, is_large, is_warm, _ in wanted:
            results = {engine.name: [] for engine in engines}
            for turn in range(chosen.turns):
                first, end = count * turn // chosen.turns, count * (turn + 1) // chosen.turns
                # Who begins alternates, too.
                for engine in engines if turn % 2 == 0 else reversed(engines):
                    results[engine.name].append(engine.carry_out(
                        name, first, end, large if is_large else chosen.small_cache << 20, is_warm and turn == 0,
                        turn == chosen.turns - 1))
                if len({result[-1]["checksum"] for result in results.values()}) > 1:
                    sys.exit(f"The engines have read different rows in part {name}.")
            if name.startswith("load"):
                live.add(name)
            ours, theirs = total(results["martlet"]), total(results["rocksdb"])
            for result in (ours, theirs):
                output.write(json.dumps({"figure": "peers", **result}) + "\n")
            output.flush()
            print(row(TITLES[name], ours, theirs, len(live) * chosen.rows * (chosen.value + 16)), flush=True)
    for engine in engines:
        engine.stop()


main()
