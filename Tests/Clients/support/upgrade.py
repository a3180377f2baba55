"""Upgrades a cluster of three nodes from one release to another, node by node, goes one node back, and goes on.

    python support/upgrade.py OLD_BINARY NEW_BINARY [FOLDER]

Clients work at QUORUM all the while, and nothing of theirs may fail or be missing, but for `OLD_FAULTS`.
`tools/try-upgrade` runs it.
"""

import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from cassandra import ConsistencyLevel as Level
from cassandra.query import SimpleStatement

from martlet_cluster import MartletCluster

PORTS = ("--native-port", 39042, "--internode-port", 37000, "--admin-port", 37199)
SCHEMA = [
    "CREATE KEYSPACE up WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    "CREATE TYPE up.place (street text, number int)",
    "CREATE TABLE up.rows (k int, c int, v text, m map<text, int>, s set<text>, l list<int>, p place, "
    "shared text static, PRIMARY KEY (k, c))",
    "CREATE TABLE up.prices (item int, price decimal, stock int, PRIMARY KEY (item, price))",
    "CREATE TABLE up.hits (page int PRIMARY KEY, n counter)",
    "CREATE TABLE up.locks (name int PRIMARY KEY, n int)",
    "CREATE TABLE up.left (id int PRIMARY KEY, v int)",
    "CREATE TABLE up.right (id int PRIMARY KEY, v int)",
    "CREATE TABLE up.facts (k int, c int, tag int, n int, note text, PRIMARY KEY (k, c))",
    "CREATE INDEX ON up.facts (tag)",
]
# Releases before 1.8 can fail the logged batch that is in flight when a node stops, and the counter update that is in flight
# when its range moves. So few such errors are accepted while a node runs the old release.
OLD_FAULTS = re.compile(r"Batches: WriteTimeout: .*BATCH_LOG|Counts: (WriteFailure|Unavailable): ")
OLD_FAULT_LIMIT = 4
# A lightweight transaction can end with an unknown outcome when its replicas change (docs/operating/ring.md). One is in flight
# at a time, and a ring change alters its replicas at the beginning, the handover and the end. The stored value is still checked.
UNKNOWN_OUTCOME = re.compile(r"Locks: .*code=1700 ")
STEPS_PER_RING_CHANGE = 3


class Steps:
    """Prints what is done and what was found."""

    def __init__(self):
        self.failures = 0
        self.began = time.monotonic()

    def say(self, text):
        print(f"{time.monotonic() - self.began:6.1f} s  {text}", flush=True)

    def check(self, what, problem=None):
        """Notes that something holds, or why it does not."""
        if problem:
            self.failures += 1
        self.say(f"  {'FAILED' if problem else 'ok'}  {what}{f': {problem}' if problem else ''}")


class Worker(threading.Thread):
    """One client: does the same again and again, and remembers what was acknowledged."""

    def __init__(self, session, number):
        super().__init__(daemon=True)
        self.session, self.number = session, number
        self.done, self.unknown, self.problems = 0, 0, []
        self.is_ending = threading.Event()

    def prepare(self, text, level=Level.QUORUM):
        statement = self.session.prepare(text)
        statement.consistency_level = level
        return statement

    def run(self):
        while not self.is_ending.is_set():
            try:
                self.work()
                self.done += 1
            except Exception as error:
                self.unknown += 1
                self.problems.append(f"{type(error).__name__}: {error}")


class Rows(Worker):
    """Writes a row with collections, a static column and a value of a user's type, and reads an earlier one."""

    def __init__(self, session, number):
        super().__init__(session, number)
        self.insert = self.prepare(
            "INSERT INTO up.rows (k, c, v, m, s, l, shared, p) "
            "VALUES (?, ?, ?, ?, ?, ?, ?, {street: 'Main', number: 1})")
        self.select = self.prepare("SELECT v, m, s, l, shared FROM up.rows WHERE k = ? AND c = ?")
        self.written = 0

    def work(self):
        number = self.written
        self.session.execute(
            self.insert,
            (self.number, number, f"value {number}", {"b": number, "a": 1}, {"y", "x"}, [number, 2], "same"))
        self.written += 1
        earlier = random.randrange(self.written)
        row = self.session.execute(self.select, (self.number, earlier)).one()
        if row is None or (row.v, dict(row.m), set(row.s), row.l, row.shared) != (
                f"value {earlier}", {"a": 1, "b": earlier}, {"x", "y"}, [earlier, 2], "same"):
            self.problems.append(f"row {earlier} was read as {row}")

    def missing(self, session):
        statement = SimpleStatement(f"SELECT c FROM up.rows WHERE k = {self.number}", consistency_level=Level.ALL)
        return self.written - len({row.c for row in session.execute(statement)} & set(range(self.written)))


