"""Full-text search on real processes: against an independent BM25, and through LangChain."""

import pathlib
import random
import re

import bm25s
import pytest
import Stemmer
from cassandra import ConsistencyLevel
from cassandra.concurrent import execute_concurrent_with_args
from cassio.table.cql import STANDARD_ANALYZER
from langchain_community.vectorstores import Cassandra
from langchain_core.embeddings import DeterministicFakeEmbedding

import connections
from martlet_cluster import MartletCluster, nodetool
from martlet_node import ROOT
from test_runbooks import until


def paragraphs():
    """The licence texts of Debian's base-files, and this project's manual."""
    files = sorted(pathlib.Path("/usr/share/common-licenses").iterdir()) + sorted(ROOT.glob("docs/**/*.md"))
    found = (" ".join(part.split()) for file in files for part in file.read_text(errors="replace").split("\n\n"))
    return sorted({text for text in found if len(re.findall("[a-z]{4,}", text)) >= 5})


def independent_rankings(texts, queries):
    """For each query, the score of each text."""
    options = {
        "stopwords": "en", "stemmer": Stemmer.Stemmer("english"), "token_pattern": r"\w+(?:['.]\w+)*",
        "return_ids": False, "show_progress": False,
    }
    model = bm25s.BM25(method="lucene", k1=1.2, b=0.75)
    model.index(bm25s.tokenize(texts, **options), show_progress=False)
    return [model.get_scores(terms) for terms in bm25s.tokenize(queries, **options)]


@pytest.mark.parametrize(("nodes", "factor"), [(1, 1), (3, 2)])
@pytest.mark.slow
def test_the_top_ten_are_those_of_bm25s(nodes, factor, tmp_path, record_property):
    texts = paragraphs()
    draw = random.Random(1)
    queries = [" ".join(draw.sample(re.findall("[a-z]{4,}", text), 3)) + " node" for text in draw.sample(texts, 100)]
    expected = independent_rankings(texts, queries)
    cluster = MartletCluster(tmp_path / "cluster").up("--nodes", nodes)

    def everywhere(command):
        for number in range(1, nodes + 1):
            nodetool(cluster, command, "s", number=number)

    def agreement():
        same = 0
        for query, scores in zip(queries, expected, strict=True):
            rows = session.execute(select, (query, query)).all()
            assert len(rows) == 10
            assert [row.score for row in rows] == sorted((row.score for row in rows), reverse=True)
            # A text that ties with the tenth is as good.
            same += sum(scores[row.id] >= sorted(scores)[-10] for row in rows)
        return same / (10 * len(queries))

    try:
        with cluster.session(1, consistency_level=ConsistencyLevel.ALL) as session:
            replication = f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}"
            session.execute(f"CREATE KEYSPACE s WITH replication = {replication}")
            session.execute("CREATE TABLE s.t (id int PRIMARY KEY, body text) WITH compaction = "
                            "{'class': 'SizeTieredCompactionStrategy', 'enabled': false}")
            session.execute("CREATE INDEX ON s.t (body) USING 'sai' WITH OPTIONS = {'index_analyzer': 'english'}")
            insert = session.prepare("INSERT INTO s.t (id, body) VALUES (?, ?)")
            select = session.prepare("SELECT id, bm25(body, ?) AS score FROM s.t ORDER BY body BM25 OF ? LIMIT 10")
            # Some rows have another text first.
            execute_concurrent_with_args(session, insert, [(row, texts[-row]) for row in range(0, len(texts), 20)])
            for part in range(3):
                everywhere("flush")
                execute_concurrent_with_args(session, insert, list(enumerate(texts))[part::3])
            before = agreement()
            everywhere("flush")
            everywhere("compact")
            after = agreement()
    finally:
        cluster.destroy()
    record_property(f"top ten shared with bm25s, {len(texts)} texts on {nodes} nodes", f"{before}, compacted {after}")
    assert min(before, after) >= 0.95


@pytest.mark.slow
def test_rows_count_once_after_a_replication_change(tmp_path):
    """Each new replica streams its ranges from both old ones."""
    cluster = MartletCluster(tmp_path / "cluster").up("--nodes", 3)
    keyspace = "KEYSPACE s WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {}}}"
    try:
        with cluster.session(1, consistency_level=ConsistencyLevel.ALL) as session:
            session.execute("CREATE " + keyspace.format(2))
            session.execute("CREATE TABLE s.t (id int PRIMARY KEY, body text)")
            session.execute("CREATE INDEX ON s.t (body) USING 'sai' WITH OPTIONS = {'index_analyzer': 'standard'}")
            insert = session.prepare("INSERT INTO s.t (id, body) VALUES (?, 'swift')")
            execute_concurrent_with_args(session, insert, [(row,) for row in range(600)])
            session.execute("ALTER " + keyspace.format(3))
        until(lambda: "No ring changes" in nodetool(cluster, "ringchanges"))
        explain = "EXPLAIN SELECT id FROM s.t WHERE body : 'swift'"
        until(lambda: all("in 600 of 600 rows" in cluster.cql(number, explain) for number in (1, 2, 3)))
        # These rows are in the memtable when their copies arrive.
        cluster.cql(1, "CONSISTENCY ALL; " + "".join(
            f"INSERT INTO s.t (id, body) VALUES ({row}, 'swift');" for row in range(600, 900)))
        nodetool(cluster, "rebuild")
        until(lambda: "in 900 of 900 rows" in cluster.cql(1, explain))
    finally:
        cluster.destroy()


def test_langchain_searches_bodies_and_vectors(session, new_name):
    store = Cassandra(
        DeterministicFakeEmbedding(size=8), session=session, keyspace=connections.KEYSPACE, table_name=new_name(),
        body_index_options=[STANDARD_ANALYZER],
    )
    texts = ["Swifts sleep in flight", "A martin's nest", "SWIFTS nest under roofs"]
    store.add_texts(texts, metadatas=[{"kind": "a"}, {"kind": "a"}, {"kind": "b"}])

    def found(**conditions):
        return sorted(document.page_content for document in store.similarity_search("bird", k=3, **conditions))

    assert found(body_search="swifts") == [texts[2], texts[0]]
    assert found(body_search=["swifts", "nest"]) == [texts[2]]
    assert found(body_search="nest", filter={"kind": "a"}) == [texts[1]]
    assert found(body_search="owl") == []


def test_functions_of_users_keep_their_names(make_node):
    node = make_node(user_defined_functions_enabled="true").start()
    with connections.connected(node) as session:
        session.execute(connections.CREATE_KEYSPACE)
        session.set_keyspace(connections.KEYSPACE)
        session.execute("CREATE TABLE t (k int PRIMARY KEY, body text)")
        session.execute("CREATE INDEX ON t (body) USING 'sai' WITH OPTIONS = {'index_analyzer': 'standard'}")
        session.execute("INSERT INTO t (k, body) VALUES (1, 'swift')")
        for signature in ("sai_analyze(a text, b text)", "bm25(a text)"):
            session.execute(
                f"CREATE FUNCTION {signature} CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return 7;'"
            )
        row = session.execute("SELECT sai_analyze(body, 'standard'), bm25(body), bm25(body, 'swift') FROM t").one()
        assert row[:2] == (7, 7) and 0 < row[2] < 1
