"""Random grants, masks and schema changes, checked against a model of who may see a copied key.

The model follows "Keys in other tables" in docs/operating/security.md.
"""

import random

import pytest
from cassandra import Unauthorized

import test_change_operations
from test_change_operations import CONSUMERS, read

guarded = test_change_operations.guarded
roles = test_change_operations.roles

STEPS = 30
HIDDEN, COMPARABLE, VISIBLE = range(3)
KEYS, RANGES, POSITIONS = "t_export_keys", "t_export_ranges", "t_export_positions"
EXPORTS = {
    KEYS: "partition blob, consumer text, clustering blob, key text, PRIMARY KEY (partition, consumer, clustering)",
    RANGES: "consumer text, number int, position text, PRIMARY KEY ((consumer, number))",
    POSITIONS: "consumer text PRIMARY KEY, position text",
}
VIEW_KEYS = {KEYS: ["consumer", "partition", "clustering"], RANGES: ["number", "consumer"]}


class Model:
    """Changes the table `t` and the grants of a role, and predicts what the role sees of the copies of a key."""

    def __init__(self, admin, name, seed):
        self.admin, self.name, self.random = admin, name, random.Random(seed)
        self.history, self.secrets, self.grants = [], {}, set()
        self.keyspace = f"KEYSPACE {name}"
        self.was_dropped_with_mask = False
        self.rows = {
            KEYS: "partition = 0x01 AND consumer = 'c' AND clustering = 0x",
            RANGES: "consumer = 'c' AND number = 0",
            POSITIONS: "consumer = 'c'",
            CONSUMERS: f"keyspace_name = '{name}' AND table_name = 't' AND consumer = 'c'",
        }
        self.run("DROP TABLE t")
        for table, columns in EXPORTS.items():
            self.run(f"CREATE TABLE {table} ({columns}) WITH cdc = true")
        for table, key in VIEW_KEYS.items():
            select = f"SELECT * FROM {table} WHERE " + " AND ".join(f"{column} IS NOT NULL" for column in key)
            self.run(f"CREATE MATERIALIZED VIEW {table}_view AS {select} PRIMARY KEY ({', '.join(key)})")
        for table in self.rows:
            self.run(f"GRANT SELECT, MODIFY ON {table} TO {name}")
        self.create()
        self.copy_key()

    def run(self, statement):
        self.history.append(statement)
        self.admin.execute(statement)

    def step(self):
        steps = [self.toggle_select, self.toggle_unmask, self.toggle_unmask]
        if self.exists:
            steps += [self.toggle_mask, self.toggle_mask, self.toggle_feed, self.drop]
            steps += [self.copy_key] if self.has_feed else [self.toggle_feed]
        else:
            steps += [self.create] * 3
        self.random.choice(steps)()

    def create(self):
        self.run("CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c)) WITH cdc = true")
        self.exists, self.has_feed, self.masked_column = True, True, None

    def drop(self):
        self.run("DROP TABLE t")
        self.was_dropped_with_mask |= self.is_key_masked
        self.exists = self.has_feed = self.is_position_current = False
        self.grants = {grant for grant in self.grants if grant[1] != "t"}

    def copy_key(self):
        key = self.random.randrange(10**8, 10**9)
        self.run(f"INSERT INTO t (k, c, v) VALUES ({key}, {key}, 0)")
        position = read(self.admin, "snapshot")[0][0].position
        for table, row in self.rows.items():
            self.secrets[table] = f"[{key},{key}]" if table == KEYS else position
            self.run(f"UPDATE {table} SET {secret_column(table)} = '{self.secrets[table]}' WHERE {row}")
        self.is_position_current = True

    def toggle_feed(self):
        self.has_feed, self.is_position_current = not self.has_feed, False
        self.run(f"ALTER TABLE t WITH cdc = {str(self.has_feed).lower()}")

    def toggle_mask(self):
        if self.masked_column:
            self.run(f"ALTER TABLE t ALTER {self.masked_column} DROP MASKED")
            self.masked_column = None
        else:
            self.masked_column = self.random.choice("kkccv")
            self.run(f"ALTER TABLE t ALTER {self.masked_column} MASKED WITH DEFAULT")

    def toggle_select(self):
        self.toggle("SELECT", self.random.choice([self.keyspace] + ["t"] * self.exists))

    def toggle_unmask(self):
        resources = [self.keyspace, CONSUMERS, *self.rows] + ["t", "t"] * self.exists
        self.toggle(self.random.choice(["UNMASK", "SELECT_MASKED"]), self.random.choice(resources))

    def toggle(self, permission, resource):
        verb, preposition = ("REVOKE", "FROM") if (permission, resource) in self.grants else ("GRANT", "TO")
        self.run(f"{verb} {permission} ON {resource} {preposition} {self.name}")
        self.grants ^= {(permission, resource)}

    @property
    def is_key_masked(self):
        return self.masked_column in ("k", "c")

    def has(self, permission, table):
        return (permission, table) in self.grants or (table != CONSUMERS and (permission, self.keyspace) in self.grants)

    def granted(self, table):
        return VISIBLE if self.has("UNMASK", table) else COMPARABLE if self.has("SELECT_MASKED", table) else HIDDEN

    def access_to_original(self):
        if not self.has("SELECT", "t"):
            return HIDDEN
        return self.granted("t") if self.is_key_masked or not self.exists else VISIBLE

    def allows(self, table, needed, is_scan):
        limits = [VISIBLE]
        if table == CONSUMERS:
            if self.has_feed or not is_scan:
                limits.append(self.access_to_original())
            if needed == COMPARABLE or not self.is_position_current:
                limits.append(self.granted(table))
            if is_scan and self.was_dropped_with_mask:  # The table of keys then has a feed and a masked key itself.
                limits.append(self.granted(KEYS))
        else:
            if self.exists:
                limits.append(self.access_to_original())
            if self.was_dropped_with_mask or not self.exists:
                limits.append(self.granted(table))
        return min(limits) >= (VISIBLE if table == KEYS else needed)


