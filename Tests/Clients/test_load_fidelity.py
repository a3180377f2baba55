"""The load generator sends what its options and profiles describe, and reports only what it measured."""

import json
import re
import resource
import signal
import subprocess
import time

import pytest

from martlet_node import binary
from test_load import bench, counts, martlet, stress
from test_page import browse

SHORT = ("--warmup", "0s", "--count")


def profile(folder, table, rest=""):
    path = folder / "profile.yaml"
    path.write_text(f"keyspace: tests\ntable: {table}\n{rest}")
    return path


def row_count(session, table):
    return session.execute(f"SELECT count(*) FROM {table}").one()[0]


def interrupted(node, line, cue, action=lambda: None):
    """Runs a benchmark until it prints the cue, and returns its exit status, output and remaining progress."""
    workload, *options = line.split()
    command = [binary(), "bench", workload, f"127.0.0.1:{node.port}", "--in-flight", "1", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as run:
        try:
            assert any(cue in shown for shown in run.stderr)
            action()
        finally:
            run.send_signal(signal.SIGINT)
        output, progress = run.communicate(timeout=100)
    return run.returncode, output, progress


@pytest.mark.parametrize(
    "options",
    [
        "n=100 -pop dist=SEQ(1..100)",
        "n=10 -pop seq=1..100 -insert partitions=fixed(10)",
        "n=400 -pop dist=uniform(1..100) -insert partitions=fixed(10)",
    ],
)
def test_writes_cover_exactly_their_population(node, session, new_table, tmp_path, options):
    table = new_table("k bigint PRIMARY KEY, v int")
    stress(node, f"user profile={profile(tmp_path, table)} ops(insert=1) {options}")
    assert row_count(session, table) == 100


@pytest.mark.parametrize(
    "columns, rows",
    [
        ("{name: k, population: uniform(1..2)}, {name: c, cluster: fixed(5)}", 10),
        ("{name: c, cluster: fixed(10), population: seq(1..10)}", 400),
        ("{Name: c, Cluster: fixed(2)}, {name: v, population: 'gaussian(-9..9,0,3)'}", 80),
        ("{name: c, cluster: fixed(7)}, {name: t, size: fixed(9000)}", 280),
    ],
)
def test_partitions_have_the_specified_size(node, session, new_table, tmp_path, columns, rows):
    table = new_table("k bigint, c bigint, v int, t text, PRIMARY KEY (k, c)")
    stress(node, f"user profile={profile(tmp_path, table, f'columnspec: [{columns}]')} ops(insert=1) n=40")
    assert row_count(session, table) == rows


def test_multirow_markers_come_from_different_rows(node, new_table, tmp_path):
    table = new_table("k bigint, c bigint, PRIMARY KEY (k, c)")
    rest = f"""columnspec: [{{name: c, cluster: fixed(50)}}, {{name: k, population: fixed(1)}}]
queries: {{range: {{cql: 'SELECT * FROM {table} WHERE k = ? AND c >= ? AND c <= ?', fields: multirow}}}}"""
    done = bench(
        node, "user", "--profile", profile(tmp_path, table, rest), "--ops", "range=1", "--rows", 50, *SHORT, 99
    )
    assert done.get("row_count", 0) > 99
    assert "Use the cassandra generator" in done["warnings"][0]


def test_truncation_follows_the_warmup(node, session):
    line = "write n=5 truncate=once -pop seq=1..999 -rate threads=1 fixed=50/s -schema keyspace=emptied"
    martlet(node, "stress", *line.split())
    assert row_count(session, "emptied.standard1") == 5


def test_a_read_without_a_row_counts_no_partition(node):
    said = stress(node, "read n=5 -schema keyspace=vacant -errors skip-read-validation")
    assert re.search(r"Total partitions +: 0\n", said)


def test_every_thread_count_is_logged_and_has_several_connections(node, tmp_path):
    log, page = tmp_path / "run.hlog", tmp_path / "run.html"
    line = f"write n=50 no-warmup -rate threads>=17 threads<=25 -log hdrfile={log} -graph file={page}"
    martlet(node, "stress", *line.split(), "-schema", "keyspace=logged")
    lines = [line.split(",") for line in log.read_text().splitlines() if line[0].isdigit()]
    assert sum(counts(line[3]) for line in lines) == 100 and float(lines[-1][0]) > float(lines[0][0]) == 0
    assert re.findall(r'"concurrency":(\d+),"connections":(\d+)', page.read_text()) == [("17", "9"), ("25", "13")]


def test_drop_spares_the_table_of_a_profile(node, session, new_table, tmp_path):
    table = new_table("k int PRIMARY KEY")
    martlet(node, "bench", "write", "--profile", profile(tmp_path, table), "--drop", *SHORT, 1, status=64)
    assert row_count(session, table) == 0


def test_drop_spares_a_keyspace_with_types(node, session):
    bench(node, "write", "--keyspace", "typed", *SHORT, 1)
    session.execute("CREATE TYPE typed.mine (a int)")
    bench(node, "write", "--keyspace", "typed", "--drop", *SHORT, 1)
    assert session.execute("SELECT * FROM system_schema.types WHERE keyspace_name = 'typed'").one()


def test_a_failed_drop_keeps_the_result(make_node):
    node = make_node().start()
    status, output, _ = interrupted(node, "write --rate 20 --warmup 1m --drop", "warming up", node.kill)
    assert status == 1 and "--drop failed" in output


@pytest.fixture
def table(session, new_table):
    name = new_table("k int PRIMARY KEY, inserted int")
    for key in range(20):
        session.execute(f"INSERT INTO {name} (k, inserted) VALUES ({key}, 1) USING TIMESTAMP {10**15}")
    return f"tests.{name}"


@pytest.mark.parametrize(
    "statement, field, value",
    [
        ("SELECT * FROM {} WHERE k IN (?, ?, ?)", "row_count", 30),
        ("/* if */ SELECT * FROM {} WHERE k = -1", "missing", 10),
        ("DELETE FROM {} WHERE k = -1 IF EXISTS", "conditions_refused", 10),
    ],
)
def test_the_results_of_own_statements_are_counted(node, table, statement, field, value):
    assert bench(node, "query", "--query", statement.format(table), *SHORT, 10).get(field) == value


@pytest.mark.parametrize(
    "statement, rows",
    [("UPDATE {} SET inserted = 2 WHERE k = ?", 20), ("DELETE FROM {} USING TIMESTAMP ? WHERE k = 1", 19)],
)
def test_own_writes_change_existing_rows(node, session, table, statement, rows):
    bench(node, "query", "--query", statement.format(table), *SHORT, 10)
    assert row_count(session, table) == rows


def test_sampled_rows_are_equally_likely(node, session, new_table):
    name = new_table("k int PRIMARY KEY, n counter")
    for key in range(20):
        session.execute(f"UPDATE {name} SET n = n + 1 WHERE k = {key}")
    bench(node, "query", "--query", f"UPDATE tests.{name} SET n = n + 1 WHERE k = ?", "--seed", 1, *SHORT, 2000)
    assert all(60 < row.n < 140 for row in session.execute(f"SELECT n FROM {name}"))


def test_an_unknown_statement_name_is_refused(node):
    martlet(node, "bench", "query", "--query", "SELECT * FROM system.local", "--ops", "query0=1", status=2)


def test_a_seed_repeats_the_keys(node, session):
    for seed in (7, 7, 8):
        bench(node, "write", "--keyspace", "seeded", "--rows", 10**9, "--seed", seed, *SHORT, 20)
    assert row_count(session, "seeded.kv5") == 40


def test_settings_are_those_that_were_used(node):
    done = bench(node, "wide", "--rows", 150, "--columns", 9, "--ops", "slice=1", *SHORT, 1)
    assert (done["rows"], done["columns"], done.get("ops")) == (100, 1, None)
    assert sum("has no effect" in warning for warning in done["warnings"]) == 2


@pytest.mark.parametrize("workload, rows", [("write", 1), ("read", 0)])
def test_only_checked_rows_count_as_verified(node, workload, rows):
    done = bench(
        node, workload, "--keyspace", f"only_{workload}", "--rows", 50, "--skip-preload", "--verify", *SHORT, 1
    )
    assert (done["verified"]["rows"], done["verified"]["unread"]) == (rows, 0)


def test_a_truncated_value_is_wrong(node, session):
    def truncate():
        row = session.execute("SELECT key, c0 FROM cut.kv5").one()
        session.execute("UPDATE cut.kv5 SET c0 = %s WHERE key = %s", (row.c0[:40], row.key))

    line = "read --keyspace cut --rows 1 --value-size 99 --verify --rate 20 --warmup 1m"
    status, output, _ = interrupted(node, line, "warming up", truncate)
    assert status == 1 and "never written" in output


def test_an_interrupted_search_makes_no_claim(node):
    status, _, progress = interrupted(node, "write --rate auto --slo p99<9s --warmup 0s", "searching")
    assert status == 2 and "not met" not in progress


def test_an_interrupted_comparison_shows_no_throughput_for_a_run_without_a_turn(node):
    _, output, _ = interrupted(node, "write --consistency ONE,ALL --rate 20 --warmup 1m", "warming up")
    assert re.search(r"\nrequests/s +\d+ +-\n", output) and "not measured" in output


def test_overlapping_runs_share_a_report(node, tmp_path):
    page = tmp_path / "run.html"
    line = f"write --rate 20 --warmup 1m --report {page}"
    interrupted(node, line, "warming up", lambda: bench(node, "write", "--report", page, *SHORT, 1))
    assert page.read_text().count('{"workload":') == 2


def test_the_report_of_a_long_run_is_drawn(node, tmp_path):
    page = tmp_path / "run.html"
    bench(node, "write", "--report", page, *SHORT, 1)
    series = json.dumps([[second, 1, 0, 1, 2, 3, 4, None, None] for second in range(12 * 3600)])
    page.write_text(re.sub(r'"series":\[\[.*?\]\]', f'"series":{series}', page.read_text()))
    is_drawn = "<h1>write on" in browse(page.as_uri(), tmp_path / "profile")
    assert is_drawn


def test_an_interrupted_warmup_truncates_nothing(node, session):
    stress(node, "write n=5 -schema keyspace=spared")
    line = f"stress write n=5 truncate=once -rate threads=1 fixed=1/s -schema keyspace=spared -port native={node.port}"
    started = time.monotonic()
    with subprocess.Popen([binary(), *line.split()], stdout=subprocess.PIPE, text=True) as run:
        assert "warming up\n" in run.stdout
        run.send_signal(signal.SIGINT)
        is_late = time.monotonic() - started > 1.5
        run.communicate(timeout=100)
    if is_late:
        pytest.skip("the warm-up may have ended before the signal")
    assert row_count(session, "spared.standard1") == 5


def test_an_interrupted_count_is_no_success(node):
    status, output, _ = interrupted(node, "write --count 9999999 --rate 1e9 --warmup 0s --format json", "requests/s")
    assert status == 1 and json.loads(output)["backlog"] < 9999999


def test_a_table_that_only_shares_its_name_is_left_alone(node, session):
    session.execute("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    session.execute("CREATE TABLE app.people (id int PRIMARY KEY, city int, name text, email text)")
    session.execute("CREATE INDEX ON app.people (city)")
    martlet(node, "bench", "index", "--keyspace", "app", "--rows", 9, "--read-percent", 0, *SHORT, 1, status=2)
    assert row_count(session, "app.people") == 0
    for workload in ("wide", "series", "counter", "conditional", "index", "inbox") * 2:
        bench(node, workload, "--keyspace", "reused", "--rows", 9, "--read-percent", 0, *SHORT, 1)


def test_a_counted_run_does_not_exceed_its_rate(node):
    assert bench(node, "write", "--rate", 10, *SHORT, 2)["requests_per_second"] <= 10


def test_a_lost_result_is_no_success(node):
    with open("/dev/full", "w") as full:
        run = subprocess.run([binary(), "bench", "write", f"127.0.0.1:{node.port}", *SHORT, "1"], stdout=full)
    assert run.returncode == 2


def test_a_report_that_cannot_grow_loses_no_result(node, tmp_path):
    page = tmp_path / "run.html"
    bench(node, "write", "--report", page, *SHORT, 1)
    before = page.read_bytes()
    run = subprocess.run(
        [binary(), "bench", "write", f"127.0.0.1:{node.port}", "--report", page, *SHORT, "1"],
        capture_output=True,
        restore_signals=False,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (len(before), len(before))),
    )
    assert (run.returncode, b"throughput" in run.stdout, page.read_bytes() == before) == (2, True, True)


def test_version_3_claims_no_routing(node):
    done = bench(node, "write", "--token-aware", "--protocol-version", 3, *SHORT, 1)
    assert "token_aware" not in done and "not routed" in done["warnings"][0]


def test_an_ambiguous_operation_is_refused_only_if_it_is_used(node, new_table, tmp_path):
    table = new_table("k bigint, c bigint, PRIMARY KEY (k, c)")
    query = f"{{cql: 'SELECT * FROM {table} WHERE k = ?'}}"
    rest = f"columnspec: [{{name: c, cluster: uniform(1..9)}}]\nqueries: {{insert: {query}, one: {query}}}"
    options = ("user", "--profile", profile(tmp_path, table, rest), "--rows", 20, *SHORT, 1)
    assert bench(node, *options, "--ops", "one=1")["partitions"] == 2
    martlet(node, "bench", *options, status=2)


@pytest.mark.parametrize(
    "columns",
    [
        "",
        "{name: k, population: uniform(1..1M)}, {name: c, cluster: uniform(1..5)}",
        "{name: c, cluster: fixed(3), population: seq(1..1M)}",
        "{name: c, population: seq(1..9)}",
    ],
)
def test_the_rows_of_distinct_keys_follow_the_partition_number(node, session, new_table, tmp_path, columns):
    def rows(generator):
        table = new_table("k bigint, c bigint, v int, PRIMARY KEY (k, c)")
        path = profile(tmp_path, table, f"columnspec: [{columns}]")
        stress(node, f"user profile={path} ops(insert=1) n=9 -pop generator={generator}")
        return sorted(session.execute(f"SELECT c, v FROM {table}"))

    assert rows("cassandra") == rows("martlet")


@pytest.mark.parametrize("generator", ["martlet", "cassandra"])
@pytest.mark.parametrize(
    "clustering, values, numbers",
    [
        ("cluster: fixed(1)", "v int,", "5..9"),
        ("cluster: fixed(3)", "v int,", "5..9"),
        ("cluster: fixed(10), population: seq(1..400)", "v int,", "1..1"),
        ("cluster: fixed(200), population: seq(1..200)", "", "1..1"),
        ("cluster: fixed(3)", "v list<int>,", "5..9"),
    ],
)
def test_a_table_keeps_its_row_layout(node, session, new_table, tmp_path, generator, clustering, values, numbers):
    """With a fixed key, the martlet generator writes what the cassandra generator of release 1.8 wrote."""
    table = new_table(f"k bigint, c bigint, {values} PRIMARY KEY (k, c)")
    rest = f"""columnspec: [{{name: k, population: fixed(1)}}, {{name: c, {clustering}}}]
queries: {{one: {{cql: 'SELECT * FROM {table} WHERE k = ? AND c = ?', fields: samerow}}}}"""
    command = f"user profile={profile(tmp_path, table, rest)} n=20"
    stress(node, f"{command} ops(insert=1) -pop seq={numbers} generator={generator}")
    written = row_count(session, table)
    output = stress(node, f"{command} ops(one=1) -pop seq={numbers}")
    assert "found no row" not in output
    assert ("row layout" in output) == (generator == "martlet")
    stress(node, f"{command} ops(insert=1) -pop seq={numbers}")
    assert row_count(session, table) == written
    assert "row layout" not in stress(node, f"{command} ops(insert=1) truncate=once -pop seq={numbers}")


@pytest.mark.parametrize(
    "clustering, values",
    [("cluster: fixed(10), population: seq(1..400)", "v int,"), ("cluster: fixed(200), population: seq(1..200)", "")],
)
def test_the_row_layout_can_be_chosen(node, session, new_table, tmp_path, clustering, values):
    table = new_table(f"k bigint, c bigint, {values} PRIMARY KEY (k, c)")
    rest = f"columnspec: [{{name: k, population: fixed(1)}}, {{name: c, {clustering}}}]"
    rest += f"\nqueries: {{one: {{cql: 'SELECT * FROM {table} WHERE k = ? AND c = ?', fields: samerow}}}}"
    command = f"user profile={profile(tmp_path, table, rest)} n=2 ops(insert=1) -pop seq=1..1"
    assert "layout option has no effect" in stress(node, f"{command} generator=martlet layout=current")
    written = row_count(session, table)
    read = stress(node, command.replace("n=2 ops(insert=1)", "n=50 ops(one=1)"))
    assert "has the row layout" in read and "found no row" not in read
    assert "as requested" in stress(node, f"{command} layout=legacy")
    assert row_count(session, table) == written
    assert "row layout" not in stress(node, f"{command} layout=current")
    assert row_count(session, table) > written


def test_colliding_keys_do_not_change_the_row_layout(node, new_table, tmp_path):
    table = new_table("k tinyint, c int, v boolean, PRIMARY KEY (k, c)")
    rest = "columnspec: [{name: c, cluster: fixed(5), population: seq(1..50)}]"
    command = f"user profile={profile(tmp_path, table, rest)} ops(insert=1)"
    stress(node, f"{command} n=400 -pop seq=1..400")
    assert "has the row layout" not in stress(node, f"{command} n=100 -pop seq=401..500")


def test_every_thread_follows_a_rising_ramp(node):
    done = bench(node, "write", "--rate", "0.001..200", "--threads", 4, "--warmup", "0s", "--duration", "1s")
    assert done["requests"] + done["backlog"] >= 95
