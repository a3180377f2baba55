"""Backup and restore through a driver, the shells and nodetool, with a directory as the destination."""

import json
import os
import re
import signal
import subprocess
import time
import urllib.request

import pytest
from cassandra import InvalidRequest, Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.protocol import SyntaxException

import asking
import connections
from martlet_node import MartletNode, binary, free_port

PASSWORD = "a password"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("backup")
    (folder / "backups").mkdir()
    audit = {"audit_logging_options.enabled": "true", "audit_logging_options.audit_logs_dir": folder / "audit"}
    started = MartletNode(
        folder,
        authenticator="PasswordAuthenticator",
        initial_password=PASSWORD,
        backup_destinations=f"file://{folder}/backups",
        admin_roles="true",
        probe_port=free_port(),
        **audit,
    ).start()
    yield started
    started.stop()


def logged_in(node, user):
    # A statement waits for its whole job, which takes dozens of fsyncs.
    return connections.connected(node, auth_provider=PlainTextAuthProvider(user, PASSWORD), request_timeout=120)


@pytest.fixture(scope="module", autouse=True)
def root(node):
    with logged_in(node, "cassandra") as session:
        session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        session.execute("CREATE TABLE k.t (p int PRIMARY KEY, v blob)")
        for key in range(8):
            session.execute("INSERT INTO k.t (p, v) VALUES (%s, %s)", (key, os.urandom(400_000)))
        yield session


@pytest.fixture
def url(node, tmp_path):
    (node.folder / "backups" / tmp_path.name).mkdir()
    return f"file://{node.folder}/backups/{tmp_path.name}"


def start(node, *arguments, user="cassandra"):
    environment = {**os.environ, "HOME": str(node.folder), "MARTLET_USERNAME": user, "MARTLET_PASSWORD": PASSWORD}
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    return subprocess.Popen([binary(), *map(str, arguments)], env=environment, text=True, **streams)


def nodetool(node, *arguments, status=0, user="cassandra"):
    process = start(node, "nodetool", "-p", node.admin_port, *arguments, user=user)
    output = process.communicate(timeout=120)[0]
    assert process.returncode == status, output
    return output


def eventually(find):
    end = time.monotonic() + 60
    while not (found := find()):
        assert time.monotonic() < end
        time.sleep(0.1)
    return found


def jobs(session, url, state):
    return [job for job in session.execute("SHOW BACKUP JOBS") if (job.destination, job.state) == (url, state)]


def metrics(node):
    with urllib.request.urlopen(f"http://127.0.0.1:{node.settings['probe_port']}/metrics", timeout=60) as response:
        return dict(re.findall(r"^martlet_backup_(\S+) (\S+)$", response.read().decode(), re.MULTILINE))


def audit_log(node):
    return "".join(path.read_text() for path in (node.folder / "audit").iterdir())


def test_dropping_a_backup_leaves_a_nested_destination_alone(root, url):
    root.execute(f"BACKUP TABLE k.t TO '{url}/corrupt'")
    outer = root.execute(f"BACKUP TABLE k.t TO '{url}'").one()
    root.execute(f"DROP BACKUP {outer.id} IN '{url}'")
    assert root.execute(f"VERIFY BACKUP IN '{url}/corrupt'").one().state == "succeeded"


def test_a_backup_is_listed_verified_and_dropped(node, root, url):
    made = root.execute(root.prepare(f"BACKUP KEYSPACE k TO '{url}'")).one()
    assert (made.state, made.scope, made.backup) == ("succeeded", "keyspace k", made.id)
    assert str(made.id) in asking.cqlsh(node, "cassandra", PASSWORD, [f"LIST BACKUPS IN '{url}'"])
    shell = start(node, "cql", f"127.0.0.1:{node.port}", "-e", f"SHOW BACKUP JOBS\nSHOW BACKUPS\nIN '{url}';")
    assert shell.communicate(timeout=60)[0].count(str(made.id)) == 3
    assert root.execute(f"VERIFY BACKUP IN '{url}'").one().backup == made.id
    root.execute(f"DROP BACKUP {made.id} IN '{url}'")
    assert not list(root.execute(f"SHOW BACKUPS IN '{url}'"))

    failures = int(metrics(node)["failed_jobs_total"])
    with pytest.raises(InvalidRequest, match=r"failed.*has no backup"):
        root.execute(f"VERIFY BACKUP IN '{url}'")
    assert int(metrics(node)["failed_jobs_total"]) == failures + 1
    eventually(lambda: all(f'"{kind}"' in audit_log(node) for kind in ["BACKUP", "VERIFY_BACKUP", "DROP_BACKUP"]))


