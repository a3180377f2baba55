"""Imports generated files with cqlsh and with `martlet cql`, and compares both with the generated values.

Martlet must import every field that cqlsh imports correctly, and must never store another value than the field
denotes. MARTLET_SEED selects other files.
"""

import csv
import datetime
import decimal
import ipaddress
import os
import random
import subprocess
import uuid

import pytest
from cassandra.util import Date, Time

from martlet_node import binary
from shell import PROGRAM

SEED = int(os.environ.get("MARTLET_SEED", "1"))
ROW_COUNT = 60
DATE_FORMATS = [
    "%Y-%m-%d", "%Y-%d-%m", "%d.%m.%y", "%Y%m%d", "%d-%b-%Y", "%A, %B %d, %Y", "%a %d %b %Y", "%Y/%j", "%G-W%V-%u",
    "%Y %U %w", "%Y %W %a", "%x",
]
TIME_FORMATS = ["%H:%M:%S", "%X", "%H.%M.%S.%f", "%H:%M:%S,%f", "%H%M%S%f", "%I:%M:%S %p", "%p %I:%M:%S.%f"]


@pytest.fixture
def choices(request):
    print(f"MARTLET_SEED={SEED}")
    return random.Random(f"{SEED} {request.node.name}")


@pytest.fixture
def compare(node, session, new_table, tmp_path):
    """Takes rows of (type, field, value)."""

    def imported(command, types, options):
        names = [f"v{index}" for index in range(len(types))]
        table = new_table("k int PRIMARY KEY, " + ", ".join(map(" ".join, zip(names, types, strict=True))))
        statement = f"COPY tests.{table} (k, {', '.join(names)}) FROM 'in.csv' WITH NUMPROCESSES = 1 {options}"
        done = subprocess.run(
            [*command, "127.0.0.1", str(node.port), "--cqlshrc", "cqlshrc", "-e", statement], cwd=tmp_path,
            env={**os.environ, "TZ": "UTC", "LC_ALL": "C.UTF-8"}, capture_output=True, text=True, timeout=150,
        )
        return {row[0]: row[1:] for row in session.execute(f"SELECT k, {', '.join(names)} FROM {table}")}, done

    def run(rows, options="", cqlshrc=""):
        types = sorted({kind for kind, _, _ in rows})
        (tmp_path / "cqlshrc").write_text(cqlshrc)
        with open(tmp_path / "in.csv", "w", newline="", encoding="utf-8") as file:
            csv.writer(file, escapechar="\\", doublequote=False).writerows(
                [key, *(field if each == kind else "" for each in types)] for key, (kind, field, _) in enumerate(rows)
            )
        theirs, their_run = imported([PROGRAM, "--connect-timeout", "30", "--request-timeout", "60"], types, options)
        ours, our_run = imported([binary(), "cql"], types, options)
        differences = []
        correct_count = 0
        for key, (kind, field, value) in enumerate(rows):
            column = types.index(kind)
            is_correct_in_cqlsh = key in theirs and theirs[key][column] == value
            correct_count += is_correct_in_cqlsh
            if key in ours and ours[key][column] != value:
                differences.append(f"{kind} {field!r} became {ours[key][column]!r}")
            elif key not in ours and is_correct_in_cqlsh:
                differences.append(f"{kind} {field!r} was refused")
        assert not differences, "\n".join([options, cqlshrc, *differences[:20], our_run.stderr])
        assert correct_count > len(rows) / 3, their_run.stderr
        assert our_run.returncode == (0 if len(ours) == len(rows) else 2)

    return run


def moment(choices):
    """A time in whole seconds, often near the turn of a year, noon or midnight."""
    day = choices.choice([choices.randrange(365), choices.randint(-7, 7)])
    hour = choices.choice([0, 12, choices.randrange(24)])
    start = datetime.datetime(choices.randint(1971, 2066), 1, 1, hour)
    return start + datetime.timedelta(days=day, seconds=choices.randrange(3600))


def timestamp_row(choices, pattern):
    value = moment(choices)
    if "%f" in pattern:
        value = value.replace(microsecond=choices.randrange(1000) * 1000 + choices.choice([0, 0, 0, 0, 1, 500]))
    zone = datetime.timezone(datetime.timedelta(minutes=choices.randint(-48, 56) * 15 if "%z" in pattern else 0))
    if "%m%d" not in pattern and "%H%M" not in pattern and choices.random() < 0.3:
        for letter in "dmjHIMSUWV":
            pattern = pattern.replace(f"%{letter}", f"%-{letter}")
    field = value.replace(tzinfo=datetime.timezone.utc).astimezone(zone).strftime(pattern)
    return "timestamp", choices.choice([field, field.upper(), field.lower(), field.replace(" ", "  ")]), value


