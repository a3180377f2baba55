"""RESTORE CLUSTER makes nobody a superuser who was none in the backup."""

import pytest
from cassandra import InvalidRequest
from cassandra.auth import PlainTextAuthProvider

import connections
from martlet_node import MartletNode

PASSWORD = "a password"


def test_members_of_a_restored_role_do_not_inherit_from_a_superuser_of_its_name(tmp_path):
    (tmp_path / "backups").mkdir()
    url = f"file://{tmp_path}/backups"
    node = MartletNode(
        tmp_path, authenticator="PasswordAuthenticator", initial_password=PASSWORD, backup_destinations=url
    ).start()
    try:
        with connections.connected(node, auth_provider=PlainTextAuthProvider("cassandra", PASSWORD)) as session:
            session.execute("CREATE ROLE ops")
            session.execute("CREATE ROLE alice")
            session.execute("GRANT ops TO alice")
            session.execute(f"BACKUP CLUSTER TO '{url}'")
            session.execute("DROP ROLE alice")
            session.execute(f"ALTER ROLE ops WITH SUPERUSER = true AND LOGIN = true AND PASSWORD = '{PASSWORD}'")
        with connections.connected(node, auth_provider=PlainTextAuthProvider("ops", PASSWORD)) as session:
            session.execute("DROP ROLE cassandra")
            with pytest.raises(InvalidRequest, match="role ops differs"):
                session.execute(f"RESTORE CLUSTER FROM '{url}'")
    finally:
        node.stop()
