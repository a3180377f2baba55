"""The page at the admin port, in a browser; what it asks the node for; and the rules and the dashboard for Prometheus and Grafana."""

import json
import pathlib
import re
import signal
import subprocess
import time
import urllib.error
import urllib.request

import pytest
import yaml

import connections
from browser import Browser
from martlet_cluster import MartletCluster
from martlet_node import binary

ROOT = pathlib.Path(__file__).parents[2]
STARTING = ("The node is starting.", "The node is not accepting clients (nodetool enablebinary).")


def ask(node, path, body=None, headers=None):
    request = urllib.request.Request(
        f"http://127.0.0.1:{node.admin_port}{path}", data=None if body is None else json.dumps(body).encode(), headers=headers or {})
    deadline = time.monotonic() + 20
    while True:
        try:
            with urllib.request.urlopen(request, timeout=20) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            refusal = json.load(error)
            # The client port opens just before a node's startup ends.
            if refusal.get("error") not in STARTING or time.monotonic() > deadline:
                return error.code, refusal
        time.sleep(0.05)


def browse(url, profile):
    """What a browser makes of a page after half a minute of the page's own time."""
    return subprocess.run(
        ["chromium", "--headless", "--no-sandbox", "--disable-gpu", f"--user-data-dir={profile}", "--virtual-time-budget=30000",
         "--dump-dom", url],
        capture_output=True, text=True, timeout=60, check=True).stdout


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    browser = Browser(tmp_path_factory.mktemp("profile"))
    yield browser
    browser.close()


@pytest.fixture
def three_nodes(tmp_path):
    cluster = MartletCluster(tmp_path / "cluster")
    try:
        yield cluster.up("--nodes", 3)
    finally:
        cluster.destroy()


def open_dashboard(page, port):
    page.call("Page.navigate", url=f"http://127.0.0.1:{port}/")
    page.wait_for("#nodes", "127.0.0.1 (this node)")


def run_in_query_box(page, statement):
    page.evaluate(f"at('statement').value = {json.dumps(statement)}; at('run').click()")


def test_the_page_shows_backups(make_node, page, tmp_path):
    url = f"file://{tmp_path}"
    node = make_node(backup_destinations=url).start()
    open_dashboard(page, node.admin_port)
    page.wait_for("#backups-age", "has not been backed up")
    for route in ["schedules/create?name=nightly&every=1d", "create?detached=true"]:
        assert ask(node, f"/backups/{route}&cluster=true&destination={url}/backups", {})[0] == 200
    page.wait_for("#backups", "succeeded")
    page.wait_for("#backups", "nightly")
    page.wait_for("#backups-age", "The last successful backup")
    page.call("Emulation.setDeviceMetricsOverride", width=360, height=700, deviceScaleFactor=1, mobile=False)
    assert page.evaluate("at('backups').scrollWidth <= at('backups').clientWidth")
    page.call("Emulation.clearDeviceMetricsOverride")


def test_the_page_shows_the_node(make_node, page):
    node = make_node().start()
    with connections.connected(node) as session:
        session.execute(connections.CREATE_KEYSPACE)
        session.execute("CREATE TABLE tests.t (k int PRIMARY KEY, v text)")
        insert = session.prepare("INSERT INTO tests.t (k, v) VALUES (?, ?)")
        for number in range(200):
            session.execute(insert, (number, "v"))
    open_dashboard(page, node.admin_port)
    page.wait_for("#health", "The node is healthy.")
    page.wait_for("#tables", "tests.t")
    page.wait_for("#events", "Table tests.t created")
    page.wait_for(".plot .event")
    page.wait_for(".plot .time", ":")
    page.wait_for("#owners", "owns 100%")
    assert page.evaluate("[...at('tables').querySelectorAll('[data-label=data]')].every((cell) => cell.textContent !== '0 B')")
    page.evaluate("at('range').value = 86400; at('range').onchange()")
    page.wait_for("#resolution", "5 min per point")
    page.call("Emulation.setDeviceMetricsOverride", width=360, height=700, deviceScaleFactor=1, mobile=False)
    assert page.evaluate("[...document.querySelectorAll('html, .scroll')].every((box) => box.scrollWidth <= box.clientWidth)")


def test_the_query_box_asks_before_it_truncates(node, session, new_table, page):
    name = new_table("k text PRIMARY KEY")
    session.execute(f"INSERT INTO {name} (k) VALUES ('<b>x</b>')")
    open_dashboard(page, node.admin_port)
    run_in_query_box(page, f"SELECT k FROM tests.{name}")
    page.wait_for("#answer td", "<b>x</b>")
    for button, outcome, rows in [("cancel", "not run", 1), ("run", "Done.", 0)]:
        run_in_query_box(page, f"/* all */ truncate tests.{name}")
        page.wait_for("dialog[open]", "deletes all rows")
        page.evaluate(f"at('confirm-{button}').click()")
        page.wait_for("#run:enabled")
        page.wait_for("#answer", outcome)
        assert len(session.execute(f"SELECT k FROM {name}").all()) == rows