class Counts(Worker):
    def __init__(self, session, number):
        super().__init__(session, number)
        self.update = self.prepare("UPDATE up.hits SET n = n + 1 WHERE page = ?")

    def work(self):
        self.session.execute(self.update, (self.number,))

    def value(self, session):
        return session.execute(SimpleStatement(
            f"SELECT n FROM up.hits WHERE page = {self.number}", consistency_level=Level.ALL)).one().n


class Locks(Worker):
    """Counts with conditions: each success makes the value one more."""

    def __init__(self, session, number):
        super().__init__(session, number)
        session.execute(f"INSERT INTO up.locks (name, n) VALUES ({number}, 0)")
        self.update = self.prepare("UPDATE up.locks SET n = ? WHERE name = ? IF n = ?")
        self.value_seen = 0

    def work(self):
        row = self.session.execute(self.update, (self.value_seen + 1, self.number, self.value_seen)).one()
        if row.applied:
            self.value_seen += 1
        elif self.value_seen < row.n <= self.value_seen + self.unknown + 1:
            self.value_seen = row.n
        else:
            self.problems.append(f"a register that was {self.value_seen} is {row.n}")
            self.value_seen = row.n

    def value(self, session):
        return session.execute(SimpleStatement(
            f"SELECT n FROM up.locks WHERE name = {self.number}", consistency_level=Level.SERIAL)).one().n


class Batches(Worker):
    def __init__(self, session, number):
        super().__init__(session, number)
        self.batch = self.prepare(
            "BEGIN BATCH INSERT INTO up.left (id, v) VALUES (?, ?); INSERT INTO up.right (id, v) VALUES (?, ?) "
            "APPLY BATCH")
        self.next = 0

    def work(self):
        self.next += 1
        key = self.number * 10_000_000 + self.next
        self.session.execute(self.batch, (key, self.next, key, self.next))

    def halves(self, session):
        found = [
            {row.id for row in session.execute(SimpleStatement(f"SELECT id FROM up.{side}", consistency_level=Level.ALL))}
            for side in ("left", "right")
        ]
        return len(found[0] ^ found[1])


class Queries(Worker):
    """Repeats the forms of SELECT that replicas evaluate, or for which an index competes with a scan, on fixed rows."""

    KEYS = range(100)
    ROWS = range(8)

    def __init__(self, session, number):
        super().__init__(session, number)
        update = self.prepare("UPDATE up.facts SET tag = ?, n = ?, note = ? WHERE k = ? AND c IN ?", Level.ALL)
        for k in self.KEYS:
            session.execute(update, (1 if k % 2 else k, k, "note" * 20, k, list(self.ROWS)))
        self.forms = [
            (self.prepare(text), sorted(rows)) for text, rows in (
                ("SELECT count(*), sum(n), max(n) FROM up.facts", [(800, 8 * sum(self.KEYS), 99)]),
                ("SELECT k, c FROM up.facts WHERE n = 7 ALLOW FILTERING", [(7, c) for c in self.ROWS]),
                ("SELECT k, sum(n) FROM up.facts GROUP BY k", [(k, 8 * k) for k in self.KEYS]),
                ("SELECT count(*) FROM up.facts WHERE tag = 1", [(400,)]),
                ("SELECT k, c FROM up.facts WHERE tag = 4", [(4, c) for c in self.ROWS]),
                ("SELECT k, c FROM up.facts WHERE tag = 4 AND c > 5 AND n = 4 ALLOW FILTERING", [(4, 6), (4, 7)]),
                ("SELECT k, c FROM up.facts WHERE k IN (1, 2) PER PARTITION LIMIT 1", [(1, 0), (2, 0)]),
                ("SELECT n FROM up.facts WHERE k IN (1, 2, 3, 4) AND c = 0", [(1,), (2,), (3,), (4,)]),
            )
        ]

    def work(self):
        statement, wanted = self.forms[self.done % len(self.forms)]
        found = sorted(map(tuple, self.session.execute(statement)))
        if found != wanted:
            self.problems.append(f"{statement.query_string} returned {found[:10]}")
        time.sleep(0.05)