def test_a_restore_overwrites_only_when_told_to_and_grants_nothing(node, root, url):
    root.execute(f"BACKUP KEYSPACE k TO '{url}'")
    root.execute(f"CREATE ROLE rita WITH PASSWORD = '{PASSWORD}' AND LOGIN = true")
    root.execute("GRANT RESTORE, CREATE ON KEYSPACE k TO rita")
    root.execute("GRANT SELECT, UNMASK ON k.t TO rita")
    with logged_in(node, "rita") as rita:
        rita.execute(f"RESTORE TABLE k.t FROM '{url}' AS copy")
        with pytest.raises(Unauthorized):
            rita.execute("SELECT * FROM k.copy")
    root.execute("DELETE FROM k.copy WHERE p = 1")
    assert "overwrite" in nodetool(node, "restore", url, "k", "t", "--as-table", "copy", status=2)
    nodetool(node, "restore", url, "k", "t", "--as-table", "copy", "--overwrite")
    replication = '{"class": "NetworkTopologyStrategy", "replication_factor": 1}'
    nodetool(node, "restore", url, "k", "--as-keyspace", "other", "--replication", replication)
    assert "NetworkTopologyStrategy" in root.execute("DESCRIBE KEYSPACE other").one().create_statement
    for table in ["k.copy", "other.t"]:
        assert list(root.execute(f"SELECT * FROM {table}")) == list(root.execute("SELECT * FROM k.t"))


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_ctrl_c_cancels_a_job_and_a_lost_connection_does_not(node, root, url, number):
    slow = f"BACKUP TABLE k.t TO '{url}' WITH throttle = '1KiB/s'"
    with start(node, "cql", f"127.0.0.1:{node.port}", "-e", slow) as shell:
        try:
            [job] = eventually(lambda: jobs(root, url, "running"))
            shell.send_signal(number)
            output = shell.communicate(timeout=60)[0]
        finally:
            shell.kill()
    if number == signal.SIGINT:
        assert "the job was asked to stop" in output
    else:
        assert re.search(f"{job.id}.*running", nodetool(node, "backupjobs"))
        nodetool(node, "cancelbackup", job.id)
    eventually(lambda: jobs(root, url, "cancelled"))


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("BACKUP CLUSTER TO '%s' WITH overwrite = true", "Unknown option 'overwrite'"),
        ("BACKUP CLUSTER TO '%s' WITH detached = 'maybe'", "true or false"),
        ("BACKUP CLUSTER TO '%s' WITH throttle = 5", "a rate"),
        ("BACKUP TABLE t TO '%s'", "No keyspace"),
        ("RESTORE CLUSTER FROM '%s' AS OF '9223372036854775807'", "a timestamp"),
        ("RESTORE CLUSTER FROM '%s' WITH replication = 3", "a map"),
        ("DROP BACKUP '' IN '%s'", "a UUID"),
        ("CREATE BACKUP SCHEDULE s FOR CLUSTER TO '%s'", "option every"),
        ("CREATE BACKUP SCHEDULE s FOR CLUSTER TO '%s' WITH every = 1d AND archive_interval = 5s", "continuous"),
    ],
)
def test_a_bad_statement_starts_no_job(root, url, statement, message):
    with pytest.raises(InvalidRequest, match=message):
        root.execute(statement % url)
    assert url not in [job.destination for job in root.execute("SHOW BACKUP JOBS")]


