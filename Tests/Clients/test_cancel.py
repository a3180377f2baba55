"""The shell against real nodes: Ctrl-C cancels a read, and an Unavailable error names the replicas."""

import signal
import subprocess
import time

from martlet_cluster import MartletCluster
from martlet_node import binary


def test_the_shell_explains_unavailable_and_cancels_a_read(tmp_path):
    cluster = MartletCluster(tmp_path / "cluster")
    try:
        cluster.up("--nodes", 1)
        shell = [binary(), "cql", f"127.0.0.1:{cluster.port}", "--request-timeout", "600", "-e"]
        keys = ", ".join(map(str, range(200)))
        cluster.cql(
            1,
            "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};"
            "CREATE TABLE k.t (p int, c int, v decimal, PRIMARY KEY (p, c));"
            f"UPDATE k.t USING TIMEOUT 1m SET v = 1.{'7' * 450} WHERE p IN ({keys}) AND c IN ({keys})",
        )

        failed = subprocess.run(
            [*shell, "CONSISTENCY QUORUM;\nSELECT c FROM k.t"], capture_output=True, text=True, timeout=60, check=False
        )
        assert failed.stderr.splitlines()[1:] == [
            "QUORUM needs 2 replicas, and 1 is available now.",
            "Replicas: 127.0.0.1",
            "Levels that would succeed now: ONE, LOCAL_ONE",
        ]

        def wait_until_listed(expected):
            end = time.monotonic() + 60
            while ("log(v)" in cluster.cql(1, "SELECT statement FROM system_views.running_statements")) != expected:
                assert time.monotonic() < end
                time.sleep(0.1)

        # Takes minutes unless it is cancelled.
        slow = f"SELECT {', '.join(['max(log(v))'] * 20)} FROM k.t USING TIMEOUT 1h"
        with subprocess.Popen([*shell, slow], stderr=subprocess.PIPE, text=True) as reader:
            try:
                wait_until_listed(True)
                reader.send_signal(signal.SIGINT)
                assert "stopped on the server" in reader.communicate(timeout=60)[1]
            finally:
                reader.kill()
        wait_until_listed(False)
    finally:
        cluster.destroy()