class Upgrade:
    """A cluster whose nodes run one of two releases each."""

    def __init__(self, folder, old, new, steps):
        self.old, self.new, self.steps = old, new, steps
        self.cluster = MartletCluster(folder)
        self.cluster.port = PORTS[1]
        self.running = {}
        self.workers, self.counts = [], [0] * 6
        self.had_old_node = True

    def run(self, binary, *arguments, check=True):
        os.environ["MARTLET_BINARY"] = str(binary)
        return self.cluster.run(*arguments, check=check)

    def nodetool(self, number, *arguments):
        done = subprocess.run(
            [str(self.new), "nodetool", "-h", f"127.0.0.{number}", "-p", str(PORTS[5]), *map(str, arguments)],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)
        return done.returncode, done.stdout + done.stderr

    def up(self):
        self.run(self.old, "up", "--nodes", 3, *PORTS)
        self.running = {number: self.old for number in (1, 2, 3)}

    def restart(self, number, binary):
        """Stops a node in order, lets clients write without it, and starts it with a release."""
        self.run(self.running[number], "stop", number)
        time.sleep(1)
        try:
            self.run(binary, "start", number)
        except RuntimeError as error:
            self.steps.check(f"node {number} starts with {release(binary)}", str(error)[-1500:])
            raise
        self.running[number] = binary
        self.steps.check(f"node {number} runs {release(binary)}", self.wait_until_seen())

    def wait_until_seen(self):
        """Returns when every node sees all others, or says who does not."""
        deadline = time.monotonic() + 30
        while True:
            reports = {number: self.nodetool(number, "status")[1] for number in self.running}
            wrong = [number for number, text in reports.items() if text.count("\nUN ") != len(self.running)]
            if not wrong:
                return None
            if time.monotonic() > deadline:
                return f"node {wrong[0]} says {reports[wrong[0]]}"
            time.sleep(0.2)

    def change_schema(self, number, name):
        """Has one node make, change and drop things, and all nodes agree on them."""
        problem = None
        with self.cluster.session(number) as session:
            for statement in (
                f"CREATE TABLE up.{name} (id int PRIMARY KEY, a text, d decimal)",
                f"ALTER TABLE up.{name} ADD b int",
                f"INSERT INTO up.{name} (id, a, b, d) VALUES (1, 'one', 1, 1.50)",
                f"ALTER TABLE up.{name} DROP a",
                f"ALTER TABLE up.{name} ADD a text",
                f"CREATE TYPE up.type_{name} (x int)",
                f"ALTER TABLE up.{name} ADD t frozen<type_{name}>",
            ):
                try:
                    session.execute(statement)
                except Exception as error:
                    problem = problem or f"{statement}: {error}"
        answers = set()
        for other in self.running:
            with self.cluster.session(other) as session:
                version = session.execute("SELECT schema_version FROM system.local").one().schema_version
                peers = {row.schema_version for row in session.execute("SELECT schema_version FROM system.peers")}
                with contextlib.suppress(Exception):
                    answers.add((version, str(session.execute(f"SELECT id, a, b, d FROM up.{name}").one())))
                answers |= {(peer, None) for peer in peers if peer != version}
        if len(answers) != 1:
            problem = problem or f"the nodes do not agree: {answers}"
        self.steps.check(f"schema changes at node {number} ({release(self.running[number])})", problem)

    def join(self, binary, number=4):
        """Has a fourth node join with its data, and leave again."""
        for what, arguments in (("join", ("add",)), ("leave", ("remove", number))):
            problem = None
            try:
                self.run(binary, *arguments)
            except (RuntimeError, subprocess.TimeoutExpired) as error:
                problem = str(error)[-1500:]
            self.steps.check(f"a node of {release(binary)} can {what}", problem)

    def repair(self, number):
        status, text = self.nodetool(number, "repair", "up")
        self.steps.check(f"repair from node {number}", None if status == 0 else text[-800:])


    def standing(self, number):
        """What `nodetool upgrade` says at a node of the new release; nothing where it does not know the command."""
        status, text = self.nodetool(number, "-F", "json", "upgrade")
        return json.loads(text) if status == 0 else None

    def look_at_standing(self, number, waited_for):
        report = self.standing(number)
        found = report and [node["address"] for node in report["nodes"] if node["waited_for"]]
        wanted = [f"127.0.0.{other}" for other in waited_for]
        if report and report["can_go_back"]:
            self.steps.check(f"the cluster waits for {wanted or 'nobody'}", None if found == wanted else f"for {found}")

    def go_on(self, old):
        """Has the cluster go on to newer formats, if there are any, and then a node go back."""
        report = self.standing(1)
        if not report or not report["can_go_back"]:
            self.steps.say("the releases have the same formats: nodes can go back")
            return self.restart(3, old)
        plan = json.loads((self.cluster.folder / "cluster.json").read_text())
        plan["settings"] = [*plan["settings"], "upgrade_delay=0s"]
        (self.cluster.folder / "cluster.json").write_text(json.dumps(plan))
        for number in self.running:
            self.restart(number, self.new)
        deadline = time.monotonic() + 60
        while any(self.standing(number)["can_go_back"] for number in self.running) and time.monotonic() < deadline:
            time.sleep(0.5)
        problem = "after a minute it has not" if self.standing(1)["can_go_back"] else None
        self.steps.check(f"the cluster goes on to formats {report['newest_formats']} by itself", problem)
        # The older release does not know the setting.
        plan["settings"].pop()
        (self.cluster.folder / "cluster.json").write_text(json.dumps(plan))
        self.run(self.new, "stop", 3)
        try:
            self.run(old, "start", 3)
            self.steps.check(f"{release(old)} is refused now", "it has started")
        except RuntimeError as error:
            self.steps.check(f"{release(old)} is refused now")
            self.steps.say("      " + str(error).strip().splitlines()[-1][:400])
        self.run(self.new, "start", 3)
        self.steps.check("the node comes back with the newer release", self.wait_until_seen())

    def begin(self, session):
        """Starts the clients."""
        kinds = (Rows, Rows, Counts, Locks, Batches, Queries)
        self.workers = [kind(session, number) for number, kind in enumerate(kinds, 1)]
        for worker in self.workers:
            worker.start()

    def look_at_clients(self, when, ring_changes=0):
        """Says how much the clients have done since the last time, and what went wrong."""
        counts = [worker.done for worker in self.workers]
        problems = [f"{type(worker).__name__}: {problem}" for worker in self.workers for problem in worker.problems]
        for worker in self.workers:
            worker.problems = []
        unknown = [problem for problem in problems if UNKNOWN_OUTCOME.match(problem)]
        if 0 < len(unknown) <= STEPS_PER_RING_CHANGE * ring_changes:
            self.steps.say(f"  lightweight transactions with an unknown outcome: {len(unknown)}")
            problems = [problem for problem in problems if problem not in unknown]
        known = [problem for problem in problems if OLD_FAULTS.match(problem)]
        if known and self.had_old_node and len(known) <= OLD_FAULT_LIMIT:
            self.steps.say(f"  known errors of the old release: {known}")
            problems = [problem for problem in problems if problem not in known]
        self.had_old_node = self.old in self.running.values()
        idle = [type(w).__name__ for w, now, then in zip(self.workers, counts, self.counts) if now == then]
        if idle:
            problems.append(f"nothing was done by {idle}")
        done = sum(counts) - sum(self.counts)
        self.counts = counts
        self.steps.check(
            f"{done} requests of clients {when}",
            f"{len(problems)} went wrong, among them {sorted(set(problems))[:3]}" if problems else None)

    def end(self, session):
        """Stops the clients, and compares what is stored with what they were told."""
        for worker in self.workers:
            worker.is_ending.set()
        for worker in self.workers:
            worker.join(30)
        for worker in self.workers:
            if isinstance(worker, Rows):
                missing = worker.missing(session)
                problem = f"{missing} are missing" if missing else None
                self.steps.check(f"{worker.written} acknowledged rows", problem)
            elif isinstance(worker, Batches):
                halves = worker.halves(session)
                self.steps.check(f"{worker.done} batches", f"{halves} of them half" if halves else None)
            elif not isinstance(worker, Queries):
                value = worker.value(session)
                is_right = worker.done <= value <= worker.done + worker.unknown
                self.steps.check(
                    f"{worker.done} acknowledged additions ({type(worker).__name__})",
                    None if is_right else f"{value} are stored, and {worker.unknown} had no answer")


