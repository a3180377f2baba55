"""`martlet changes --mode rows`: a topic that mirrors a table."""

import contextlib
import json
import random
import signal
import subprocess
import time

import pytest

from martlet_node import ROOT, MartletNode, binary

FLINK = next(ROOT.glob(".venv-flink/lib/*/site-packages/pyflink"), None)


@pytest.fixture
def table(new_table):
    return new_table("k int, c int, v text, PRIMARY KEY (k, c)", "WITH cdc = true")


@pytest.fixture
def command(node, kafka):
    target = ["--host", f"127.0.0.1:{node.port}", "--to", kafka.url, "--consumer", "mirror", "--mode", "rows"]
    return lambda table, *more: [binary(), "changes", f"tests.{table}", *target, *more]


@pytest.fixture
def export(command):
    def run(*arguments, status=0):
        done = subprocess.run(command(*arguments, "--no-follow"), capture_output=True, text=True, timeout=120)
        assert done.returncode == status, done.stderr
        return done.stderr

    return run


@contextlib.contextmanager
def running(arguments):
    with subprocess.Popen(arguments) as process:
        try:
            yield process
        finally:
            process.kill()


def compacted(kafka):
    last = {tuple(key.items()): value for _, key, value in kafka.messages()}
    return [value["after"] for _, value in sorted(last.items()) if value]


def test_deletions_and_schema_changes_keep_the_topic_equal_to_the_table(session, table, kafka, export):
    session.execute(f"UPDATE {table} SET v = 'a' WHERE k IN (1, 2) AND c IN (1, 2, 3)")
    export(table)
    session.execute(f"ALTER TABLE {table} RENAME c TO d")
    session.execute(f"DELETE FROM {table} WHERE k = 1")
    session.execute(f"DELETE FROM {table} WHERE k = 2 AND d > 1")
    export(table)
    assert compacted(kafka) == [{"k": 2, "c": 1, "v": "a"}]
    session.execute(f"alter table {table} drop v")
    session.execute(f"INSERT INTO {table} (k, d) VALUES (3, 3)")
    export(table)
    assert compacted(kafka) == [{"k": 3, "c": 3}]
    for statement in "ALTER TABLE {} WITH cdc = false", "TRUNCATE {}", "ALTER TABLE {} WITH cdc = true":
        session.execute(statement.format(table))
    assert "--reset" in export(table, status=2)
    export(table, "--reset")
    assert compacted(kafka) == []
    assert {value["op"] for _, _, value in kafka.messages() if value} <= set("crud")


def test_values_match_their_connect_schemas(session, new_table, kafka, export):
    cases = [
        ("blob", "0x00ff", "bytes", "AP8="),
        ("timestamp", "-5", "int64", -5),
        ("date", "'1969-12-31'", "int32", -1),
        ("decimal", "1.50", "string", "1.50"),
        ("map<int, blob>", "{1: 0x00}", "map", [[1, "AA=="]]),
        ("map<text, int>", "{'a': 1}", "map", {"a": 1}),
        ("tuple<int, text>", "(1, null)", "struct", {"field1": 1, "field2": None}),
        ("vector<float, 2>", "[1, 2]", "array", [1, 2]),
    ]
    columns = ", ".join(f"v{index} {case[0]}" for index, case in enumerate(cases))
    table = new_table(f"k int PRIMARY KEY, {columns}", "WITH cdc = true")
    for index, case in enumerate(cases):
        session.execute(f"UPDATE {table} SET v{index} = {case[1]} WHERE k = 1")
    export(table, "--schemas")
    _, key, value = kafka.messages()[-1]
    assert key["payload"] == {"k": 1}
    assert value["schema"]["name"].endswith(".Envelope")
    fields, row = value["schema"]["fields"][1]["fields"][1:], value["payload"]["after"]
    assert [(field["type"], row[field["field"]]) for field in fields] == [case[2:] for case in cases]
    assert "with --schemas" in export(table, status=2)
    # Some drivers that share this node cannot parse a vector type.
    session.execute(f"DROP TABLE {table}")


def test_a_partition_key_can_be_a_short_tuple(session, new_table, kafka, export):
    table = new_table("k frozen<tuple<int, text>> PRIMARY KEY", "WITH cdc = true")
    session.execute(f"INSERT INTO {table} (k) VALUES ((1))")
    export(table)
    assert kafka.messages()[-1][2]["after"] == {"k": {"field1": 1, "field2": None}}