def test_the_query_box_has_a_level_for_one_statement(node, new_table, page):
    select = f"SELECT k FROM tests.{new_table('k int PRIMARY KEY')} WHERE k = 1"
    open_dashboard(page, node.admin_port)
    for statement, outcome in [
        ("consistency two;", "set to TWO"), (f"CONSISTENCY QUORUM {select}", "0 rows (QUORUM"), (select, "consistency level TWO"),
    ]:
        run_in_query_box(page, statement)
        page.wait_for("#answer", outcome)


@pytest.mark.slow
def test_the_page_shows_a_killed_node_and_notices_that_its_own_hangs(three_nodes, page):
    open_dashboard(page, three_nodes.admin_port())
    page.wait_for("#health", "All 3 nodes are healthy.")
    for row in (1, 2, 3):
        page.wait_for(f"#nodes tr:nth-child({row}) [data-label=CPU]", "%")
    three_nodes.signal(3, signal.SIGKILL)
    page.wait_for("#health.bad", "127.0.0.3 is down.")
    page.wait_for(".plot .outage")
    page.wait_for("#nodes", " old")
    three_nodes.signal(1, signal.SIGSTOP)
    page.wait_for("#health.bad", "The node is not responding. The figures are from")
    page.wait_for("#age", "ago")
    page.wait_for("#nodes .badge", "unknown")
    three_nodes.signal(1, signal.SIGCONT)
    page.wait_for("#age", "Live")


def test_a_node_that_refuses_clients_or_is_drained_is_not_healthy(make_node, page):
    node = make_node().start()
    open_dashboard(page, node.admin_port)
    page.wait_for("#health", "The node is healthy.")
    ask(node, "/gossip/disable", {})
    page.wait_for("#health.bad", "has gossip disabled")
    ask(node, "/gossip/enable", {})
    ask(node, "/binary/disable", {})
    page.wait_for(".plot .outage")
    page.wait_for("#health.bad", "is not accepting clients")
    page.wait_for("#nodes .badge", "impaired")
    ask(node, "/drain", {})
    page.wait_for("#health.bad", "The node is drained.")
    page.wait_for("#nodes .badge", "unknown")
    assert ask(node, "/history")[0] == 503


def test_the_page_says_how_many_tables_it_leaves_out(node, session, new_table, page):
    for _ in range(21):
        session.execute(f"INSERT INTO {new_table('k int PRIMARY KEY')} (k) VALUES (1)")
    open_dashboard(page, node.admin_port)
    page.wait_for("#tables", "The top 20 of")


def test_a_running_node_is_not_drawn_as_an_outage(node, page):
    open_dashboard(page, node.admin_port)
    # Node a has not begun the newest interval. Node b saw it down, and restarted before it saw it up.
    events = [(610, "down", "a", "b"), (620, "started", "b", "b"), (2000, "started", "a", "a")]
    answer = {
        "now": 3060, "step": 300, "columns": ["time", "duration_ms"],
        "nodes": [{"host_id": "a", "status": "ok", "age": 0, "latest": [3055, 5000],
                   "samples": [[start, 200_000] for start in range(0, 3000, 300)]}],
        "events": [{"time": time, "kind": kind, "host_id": host, "seen_by": [seer]} for time, kind, host, seer in events],
    }
    page.evaluate(f"var given = new ClusterHistory({json.dumps(answer)}, 3000)")
    assert page.evaluate("given.outages(given.nodes[0], given.slots())") == [[610, 620]]
    assert page.evaluate("[2400, 2700].map((start) => given.nodes[0].samples.get(start).duration_ms)") == [300_000, 200_000]
    answer["nodes"][0]["samples"] = [[2400, 600_000], [2700, 5000]]
    assert page.evaluate(f"new ClusterHistory({json.dumps(answer)}, 3000).nodes[0].samples.get(2400).duration_ms") == 600_000


def test_a_repair_is_one_task(node, page):
    open_dashboard(page, node.admin_port)
    work = {"repairs": [{"id": "r1", "state": "running", "keyspace": "", "tables": []}],
            "operations": [{"operation": "repair", "state": "running", "activity": "r1 500 0 0 0"}]}
    shown = page.evaluate(f"Object.assign(overview, {json.dumps(work)}); showWork(); at('work').textContent")
    assert "Repair of all keyspaces" in shown and "r1" not in shown


def test_the_report_of_a_load_is_a_page(node, tmp_path):
    report = tmp_path / "run.html"
    subprocess.run(
        [binary(), "bench", "mixed", f"127.0.0.1:{node.port}", "--duration", "2s", "--rows", "500", "--warmup", "0s", "--report", report],
        capture_output=True, timeout=60, check=True)
    shown = browse(report.as_uri(), tmp_path / "profile")
    assert "<h1>mixed on 127.0.0.1" in shown and shown.count("<svg") == 4 and "By operation" in shown
    # Runs of earlier releases store no warnings.
    stored = report.read_text().replace('"warnings":', '"unused":').replace('"missing":0', '"missing":7')
    report.write_text(stored.replace('"started_ms":', '"disk":{"name":"sdx","share":0.95},"started_ms":'))
    shown = browse(report.as_uri(), tmp_path / "profile")
    assert "7 reads found no row." in shown and "utilization was 95 % (sdx)" in shown