@pytest.mark.parametrize("date_format", [*DATE_FORMATS, "%c"])
def test_timestamps_in_a_format(compare, choices, date_format):
    pattern = date_format
    if pattern != "%c":
        pattern += choices.choice([" ", "T", " at "]) + choices.choice(TIME_FORMATS)
    pattern += choices.choice(["", "%z", " %z", " %Z"])
    rows = [timestamp_row(choices, pattern) for _ in range(ROW_COUNT)]
    if choices.random() < 0.5:
        compare(rows, options=f"AND DATETIMEFORMAT = '{pattern}'")
    else:
        compare(rows, cqlshrc=f"[ui]\ntime_format = {pattern}\n")


def scalar_spellings(choices):
    """Yields a type, a value and the ways to write it."""
    number = choices.randint(-2**31, 2**31 - 1) >> choices.randrange(31)
    wide = str(number).translate({ord("0") + digit: 0xFF10 + digit for digit in range(10)})
    for kind in ("int", "bigint", "varint", "double", "decimal"):
        yield kind, number, [f"{number:+}", f"{number:_}", f"{number:012}", f" {number} ", f"{number}.", wide]
    fraction = choices.randint(-999, 999) / 8
    for kind, value in (("float", fraction), ("decimal", decimal.Decimal(fraction))):
        yield kind, value, [f"{fraction:+}", f"{fraction:E}", f"{fraction:e}", str(fraction).removeprefix("0")]
    yield "double", float("inf"), ["inf", "+Inf", "INFINITY"]
    truth = choices.random() < 0.5
    yield "boolean", truth, [str(truth), str(truth).upper(), str(int(truth))]
    identifier = uuid.UUID(int=choices.getrandbits(128), version=1)
    for kind in ("uuid", "timeuuid"):
        yield kind, identifier, [identifier.hex, identifier.urn, f"{{{identifier}}}", str(identifier).upper()]
    blob = choices.randbytes(choices.randint(1, 9))
    yield "blob", blob, ["0x" + blob.hex(), "0X" + blob.hex().upper(), "0x" + blob.hex(" "), "\\x" + blob.hex()]
    address = ipaddress.IPv6Address(1 << 127 | choices.getrandbits(32))
    yield "inet", str(address), [str(address), address.exploded.upper()]
    time = moment(choices)
    yield "date", Date(time), [f"{time:%F}", f"{time:%Y-%-m-%-d}", f"+{time:%F}"]
    yield "time", Time(time.time()), [f"{time:%T}", f"{time:%-H:%-M:%-S}", f"{time:%T.}", f"{time:%T.%f}"]
    patterns = ["%F %T", "%FT%TZ", "%F %T UTC", "%F%T", "%F'T'%T", "%F  %T.%f+00:00"]
    yield "timestamp", time, [time.strftime(pattern) for pattern in patterns]


def collection_spellings(choices):
    words = ["".join(choices.choices("ub ,:'[}é", k=choices.randint(1, 5))) for _ in range(choices.randint(1, 3))]
    quoted = ["'" + word.replace("'", "''") + "'" for word in words]
    python2 = "[" + ", ".join("u" + repr(word) for word in words) + "]"
    yield "list<text>", words, [f"[{', '.join(quoted)}]", f"({','.join(quoted)},)", repr(words), python2]
    entries = ",".join(f"{index} : {word}" for index, word in enumerate(quoted))
    yield "map<int, text>", dict(enumerate(words)), [f"{{{entries}}}", f"{{ {entries},}}"]
    yield "tuple<text, int>", (words[0], 1), [f"({quoted[0]}, '1')", f"[{quoted[0]},1,]", f"(u{words[0]!r}, 1)"]
    identifier = uuid.UUID(int=choices.getrandbits(128))
    yield "set<uuid>", {identifier}, [f"{{{identifier.hex}}}", f"['{identifier.urn}']"]


@pytest.mark.parametrize("spellings", [scalar_spellings, collection_spellings])
def test_spellings_of_values(compare, choices, spellings):
    compare([(kind, field, value) for _ in range(10) for kind, value, fields in spellings(choices) for field in fields])


def test_an_export_writes_each_directive_as_strftime_does(node, session, new_table, choices):
    table = new_table("k timestamp PRIMARY KEY")
    times = {moment(choices) for _ in range(ROW_COUNT)}
    for time in times:
        session.execute(f"INSERT INTO {table} (k) VALUES (%s)", [time])
    pattern = " ".join("%" + letter for letter in "aAbBcdDeFGHIjmMpRSTuUVwWxXyY%")
    statement = f"COPY tests.{table} TO STDOUT WITH DATETIMEFORMAT = '{pattern}'"
    command = [binary(), "cql", f"127.0.0.1:{node.port}", "-e", statement]
    output = subprocess.check_output(command, text=True, timeout=60)
    assert set(output.splitlines()) == {time.strftime(pattern) for time in times}
