"""Programs that log in: the shell, the load generator, cqlsh and the Python driver."""

import contextlib
import os
import pathlib
import subprocess

import pytest
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster, NoHostAvailable

from martlet_node import MartletNode, binary
from shell import cqlsh


@pytest.fixture(scope="module")
def locked(tmp_path_factory):
    """A node at which clients log in, first as cassandra."""
    node = MartletNode(
        tmp_path_factory.mktemp("locked"), authenticator="PasswordAuthenticator", initial_password="s3cret").start()
    yield node
    node.stop()


def martlet(node, tool, *arguments, home="/nowhere", status=0, **variables):
    """Runs a tool whose only knowledge of passwords is what it is given, and returns all that it says."""
    address = f"127.0.0.1:{node.port}"
    command = [binary(), tool, *([address] if tool == "cql" else []), *arguments, *([address] if tool == "bench" else [])]
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=60, stdin=subprocess.DEVNULL,
        env={**os.environ, "HOME": str(home), **variables})
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


WHO = "SELECT username FROM system_views.clients"


def test_the_shell_logs_in_with_what_it_is_given(locked, tmp_path):
    assert "cassandra" in martlet(locked, "cql", "-u", "cassandra", "-p", "s3cret", "-e", WHO)
    assert "cassandra" in martlet(
        locked, "cql", "-e", WHO, MARTLET_USERNAME="cassandra", MARTLET_PASSWORD="s3cret")
    credentials = tmp_path / ".cassandra" / "credentials"
    credentials.parent.mkdir()
    credentials.write_text("[plain_text_auth]\nusername = cassandra\npassword = s3cret\n")
    credentials.chmod(0o600)
    assert "cassandra" in martlet(locked, "cql", "-e", WHO, home=tmp_path)
    credentials.chmod(0o644)
    refused = martlet(locked, "cql", "-e", WHO, home=tmp_path, status=1)
    assert "chmod 600" in refused and "requires authentication" in refused


def test_a_wrong_password_is_said_without_it(locked):
    said = martlet(locked, "cql", "-u", "cassandra", "-p", "gue55", "-e", WHO, status=1)
    assert "Provided username cassandra and/or password are incorrect" in said and "gue55" not in said
    assert "MARTLET_PASSWORD" in martlet(locked, "cql", "-e", WHO, status=1)
    assert "incorrect" in martlet(locked, "cql", "-u", "cassandra", "-p", "-abc1", "-e", WHO, status=1)
    assert "MARTLET_PASSWORD" in martlet(locked, "cql", "-u", "cassandra", "-p", "-e", WHO, status=1)


def test_password_hashing_yields_to_a_busy_shard_but_is_not_starved(locked):
    martlet(locked, "cql", "-u", "cassandra", "-p", "gue55", "-e", WHO, status=1)
    niceness = {}
    for thread in pathlib.Path(f"/proc/{locked.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # Idle worker threads exit.
            niceness[(thread / "comm").read_text().strip()] = os.getpriority(os.PRIO_PROCESS, int(thread.name))
    shard = next(value for name, value in niceness.items() if name.startswith("NIO-ELT"))
    # Each step of niceness divides a thread's weight by 1.25, so five steps leave it a quarter of a shared core.
    assert niceness["martlet-patient"] == min(19, shard + 5)


def test_the_load_generator_logs_in(locked):
    load = ("--count", "100", "--rows", "10", "--warmup", "0s", "--drop")
    martlet(locked, "bench", *load, "-u", "cassandra", "-p", "s3cret", "write")
    assert "MARTLET_PASSWORD" in martlet(locked, "bench", *load, "write", status=2)


def test_cqlsh_and_drivers_log_in(locked):
    assert "cassandra" in cqlsh(locked, WHO, options=("-u", "cassandra", "-p", "s3cret"))
    for password, gets_in in (("s3cret", True), ("wrong", False)):
        cluster = Cluster(
            ["127.0.0.1"], port=locked.port, auth_provider=PlainTextAuthProvider("cassandra", password))
        try:
            assert cluster.connect().execute("SELECT cluster_name FROM system.local").one() and gets_in
        except NoHostAvailable as error:
            assert not gets_in and "AuthenticationFailed" in str(error)
        finally:
            cluster.shutdown()
