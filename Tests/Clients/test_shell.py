"""`martlet cql` with a real terminal, editor and configuration files."""

import fcntl
import os
import pathlib
import pty
import re
import struct
import subprocess
import termios
from collections.abc import Callable, Iterator

import pytest

from martlet_node import MartletNode, binary

EPOCH = "SELECT (timestamp)0 AS t FROM system.local;"
Prompt = Callable[[str], str]


def command(node: MartletNode, *options: str) -> list[str]:
    return [str(binary()), "cql", f"127.0.0.1:{node.port}", "--connect-timeout=30", "--request-timeout=60", *options]


def script(node: MartletNode, home: pathlib.Path, *options: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "HOME": str(home), "TZ": "JST-9"}
    return subprocess.run(command(node, *options), env=environment, capture_output=True, text=True, check=False)


@pytest.fixture
def prompt(node: MartletNode, tmp_path: pathlib.Path) -> Iterator[Prompt]:
    """Types a line into a shell that is 80 columns wide, and returns the output up to the next prompt."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(ours, termios.TIOCSWINSZ, struct.pack("4H", 1000, 80, 0, 0))
    temporary = tmp_path / "it's $temporary"
    temporary.mkdir()
    environment = {**os.environ, "HOME": str(tmp_path), "TMPDIR": str(temporary), "TERM": "xterm", "TZ": "JST-9"}
    environment["VISUAL"] = "sed -i s/0/5000/"
    process = subprocess.Popen(command(node), stdin=theirs, stdout=theirs, stderr=theirs, env=environment)
    os.close(theirs)

    def read() -> str:
        output = b""
        while not output.endswith(b"martlet> \r\x1b[9C"):
            output += os.read(ours, 65536)
        return re.sub(r"\x1b\[[?\d;]*\w", "", output.decode())

    def enter(line: str) -> str:
        os.write(ours, line.encode() + b"\r")
        return read()

    try:
        read()
        yield enter
    finally:
        process.kill()
        process.wait()
        os.close(ours)
    assert not list(temporary.iterdir())


def test_results_plans_and_traces_fit_the_terminal(prompt: Prompt, new_table: Callable[[str], str]) -> None:
    table = new_table("k int PRIMARY KEY, v text")
    plan = prompt(f"EXPLAIN ANALYZE SELECT * FROM tests.{table};")
    assert "└─ Executed  (rows: 0" in plan
    prompt("TRACING ON")
    traced = prompt("SELECT * FROM system.local;")
    assert "cluster_name" in traced
    assert "Request complete" in traced
    assert [line for line in (plan + traced).splitlines() if len(line) > 80 and "martlet>" not in line] == []


def test_the_prompt_uses_the_local_zone_and_the_editor(prompt: Prompt) -> None:
    assert "1970-01-01 09:00:00.000000+0900" in prompt(EPOCH)
    assert "1970-01-01 09:00:05.000000+0900" in prompt("EDIT")


def test_options_for_scripts(node: MartletNode, tmp_path: pathlib.Path) -> None:
    assert "+0000" in script(node, tmp_path, "-e", EPOCH).stdout
    done = script(node, tmp_path, "--timezone=local", "--timing", "--stop-on-error", "-e", f"{EPOCH} WRONG; {EPOCH}")
    assert (done.returncode, done.stdout.count("+0900"), done.stdout.count("ms elapsed")) == (2, 1, 1)
    assert "is not a time zone" in script(node, tmp_path, "--timezone=Mars/Olympus").stderr
    assert "'absent.key'" in script(node, tmp_path, "--ssl", "--cert", __file__, "--key", "absent.key").stderr


def test_an_undecodable_cqlshrc_is_reported(node: MartletNode, tmp_path: pathlib.Path) -> None:
    (tmp_path / ".cassandra").mkdir()
    (tmp_path / ".cassandra/cqlshrc").write_text("[ui]\n; café\n", encoding="latin-1")
    assert re.search(r"cqlshrc is not used: .* line 2", script(node, tmp_path, "-e", EPOCH).stderr)


def test_copy_refuses_a_pipe_as_a_file(
    node: MartletNode, new_table: Callable[[str], str], tmp_path: pathlib.Path
) -> None:
    table = new_table("k int PRIMARY KEY")
    copy = command(node, "-e", f"COPY tests.{table} FROM '/dev/stdin'")
    piped = subprocess.run(copy, input="1\n", capture_output=True, text=True, check=False)
    assert piped.returncode == 2
    assert "use FROM STDIN" in piped.stderr
    (tmp_path / "empty.csv").touch()
    assert script(node, tmp_path, "-e", f"COPY tests.{table} FROM '~/empty.csv'").returncode == 0
