"""Snapshots in Cassandra's directory layout, handled as cassandra-medusa 0.31 handles them."""

import os
import pathlib
import re
import shutil
import subprocess
import textwrap

import pytest

from martlet_cluster import MartletCluster, nodetool
from martlet_node import binary


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("medusa") / "cluster"
    audit = f"audit_logging_options.audit_logs_dir={folder}/node1/data/trail"
    shared = MartletCluster(folder).up("--nodes", 1, "--set", "shards=1", "--set", audit)
    yield shared
    shared.destroy()


@pytest.fixture
def data(cluster):
    return cluster.folder / "node1/data"


def create(cluster, *keyspaces):
    statements = (
        "CREATE KEYSPACE {0} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}};"
        "CREATE TABLE {0}.t (id int PRIMARY KEY, v text); INSERT INTO {0}.t (id, v) VALUES (1, 'saved');"
    )
    cluster.cql(1, "".join(statements.format(keyspace) for keyspace in keyspaces))


def back_up(cluster, data, target, *keyspaces, status=0):
    """Copies the files that Medusa stores to where `medusa download` puts them."""
    nodetool(cluster, "snapshot", "-t", "medusa-one", *keyspaces, status=status)
    for folder in data.glob("*/*/snapshots/medusa-one"):
        omitted = shutil.ignore_patterns("manifest.json", "schema.cql")
        shutil.copytree(folder, target.joinpath(*folder.parts[-4:-2]), ignore=omitted, dirs_exist_ok=True)
    nodetool(cluster, "clearsnapshot", "-t", "medusa-one")


def import_messages(cluster, folder, status):
    command = [binary(), "nodetool", "-p", str(cluster.admin_port()), "import", folder]
    done = subprocess.run(command, capture_output=True, text=True, timeout=170, check=False)
    assert done.returncode == status, done.stderr
    return done.stderr


def test_keyspaces_may_have_the_names_of_the_nodes_own_files(cluster, data, tmp_path):
    names = {path.name for path in data.iterdir() if path.name.isalpha()}
    names |= {"snapshots", "backups", "import", "manifest", "trail"}
    create(cluster, *names)
    back_up(cluster, data, tmp_path, "system_distributed", *names)
    assert {path.name for path in tmp_path.iterdir()} == {f"{name}-keyspace" for name in names}
    assert not list(data.glob("*-keyspace"))
    (tmp_path / "schema.cql").write_text("CREATE TABLE other.t (id int PRIMARY KEY);")
    (tmp_path / "manifest.json").write_text("[]")
    (tmp_path / "tokenmap.json").write_text("{}")
    shown = nodetool(cluster, "import", tmp_path)
    assert sorted(re.findall(r"(\w+)\.t: 1 rows", shown)) == sorted(names)


def test_the_manuals_script_stops_medusa_without_a_snapshot(cluster, data, tmp_path):
    def call(directory, *words):
        (tmp_path / "cassandra.yaml").write_text(f"data_file_directories: [{directory}]\n")
        command = ["sh", tmp_path / "script", "-p", str(cluster.admin_port()), *words]
        environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
        subprocess.check_output(command, encoding="utf-8", env=environment, timeout=170)

    page = (pathlib.Path(__file__).parents[2] / "docs/operating/medusa.md").read_text()
    (tmp_path / "script").write_text(textwrap.dedent(re.search(r"    #!/bin/sh\n(    .*\n)+", page)[0]))
    (tmp_path / "nodetool").write_text(f'#!/bin/sh\nexec "{binary()}" nodetool "$@"\n')
    (tmp_path / "nodetool").chmod(0o755)
    create(cluster, "loud")
    call(data, "snapshot", "-t", "taken")
    for directory, tag in ((data, "taken"), (tmp_path, "elsewhere")):
        with pytest.raises(UnicodeDecodeError):
            call(directory, "snapshot", "-t", tag)
        call(data, "clearsnapshot", "-t", tag)


