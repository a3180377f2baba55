"""Compact tables as drivers, the shell and KairosDB use them."""

import subprocess

import pytest
from cassandra.query import BatchStatement, BatchType

from martlet_node import binary


@pytest.mark.parametrize(
    ("name", "columns"),
    [
        ("compact_static", "k int PRIMARY KEY, a int, b int"),
        ("compact_dense", "k int, a int, b int, PRIMARY KEY (k, a)"),
        ("compact_bare", "k int, a int, b int, PRIMARY KEY (k, a, b)"),
    ],
)
def test_the_driver_and_copy_see_the_declared_columns(node, session, tmp_path, name, columns):
    session.execute(f"CREATE TABLE tests.{name} ({columns}) WITH COMPACT STORAGE")
    session.cluster.refresh_table_metadata("tests", name)
    table = session.cluster.metadata.keyspaces["tests"].tables[name]
    assert table.is_compact_storage
    assert list(table.columns) == ["k", "a", "b"]

    source, target = tmp_path / "in.csv", tmp_path / "out.csv"
    source.write_text("1,2,3\n")
    statements = f"COPY tests.{name} FROM '{source}'; COPY tests.{name} TO '{target}'"
    subprocess.run([binary(), "cql", f"127.0.0.1:{node.port}", "-e", statements], check=True, timeout=60)
    assert target.read_text() == "1,2,3\n"


DENSE = "PRIMARY KEY (k, a, b, c)) WITH COMPACT STORAGE"
STATIC = "PRIMARY KEY (k, a, b))"


@pytest.mark.parametrize(
    ("name", "rest", "valid", "invalid"),
    [
        ("short_dense", f"c int, v int, {DENSE}", '1,2,,,5 1,2,"",,6 1,2,x,4,7', "1,,,,5 1,2,,4,5 ,2,,,5"),
        ("short_bare", f"c int, {DENSE}", "1,2,, 1,2,x, 1,2,x,4", "1,,,"),
        ("short_counter", f"c int, v counter, {DENSE}", "1,2,,,5 1,2,x,,6 1,2,x,4,7", "1,,x,,5"),
        ("short_static", f"s int STATIC, v int, {STATIC}", "1,,,4, 2,2,x,4,5", "1,,,4,5 1,2,,4, 1,,,,"),
        ("short_static_counter", f"s counter STATIC, v counter, {STATIC}", "1,,,4,", "1,,,4,0"),
        ("short_checked", f"c int CHECK c > 0, {DENSE}", "1,2,x,4", "1,2,x,"),
        ("short_ordinary", "v int, PRIMARY KEY (k, a, b))", "1,2,x,4", "1,2,,4"),
    ],
)
def test_copy_imports_null_clustering_values_where_a_table_has_them(
    node, session, tmp_path, name, rest, valid, invalid
):
    session.execute(f"CREATE TABLE tests.{name} (k int, a int, b text, {rest}")
    (tmp_path / "in").write_text("\n".join(valid.split() + invalid.split()))
    statements = f"COPY tests.{name} FROM 'in' WITH ERRFILE = 'failed'; COPY tests.{name} TO 'out'"
    subprocess.run([binary(), "cql", f"127.0.0.1:{node.port}", "-e", statements], cwd=tmp_path, check=False, timeout=60)
    assert (tmp_path / "out").read_text().split() == valid.split()
    assert (tmp_path / "failed").read_text().split() == invalid.split()


@pytest.mark.parametrize(
    ("name", "rest", "warns"),
    [
        ("repeated_counter", "c int, s counter STATIC, v counter, PRIMARY KEY (k, c))", True),
        ("single_counter", "s counter, u counter, v counter, PRIMARY KEY (k)) WITH COMPACT STORAGE", False),
    ],
)
def test_copy_warns_if_rows_share_a_static_counter(node, session, tmp_path, name, rest, warns):
    session.execute(f"CREATE TABLE tests.{name} (k int, {rest}")
    (tmp_path / "in").write_text("1,1,5,1\n1,2,,1\n")
    shell = [binary(), "cql", f"127.0.0.1:{node.port}", "-e", f"COPY tests.{name} FROM 'in'"]
    done = subprocess.run(shell, cwd=tmp_path, check=True, capture_output=True, text=True, timeout=60)
    assert ("static counter" in done.stderr) == warns


def test_the_data_points_of_kairosdb(session):
    table = "tests.data_points"
    session.execute(
        f"CREATE TABLE {table} (key blob, column1 blob, value blob, PRIMARY KEY ((key), column1)) WITH COMPACT STORAGE"
    )
    insert = session.prepare(f"INSERT INTO {table} (key, column1, value) VALUES (?, ?, ?) USING TTL ? AND TIMESTAMP ?")
    batch = BatchStatement(BatchType.UNLOGGED)
    for offset in range(8):
        # KairosDB encodes zero as no bytes.
        batch.add(insert, (b"cpu", bytes([offset]), b"x" * offset, 0, 1000))
    session.execute(batch)
    session.execute(session.prepare(f"DELETE FROM {table} WHERE key = ? AND column1 = ?"), (b"cpu", b"\1"))
    delete = session.prepare(f"DELETE FROM {table} WHERE key = ? AND column1 >= ? AND column1 <= ?")
    session.execute(delete, (b"cpu", b"\3", b"\6"))
    select = session.prepare(
        f"SELECT column1, value FROM {table} WHERE key = ? AND column1 >= ? AND column1 < ? "
        "ORDER BY column1 DESC LIMIT ?"
    )
    assert list(session.execute(select, (b"cpu", b"", b"\7", 10))) == [(b"\2", b"xx"), (b"\0", b"")]


def test_describe_replays_after_compact_storage_is_dropped(session):
    session.execute("CREATE TABLE tests.once_bare (k int, c int, PRIMARY KEY (k, c)) WITH COMPACT STORAGE")
    session.execute("ALTER TABLE tests.once_bare DROP COMPACT STORAGE")
    text = session.execute("DESCRIBE TABLE tests.once_bare").one().create_statement
    session.execute("DROP TABLE tests.once_bare")
    session.execute(text)
    session.execute("INSERT INTO tests.once_bare (k, c) VALUES (1, 2)")
    assert session.execute("SELECT c FROM tests.once_bare").one().c == 2