def test_credentials_are_refused_and_not_recorded(node, root, url):
    endings = [f"'{url}?key=hunter2'", f"'{url}' WITH secret_key = 'hunter2'", f"'{url}?key=hunter2' oops"]
    for ending in endings:
        with pytest.raises((InvalidRequest, SyntaxException)):
            root.execute(f"BACKUP CLUSTER TO {ending}", trace=True)
    assert "credentials" in nodetool(node, "backup", f"{url}?key=hunter2", "k", status=1)
    eventually(lambda: "destination=*******" in audit_log(node))
    eventually(lambda: len(list(root.execute("SELECT * FROM system_traces.sessions"))) == len(endings))
    traces = [list(root.execute(f"SELECT * FROM system_traces.{table}")) for table in ["sessions", "events"]]
    assert "hunter2" not in audit_log(node) + node.log.read_text() + str(traces)


def test_permissions_are_granted_by_name_and_also_apply_to_nodetool(node, root, url):
    root.execute(f"CREATE ROLE bea WITH PASSWORD = '{PASSWORD}' AND LOGIN = true")
    root.execute("GRANT ALL ON KEYSPACE k TO bea")
    root.execute("GRANT EXECUTE ON ALL MBEANS TO bea")
    root.execute(f"CREATE BACKUP SCHEDULE slow FOR KEYSPACE k TO '{url}' WITH every = '1d' AND throttle = '1KiB/s'")
    [job] = eventually(lambda: jobs(root, url, "running"))
    statements = ["DROP BACKUP SCHEDULE slow", f"CANCEL BACKUP JOB '{job.id}'", f"BACKUP TABLE k.t TO '{url}'"]
    with logged_in(node, "bea") as bea:
        assert not list(bea.execute("SHOW BACKUP JOBS")) + list(bea.execute("SHOW BACKUP SCHEDULES"))
        for statement in statements:
            with pytest.raises(Unauthorized, match="no BACKUP permission"):
                bea.execute(statement)
        assert "no BACKUP permission" in nodetool(node, "backup", url, "k", user="bea", status=1)
        root.execute("GRANT BACKUP ON KEYSPACE k TO bea")
        assert "BACKUP" in [row.permission for row in root.execute("LIST ALL PERMISSIONS OF bea")]
        assert jobs(bea, url, "running")
        for statement in statements:
            bea.execute(statement)
    assert "superusers" in nodetool(node, "backup", url, "--cluster", user="bea", status=1)
    root.execute("REVOKE ALL ON KEYSPACE k FROM bea")
    assert not list(root.execute("LIST BACKUP OF bea"))


def test_only_a_superuser_drops_a_backup_of_the_cluster(node, root, url):
    root.execute(f"CREATE ROLE dora WITH PASSWORD = '{PASSWORD}' AND LOGIN = true")
    root.execute("GRANT BACKUP ON ALL KEYSPACES TO dora")
    cluster, keyspace = (root.execute(f"BACKUP {scope} TO '{url}'").one().id for scope in ["CLUSTER", "KEYSPACE k"])
    with logged_in(node, "dora") as dora:
        with pytest.raises(Unauthorized, match="superusers"):
            dora.execute(f"DROP BACKUP '{cluster}' IN '{url}'")
        dora.execute(f"DROP BACKUP '{keyspace}' IN '{url}'")
    assert [backup.id for backup in root.execute(f"SHOW BACKUPS IN '{url}'")] == [cluster]


def test_a_missing_manifest_does_not_let_others_drop_a_backup_of_the_cluster(node, root, url, tmp_path):
    root.execute(f"CREATE ROLE mia WITH PASSWORD = '{PASSWORD}' AND LOGIN = true")
    root.execute("GRANT BACKUP ON ALL KEYSPACES TO mia")
    backup = root.execute(f"BACKUP CLUSTER TO '{url}'").one().id
    manifests = node.folder / "backups" / tmp_path.name / "manifests"
    manifests.rename(tmp_path / "unmounted")
    while jobs(root, url, "succeeded"):
        with pytest.raises(InvalidRequest, match="has no backup"):
            root.execute(f"VERIFY BACKUP IN '{url}'")
    with logged_in(node, "mia") as mia, pytest.raises(Unauthorized, match="superusers"):
        mia.execute(f"DROP BACKUP '{backup}' IN '{url}'")
    (tmp_path / "unmounted").rename(manifests)
    root.execute(f"VERIFY BACKUP IN '{url}'")


