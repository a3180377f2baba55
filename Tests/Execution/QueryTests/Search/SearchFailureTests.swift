import CQL
import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Indexes
@testable import Query
@testable import Storage
@testable import Tables
@testable import TextAnalysis

/// Searches whose index is incomplete, corrupt or unusable, or that run out of time.
@Suite struct SearchFailureTests {
    private static let table = "CREATE TABLE t (k int PRIMARY KEY, body text, v vector<float, 2>)"

    private static func index(_ analyzer: String, _ more: String = "") -> String {
        "CREATE INDEX ON t (body) USING 'sai' WITH OPTIONS = {'index_analyzer': '\(analyzer)'\(more)}"
    }

    /// Runs `body` with the only index of a node that has one shard.
    private func withIndex<Result: Sendable>(
        of group: ShardGroup, in world: SimulatedWorld,
        _ body: @escaping @Sendable (TableStore, TableIndex) async throws -> Result
    ) throws -> Result {
        try world.run(on: group.host.loops[0]) {
            let shard = group.engine.shards[0]
            let table = try #require(shard.tableIDs.compactMap { shard.table($0) }.first { !$0.indexes.isEmpty })
            return try await body(table, table.indexes[0])
        }
    }

    private static func command(_ search: TextSearch, _ index: TableIndex) -> IndexCommand {
        var command = IndexCommand(index: index.id, terms: [], partitions: .all, placeLimit: 10)
        command.text = search
        return command
    }

    /// An n-gram analyzer makes several terms of each character, so it analyses less text for one search.
    @Test(arguments: [
        ("ngram", 2, true), ("ngram", 4, false), ("standard", 9, true), ("standard", 12, false),
    ])
    func muchUnindexedTextIsScanned(analyzer: String, rowCount: Int, isSearched: Bool) throws {
        let node = try NodeUnderTest(shards: 1, Self.table, Self.index(analyzer))
        let filler = String(repeating: "aaaaaaaaa ", count: 10_000)
        for k in 0..<rowCount {
            try node.run("INSERT INTO t (k, body) VALUES (\(k), '\(filler)\(k == 1 ? "z" : "y")')")
        }
        try node.flush()
        let answer = try withIndex(of: node.group, in: node.world) { table, index in
            table.shard.directory.retire(index.remove(table.sstables.map(\.generation)), isReplaced: true)
            return try await table.searchIndex(
                Self.command(TextSearch(.matches, clauses: [TextClause(terms: [[0x7A]])]), index))
        }
        #expect((answer != .notReady) == isSearched)
        #expect(try node.rows("SELECT k FROM t WHERE body : 'z'") == ["1"])
        let ranked = "SELECT k FROM t ORDER BY body BM25 OF 'z' LIMIT 3"
        #expect(try node.rows(ranked) == ["1"])
        #expect(try node.run(ranked).warnings.isEmpty == isSearched)
    }

    @Test(arguments: [false, true]) func aPrefixSearchEndsAtItsDeadline(flushes: Bool) throws {
        let node = try NodeUnderTest(shards: 1, Self.table, Self.index("standard"))
        try node.run("INSERT INTO t (k, body) VALUES (1, '\((0..<3_000).map { "h\($0)" }.joined(separator: " "))')")
        if flushes { try node.flush() }
        let answers = try withIndex(of: node.group, in: node.world) { table, index in
            let time = table.shard.host.time
            let search = TextSearch(.matches, clauses: [TextClause(terms: [], prefix: [0x68])])
            var command = Self.command(search, index)
            command.deadlineNanoseconds = time.monotonicNanoseconds + 1_000_000_000
            let timely = try await table.searchIndex(command)
            var late = TextIndexSearch(command, search, index, table, SearchPacer(table.shard, shares: 1_000))
            try await time.sleep(for: .seconds(2))
            return [timely, try await late.run()]
        }
        #expect(answers.map { $0 == .tooMany } == [false, true])
    }

    /// The files have valid checksums, and a row that no writer makes.
    @Test(arguments: [false, true]) func aMalformedIndexFileIsRebuilt(hasVectors: Bool) throws {
        let node = try NodeUnderTest(
            shards: 1, Self.table, hasVectors ? "CREATE INDEX ON t (v) USING 'sai'" : Self.index("standard"),
            "INSERT INTO t (k, body, v) VALUES (1, 'a', [1, 2])")
        try node.flush()
        try withIndex(of: node.group, in: node.world) { table, index in
            let generation = try #require(table.sstables.first?.generation)
            let writer = IndexFileWriter(shard: table.shard, table: table, index: index, generation: generation)
            let file = try await writer.write(as: "malformed.idx") { (writer) throws(StorageError) in
                if hasVectors {
                    let centre = (VectorEntries.centroidKey(0), VectorMath.value([1, 0]))
                    try IndexFileWriter.add([centre], under: VectorEntries.centroidsTerm, to: writer)
                    let group: ([UInt8], [UInt8]) = (VectorEntries.groupKey(0), [9])
                    return try IndexFileWriter.add([group], under: VectorEntries.term(ofList: 0), to: writer)
                }
                writer.beginPartition(TextEntries.summariesKey)
                let place: [UInt8] = TextEntries.onlyRow
                try place.span.bytes.withUnsafeBytes { (place) throws(StorageError) in
                    try writer.addRow(clustering: place, row: IndexRunCursor.markerOnlyRow)
                }
                writer.endPartition()
            }
            table.shard.directory.retire(index.remove([generation]), isReplaced: true)
            index.add(file, for: generation)
        }
        let clause = hasVectors ? "ORDER BY v ANN OF [1, 1] LIMIT 1" : "WHERE body : 'a'"
        #expect(try node.rows("SELECT k FROM t \(clause)") == ["1"])
        try node.pause(.seconds(1))
        let paths = try withIndex(of: node.group, in: node.world) { _, index in index.files.values.map(\.path) }
        #expect(paths.count == 1 && !paths[0].hasSuffix("malformed.idx"))
    }

