"""Rows found by what they hold: indexes as drivers and applications see them."""

import uuid

import cassandra
import pytest

import connections
from test_schema import until


def keys(rows):
    return sorted(row[0] for row in rows)


def test_drivers_see_indexes_come_and_go(node, session, new_table):
    name = new_table("k int PRIMARY KEY, v text, m map<text, int>")
    with connections.connected(node, "tests", schema_event_refresh_window=0) as other:
        known = other.cluster.metadata.keyspaces["tests"].tables
        session.execute(f"CREATE INDEX ON {name} (v)")
        session.execute(f"CREATE INDEX {name}_keys ON {name} (KEYS(m)) USING 'sai'")
        until(lambda: set(known[name].indexes) == {f"{name}_v_idx", f"{name}_keys"})
        assert known[name].indexes[f"{name}_v_idx"].kind == "COMPOSITES"
        assert "keys(m)" in known[name].indexes[f"{name}_keys"].as_cql_query()
        session.execute(f"DROP INDEX {name}_keys")
        until(lambda: set(known[name].indexes) == {f"{name}_v_idx"})


def test_pages_of_what_an_index_finds(session, new_table):
    name = new_table("k int, c int, v int, PRIMARY KEY (k, c)")
    insert = session.prepare(f"INSERT INTO {name} (k, c, v) VALUES (?, ?, ?)")
    for number in range(300):
        session.execute(insert, (number // 10, number, number % 3))
    session.execute(f"CREATE INDEX ON {name} (v)")
    select = session.prepare(f"SELECT c FROM {name} WHERE v = ?")
    select.fetch_size = 7
    assert keys(session.execute(select, (1,))) == list(range(1, 300, 3))
    session.execute(f"UPDATE {name} SET v = 5 WHERE k = 0 AND c = 1")
    session.execute(f"DELETE FROM {name} WHERE k = 1")
    assert keys(session.execute(select, (1,))) == [each for each in range(1, 300, 3) if each != 1 and each // 10 != 1]


def test_the_nearest_vectors(session, new_table):
    name = new_table("id int PRIMARY KEY, language text, v vector<float, 3>")
    session.execute(f"CREATE INDEX ON {name} (v) USING 'sai' WITH OPTIONS = {{'similarity_function': 'euclidean'}}")
    insert = session.prepare(f"INSERT INTO {name} (id, language, v) VALUES (?, ?, ?)")
    for number in range(50):
        session.execute(insert, (number, "en" if number % 10 == 0 else "de", [number, 0, 0]))
    nearest = session.prepare(f"SELECT id FROM {name} ORDER BY v ANN OF ? LIMIT 3")
    assert keys(session.execute(nearest, ([21.2, 0, 0],))) == [20, 21, 22]
    filtered = session.prepare(f"SELECT id FROM {name} WHERE language = ? ORDER BY v ANN OF ? LIMIT 3 ALLOW FILTERING")
    assert [row.id for row in session.execute(filtered, ("en", [21.2, 0, 0]))] == [20, 30, 10]
    # Some drivers that share this node cannot parse a vector type.
    session.execute(f"DROP TABLE {name}")


def test_values_are_checked(session, new_table):
    name = new_table("k int PRIMARY KEY, age int CHECK age >= 0 AND age < 150")
    with pytest.raises(cassandra.InvalidRequest, match="age"):
        session.execute(f"INSERT INTO {name} (k, age) VALUES (1, 150)")
    session.execute(f"INSERT INTO {name} (k, age) VALUES (1, 149)")


# Tables of the kinds that well-known applications have, with what these look up.


def test_members_that_were_seen_lately(session, new_table):
    name = new_table(
        "shelf tinyint, host uuid, address inet, role tinyint, began timestamp, seen timestamp, "
        "PRIMARY KEY (shelf, role, host)"
    )
    session.execute(f"CREATE INDEX {name}_seen on {name} (seen)")
    session.execute(f"CREATE INDEX {name}_began on {name} (began)")
    hosts = [uuid.uuid4() for _ in range(4)]
    for number, host in enumerate(hosts):
        session.execute(
            f"INSERT INTO {name} (shelf, host, address, role, began, seen) VALUES (0, %s, '10.0.0.{number}', {number % 2}, "
            f"{number * 1000}, {number * 5000}) USING TTL 1000",
            (host,),
        )
    found = session.execute(
        f"SELECT host FROM {name} WHERE shelf = 0 AND role = 1 AND seen > 4000 AND began > 1500 ALLOW FILTERING"
    )
    assert keys(found) == [hosts[3]]


def test_names_and_owners_in_one_partition(session, new_table):
    name = new_table("place text, id uuid, name text, owner uuid, paths list<text>, PRIMARY KEY (place, id)")
    session.execute(f"CREATE INDEX IF NOT EXISTS ON {name}(name)")
    session.execute(f"CREATE INDEX IF NOT EXISTS {name}_owner ON {name}(owner)")
    owner, ids = uuid.uuid4(), [uuid.uuid4() for _ in range(3)]
    for number, each in enumerate(ids):
        session.execute(
            f"INSERT INTO {name} (place, id, name, owner) VALUES ('routes', %s, %s, %s)",
            (each, f"r{number}", owner if number else None),
        )
    assert keys(session.execute(f"SELECT id FROM {name} WHERE name = 'r1'")) == [ids[1]]
    assert keys(session.execute(f"SELECT id FROM {name} WHERE place = 'routes' AND owner = %s", (owner,))) == sorted(ids[1:])


def test_the_members_of_a_domain(session, new_table):
    name = new_table("conversation uuid, domain text, member uuid, role text, PRIMARY KEY (conversation, domain, member)")
    session.execute(f"CREATE INDEX ON {name} (domain)")
    conversation, members = uuid.uuid4(), [uuid.uuid4() for _ in range(3)]
    for number, member in enumerate(members):
        session.execute(
            f"INSERT INTO {name} (conversation, domain, member) VALUES (%s, %s, %s)",
            (conversation, "far.example" if number else "near.example", member),
        )
    assert keys(session.execute(f"SELECT member FROM {name} WHERE domain = 'far.example'")) == sorted(members[1:])


def test_runs_of_a_state_from_the_newest(session, new_table):
    name = new_table(
        "cluster text, id timeuuid, state text, PRIMARY KEY (cluster, id)", "WITH CLUSTERING ORDER BY (id DESC)"
    )
    session.execute(f"CREATE INDEX IF NOT EXISTS ON {name} (state)")
    for number in range(6):
        session.execute(
            f"INSERT INTO {name} (cluster, id, state) VALUES ('c', now(), %s)", ("RUNNING" if number % 2 else "DONE",)
        )
    running = session.execute(f"SELECT id, state FROM {name} WHERE cluster = 'c' AND state = 'RUNNING' LIMIT 2").all()
    everything = session.execute(f"SELECT id, state FROM {name} WHERE cluster = 'c'").all()
    assert running == [row for row in everything if row.state == "RUNNING"][:2]


def test_parts_of_a_joined_text(session, new_table):
    """What tracing systems do: all tags of a span in one text, found by any of them."""
    name = new_table("trace text, at timeuuid, service text, took bigint, tags text, PRIMARY KEY (trace, at)")
    sasi = "USING 'org.apache.cassandra.index.sasi.SASIIndex' WITH OPTIONS ="
    delimiter = "'analyzed': 'true', 'analyzer_class': 'org.apache.cassandra.index.sasi.analyzer.DelimiterAnalyzer'"
    session.execute(f"CREATE CUSTOM INDEX ON {name} (tags) {sasi} {{'mode': 'PREFIX', {delimiter}, 'delimiter': '░'}}")
    session.execute(f"CREATE CUSTOM INDEX ON {name} (service) {sasi} {{'mode': 'PREFIX'}}")
    session.execute(f"CREATE CUSTOM INDEX ON {name} (took) {sasi} {{'mode': 'PREFIX'}}")
    for trace, service, took, tags in (
        ("a", "web", 10, "░error░http.method=GET░"),
        ("b", "web", 900, "░http.method=POST░"),
        ("c", "shop", 900, "░error░http.method=GET░"),
    ):
        session.execute(
            f"INSERT INTO {name} (trace, at, service, took, tags) VALUES (%s, now(), %s, %s, %s)", (trace, service, took, tags)
        )
    for condition, found in (
        ("tags LIKE 'http.method=GET'", ["a", "c"]),
        ("service = 'web' AND tags LIKE 'error'", ["a"]),
        ("service = 'web' AND took >= 100 AND took <= 1000", ["b"]),
    ):
        assert keys(session.execute(f"SELECT trace FROM {name} WHERE {condition} LIMIT 10 ALLOW FILTERING")) == found


def test_the_plan_of_a_long_or_grows_linearly(session, new_table):
    table = new_table("k int PRIMARY KEY, v int")
    session.execute(f"CREATE INDEX ON {table} (v) USING 'sai'")
    conditions = " OR ".join(f"v > {number}" for number in range(500))
    steps = list(session.execute(f"EXPLAIN SELECT k FROM {table} WHERE {conditions}"))
    assert [step.step.split()[0] for step in steps if "Index lookup" in step.step] == ["├─"] * 500
    assert sum(len(step.detail) for step in steps) < 600_000