def release(binary):
    return pathlib.Path(binary).name


def upgrade_during_changes(upgrade):
    """Kills all nodes during one change of replication and after a forced one, and starts them with the new release."""
    cluster, check = upgrade.cluster, upgrade.steps.check

    def replication(factor):
        return f"replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}}"

    def wait(what, condition):
        deadline = time.monotonic() + 90
        while not condition() and time.monotonic() < deadline:
            time.sleep(0.5)
        check(what, None if condition() else upgrade.nodetool(1, "ringchanges")[1])

    upgrade.run(upgrade.old, "up", "--nodes", 3, *PORTS, "--set", "stream_throughput_outbound=16KiB/s", "--set", "upgrade_delay=0s")
    with cluster.session(1, consistency_level=Level.ALL) as session:
        for name, size in (("forced", 10), ("moving", 60_000)):
            session.execute(f"CREATE KEYSPACE {name} WITH {replication(2)}")
            session.execute(f"CREATE TABLE {name}.t (id int PRIMARY KEY, v blob) WITH read_repair = 'NONE'")
            for key in range(200):
                session.execute(f"INSERT INTO {name}.t (id, v) VALUES (%s, %s)", (key, os.urandom(size)))
    cluster.cql(1, f"ALTER KEYSPACE moving WITH {replication(3)}")
    upgrade.run(upgrade.old, "kill", 3)
    wait("node 3 is down", lambda: "DN " in upgrade.nodetool(1, "status")[1])
    cluster.cql(1, f"ALTER KEYSPACE forced WITH {replication(3)}")
    status, text = upgrade.nodetool(1, "forceringchange", "forced")
    check("a change is forced past it", text if status else None)
    for number in (1, 2):
        upgrade.run(upgrade.old, "kill", number)
    for number in (1, 2, 3):
        upgrade.run(upgrade.new, "start", number)
    wait("the formats are upgraded", lambda: not upgrade.standing(1)["can_go_back"])
    check("the other change is still in progress", None if "moving" in upgrade.nodetool(1, "ringchanges")[1] else "it is not")
    for number in (1, 2, 3):
        upgrade.nodetool(number, "setstreamthroughput", 0)
    wait("it ends", lambda: upgrade.nodetool(1, "ringchanges")[1].startswith("No "))
    wait("node 3 has healed", lambda: "Corrupt SSTables: 0" in upgrade.nodetool(3, "verify", "--status")[1])
    for number in (1, 2):
        upgrade.run(upgrade.new, "stop", number)
    with cluster.session(3) as session:
        counts = [session.execute(f"SELECT count(*) FROM {name}.t").one()[0] for name in ("forced", "moving")]
    check("node 3 has all rows", None if counts == [200, 200] else counts)