    @Test func aNodeWithoutTheAnalyzerRefusesSearchesAndIsScannedByOthers() throws {
        let cluster = try ClusterUnderTest(
            replication: ClusterUnderTest.simple(1), formats: .newest, Self.table,
            Self.index("english", ", 'case_sensitive': false, 'equals_behaviour_when_analyzed': 'match'"))
        var schema = cluster.schema
        let table = try #require(schema.keyspaces["ks"]?.tables["t"])
        var columns = table.columns
        let body = try #require(columns.firstIndex { $0.name == "body" })
        columns[body].indexes[0].options["index_analyzer"] = "klingon"
        schema.keyspaces["ks"]?.tables["t"] = table.replacingColumns(columns)
        let (node, changed) = (try #require(cluster.nodes[2]), schema)
        try cluster.world.run { _ = try await node.live.apply(changed) }
        for k in 0..<30 { try cluster.run("INSERT INTO t (k, body) VALUES (\(k), 'Two nests')", on: 2, .one) }
        for text in [
            "SELECT k FROM t WHERE body : 'nest'", "SELECT k FROM t WHERE body = 'nest' ALLOW FILTERING",
            "SELECT bm25(body, 'nest') FROM t", "SELECT k FROM t ORDER BY body BM25 OF 'nest' LIMIT 1",
        ] {
            let message = cluster.refusal(text, on: 2, .one)?.message ?? ""
            #expect(message.contains("t_body_idx") && message.contains("no analyzer 'klingon'"), "\(text): \(message)")
        }
        #expect(node.group.engine.health.count(of: .index) > 0)
        #expect(try cluster.rows("SELECT k FROM t WHERE body : 'nest'", .one).count == 30)
        let ranked = "SELECT k FROM t ORDER BY body BM25 OF 'nest' LIMIT 50"
        #expect(try cluster.rows(ranked, .one).count == 30)
        let (result, events) = try traced(ranked, cluster)
        #expect(result.warnings.count == 1)
        #expect(events.contains { $0.contains("it does not have the index") })
    }

    private func traced(_ text: String, _ cluster: ClusterUnderTest) throws -> (QueryResult, [String]) {
        let first = try #require(cluster.nodes[0])
        let trace = RequestTrace(id: UUID(high: 1, low: 1), source: .loopback(port: 1), host: first.group.host)
        let context = RequestContext(consistency: .one, keyspace: "ks", trace: trace)
        let result = try cluster.world.run { try await first.execute(text, [], context) }
        return (result, trace.takeEvents().map(\.activity))
    }

    /// Any three of its rows are more than a search analyses. The nodes in `building` have no index files.
    private func cluster(nodes: Int = 3, factor: Int, rowCount: Int, building: Range<Int>) throws -> ClusterUnderTest {
        let cluster = try ClusterUnderTest(
            nodes: nodes, shards: 1, replication: ClusterUnderTest.simple(factor), formats: .newest, Self.table,
            Self.index("ngram"))
        let filler = String(repeating: "a", count: 100_000)
        for k in 0..<rowCount {
            try cluster.run("INSERT INTO t (k, body) VALUES (\(k), '\(filler)\(k == 1 ? "z" : "y")')", .all)
        }
        try cluster.flush()
        for case let node? in cluster.nodes[building] {
            try withIndex(of: node.group, in: cluster.world) { table, index in
                table.shard.directory.retire(index.remove(table.sstables.map(\.generation)), isReplaced: true)
            }
        }
        return cluster
    }

    @Test(arguments: cases([2, 3], long: [1])) func statisticsComeFromAReplicaThatHasItsIndex(buildingCount: Int) throws
    {
        let cluster = try cluster(factor: 3, rowCount: 5, building: 0..<buildingCount)
        let (result, events) = try traced("SELECT bm25(body, 'z') FROM t WHERE k = 1", cluster)
        #expect(result.warnings.isEmpty == (buildingCount < 3))
        #expect(events.contains { $0.hasPrefix("Partial term statistics") } == (buildingCount == 3))
    }

    @Test func otherReplicasStandInForANodeThatIsBuildingItsIndex() throws {
        let cluster = try cluster(nodes: 5, factor: 3, rowCount: 16, building: 0..<1)
        for clause in ["WHERE body : 'z'", "ORDER BY body BM25 OF 'z' LIMIT 3"] {
            let (result, events) = try traced("SELECT k FROM t \(clause)", cluster)
            let rows: [String] = if case .rows(let rows) = result.kind { NodeUnderTest.texts(rows) } else { [] }
            #expect(rows == ["1"])
            #expect(!events.contains { $0.contains("scanning the table") })
            #expect(events.count { $0.contains("is not ready") } <= 2, "\(events)")
        }
    }

    @Test(.enabled(if: runsLongTests)) func aRankingDoesNotGoOnAfterARangeWithoutAnIndex() throws {
        let cluster = try cluster(factor: 1, rowCount: 90, building: 0..<3)
        let (result, events) = try traced("SELECT k FROM t ORDER BY body BM25 OF 'z' LIMIT 3", cluster)
        let rows: [String] = if case .rows(let rows) = result.kind { NodeUnderTest.texts(rows) } else { [] }
        #expect(rows == ["1"])
        #expect(
            events.prefix { $0 != "Ranking all rows that the indexes match" }.count { $0.contains("is not ready") } == 1
        )
    }
}
