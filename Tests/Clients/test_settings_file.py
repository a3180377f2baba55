"""Mistakes in martlet.yaml are named with their line and cause."""

import subprocess

import pytest

from martlet_node import binary


@pytest.mark.parametrize(
    ("text", "line", "cause"),
    [
        ("client_encryption_options:\nenabled: true\n", 2, "Indent it below client_encryption_options"),
        ("client_encryption_options:\n  enabled: false\n  rack: r1\n", 3, "remove its indentation"),
        ("client_encryption_options:\n\u00a0\u00a0enabled: true\n", 2, "The key includes a no-break space"),
        ("# name\ncluster_name:\u00a0Birds\n", 2, "no-break space"),
        ("commitlog_sync: \u201cperiodic\u201d\n", 1, "typographic quotes"),
    ],
)
def test_a_mistake_stops_the_start(tmp_path, text, line, cause):
    file = tmp_path / "martlet.yaml"
    file.write_text(text, encoding="utf-8")
    command = [binary(), "node", "--config", str(file), "--data-dir", str(tmp_path / "data")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode != 0
    assert f"line {line}: " in done.stderr
    assert cause in done.stderr
