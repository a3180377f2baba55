"""The examples of docs/transactions.md, as they are printed."""

import pathlib
import re
import uuid

import pytest
from cassandra.concurrent import execute_concurrent_with_args

import connections

MANUAL = (pathlib.Path(__file__).parents[2] / "docs" / "transactions.md").read_text()


@pytest.fixture
def shop(make_node):
    with connections.connected(make_node().start()) as session:
        session.execute("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        session.set_keyspace("shop")
        yield session


def example(session, first_table):
    tables, text = re.search(rf"(CREATE TABLE {first_table} .*?);\n\n(.*?)```", MANUAL, re.DOTALL).groups()
    for statement in tables.split(";"):
        session.execute(statement)
    return session.prepare(text)


def test_names_stay_unique(shop):
    rename = example(shop, "users")
    steps = [(1, "ann", "ann", 1), (2, "ann", "ann", 0), (1, "ann", "anna", 2), (2, "ann", "ann", 1), (1, "x", "y", 0)]
    for user, old, new, branch in steps:
        assert shop.execute(rename, {"id": user, "old": old, "new": new}).one().branch == branch
    assert sorted(shop.execute("SELECT name, owner FROM names")) == [("ann", 2), ("anna", 1)]


def test_stock_is_not_oversold(shop):
    order = example(shop, "stock")
    shop.execute("INSERT INTO stock (item, available) VALUES ('nest', 7)")
    orders = [{"id": uuid.uuid4(), "item": "nest", "quantity": 2} for _ in range(5)]
    execute_concurrent_with_args(shop, order, orders * 2, concurrency=4)
    assert sorted(row.state for row in shop.execute("SELECT state FROM orders")) == ["accepted"] * 3 + ["rejected"] * 2
    assert shop.execute("SELECT available FROM stock").one().available == 1


def test_a_ledger_has_no_gaps(shop):
    postings = [{"id": uuid.uuid4(), "account": 1, "amount": 5} for _ in range(20)]
    execute_concurrent_with_args(shop, example(shop, "ledger"), postings, concurrency=4)
    assert shop.execute("SELECT seq, balance FROM ledger").all() == [(seq, 5 * seq) for seq in range(20, 0, -1)]
