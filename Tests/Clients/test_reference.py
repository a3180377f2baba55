"""The pages of docs/reference: the generated ones are current, and the CQL examples run."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from martlet_node import ROOT, binary

PAGES = ROOT / "docs/reference"

# A `cql` block, and the `output` block after it if there is one.
EXAMPLE = re.compile(r"^```cql\n([^`]*)```\n(?:\n```output\n([^`]*)```\n)?", re.MULTILINE)


def check(*arguments):
    command = [sys.executable, ROOT / "tools/reference", "--check", *arguments, binary()]
    return subprocess.run(command, text=True, timeout=150, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def test_the_generated_pages_are_current():
    done = check()
    assert done.returncode == 0, done.stdout


@pytest.mark.slow
def test_the_check_reports_a_stale_page_and_leaves_it_unchanged(tmp_path):
    page = shutil.copytree(PAGES, tmp_path / "pages") / "settings.md"
    stale = page.read_text().replace("`9042`", "`9043`")
    page.write_text(stale)
    done = check("--output", page.parent)
    assert done.returncode == 1 and "settings.md is stale" in done.stdout, done.stdout
    assert page.read_text() == stale


def test_the_cql_examples_run_and_print_what_the_page_shows(make_node, tmp_path):
    password = "a password for the examples"
    backups = tmp_path / "backups"
    backups.mkdir()
    url = f"file://{backups}"
    node = make_node(authenticator="PasswordAuthenticator", initial_password=password, backup_destinations=url).start()
    environment = {**os.environ, "HOME": str(tmp_path), "MARTLET_USERNAME": "cassandra", "MARTLET_PASSWORD": password}
    page = (PAGES / "cql.md").read_text().replace("file:///mnt/backups", url)
    examples = EXAMPLE.findall(page)
    assert len(examples) == page.count("\n### "), "each statement has one example"
    assert sum(bool(expected) for _, expected in examples) == page.count("```output")

    # Each example has its own connection, so the page's USE is repeated.
    use = ""
    for statements, expected in examples:
        done = subprocess.run(
            [binary(), "cql", f"127.0.0.1:{node.port}"], input=use + statements, env=environment, text=True,
            timeout=60, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )
        assert done.returncode == 0, statements + done.stdout
        if expected:
            assert done.stdout.split() == expected.split(), statements + done.stdout
        if statements.startswith("USE "):
            use = statements