def test_a_restore_stops_the_node_until_its_commands_are_followed(cluster, data, tmp_path):
    create(cluster, "shop")
    cluster.cql(1, "CREATE TABLE shop.empty (id int PRIMARY KEY)")
    back_up(cluster, data, tmp_path, "shop")
    cluster.cql(1, "DROP TABLE shop.t; DROP TABLE shop.empty")
    cluster.run("stop", 1)
    shutil.copytree(tmp_path / "shop", data / "shop")
    with pytest.raises(RuntimeError, match="restored Medusa backup") as refusal:
        cluster.run("start", 1)
    move, load = re.findall("`(.*?)`", str(refusal.value))[:2]
    subprocess.run(["sh", "-c", move], check=True)
    cluster.run("start", 1)
    nodetool(cluster, "import", load.split("'")[1])
    assert "saved" in cluster.cql(1, "SELECT * FROM shop.t; SELECT * FROM shop.empty")


def test_files_of_cassandra_are_reported_and_left_alone(cluster, data, tmp_path):
    table = data / f"old/t-{'a' * 32}"
    files = [table / "nb-1-big-Data.db", table / "snapshots/night/nb-1-big-Data.db"]
    files[1].parent.mkdir(parents=True)
    for file in files:
        file.touch()
    create(cluster, "old")
    back_up(cluster, data, tmp_path, "old")
    nodetool(cluster, "clearsnapshot", "--all")
    cluster.run("stop", 1)
    cluster.run("start", 1)
    assert any(f"nodetool import '{data}/old'" in log.read_text() for log in data.parent.glob("*log"))
    assert (tmp_path / "old-keyspace").is_dir()
    assert all(file.exists() for file in files)


def test_names_change_only_with_the_contents(cluster, data, tmp_path):
    def names(backup):
        back_up(cluster, data, tmp_path / backup, "same")
        return {path.name for path in tmp_path.glob(f"{backup}/*/*/*")}

    create(cluster, "same")
    first = names("first")
    assert names("second") == first
    # Another file of the same generation and size, as on a replaced node.
    (copy,) = tmp_path.glob("first/*/*/*.sst")
    (live,) = data.glob(f"shards-*/0/{copy.name.split('-')[-1]}")
    live.unlink()
    live.write_bytes(copy.read_bytes()[::-1])
    cluster.cql(1, "ALTER TABLE same.t ADD w int")
    assert not names("third") & first
    cluster.cql(1, "DROP KEYSPACE same")


def test_mixed_and_partial_backups_are_refused(cluster, data, tmp_path):
    create(cluster, "part")
    back_up(cluster, data, tmp_path / "mixed", "part")
    cluster.cql(1, "DELETE FROM part.t WHERE id = 1")
    back_up(cluster, data, tmp_path / "mixed", "part")
    assert "several backups" in import_messages(cluster, tmp_path / "mixed", 2)
    for kind in ("sst", "cql"):
        back_up(cluster, data, tmp_path / kind, "part")
        next(tmp_path.glob(f"{kind}/*/*/*.{kind}")).unlink()
        assert f".{kind}, which is missing" in import_messages(cluster, tmp_path / kind, 2)


def test_a_recreated_type_must_have_the_fields_of_the_backup(cluster, data, tmp_path):
    create(cluster, "typed")
    cluster.cql(1, "CREATE TYPE typed.u (a int, b int); ALTER TABLE typed.t ADD w list<frozen<u>>")
    back_up(cluster, data, tmp_path, "typed")
    for fields, status in (("a float, b int", 2), ("b int, a int", 2), ("a int", 2), ("old int, b int, a text", 0)):
        cluster.cql(1, f"DROP TABLE typed.t; DROP TYPE typed.u; CREATE TYPE typed.u ({fields})")
        assert ("another type or other fields" in import_messages(cluster, tmp_path, status)) == bool(status)


