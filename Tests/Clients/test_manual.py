"""The examples of the README and the tutorial, on real processes.

In a `console` block, `$ ` begins a command and the lines after it are its output, in which `...` matches any text.
"""

import os
import re
import subprocess
import sys

import pytest

from martlet_cluster import MartletCluster
from martlet_node import ROOT, binary, free_port

# A command with its continuation lines and its here-document, then its output.
STEP = re.compile(r"^\$ ((?:.*\\\n)*(?:.*<<'END'\n(?:.*\n)*?END|.*))\n((?:(?!\$ ).*\n)*)", re.MULTILINE)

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


@pytest.mark.slow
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
    [(command, expected)] = steps("README.md")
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
