"""The load generator: its workloads, the command line and profiles of cassandra-stress, and what it finds to be wrong."""

import base64
import json
import re
import struct
import subprocess
import time
import uuid
import zlib

import pytest
from cassandra import ConsistencyLevel as Level
from cassandra.query import SimpleStatement

from martlet_cluster import MartletCluster
from martlet_node import binary

QUICK = ("--count", 1_000, "--rows", 500, "--warmup", "0s", "--connections", 2, "--in-flight", 8)

PROFILE = """
keyspace: shop
keyspace_definition: |
  CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
table: orders
table_definition: |
  CREATE TABLE orders (
    customer text, year int, at timeuuid, total decimal, tags set<text>, place inet, note text,
    PRIMARY KEY ((customer, year), at)
  ) WITH CLUSTERING ORDER BY (at DESC)
columnspec:
  - name: customer
    size: uniform(5..20)
    population: uniform(1..100)
  - name: year
    population: fixed(2026)
  - name: at
    cluster: uniform(10..20)
  - name: note
    size: gaussian(100..2000)
insert:
  partitions: uniform(1..5)
  batchtype: UNLOGGED
  select: uniform(1..10)/10
queries:
  latest:
    cql: SELECT * FROM orders WHERE customer = ? AND year = ? LIMIT 5
    fields: samerow
  since:
    cql: SELECT at, total FROM orders WHERE customer = ? AND year = ? AND at >= ?
    fields: multirow
token_range_queries:
  all:
    columns: customer, total
    page_size: 100
"""


def martlet(node, tool, *arguments, status=0, with_errors=False):
    target = [f"127.0.0.1:{node.port}"] if tool == "bench" else ["-node", "127.0.0.1", "-port", f"native={node.port}"]
    words = [*map(str, arguments)]
    command = [binary(), tool, *words[:1], *target, *words[1:]] if tool == "bench" else [binary(), tool, *words, *target]
    done = subprocess.run(command, capture_output=True, text=True, timeout=100, stdin=subprocess.DEVNULL)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + (done.stderr if with_errors else "")


def bench(node, *arguments, status=0):
    return json.loads(martlet(node, "bench", *arguments, "--format", "json", status=status))


@pytest.mark.parametrize("workload, parts", [
    ("mixed", {"read", "write"}), ("ycsb-a", {"read", "update"}), ("ycsb-d", {"read", "insert"}),
    ("ycsb-e", {"scan", "insert"}), ("ycsb-f", {"read", "read-modify-write"}), ("wide", {"slice", "write"}),
    ("series", {"latest", "append"}), ("counter", {"read", "increment"}), ("index", {"look-up", "write"}),
    ("conditional", set()), ("batch", set()), ("scan", set()),
    ("inbox", {"latest", "contacts", "history", "post", "configure", "broadcast"}),
])
def test_every_workload_is_answered(node, workload, parts):
    done = bench(node, workload, *QUICK)
    assert done["requests"] == 1_000 and done["errors"] == 0 and done["missing"] == 0
    assert set(done.get("operations", {})) == parts
    assert all(part["requests"] > 0 for part in done.get("operations", {}).values())


def test_tables_have_the_rows_that_were_asked_for(node, session):
    bench(node, "wide", *QUICK, "--keyspace", "rows", "--partition-rows", 50)
    assert session.execute("SELECT count(*) FROM rows.wide").one()[0] == 500
    assert session.execute("SELECT count(*) FROM rows.wide WHERE key = 3").one()[0] == 50
    bench(node, "ycsb-c", *QUICK, "--keyspace", "rows")
    # The name that YCSB gives its first row.
    row = session.execute("SELECT * FROM rows.usertable WHERE y_id = 'user6284781860667377211'").one()
    assert len(row) == 11 and all(len(value) == 100 for value in row[1:])


@pytest.mark.parametrize("version", [3, 4, 5])
def test_the_inbox_workload_reads_every_page_and_stores_every_message(node, session, version):
    done = bench(node, "inbox", *QUICK, "--keyspace", f"inbox{version}", "--protocol-version", version)
    counts = {name: part["requests"] for name, part in done["operations"].items()}
    assert sum(done["setup"]["coordinators"].values()) == 1_000 + 2 * counts["history"]
    rows = list(session.execute(f"SELECT settings, ttl(body) FROM inbox{version}.inbox_messages"))
    assert len(rows) == 500 + counts["post"] + 3 * counts["broadcast"]
    assert all(row[1] > 86_400 for row in rows) and any(row[0] for row in rows)