def main(old, new, folder):
    steps = Steps()
    upgrade = Upgrade(folder, old, new, steps)
    try:
        upgrade.up()
        steps.say(f"three nodes run {release(old)}")
        # Nodes are restarted faster than operators do it.
        with upgrade.cluster.session(1, 2, 3, reconnects_every=0.25) as session:
            for statement in SCHEMA:
                session.execute(statement)
            upgrade.begin(session)
            time.sleep(3)
            upgrade.look_at_clients("before")
            upgrade.restart(1, new)
            upgrade.look_at_clients("meanwhile")
            upgrade.look_at_standing(1, [2, 3])
            upgrade.change_schema(1, "a_new")
            upgrade.change_schema(2, "a_old")
            upgrade.repair(1)
            upgrade.repair(2)
            upgrade.look_at_clients("with one node upgraded")
            upgrade.join(new)
            upgrade.join(old, 5)
            upgrade.look_at_clients("while a node joined and left", ring_changes=4)
            upgrade.restart(1, old)
            upgrade.look_at_clients("while it went back")
            for number in (1, 2, 3):
                upgrade.restart(number, new)
                upgrade.change_schema(number, f"b{number}")
                upgrade.look_at_clients(f"while node {number} was upgraded")
            upgrade.look_at_standing(2, [])
            upgrade.go_on(old)
            upgrade.look_at_clients("while the cluster went on")
            upgrade.join(new, 6)
            upgrade.look_at_clients("while a node joined and left the upgraded cluster", ring_changes=2)
            upgrade.end(session)
        upgrade.run(new, "destroy")
        # In release 1.3, a change of replication streams nothing.
        if subprocess.check_output([old, "--version"], text=True).split()[-1] != "1.3":
            upgrade_during_changes(upgrade)
    finally:
        with contextlib.suppress(Exception):
            upgrade.run(new, "destroy")
    steps.say(f"{steps.failures} checks failed")
    return steps.failures


if __name__ == "__main__":
    place = sys.argv[3] if len(sys.argv) > 3 else tempfile.mkdtemp(prefix="upgrade-")
    failures = main(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]).resolve(), place)
    if not failures:
        shutil.rmtree(place, ignore_errors=True)
    sys.exit(1 if failures else 0)
