"""How the CPU time of a statement grows with its length: lengths.py MARTLET [COUNT]

Runs each statement with COUNT repeated parts (default 4,000) and with four times as many. Linear work gives a ratio
near 4, and quadratic work one near 16.
"""

import re
import sys

from wire import Link, cluster

SELECT: str = "SELECT k FROM k.t WHERE "
ROW: str = " WHERE k = @ AND c = 1"
# `«part|separator»` is repeated, with its number for `#`. `@` is the number of repetitions.
SHAPES: list[str] = [
    SELECT + "«v = #| OR » ALLOW FILTERING",
    SELECT + "«i = #| OR »",
    SELECT + "«i = # AND v > #| OR » ALLOW FILTERING",
    SELECT + "«i > #| OR » ORDER BY i LIMIT 1",
    SELECT + "«(i = # OR i > #)| AND »",
    SELECT + "k IN («#|, »)",
    "EXPLAIN " + SELECT + "«i > #| OR »",
    "EXPLAIN " + SELECT + "«v != #| AND » AND «i != #| AND » ALLOW FILTERING",
    "SELECT JSON «max(v + #) AS a#|, » FROM k.t",
    "UPDATE k.t SET «m[#] = 1|, »" + ROW,
    "UPDATE k.t SET v = 1" + ROW + " IF «v != #| AND »",
    "BEGIN BATCH «UPDATE k.t SET v = 1 WHERE k = @ AND c = #|; » APPLY BATCH",
    "CREATE TYPE k.u@ («a# int|, »)",
    "CREATE TABLE k.w@ (k int PRIMARY KEY, u frozen<u@>, «a# int MASKED WITH DEFAULT|, »)",
    "INSERT INTO k.w@ (k, u) VALUES (1, {«a#: 1|, »})",
    "SELECT «a#|, » FROM k.w@ WHERE «a# = 1| AND » ALLOW FILTERING",
    "UPDATE k.w@ SET «a# = 1|, » WHERE k = 1 IF «a# = 0| AND »",
    "ALTER TABLE k.w@ DROP («a#|, »)",
    "ALTER TABLE k.w@ ADD («a# int|, »)",
]


def statement(shape: str, count: int) -> str:
    """Expands a shape."""

    def repeat(match: re.Match[str]) -> str:
        return match[2].join(match[1].replace("#", str(number)) for number in range(count))

    return re.sub(r"«(.*?)\|(.*?)»", repeat, shape).replace("@", str(count))


def main() -> None:
    """Prints both times of each statement, and their ratio."""
    count: int = int(sys.argv[2]) if sys.argv[2:] else 4_000
    with cluster(sys.argv[1], 1, []) as nodes:
        link = Link()
        link.run(
            "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
            "CREATE TABLE k.t (k int, c int, v int MASKED WITH DEFAULT, i int, m map<int, int>, PRIMARY KEY (k, c))",
            "CREATE INDEX ON k.t (i) USING 'sai'",
            "INSERT INTO k.t (k, c, v, i) VALUES (1, 1, 1, 1)",
        )
        for shape in SHAPES:
            times: list[float] = []
            for length in (count, 4 * count):
                start: float = nodes.cpu()
                link.run(statement(shape, length))
                times.append(1000 * (nodes.cpu() - start))
            print(f"{times[0]:6.0f} ms {times[1]:6.0f} ms {times[1] / times[0]:5.1f}  {shape}", flush=True)


if __name__ == "__main__":
    main()