def test_a_restore_needs_permission_to_change_functions(node, root, url):
    create = "CREATE OR REPLACE FUNCTION f.one() CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return %d;'"
    restore = f"RESTORE KEYSPACE f FROM '{url}' WITH overwrite = true"
    root.execute("CREATE KEYSPACE f WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    root.execute(create % 1)
    root.execute(f"BACKUP KEYSPACE f TO '{url}'")
    root.execute("DROP KEYSPACE f")
    root.execute(f"CREATE ROLE fay WITH PASSWORD = '{PASSWORD}' AND LOGIN = true")
    root.execute("GRANT RESTORE, CREATE, DROP ON ALL KEYSPACES TO fay")
    root.execute("GRANT EXECUTE ON ALL MBEANS TO fay")
    with logged_in(node, "fay") as fay:
        for _ in ["a new keyspace", "an equal function"]:
            fay.execute(restore)
        for change in ["DROP FUNCTION f.one", create % 2]:
            root.execute(change)
            with pytest.raises(InvalidRequest, match="ALL FUNCTIONS IN KEYSPACE f"):
                fay.execute(restore)
        assert "ALL FUNCTIONS" in nodetool(node, "restore", url, "f", "--overwrite", user="fay", status=2)
        root.execute("GRANT CREATE, ALTER ON ALL FUNCTIONS IN KEYSPACE f TO fay")
        fay.execute(restore)
    assert root.execute("SELECT f.one() FROM system.local").one() == (1,)


def test_a_view_that_a_restore_drops_loses_its_permissions(root, url):
    root.execute("CREATE TABLE k.base (p int PRIMARY KEY)")
    root.execute(f"BACKUP TABLE k.base TO '{url}'")
    root.execute("CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.base WHERE p IS NOT NULL PRIMARY KEY (p)")
    root.execute("CREATE ROLE vic")
    for name in ["base", "w"]:
        root.execute(f"GRANT SELECT ON k.{name} TO vic")
    root.execute(f"RESTORE TABLE k.base FROM '{url}' WITH overwrite = true")
    assert [row.resource for row in root.execute("LIST ALL OF vic")] == ["<table k.base>"]


def test_the_permissions_of_a_restored_view_do_not_reach_a_table_with_its_name(root, url):
    root.execute("CREATE TABLE k.origin (p int PRIMARY KEY)")
    root.execute("CREATE MATERIALIZED VIEW k.reused AS SELECT * FROM k.origin WHERE p IS NOT NULL PRIMARY KEY (p)")
    root.execute("CREATE ROLE rex")
    root.execute("GRANT SELECT ON k.reused TO rex")
    root.execute(f"BACKUP CLUSTER TO '{url}'")
    root.execute("DROP MATERIALIZED VIEW k.reused")
    root.execute("CREATE TABLE k.reused (p int PRIMARY KEY)")
    with pytest.raises(InvalidRequest, match="reused is taken by a table"):
        root.execute(f"RESTORE CLUSTER FROM '{url}' WITH overwrite = true")
    assert not root.execute("LIST ALL OF rex").all()


def test_a_renamed_view_does_not_take_the_name_of_another_restored_view(root, url):
    root.execute("CREATE TABLE k.n (p int PRIMARY KEY, v int)")
    for view, columns in (("a", "p"), ("n_a", "*")):
        root.execute(f"CREATE MATERIALIZED VIEW k.{view} AS SELECT {columns} FROM k.n WHERE p = 1 PRIMARY KEY (p)")
    root.execute(f"BACKUP TABLE k.n TO '{url}'")
    root.execute("DROP MATERIALIZED VIEW k.a")
    root.execute("CREATE TABLE k.a (p int PRIMARY KEY)")
    root.execute(f"RESTORE TABLE k.n FROM '{url}' WITH overwrite = true")
    assert root.execute("SELECT * FROM k.n_a").column_names == ["p", "v"]


def test_nodetool_manages_backups_and_schedules(node, root, url):
    assert "--cluster" in nodetool(node, "backup", url, status=1)
    assert "exactly one value" in nodetool(node, "backup", url, "k", "", status=1)
    [job] = json.loads(nodetool(node, "-F", "json", "backup", url, "--cluster", "--background"))["rows"]
    eventually(lambda: jobs(root, url, "succeeded"))
    assert job["id"] in nodetool(node, "listbackups", url)
    assert re.search(r"verify: done.*intact", nodetool(node, "verifybackup", url, "--progress"), re.DOTALL)
    nodetool(node, "dropbackup", url, job["id"])
    assert job["id"] not in nodetool(node, "listbackups", url)

    nodetool(node, "createbackupschedule", "daily", url, "k", "--every", "24h", "--retention", "36h")
    assert re.search(r"daily +keyspace k .* 1d +36h", nodetool(node, "listbackupschedules"))
    found = metrics(node)
    assert found['schedule_period_seconds{schedule="daily"}'] == "86400"
    assert int(found['schedule_age_seconds{schedule="daily"}']) <= int(found["age_seconds"]) < 3600
    nodetool(node, "dropbackupschedule", "daily")
    nodetool(node, "dropbackupschedule", "daily", status=1)
    nodetool(node, "dropbackupschedule", "daily", "--if-exists")


def test_a_schedule_keeps_the_backups_of_a_dropped_one_with_its_name(root, url):
    create = f"CREATE BACKUP SCHEDULE again FOR TABLE k.t TO '{url}' WITH every = '1h'"
    root.execute(create)
    first = eventually(lambda: jobs(root, url, "succeeded"))[0].id
    root.execute("DROP BACKUP SCHEDULE again")
    time.sleep(1)
    root.execute(create + " AND retention = '1s'")
    eventually(lambda: [job for job in jobs(root, url, "succeeded") if job.kind == "expire"])
    root.execute("DROP BACKUP SCHEDULE again")
    assert first in [backup.id for backup in root.execute(f"SHOW BACKUPS IN '{url}'")]


def test_dropping_a_backup_keeps_the_others_behind_a_symbolic_link(node, root, url, tmp_path):
    first, second = [root.execute(f"BACKUP TABLE k.t TO '{url}'").one().id for _ in range(2)]
    (manifests,) = (node.folder / "backups" / tmp_path.name / "manifests").iterdir()
    manifests.symlink_to(manifests.rename(tmp_path / "moved"))
    root.execute(f"DROP BACKUP '{first}' IN '{url}'")
    assert root.execute(f"VERIFY BACKUP '{second}' IN '{url}'").one().message == "The backup is intact."
    (tmp_path / "moved").rename(tmp_path / "unmounted")
    with pytest.raises(Exception, match="broken symbolic link"):
        root.execute(f"DROP BACKUP '{second}' IN '{url}'")
    with pytest.raises(Exception, match="broken symbolic link"):
        root.execute(f"SHOW BACKUPS IN '{url}'")
    (tmp_path / "unmounted").rename(tmp_path / "moved")
    assert root.execute(f"VERIFY BACKUP '{second}' IN '{url}'").one().message == "The backup is intact."


def test_function_bodies_that_differ_only_in_normalization_are_replaced_and_restored(root, url):
    root.execute("CREATE KEYSPACE accents WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    root.execute("CREATE TABLE accents.t (p int PRIMARY KEY)")
    create = "CREATE OR REPLACE FUNCTION accents.f() CALLED ON NULL INPUT RETURNS text LANGUAGE java AS %s"
    call = "SELECT accents.f() FROM system.local"
    root.execute(create, ['return "e\u0301";'])
    root.execute(f"BACKUP KEYSPACE accents TO '{url}'")
    root.execute(create, ['return "\u00e9";'])
    assert root.execute(call).one()[0] == "\u00e9"
    root.execute(f"RESTORE KEYSPACE accents FROM '{url}' WITH overwrite = true")
    assert root.execute(call).one()[0] == "e\u0301"
    root.execute("DROP KEYSPACE accents")