def test_a_large_row_stops_the_export_or_is_reported(session, table, kafka, export):
    session.execute(f"INSERT INTO {table} (k, c, v) VALUES (1, 1, %s)", ["x" * 1_000_000])
    assert "--dead-letter-topic" in export(table, status=2)
    export(table, "--dead-letter-topic", "refused")
    assert [key for _, key, _ in kafka.messages("refused")] == [{"k": 1, "c": 1}]
    assert "no column w" in export(table, "--columns", "w", status=2)
    assert "add --reset" in export(table, "--columns", "k", status=2)
    export(table, "--columns", "k", "--reset")
    assert compacted(kafka) == [{"k": 1, "c": 1}]


@pytest.mark.slow
def test_exporters_share_ranges_and_take_them_over(session, table, command, export):
    def wait_for(shares):
        while True:
            owners = [row.owner for row in session.execute(f"SELECT owner FROM {table}_export_ranges") if row.owner]
            if [owners.count(owner) for owner in set(owners)] == shares:
                return
            time.sleep(0.2)

    export(table)
    with running(command(table)) as first:
        wait_for([4])
        with running(command(table)):
            wait_for([2, 2])
        wait_for([4])
        first.send_signal(signal.SIGTERM)
        assert first.wait() == 0
    wait_for([])


def flink_table(values, folder):
    """Has Flink read the messages, and applies the changelog that it prints."""
    (folder / "messages.json").write_text("".join(json.dumps(value) + "\n" for value in values))
    (folder / "Job.java").write_text("""
        import org.apache.flink.table.api.*;
        class Job {
            public static void main(String[] statements) throws Exception {
                var flink = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
                flink.getConfig().set("table.exec.source.cdc-events-duplicate", "true").set("parallelism.default", "1");
                for (var statement : statements) flink.executeSql(statement).await();
                System.exit(0);
            }
        }""")
    statements = [
        "CREATE TABLE topic (k INT, c INT, v STRING, w INT, PRIMARY KEY (k, c) NOT ENFORCED) "
        f"WITH ('connector' = 'filesystem', 'path' = '{folder}/messages.json', 'format' = 'debezium-json')",
        "CREATE TABLE printed (k INT, c INT, v STRING, w INT) WITH ('connector' = 'print')",
        "INSERT INTO printed SELECT * FROM topic",
    ]
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{FLINK}/lib/*", folder / "Job.java"]
    done = subprocess.run([*java, *statements], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    rows = []
    for line in done.stdout.splitlines():
        if line[:3] in ("+I[", "+U[", "-U[", "-D["):
            (rows.append if line[0] == "+" else rows.remove)(line[3:-1])
    return sorted(rows)


@pytest.mark.slow
@pytest.mark.skipif(FLINK is None, reason="tools/test flink installs Flink")
def test_flink_builds_a_table_equal_to_the_source(session, table, kafka, command, export, tmp_path):
    generator = random.Random(1)

    def write(assignment):
        for _ in range(300):
            key, row, value = generator.randrange(30), generator.randrange(6), generator.randrange(99)
            deletion = f"DELETE FROM {table} WHERE k = {key}"
            update = f"UPDATE {table} SET {assignment % value} WHERE k = {key} AND c = {row}"
            session.execute(generator.choice([deletion, f"{deletion} AND c >= {row}", *[update] * 10]))

    write("v = 'a%d'")
    export(table)
    count = len(kafka.messages())
    with running(command(table)):
        while len(kafka.messages()) == count:
            write("v = 'b%d'")
        session.execute(f"ALTER TABLE {table} ADD w int")
        write("w = %d")
    write("v = 'c%d'")
    export(table)
    expected = [", ".join(map(str, row)).replace("None", "null") for row in session.execute(f"SELECT * FROM {table}")]
    assert flink_table([value for _, _, value in kafka.messages() if value], tmp_path) == sorted(expected)


def test_removed_keys_do_not_stop_a_later_scan(tmp_path):
    node = MartletNode(tmp_path, tombstone_failure_threshold=20).start()
    address = f"127.0.0.1:{node.port}"

    def export_after(statements):
        subprocess.run([binary(), "cql", address, "-e", statements], check=True)
        export = [binary(), "changes", "k.t", "--host", address, "--consumer", "c", "--mode", "rows", "--no-follow"]
        return subprocess.run(export, capture_output=True, text=True, timeout=60, check=True).stdout

    try:
        export_after(
            "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};"
            "CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH cdc = true;"
            f"UPDATE k.t SET v = 1 WHERE k IN {tuple(range(500))}"
        )
        export_after("TRUNCATE k.t")
        export_after("INSERT INTO k.t (k) VALUES (7654321)")
        assert "7654321" in export_after("TRUNCATE k.t")
    finally:
        node.kill()
