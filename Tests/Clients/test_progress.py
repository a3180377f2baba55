"""The progress report of a release build."""

import subprocess

import pytest

from martlet_node import ROOT


def run(script, *arguments):
    prelude = ". tools/lib.sh; . tools/progress.sh; milestones=(Low:10 Middle:50 Top:100); "
    command = ["bash", "-c", prelude + script, "bash", *map(str, arguments)]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=60)


@pytest.mark.parametrize(
    ("elapsed", "count", "reached_at", "expected"),
    [
        (30, 0, 0, "estimating the time left"),
        (60, 1, 60, "10 %, about 9 min left"),
        (240, 1, 60, "40 %, about 6 min left"),
        (590, 1, 60, "49 %, about 10 min left"),
        (900, 2, 300, "99 %, about 1 min left"),
        (900, 3, 900, "linking"),
    ],
)
def test_the_estimate_follows_time_and_stays_below_the_next_milestone(elapsed, count, reached_at, expected):
    assert run('estimate "$@"', elapsed, count, reached_at).stdout == expected + "\n"


def test_every_milestone_is_a_target():
    names = run('. tools/progress.sh; echo "${milestones[@]%:*}"').stdout.split()
    assert names and set(names) <= {path.name for path in ROOT.glob("Sources/*/*")}


def test_a_failed_build_shows_its_errors_and_keeps_its_status(tmp_path):
    done = run("""with_progress "$1" sh -c 'echo "[1/2] Compiling"; echo "error: no"; exit 3'""", tmp_path)
    assert (done.returncode, done.stderr) == (3, "error: no\n")
