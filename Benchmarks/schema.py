"""Instructions for a schema change in a large ring: schema.py MARTLET

Three nodes have 512 tokens each, and the coordinator runs in Callgrind. Prints a line of JSON with its instructions for
a CREATE TABLE beside 1 and 31 keyspaces of equal replication, and fails if their ratio exceeds the budget.
"""

import json
import re
import subprocess
import sys
import time

from wire import Cluster, Link, cluster

BUDGET: float = 1.5
# The lowest count of this many statements has none of the periodic work that grows with the schema.
STATEMENT_COUNT: int = 9
SETTINGS: list[str] = ["shards=1", "continuous_repair=false", "auto_snapshot=false", "num_tokens=512"]
REPLICATION: str = "{'class': 'SimpleStrategy', 'replication_factor': 3}"


def instructions(nodes: Cluster) -> int:
    """Returns the instructions of node 1 for one new table, until all nodes have it and node 1 is at rest."""

    def control(option: str) -> None:
        subprocess.run(["callgrind_control", option, str(nodes.processes[0].pid)], check=True, capture_output=True)

    link: Link = Link(1)
    control("--zero")
    link.run("CREATE TABLE k.t (k int PRIMARY KEY)")
    time.sleep(0.3)
    control("--dump")
    link.run("DROP TABLE k.t")
    text: str = max(nodes.folder.glob("counts.*"), key=lambda path: int(path.suffix[1:])).read_text()
    return int(re.findall(r"^summary: (\d+)", text, re.MULTILINE)[0])


def main() -> None:
    """Measures both schemas."""
    with cluster(sys.argv[1], 0, []) as nodes:
        callgrind: list[str] = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={nodes.folder}/counts"]
        for index in range(1, 4):
            tokens: str = ",".join(str((3 * step + index) * (2**64 // 1537) - 2**63) for step in range(512))
            settings: list[str] = [*SETTINGS, f"initial_token={tokens}"]
            nodes.add([*callgrind * (index == 1), sys.argv[1]], settings)
            nodes.wait(index)
        Link(1).run(f"CREATE KEYSPACE k WITH replication = {REPLICATION}")
        few: int = min(instructions(nodes) for _ in range(STATEMENT_COUNT))
        Link(1).run(*[f"CREATE KEYSPACE n{index} WITH replication = {REPLICATION}" for index in range(30)])
        many: int = min(instructions(nodes) for _ in range(STATEMENT_COUNT))
    print(json.dumps({"one_keyspace": few, "31_keyspaces": many, "ratio": round(many / few, 2), "budget": BUDGET}))
    sys.exit(many > BUDGET * few)


if __name__ == "__main__":
    main()