def test_statements_are_answered_as_those_of_clients(node, session, new_table):
    name = new_table("k int PRIMARY KEY, v text")
    session.execute(f"INSERT INTO {name} (k, v) VALUES (1, '<b>')")
    session.execute(f"INSERT INTO {name} (k) VALUES (2)")
    status, answer = ask(node, "/query", {"statement": f"SELECT k, v FROM tests.{name}"})
    assert status == 200 and sorted(answer["rows"]) == [["1", "<b>"], ["2", None]]
    assert answer["columns"] == [{"name": "k", "type": "int"}, {"name": "v", "type": "text"}] and not answer["has_more"]
    assert ask(node, "/query", {"statement": f"INSERT INTO tests.{name} (k) VALUES (3)"})[1]["message"] == "Done."
    counted = ask(node, "/query", {"statement": f"SELECT count(*) FROM tests.{name}"})[1]
    assert counted["warnings"] == ["Aggregation query used without partition key"]
    status, answer = ask(node, "/query", {"statement": "SELECT FROM"})
    assert status == 400 and "line 1:7" in answer["error"]
    assert ask(node, "/query", {"text": 1})[0] == 400
    own, other = f"http://127.0.0.1:{node.admin_port}", "http://127.0.0.1:1"
    body = {"statement": "SELECT release_version FROM system.local"}
    assert ask(node, "/query", body, {"Origin": own})[0] == 200
    assert ask(node, "/query", body, {"Origin": other})[0] == 403


def test_statements_need_a_login_where_clients_do(make_node):
    node = make_node(authenticator="PasswordAuthenticator", authorizer="CassandraAuthorizer", initial_password="s3cret").start()
    body = {"statement": "SELECT role FROM system_auth.roles"}
    status, answer = ask(node, "/query", body)
    assert status == 400 and "A username and a password are required" in answer["error"], answer
    status, answer = ask(node, "/query", {**body, "user": "cassandra", "password": "wrong"})
    assert status == 400 and "incorrect" in answer["error"]
    status, answer = ask(node, "/query", {**body, "user": "cassandra", "password": "s3cret"})
    assert status == 200 and answer["rows"] == [["cassandra"]]
    assert ask(node, "/overview")[1]["asks_for_login"] is True


def test_slow_requests_are_kept_without_their_values(make_node):
    node = make_node(slow_query_log_timeout="1us").start()
    ask(node, "/query", {"statement": "SELECT * FROM system_schema.tables WHERE keyspace_name = 'secret' /* secret */"})
    slow = ask(node, "/slow")[1]["requests"]
    shapes = {each["statement"]: each for each in slow}
    found = shapes["SELECT * FROM system_schema.tables WHERE keyspace_name = ?"]
    assert found["count"] == 1 and found["reason"] and "secret" not in json.dumps(slow)


def metrics(node):
    text = urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}/metrics", timeout=20).read().decode()
    return set(re.findall(r"^# TYPE (\w+)", text, re.MULTILINE))


def test_shed_requests_are_in_the_failure_counter(make_node):
    node = make_node(native_transport_timeout="0s")
    node.start()

    def shed():
        text = urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}/metrics", timeout=20).read().decode()
        return int(re.search(r'martlet_client_request_failures_total{request="Shed"} (\d+)', text)[1])

    before = shed()
    command = [binary(), "cql", "127.0.0.1", str(node.port), "-e", "SELECT * FROM system.local"]
    assert "timed out in the queue" in subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stderr
    assert shed() > before


def test_rules_and_dashboard_are_about_what_there_is(node):
    known = metrics(node)
    folder = ROOT / "conf/monitoring"
    used = set()
    rules = yaml.safe_load((folder / "alerts.yaml").read_text())["groups"][0]["rules"]
    for panel in json.loads((folder / "dashboard.json").read_text())["panels"]:
        for target in panel["targets"]:
            used |= set(re.findall(r"\b(?:martlet|process)_\w+", target["expr"]))
    for rule in rules:
        used |= set(re.findall(r"\bmartlet_\w+", rule["expr"]))
        page, _, place = rule["annotations"]["runbook"].partition("#")
        headings = re.findall(r"^#+ (.+)$", (ROOT / page).read_text(), re.MULTILINE)
        assert place in {heading.lower().replace(" ", "-") for heading in headings}, rule["alert"]
    unknown = {name for name in used if name not in known and re.sub(r"_(bucket|sum|count)$", "", name) not in known}
    assert len(rules) >= 10 and not unknown