def test_columns_may_be_widened_also_if_they_were_added_again(cluster, data, tmp_path):
    def make(key, order, value):
        cluster.cql(
            1,
            f"DROP TABLE wide.t; CREATE TABLE wide.t (id int, {key} int, v {value}, w {value}, PRIMARY KEY (id, {key}))"
            f" WITH ID = 5e770000-0000-11f1-8000-000000000001 AND CLUSTERING ORDER BY ({key} {order});"
            f"ALTER TABLE wide.t DROP v USING TIMESTAMP 5; ALTER TABLE wide.t ADD v {value}",
        )

    create(cluster, "wide")
    make("c", "ASC", "int")
    cluster.cql(1, "INSERT INTO wide.t (id, c, v, w) VALUES (1, 2, 345, 345)")
    back_up(cluster, data, tmp_path, "wide")
    make("c", "ASC", "float")
    assert "column v int" in import_messages(cluster, tmp_path, 2)
    make("renamed", "DESC", "int")
    assert "column c int" in import_messages(cluster, tmp_path, 2)
    make("renamed", "ASC", "varint")
    import_messages(cluster, tmp_path, 0)
    assert cluster.cql(1, "SELECT * FROM wide.t").count("345") == 2


def test_a_recreated_table_must_have_the_primary_key_and_static_columns_of_the_backup(cluster, data, tmp_path):
    def make(columns):
        table_id = "5e770000-0000-11f1-8000-000000000002"
        cluster.cql(1, f"DROP TABLE keyed.t; CREATE TABLE keyed.t ({columns}) WITH ID = {table_id}")

    create(cluster, "keyed")
    make("k int, c int, v int, PRIMARY KEY (k, c)")
    cluster.cql(1, "INSERT INTO keyed.t (k, c, v) VALUES (1, 2, 345)")
    back_up(cluster, data, tmp_path, "keyed")
    for columns, message in (
        ("k int, c int, d int, v int, PRIMARY KEY (k, c, d)", "different primary key"),
        ("k int, j int, c int, v int, PRIMARY KEY ((k, j), c)", "different primary key"),
        ("k int, c int, v int STATIC, PRIMARY KEY (k, c)", "column v int"),
        ("k varint, c int, v int, PRIMARY KEY (k, c)", "column k int"),
    ):
        make(columns)
        assert message in import_messages(cluster, tmp_path, 2)
    make("k blob, c int, v int, PRIMARY KEY (k, c)")
    import_messages(cluster, tmp_path, 0)
    assert "345" in cluster.cql(1, "SELECT v FROM keyed.t WHERE k = 0x00000001")


def test_a_key_column_may_have_the_name_of_a_dropped_column(cluster, data, tmp_path):
    create(cluster, "reused")
    cluster.cql(
        1,
        "USE reused; ALTER TABLE t ADD w int; UPDATE t SET w = 345 WHERE id = 1;"
        "ALTER TABLE t DROP v USING TIMESTAMP 5; ALTER TABLE t RENAME id TO v",
    )
    back_up(cluster, data, tmp_path, "reused")
    cluster.cql(1, "DROP TABLE reused.t")
    import_messages(cluster, tmp_path, 0)
    shown = cluster.cql(1, "ALTER TABLE reused.t ADD x text; SELECT JSON * FROM reused.t WHERE v = 1")
    assert '{"v": 1, "w": 345, "x": null}' in shown


def test_a_snapshot_of_the_first_release_takes_its_types_from_the_named_table(cluster, data):
    create(cluster, "early")
    cluster.cql(
        1,
        "USE early; CREATE TYPE u (a int); CREATE TYPE w (b frozen<u>); CREATE TABLE n (id int PRIMARY KEY, v w);"
        "INSERT INTO n (id, v) VALUES (1, {b: {a: 345}})",
    )
    nodetool(cluster, "snapshot", "-t", "early", "early")
    (folder,) = data.glob("snapshots/early/early.n-*")
    statement = f"CREATE TABLE early.n (id int PRIMARY KEY, v w) WITH ID = {folder.name[-36:]};"
    (folder / "schema.cql").write_text(statement)
    cluster.cql(1, "TRUNCATE early.n")
    nodetool(cluster, "import", "early", "n", folder)
    nodetool(cluster, "clearsnapshot", "-t", "early")
    assert "{b: {a: 345}}" in cluster.cql(1, "SELECT v FROM early.n")


