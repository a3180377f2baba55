"""The comparison and recording of Benchmarks/counts."""

import pathlib
import subprocess

import pytest

from martlet_node import ROOT


@pytest.mark.parametrize(
    ("mode", "recorded", "measured", "passes", "result"),
    [
        ("check", "a 100 0.00", "a 105 0.20", True, "a 100 0.00"),
        ("check", "a 100 0.00", "a 106 0.00", False, "a 100 0.00"),
        ("check", "a 100 0.00", "a 100 1.00", False, "a 100 0.00"),
        ("check", "a 100", "a 100 1", False, "a 100 1"),
        ("check", "a 100 1", "a 100 1\nb 5 1", False, "a 100 1\nb 5 1"),
        ("check", "a 100 1\nb 5 1", "a 100 1", False, "a 100 1\nb 5 1"),
        ("new", "a 100", "a 90 2\nb 5 1", True, "a 100 2\nb 5 1"),
        ("new", "a 100 1", "a 200 9", False, "a 100 1"),
        ("new", "insert 100 1", "insert 100 1\ninsert-timeout 120 1", True, "insert 100 1\ninsert-timeout 120 1"),
        ("new", "insert 100 1", "insert 100 1\ninsert-timeout 121 1", False, "insert 100 1\ninsert-timeout 121 1"),
        ("lower", "a 100 10", "a 104 9", True, "a 100 9"),
        ("lower", "a 100 10", "a 90 12", False, "a 90 10"),
    ],
)
def test_counts_are_limits_and_never_rise(
    tmp_path: pathlib.Path, mode: str, recorded: str, measured: str, passes: bool, result: str
) -> None:
    for name, text in ("recorded", recorded), ("measured", measured):
        (tmp_path / name).write_text(text.replace(" ", "\t") + "\n")
    command: list[str] = ["awk", "-f", f"{ROOT}/Benchmarks/counts.awk", "-v", f"mode={mode}", "recorded", "measured"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode == 0, done.stdout.replace("\t", " ").strip()) == (passes, result), done.stderr
