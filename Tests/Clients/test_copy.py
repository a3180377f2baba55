"""COPY FROM and COPY TO of cqlsh, with enough rows to keep several of its processes busy."""

import csv
import subprocess

import pytest

from martlet_node import binary
from shell import cqlsh

ROWS = 100_000
COLUMNS = ("k", "c", "name", "amount", "flag", "tags")


def row(number):
    return [
        str(number // 10), str(number % 10), f"name, with \"quotes\" and žluť {number}", f"{number}.25",
        str(number % 3 == 0), f"['t{number % 7}', 'x']",
    ]


@pytest.mark.slow
@pytest.mark.timeout(400)
def test_a_hundred_thousand_rows_go_in_and_come_out(node, session, new_table, tmp_path):
    name = "tests." + new_table(
        "k int, c int, name text, amount decimal, flag boolean, tags list<text>, PRIMARY KEY (k, c)"
    )
    source, target = tmp_path / "in.csv", tmp_path / "out.csv"
    with open(source, "w", newline="", encoding="utf-8") as file:
        writer = csv.writer(file, quoting=csv.QUOTE_MINIMAL, escapechar="\\", doublequote=False)
        writer.writerow(COLUMNS)
        writer.writerows(row(number) for number in range(ROWS))
    columns = ", ".join(COLUMNS)
    settings = "HEADER = true AND NUMPROCESSES = 2 AND MAXATTEMPTS = 1"
    output = cqlsh(node, f"COPY {name} ({columns}) FROM '{source}' WITH {settings}", timeout=300)
    assert f"{ROWS} rows imported from 1 files" in output and "0 skipped" in output
    assert session.execute(f"SELECT count(*) FROM {name}", timeout=60).one()[0] == ROWS
    output = cqlsh(node, f"COPY {name} ({columns}) TO '{target}' WITH {settings}", timeout=300)
    assert f"{ROWS} rows exported to 1 files" in output
    with open(target, newline="", encoding="utf-8") as file:
        lines = list(csv.reader(file, escapechar="\\", doublequote=False))
    assert lines[0] == list(COLUMNS)
    assert sorted(lines[1:]) == sorted(row(number) for number in range(ROWS))


def test_the_shell_of_martlet_skips_or_names_each_of_skipcols(node, session, new_table, tmp_path):
    name = "tests." + new_table('k int PRIMARY KEY, "first name" text')
    source = tmp_path / "in.csv"
    source.write_text("1,Anna\n")
    statement = f"COPY {name} FROM '{source}' WITH SKIPCOLS = 'first name, other'"
    done = subprocess.run(
        [binary(), "cql", f"127.0.0.1:{node.port}", "-e", statement], capture_output=True, text=True, timeout=30
    )
    assert tuple(session.execute(f"SELECT * FROM {name}").one()) == (1, None)
    assert "match no column of the file: other" in done.stderr


def test_a_dry_run_writes_nothing_and_its_statement_imports_a_spreadsheet(node, session, new_table, tmp_path):
    name = "tests." + new_table("k int PRIMARY KEY, path text, total double, day date")
    source = tmp_path / "in.csv"
    source.write_bytes("Report;;;\r\nK;Total;Day;Path\r\n1;1.234,5;24.03.2024;C:\\Müller\r\n".encode("cp1252"))

    def shell(statement):
        command = [binary(), "cql", f"127.0.0.1:{node.port}", "-e", statement]
        return subprocess.run(command, capture_output=True, text=True, timeout=30)

    checked = shell(f"COPY {name} FROM '{source}' WITH DRYRUN = true")
    assert session.execute(f"SELECT * FROM {name}").one() is None
    imported = shell(checked.stdout.splitlines()[-1])
    assert (imported.returncode, imported.stderr) == (0, "")
    stored = session.execute(f"SELECT k, path, total, CAST(day AS text) FROM {name}").one()
    assert tuple(stored) == (1, "C:\\Müller", 1234.5, "2024-03-24")


@pytest.mark.parametrize("cqlshrc, kind, field, stored, warning", [
    ("[copy]\nescape = \\", "text", "a\\;b", "a;b", ""),
    ("[copy]\ndateformat = %F %R", "date", "2026-03-04 10:30", "2026-03-04", "the time of day was dropped"),
    ("[copy]\ndateformat = %m%d%y", "date", "10524", "2024-10-05", "lack digits"),
    ("[ui]\ntime_format = %Y-%d-%m", "timestamp", "2026-03-04", "2026-04-03 00:00:00", "cqlshrc's time_format"),
])
def test_cqlshrc_selects_a_reading(node, session, new_table, tmp_path, cqlshrc, kind, field, stored, warning):
    name = "tests." + new_table(f"k int PRIMARY KEY, v {kind}")
    (tmp_path / "cqlshrc").write_text(cqlshrc)
    done = subprocess.run(
        [binary(), "cql", f"127.0.0.1:{node.port}", "--cqlshrc", "cqlshrc", "-e", f"COPY {name} FROM STDIN"],
        input=f"1,{field}\n", cwd=tmp_path, capture_output=True, text=True, timeout=30,
    )
    assert done.returncode == 0 and warning in done.stderr
    assert str(session.execute(f"SELECT v FROM {name}").one()[0]) == stored