def test_the_report_says_why_a_statement_cannot_be_prepared_again(node, session):
    command = [binary(), "bench", "write", f"127.0.0.1:{node.port}", "--keyspace", "dropped", "--rate", "50",
               "--duration", "8s", "--warmup", "0s"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as load:
        for query in ("system_schema.tables WHERE keyspace_name = 'dropped'", "dropped.kv5"):
            while load.poll() is None and not session.execute(f"SELECT * FROM {query} LIMIT 1").one():
                time.sleep(0.1)
        session.execute("DROP TABLE dropped.kv5")
        assert "A statement could not be prepared again: " in load.communicate(timeout=60)[0]


def test_what_is_wrong_old_or_lost_is_found(node, session):
    load = (*QUICK, "--keyspace", "checked", "--verify")
    done = bench(node, "mixed", *load)
    assert done["verified"] == {"rows": done["verified"]["rows"], "wrong": 0, "old": 0, "lost": 0, "unread": 0}
    assert done["verified"]["rows"] >= 500
    key = session.execute("SELECT key FROM checked.kv5 LIMIT 1").one()[0]
    # Somebody writes into the table what does not belong there, newer than all that comes.
    later = int((time.time() + 3_600) * 1e6)
    change = session.prepare(f"UPDATE checked.kv5 USING TIMESTAMP {later} SET c2 = ? WHERE key = ?")
    session.execute(change, (b"0" * 34, key))
    assert bench(node, "mixed", *load, status=1)["verified"]["wrong"] > 0
    session.execute(session.prepare(f"DELETE FROM checked.kv5 USING TIMESTAMP {later} WHERE key = ?"), (key,))
    done = bench(node, "mixed", *load, status=1)
    assert done["verified"]["lost"] > 0 and done["verified"]["wrong"] == 0


def test_own_statements_get_values_that_are_there(node, session, new_table):
    name = new_table("k text PRIMARY KEY, v int")
    for number in range(50):
        session.execute(f"INSERT INTO {name} (k, v) VALUES ('key {number}', {number})")
    done = bench(
        node, "query", "--count", 500, "--warmup", "0s", "--keyspace", "tests", "--ops", "query1=3,query2=1",
        "--query", f"SELECT v FROM {name} WHERE k = ?", "--query", f"UPDATE {name} SET v = ? WHERE k = ?")
    assert done["errors"] == 0 and done["missing"] == 0
    assert done["operations"]["query1"]["requests"] > done["operations"]["query2"]["requests"] > 0
    assert session.execute(f"SELECT count(*) FROM {name}").one()[0] == 50


def test_a_profile_makes_its_table_and_asks_its_queries(node, session, tmp_path):
    profile = tmp_path / "orders.yaml"
    profile.write_text(PROFILE)
    shares = "ops(insert=1,latest=1,since=1,all=1)"
    said = martlet(
        node, "stress", "user", f"profile={profile}", shares, "n=400", "no-warmup", "-rate", "threads=8")
    assert "Total errors              : 0" in said and "latest: " in said
    rows = list(session.execute("SELECT customer, year, at, tags, note FROM shop.orders"))
    assert len({row.customer for row in rows}) > 20 and {row.year for row in rows} == {2026}
    assert all(5 <= len(row.customer) <= 20 and 100 <= len(row.note) <= 2000 and 1 <= len(row.tags) for row in rows)
    done = bench(node, "user", "--profile", profile, "--ops", "latest=1", "--count", 200, "--rows", 100, "--warmup", "0s")
    assert done["errors"] == 0 and done["missing"] == 0


def test_the_usual_commands_of_cassandra_stress(node, session):
    said = martlet(node, "stress", "write", "n=1000", "no-warmup", "-rate", "threads=10", "-pop", "seq=1..1000")
    assert "type       total ops,    op/s,    pk/s,   row/s," in said or "Results:" in said
    assert "[WRITE: " in said and "Total partitions          : 1,000" in said and said.endswith("END\n")
    assert session.execute('SELECT count(*) FROM keyspace1.standard1').one()[0] == 1_000
    assert len(session.execute('SELECT "C4" FROM keyspace1.standard1 LIMIT 1').one()[0]) == 34
    said = martlet(
        node, "stress", "mixed", "ratio(write=1,read=3)", "n=1000", "no-warmup", "-rate", "threads=10", "-pop",
        "dist=uniform(1..1000)")
    assert "READ: " in said and "WRITE: " in said and "Total errors              : 0" in said


def stress(node, line, status=0):
    command, *rest = line.split()
    return martlet(node, "stress", command, "no-warmup", *rest, "-rate", "threads=4", status=status, with_errors=True)


@pytest.mark.parametrize("options, checksum", [
    ("", 648262975645), ("keysize=40 -col size=uniform(1..700)", 646628661538), ("-col size=gaussian(1..100)", 646769295454),
    ("-col size=exp(1..100)", 622582106991), ("-col size=extreme(1..100,2)", 619023982715), ("-pop generator=scylla", 650243247490),
])
def test_rows_are_those_of_cassandra_stress(node, session, options, checksum):
    """The checksums come from its Java classes HexBytes and Bytes."""
    stress(node, f"write n=300 truncate=once {options} -schema keyspace=same")
    assert sum(zlib.crc32(b"".join(row)) for row in session.execute("SELECT * FROM same.standard1")) == checksum
    stress(node, f"read n=100 {options} -schema keyspace=same")


def test_stress_validates_what_it_reads(node, session):
    stress(node, "write n=10 -col timestamp=5 -schema keyspace=valid")
    where = f"WHERE key = 0x{b'708PK46680'.hex()}"
    assert session.execute(f'SELECT writetime("C0") FROM valid.standard1 {where}').one()[0] == 5
    session.execute(f'UPDATE valid.standard1 SET "C2" = 0x{"00" * 34} {where}')
    read = "read n=13 -pop seq=1..13 -schema keyspace=valid"
    said = stress(node, read, status=1)
    assert re.search(r" 3 × .*the row is missing\n  1 × .*the values differ", said) and "validation 4" in said
    assert "Total errors              : 4" in stress(node, read + " -errors ignore")
    assert "3 reads found no row" in stress(node, read + " -errors skip-read-validation")


def test_a_table_of_the_earlier_generator_needs_its_option(node):
    stress(node, "write n=20 -pop generator=martlet -schema keyspace=earlier")
    assert "add -pop generator=martlet" in stress(node, "read n=20 -schema keyspace=earlier", status=2)
    stress(node, "read n=20 -pop generator=martlet -schema keyspace=earlier")


def test_lookback_reads_only_rows_that_were_written(node, session):
    population = "-pop seq=11..110 no-wrap read-lookback=uniform(1..30) -schema keyspace=recent"
    assert re.search(r"READ: [1-9][\d,]* op/s", stress(node, f"mixed n=5000 {population}"))
    assert session.execute("SELECT count(*) FROM recent.standard1").one()[0] == 100
    stress(node, "read n=100 -pop seq=11..110 -schema keyspace=recent")


def test_the_rows_of_a_full_page_are_counted(node, tmp_path):
    profile = tmp_path / "paged.yaml"
    profile.write_text(PROFILE.replace("shop", "paged").replace("page_size: 100", "page_size: 10"))
    done = bench(node, "user", *QUICK, "--profile", profile, "--ops", "all=1")
    assert 5 < done.get("row_count", 0) / done["requests"] <= 10


def test_counters_can_be_mixed_with_rows(node, session):
    stress(node, "mixed ratio(write=1,counter_write=1) add=fixed(2) n=100 -pop seq=1..100 -schema keyspace=both")
    counters = [row[0] for row in session.execute('SELECT "C0" FROM both.counter1')]
    assert set(counters) == {2} and session.execute("SELECT count(*) FROM both.standard1").one()[0] == 100 - len(counters) > 0
    said = stress(node, "counter_read n=100 -pop seq=1..100 -schema keyspace=both", status=1)
    assert f"Total errors              : {100 - len(counters)}\n" in said


def test_several_profiles_get_the_partition_keys_of_cassandra_stress(node, session, tmp_path):
    for name, encoding in (("First", "utf-8-sig"), ("second", "utf-16")):
        (tmp_path / name).write_text(f"""
keyspace: {name}
keyspace_definition: "CREATE KEYSPACE {name} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}"
table: T
table_definition: CREATE TABLE T (a text, b int, c uuid, d timestamp, PRIMARY KEY ((a, b, c, d)))
columnspec: [{{name: b, population: gaussian(1..1000)}}, {{name: misspelt}}]
""", encoding=encoding)
    said = stress(node, f"user profile={tmp_path}/First,{tmp_path}/second ops(insert=1,second.t.insert=1) n=60 -pop seq=1..1")
    assert '"misspelt" has no effect' in said
    expected = ("A\x12.G\x04Y{", 381, uuid.UUID("00000003-841b-1c60-0000-0003841b1c60"), 1206874633796)
    for name in ("first", "second"):
        assert [tuple(row) for row in session.execute(f"SELECT a, b, c, toUnixTimestamp(d) FROM {name}.t")] == [expected]


@pytest.mark.parametrize("option", ["--report", "--hdr-log"])
def test_an_unwritable_file_is_refused_before_the_run(node, session, tmp_path, option):
    martlet(node, "bench", "write", *QUICK, "--keyspace", "never", option, tmp_path / "missing/file", status=2)
    assert not session.execute("SELECT * FROM system_schema.keyspaces WHERE keyspace_name = 'never'").one()


def counts(encoded):
    """How many values a line of an HdrHistogram log has."""
    packed = base64.b64decode(encoded)
    cookie, length = struct.unpack(">II", packed[:8])
    assert cookie == 0x1C849314 and length == len(packed) - 8
    plain = zlib.decompress(packed[8:])
    payload, total, number, shift = plain[40:], 0, 0, 0
    assert struct.unpack(">I", plain[4:8])[0] == len(payload)
    for byte in payload:
        number |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            # Odd ones are negative: runs of zeros.
            total += 0 if number & 1 else number >> 1
            number = shift = 0
    return total


def test_latencies_are_logged_for_other_tools(node, tmp_path):
    log = tmp_path / "run.hlog"
    done = bench(node, "mixed", *QUICK, "--hdr-log", log)
    lines = [line.split(",") for line in log.read_text().splitlines() if line.startswith("Tag=")]
    found = {tag: sum(counts(line[4]) for line in lines if line[0] == f"Tag={tag}") for tag in ("read", "write")}
    assert found == {tag: part["requests"] for tag, part in done["operations"].items()}


@pytest.mark.slow
def test_nothing_is_lost_while_nodes_die(tmp_path):
    cluster = MartletCluster(tmp_path / "cluster").up("--nodes", 3)
    try:
        load = subprocess.Popen(
            [binary(), "bench", "ycsb-a", f"127.0.0.1:{cluster.port}", "--token-aware", "--verify", "--consistency", "QUORUM",
             "--replication-factor", "3", "--rows", "2000", "--duration", "12s", "--in-flight", "4", "--format", "json"],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        changes = {2: ("kill", 2), 5: ("start", 2), 7: ("kill", 3), 9: ("start", 3)}
        for line in load.stderr:
            second, unit = [*line.split(), "", ""][:2]
            # On a busy machine the progress lines can skip a second.
            while unit == "s" and changes and int(second) >= min(changes):
                cluster.run(*changes.pop(min(changes)))
        done = json.loads(load.communicate()[0])
        assert done["requests"] > 1_000 and done["errors"] > 0, "the deaths were noticed"
        assert {name: done["verified"][name] for name in ("wrong", "old", "lost")} == {"wrong": 0, "old": 0, "lost": 0}
        with cluster.session(1) as session:
            count = SimpleStatement("SELECT count(*) FROM bench.usertable", consistency_level=Level.QUORUM)
            assert session.execute(count).one()[0] == 2_000
    finally:
        cluster.destroy()

def test_the_large_workload_is_ten_times_the_memory_budget(node, session):
    budget = session.execute("SELECT value FROM system_views.settings WHERE name = 'memory_budget'").one().value
    options = ["--keyspace", "large", "--read-percent", "0", "--count", "10", "--warmup", "0s"]
    done = martlet(node, "bench", "large", *options, with_errors=True)
    assert f" {10 * (int(budget.removesuffix('MiB')) << 20) // 1016} rows" in done