def test_a_limited_read_of_an_imported_table_takes_one_state_despite_dropped_cells(tmp_path):
    pair = MartletCluster(tmp_path / "pair").up("--nodes", 2, "--set", "shards=1")
    try:
        create(pair, "short")
        rows = "".join(f"UPDATE w SET {name} = 1 WHERE k = 1 AND c = {c};" for c, name in enumerate("vzzzzv"))
        table = "CREATE TABLE w (k int, c int, v int, z int, PRIMARY KEY (k, c));"
        pair.cql(1, f"USE short; {table} {rows} ALTER TABLE w DROP z")
        for number in (1, 2):
            address = ["-h", f"127.0.0.{number}", "-p", str(pair.admin_port())]
            subprocess.run([binary(), "nodetool", *address, "snapshot", "-t", "s", "short"], timeout=170, check=True)
        pair.cql(1, "DROP TABLE short.w")
        nodetool(pair, "import", *pair.folder.glob("node*/data/snapshots/s"))
        # The coordinator that is no replica must start again: a request for the rest could see half of a batch.
        query = "TRACING ON; SELECT v FROM short.w WHERE k = 1 LIMIT 2"
        assert "Short read" in pair.cql(1, query) + pair.cql(2, query)
    finally:
        pair.destroy()


def test_links_do_not_outlive_a_snapshot_that_was_deleted_by_hand(cluster, data):
    create(cluster, "hand")
    for tag in ("kept", "gone"):
        nodetool(cluster, "snapshot", "-t", tag, "hand")
    shutil.rmtree(data / "snapshots/gone")
    nodetool(cluster, "snapshot", "-t", "next", "hand")
    assert {path.name for path in data.glob("hand/*/snapshots/*")} == {"kept", "next"}


def test_a_data_directory_yields_its_snapshot_once(cluster, data, tmp_path):
    create(cluster, "once")
    nodetool(cluster, "snapshot", "-t", "only", "once")
    for folder in ("once", "snapshots/only"):
        shutil.copytree(data / folder, tmp_path / folder)
    shutil.copy(data / "layout", tmp_path)
    for folder in (tmp_path, tmp_path / "once"):
        assert nodetool(cluster, "import", folder).count("once.t: ") == 1


def test_an_import_names_the_options_and_indexes_that_it_omits(cluster, tmp_path):
    create(cluster, "omit")
    (tmp_path / "manifest.json").write_text("{}")
    (tmp_path / "schema.cql").write_text(
        "CREATE TABLE omit.u (id int PRIMARY KEY, v int) WITH comment = 'kept' AND compaction = {'class': 'Other'};"
        "CREATE CUSTOM INDEX i ON omit.u (v) USING 'com.example.Index';"
    )
    assert "omit.u was created without the option compaction, the index i:" in import_messages(cluster, tmp_path, 0)
    assert import_messages(cluster, tmp_path, 0) == ""


def test_the_backup_of_a_table_with_a_missing_sstable_is_refused(cluster, data, tmp_path):
    create(cluster, "lost")
    back_up(cluster, data, tmp_path / "good", "lost")
    cluster.run("stop", 1)
    (copy,) = tmp_path.glob("good/*/*/*.sst")
    next(data.glob(f"shards-*/0/{copy.name.split('-')[-1]}")).unlink()
    cluster.run("start", 1)
    back_up(cluster, data, tmp_path / "bad", "lost", status=2)
    assert "had corrupt or missing SSTables" in import_messages(cluster, tmp_path / "bad", 2)
    cluster.cql(1, "DROP KEYSPACE lost")
