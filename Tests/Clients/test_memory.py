"""Large results within the memory budget, as the kernel measures it."""

import pathlib
import random
import re
from collections.abc import Callable, Iterator

import pytest
from cassandra import InvalidRequest
from cassandra.cluster import Session
from cassandra.query import BatchStatement, BatchType, SimpleStatement

import connections
from martlet_node import MartletNode

BUDGET_MIB: int = 256
VALUE: bytes = random.Random(1).randbytes(1_000_000)
PATIENCE: dict[str, str] = dict.fromkeys(
    ["read_request_timeout", "range_request_timeout", "write_request_timeout", "native_transport_timeout"], "300s"
)


@pytest.fixture
def bounded(make_node: Callable[..., MartletNode], request: pytest.FixtureRequest) -> Iterator[Session]:
    """A session with a row of 1 MB. The test fails if its node ever exceeds the budget."""
    node: MartletNode = make_node(memory_budget=f"{BUDGET_MIB}MiB", shards=2, **PATIENCE).start()
    version, compression = getattr(request, "param", (4, False))
    with connections.connected(node, version=version, compression=compression) as session:
        session.execute(connections.CREATE_KEYSPACE)
        session.set_keyspace(connections.KEYSPACE)
        session.execute("CREATE TABLE t (k int, c int, v blob, PRIMARY KEY (k, c))")
        fill(session, 0, 1, VALUE)
        yield session
    status: str = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    # The pages of the executable are left out, because a debug build is far larger than the shipped one.
    peak, mapped = (int(re.findall(rf"{field}:\s+(\d+)", status)[0]) >> 10 for field in ("VmHWM", "RssFile"))
    print(f"peak {peak} MiB, of which {mapped} MiB are files")
    assert peak - mapped < BUDGET_MIB


def fill(session: Session, key: int, count: int, value: bytes) -> None:
    insert = session.prepare("INSERT INTO t (k, c, v) VALUES (?, ?, ?)")
    for row in range(count):
        session.execute(insert, (key, row, value), timeout=300)


def repeated(selector: str, count: int) -> str:
    return ", ".join([selector] * count)


def test_unpaged_results_above_the_share_of_reads_take_turns(bounded: Session) -> None:
    fill(bounded, 1, 56, VALUE)
    select = SimpleStatement("SELECT v FROM t WHERE k = 1", fetch_size=None)
    for future in [bounded.execute_async(select, timeout=300) for _ in range(4)]:
        assert [row[0] == VALUE for row in future.result()] == [True] * 56


@pytest.mark.parametrize("bounded", [(5, "lz4")], indirect=True)
def test_an_incompressible_result_fits_with_compression(bounded: Session) -> None:
    fill(bounded, 1, 62, VALUE)
    select = SimpleStatement("SELECT v FROM t WHERE k = 1", fetch_size=None)
    assert [row[0] == VALUE for row in bounded.execute(select, timeout=300)] == [True] * 62


def test_a_page_is_short_only_near_the_largest_result(bounded: Session) -> None:
    fill(bounded, 1, 70, VALUE)
    select: str = "SELECT c, v FROM t WHERE k = 1"
    assert len(bounded.execute(SimpleStatement(select, fetch_size=45), timeout=300).current_rows) == 45
    assert [row[0] for row in bounded.execute(select, timeout=300)] == list(range(70))


REFUSED: dict[str, str] = {
    "column": repeated("v", 2000),
    "json": "JSON " + repeated("v", 60),
    "function": repeated("to_json(v)", 2000),
    "list": f"[{repeated('v', 2000)}]",
    "lists": repeated("[v, v]", 1000),
    "nested": f"({repeated('v', 30)}, " * 20 + "v" + ")" * 20,
    "aggregate": repeated("max(v)", 2000),
    "group": "count(*), " + repeated("v", 2000),
}


@pytest.mark.parametrize("name", REFUSED)
def test_a_huge_row_is_refused_within_the_budget(bounded: Session, name: str) -> None:
    for clause in "WHERE k = 0 AND c = 0", "WHERE k = 0", "WHERE k IN (0, 1)", "":
        with pytest.raises(InvalidRequest, match="larger than|too much CPU"):
            bounded.execute(bounded.prepare(f"SELECT {REFUSED[name]} FROM t {clause}"), timeout=300)


@pytest.mark.parametrize(
    "text",
    [
        "SELECT {} FROM t WHERE k = 1",
        "SELECT {} FROM t WHERE k IN (1, 2) ORDER BY c",
        "BEGIN TRANSACTION SELECT {} FROM t WHERE k = 1; COMMIT TRANSACTION",
    ],
)
def test_small_rows_with_a_huge_result_are_refused_within_the_budget(bounded: Session, text: str) -> None:
    fill(bounded, 1, 200, VALUE[:1500])
    with pytest.raises(InvalidRequest, match="larger than|at most"):
        bounded.execute(SimpleStatement(text.format(repeated("v", 2000)), fetch_size=None), timeout=300)


@pytest.mark.parametrize("selector", ["v", "max(v)"])
def test_concurrent_large_rows_wait_for_memory(bounded: Session, selector: str) -> None:
    fill(bounded, 1, 1, VALUE[:100_000])
    select = bounded.prepare(f"SELECT {repeated(selector, 200)} FROM t WHERE k = 1 AND c = 0")
    futures = [bounded.execute_async(select, timeout=300) for _ in range(20)]
    while futures:
        assert set(futures.pop(0).result().one()) == {VALUE[:100_000]}


def test_a_batch_for_a_view_does_not_wait_for_its_own_memory(make_node: Callable[..., MartletNode]) -> None:
    node: MartletNode = make_node(memory_budget=f"{BUDGET_MIB}MiB", materialized_views_enabled="true", **PATIENCE)
    with connections.connected(node.start()) as session:
        session.execute(connections.CREATE_KEYSPACE)
        session.set_keyspace(connections.KEYSPACE)
        session.execute("CREATE TABLE t (k int, c int, PRIMARY KEY (k, c))")
        session.execute(
            "CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)"
        )
        insert = session.prepare("INSERT INTO t (k, c) VALUES (1, ?)")
        batch = BatchStatement(BatchType.UNLOGGED)
        # At 2 KiB each, the statements alone take the eighth of the budget that writes may hold.
        for row in range(16_500):
            batch.add(insert, (row % 50,))
        session.execute(batch, timeout=120)
        assert session.execute("SELECT count(*) FROM t").one()[0] == 50
