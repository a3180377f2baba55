"""The examples of the README and the tutorial, on real processes.

In a `console` block, `$ ` begins a command and the lines after it are its output, in which `...` matches any text.
In an `sh` block, each line is a command.
"""

import os
import re
import shlex
import subprocess
import sys
import time

import pytest

from martlet_cluster import MartletCluster
from martlet_node import ROOT, START_SECONDS, binary, free_port

# A command with its continuation lines and its here-document, then its output.
STEP = re.compile(r"^\$ ((?:.*\\\n)*(?:.*<<'END'\n(?:.*\n)*?END|.*))\n((?:(?!\$ ).*\n)*)", re.MULTILINE)

# Commands that build or install Martlet, and so cannot run against a given executable.
INSTALLATION = ("tools/quickstart ", "tools/package ", "apt-get ", "docker ")

# Gives the cluster free ports. The other tools find them in .martlet.
PRELUDE = """
martlet() {
    if [ "$1 $2" = "cluster up" ] && [ ! -e .martlet ]; then set -- "$@" $PORTS; fi
    "$MARTLET_BINARY" "$@"
}
"""


def blocks(page, language):
    found = re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)
    assert found, f"{page} has no {language} block"
    return found


def steps(page):
    return [step for block in blocks(page, "console") for step in STEP.findall(block)]


def scripts(page):
    """The commands of each `sh` block, without those that build or install."""
    found = [
        [line for line in block.splitlines() if not line.startswith(INSTALLATION)] for block in blocks(page, "sh")
    ]
    return [commands for commands in found if commands]


def matches(expected, printed):
    """Compares without regard to the amount of white space."""
    pattern = ".*".join(re.escape(" ".join(part.split())) for part in expected.split("..."))
    return re.fullmatch(pattern, " ".join(printed.split())) is not None


@pytest.fixture
def run(tmp_path):
    """Runs a shell command in an empty directory, and returns its output. The exit status must be as expected."""
    cluster = MartletCluster(tmp_path / ".martlet")
    environment = {
        **os.environ,
        "HOME": str(tmp_path),
        "MARTLET_BINARY": os.path.abspath(binary()),
        "PORTS": f"--native-port {cluster.port} --internode-port {free_port()} --admin-port {free_port()}",
    }

    def run(command, fails=False):
        done = subprocess.run(
            ["bash", "-c", PRELUDE + command], cwd=tmp_path, env=environment, text=True, timeout=120,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )
        assert (done.returncode != 0) == fails, f"$ {command}\n{done.stdout}"
        return done.stdout

    run.port = cluster.port
    yield run
    cluster.destroy()


@pytest.fixture
def start_node(tmp_path):
    """Starts a `martlet node` command on loopback and free ports, in its own directory. Returns its log."""
    ports = {f"MARTLET_{name}_PORT": str(free_port()) for name in ("NATIVE_TRANSPORT", "STORAGE", "ADMIN")}
    processes = []

    def start(command):
        assert command.startswith("martlet node "), f"No test runs: {command}"
        command = command.replace("10.0.0.", "127.0.0.").replace("/var/lib/martlet", "data")
        assert all(address.startswith("127.") for address in re.findall(r"\d+(?:\.\d+){3}", command)), command
        folder = tmp_path / f"node{len(processes)}"
        folder.mkdir()
        (folder / "conf").symlink_to(ROOT / "conf")
        with open(folder / "log", "wb") as log:
            processes.append(subprocess.Popen(
                [os.path.abspath(binary()), *shlex.split(command, comments=True)[1:]],
                cwd=folder, env={**os.environ, **ports}, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            ))
        return folder / "log"

    start.port = ports["MARTLET_NATIVE_TRANSPORT_PORT"]
    start.admin_port = ports["MARTLET_ADMIN_PORT"]
    yield start
    for process in processes:
        process.kill()
        process.wait()


@pytest.mark.parametrize("commands", scripts("README.md"))
def test_the_readme_node_commands_form_a_cluster(commands, start_node, run):
    logs = [start_node(command) for command in commands]
    deadline = time.monotonic() + START_SECONDS
    while not (
        all("Startup complete" in log.read_text() for log in logs)
        and run(f"martlet nodetool -p {start_node.admin_port} status").count("\nUN ") == len(commands)
    ):
        assert time.monotonic() < deadline, "\n".join(log.read_text() for log in logs)
        time.sleep(0.1)
    assert "(1 rows)" in run(f"martlet cql 127.0.0.1:{start_node.port} -e 'SELECT key FROM system.local'")


def test_the_tutorial_puts_the_built_executable_on_the_path(run, tmp_path):
    built = tmp_path / ".build-release/release/martlet"
    built.parent.mkdir(parents=True)
    built.symlink_to(os.path.abspath(binary()))
    [commands] = scripts("docs/getting-started.md")
    assert run("\n".join(["set -e", *commands, "cd /", "type -P martlet"])) == f"{built}\n"


def test_the_tutorial_prints_what_it_shows(run, tmp_path):
    for command, expected in steps("docs/getting-started.md"):
        printed = run(command, fails="Unavailable" in expected)
        assert matches(expected, printed), f"$ {command}\n{printed}"
    assert (tmp_path / "run.html").exists()


@pytest.mark.skipif(not os.path.exists("/usr/share/unicode/UnicodeData.txt"), reason="unicode-data is not installed")
def test_the_readme_queries_find_the_snowman(run):
    # tools/quickstart would build, and use the clone's own cluster, so its last steps stand in for it.
    run("martlet cluster up --nodes 1")
    run(f"set -o pipefail; '{ROOT}/tools/sample' | martlet cql")
    for command, expected in steps("README.md"):
        printed = run(command.replace("tools/quickstart", "martlet cql -k unicode"))
        assert matches(expected, printed), printed

    [program] = blocks("README.md", "python")
    assert "port=9042" in program
    program = program.replace("port=9042", f"port={run.port}")
    assert subprocess.check_output([sys.executable, "-c", program], text=True, timeout=60) == "SNOWMAN\n"


def test_the_readme_swift_program_is_an_example_that_is_compiled():
    """`tools/test examples` builds and runs that file."""
    source = (ROOT / "Examples/Sources/Scripts/main.swift").read_text()
    assert blocks("README.md", "swift") == [source[source.index("import "):]]
