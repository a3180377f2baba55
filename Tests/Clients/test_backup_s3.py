"""Backup and restore through libcurl and an S3 server."""

import random
import urllib.request

import pytest

import connections
import s3_server


@pytest.fixture(scope="module")
def s3_settings():
    with s3_server.running("backups") as settings:
        yield settings


def test_a_backup_in_s3_restores_into_another_cluster(make_node, s3_settings):
    select = "SELECT k, v, writetime(v) FROM tests.t"
    source = make_node("source", shards=1, **s3_settings).start()
    with connections.connected(source, request_timeout=120) as session:
        session.execute(connections.CREATE_KEYSPACE)
        session.execute("CREATE TABLE tests.t (k int PRIMARY KEY, v blob)")
        insert = session.prepare("INSERT INTO tests.t (k, v) VALUES (?, ?)")
        # 10 MiB that do not compress need a multipart upload.
        for key in range(40):
            session.execute(insert, (key, random.Random(key).randbytes(256 << 10)))
        expected = [hash(row) for row in session.execute(select)]
        session.execute("BACKUP KEYSPACE tests TO 's3://backups/a prefix'")
    source.stop()

    target = make_node("target", **s3_settings).start()
    with connections.connected(target, request_timeout=120) as session:
        session.execute("RESTORE KEYSPACE tests FROM 's3://backups/a prefix'")
        assert [hash(row) for row in session.execute(select)] == expected
    assert "confidential" not in source.log.read_text() + target.log.read_text()


def test_settings_do_not_show_credentials(make_node, s3_settings):
    endpoint = s3_settings["backup_s3_endpoint"].replace("//", "//user:confidential@")
    node = make_node(**s3_settings).start(backup_s3_endpoint=endpoint)
    with connections.connected(node) as session:
        table = str(list(session.execute("SELECT * FROM system_views.settings")))
    with urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}/settings") as response:
        route = response.read().decode()
    for text in table, route:
        assert "backup_s3_secret_access_key" in text
        assert "confidential" not in text