def secret_column(table):
    return "key" if table == KEYS else "position"


def read_forms(table, row):
    """Yields each statement, the access that it needs, and whether it is a scan."""
    column = secret_column(table)
    point = f"SELECT {column} FROM {table} WHERE {row}"
    yield point, VISIBLE, False
    yield (f"SELECT max({column}), min(blob_as_text(text_as_blob({column}))) FROM {table} WHERE {row}", VISIBLE, False)
    yield f"SELECT JSON * FROM {table}", VISIBLE, True
    yield f"{point} AND {column} > '' ALLOW FILTERING", COMPARABLE, False
    yield (f"SELECT consumer FROM {table} WHERE {column} > '' ALLOW FILTERING", COMPARABLE, True)
    if table in VIEW_KEYS:
        yield f"SELECT * FROM {table}_view", VISIBLE, True
    if table != CONSUMERS:  # which has no feed, and no serial quorum on one node
        yield (f"SELECT * FROM changes({table}) WHERE position = 'snapshot'", VISIBLE, True)
        yield f"BEGIN TRANSACTION {point}; COMMIT TRANSACTION", VISIBLE, False
        yield (f"BEGIN TRANSACTION LET r = ({point}); SELECT r.{column}; COMMIT TRANSACTION", VISIBLE, False)
        yield f"DELETE FROM {table} WHERE {row} IF {column} = ''", VISIBLE, False
        yield f"DELETE FROM {table} WHERE {row} IF {column} < '!'", COMPARABLE, False


def check(model, future, table, needed, is_scan):
    try:
        answer, is_refused = str(future.result().all()), False
    except Unauthorized as error:
        answer, is_refused = str(error), True
    is_shown = model.secrets[table] in answer
    story = "\n".join([*model.history, f"{future.query} returned {answer}"])
    assert not is_shown or model.allows(table, VISIBLE, is_scan), f"The key leaked:\n{story}"
    if model.allows(table, needed, is_scan):
        assert is_shown if needed == VISIBLE else not is_refused, f"The key was withheld:\n{story}"
    elif needed == COMPARABLE:
        assert is_refused, f"The key could be probed:\n{story}"


@pytest.mark.parametrize("seed", [146, 344, 387])
def test_a_copied_key_is_visible_exactly_with_the_right_to_see_it(roles, seed):
    admin, reader, name = roles
    try:
        model = Model(admin, name, seed)
        forms = [
            (table, [text, reader.prepare(text)], needed, is_scan)
            for table, row in model.rows.items()
            for text, needed, is_scan in read_forms(table, row)
        ]
        for step in range(STEPS):
            model.step()
            pending = []
            for table, (text, prepared), needed, is_scan in forms:
                future = reader.execute_async(prepared if step % 2 else text)
                if text.startswith("SELECT"):
                    pending.append((future, table, needed, is_scan))
                else:  # Concurrent transactions would contend.
                    check(model, future, table, needed, is_scan)
            for arguments in pending:
                check(model, *arguments)
    finally:
        # Its feeds would mask the scans of the next seed.
        admin.execute(f"DROP KEYSPACE {name}")
