"""Service levels: their statements, who may use them, and what they change for a role."""

import pytest
from cassandra import InvalidRequest, Unauthorized
from cassandra.auth import PlainTextAuthProvider

import connections
from martlet_node import MartletNode


@pytest.fixture
def node(tmp_path):
    node = MartletNode(tmp_path, authenticator="PasswordAuthenticator", initial_password="secret")
    node.start()
    with login(node, "cassandra") as root:
        for statement in (
            "CREATE ROLE analysts",
            "CREATE ROLE ann WITH PASSWORD = 'secret' AND LOGIN = true",
            "GRANT analysts TO ann",
            "CREATE SERVICE LEVEL scans WITH shares = 200 AND timeout = 30s",
            "ATTACH SERVICE LEVEL scans TO analysts",
        ):
            root.execute(statement)
    yield node
    node.stop()


def login(node, role):
    return connections.connected(node, auth_provider=PlainTextAuthProvider(role, "secret"))


def effective(session):
    return {row.service_level_option: row.value for row in session.execute("LIST EFFECTIVE SERVICE LEVEL OF ann")}


def test_a_level_is_inherited_and_survives_a_restart(node):
    node.stop()
    node.start()
    with login(node, "cassandra") as root:
        assert effective(root) == {"shares": "200", "timeout": "30000ms", "workload_type": "unspecified"}
        root.execute("ALTER SERVICE LEVEL scans WITH shares = null AND workload_type = 'batch'")
        assert effective(root)["shares"] == "100"
        for wrong in "shares = 0", "shares = 1001", "timeout = 1mo", "workload_type = 'fast'":
            with pytest.raises(InvalidRequest, match="expected"):
                root.execute(f"ALTER SERVICE LEVEL scans WITH {wrong}")
        root.execute("DROP SERVICE LEVEL scans")
        assert effective(root)["shares"] == "1000"
        assert not list(root.execute("LIST ALL ATTACHED SERVICE LEVELS"))


def test_a_role_sees_its_level_and_cannot_change_it(node):
    with login(node, "ann") as ann:
        assert effective(ann)["shares"] == "200"
        for statement in (
            "DETACH SERVICE LEVEL FROM analysts",
            "ALTER SERVICE LEVEL scans WITH shares = 1000",
            "LIST ALL SERVICE LEVELS",
        ):
            with pytest.raises(Unauthorized):
                ann.execute(statement)


def test_a_scan_of_low_priority_gets_all_rows_in_smaller_pages(node):
    with login(node, "cassandra") as root:
        root.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        root.execute("CREATE TABLE k.t (k int, c int, v text, PRIMARY KEY (k, c))")
        root.execute("GRANT SELECT ON k.t TO ann")
        for key in range(40):
            root.execute(f"UPDATE k.t SET v = '{'v' * 2000}' WHERE k = {key} AND c IN {tuple(range(20))}")
        expected = root.execute("SELECT * FROM k.t").current_rows
    with login(node, "ann") as ann:
        result = ann.execute("SELECT * FROM k.t")
        assert len(result.current_rows) < len(expected) == 800
        assert list(result) == expected
