import CQL
import DataModel
import Driver
import Environment
import ReferenceModel
import SimulatedHost
import Simulation

/// The first step at which a cluster and the model disagree.
struct Disagreement: Sendable {
    let stepIndex: Int
    /// The error of the step, or nil if it returned different rows.
    let error: String?
    let lines: [String]
}

/// Runs a script on a simulated cluster and on the model, and compares every result.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class ScriptRunner: @unchecked Sendable {
    /// Long enough for the other nodes to notice that a node is down, or up again.
    private static let gossipDelay: Duration = .seconds(15)
    /// More pages than this mean that paging makes no progress.
    private static let pageLimit: Int = 5_000

    /// Errors that Cassandra also returns once a filtered column has an index.
    private static let expectedIndexErrors: [String] = [
        "ORDER BY with 2ndary indexes is not supported, except for ANN queries.",
        "Select on indexed columns and with IN clause for the PRIMARY KEY are not supported",
    ]

    private(set) var queryCount: Int = 0
    private let script: Script
    private let cluster: SimulatedCluster
    private var model: ReferenceModel
    private var connections: [Int: CQLConnection] = [:]
    private var downNode: Int?
    /// Until when a node may be affected by the last clock jump, on the clients' monotonic clock.
    private var jumpEndNanoseconds: UInt64 = 0
    /// Whether hints are delivered and views are built.
    private var isSettled: Bool = true
    private var replay: FeedReplay
    /// A replay from the latest snapshot with tombstones. Without tombstones, it could not reject later writes with old
    /// timestamps.
    private var snapshotReplay: FeedReplay?
    /// Whether only queries have run since the feed was compared with the table.
    private var isReplayed: Bool = false
    /// Whether a page of the last statement had a warning about tombstones.
    private var hasTombstoneWarning: Bool = false

    init(_ script: Script) throws {
        self.script = script
        self.model = ReferenceModel(table: script.table)
        self.replay = FeedReplay(like: model, from: "oldest")
        // Without hints and repair, replicas keep their differences. Views are exact only once replicas agree.
        self.cluster = try SimulatedCluster(
            seed: script.seed, nodeCount: script.nodeCount, shardCount: script.shardCount,
            settings: [
                "hinted_handoff_enabled": "\(script.hasViews)", "continuous_repair": "false",
                "batch_size_fail_threshold": "1MiB",
                "auto_snapshot": "false",
            ])
    }

    func run() throws -> Disagreement? {
        #if PLANTS
        if script.hasSmallLimits { TestSwitches.hasSmallLimits = true }
        defer { if script.hasSmallLimits { TestSwitches.hasSmallLimits = false } }
        #endif
        try cluster.start()
        return try cluster.run(timeLimit: .seconds(ReferenceModel.periodSeconds)) { _ in try await self.runSteps() }
    }

    private func runSteps() async throws -> Disagreement? {
        let replication: String = "{'class': 'SimpleStrategy', 'replication_factor': \(script.replicationFactor)}"
        _ = try await cluster.clients.connect(to: cluster.node).query(
            "CREATE KEYSPACE d WITH replication = \(replication)")
        _ = try await connection(to: 0).query(script.definition)
        for (index, step) in script.steps.enumerated() {
            do {
                guard let lines = try await runStep(step) else { continue }
                return Disagreement(stepIndex: index, error: nil, lines: lines)
            } catch {
                let text: String = (error as? CQLError)?.message ?? "\(error)"
                if ScriptRunner.expectedIndexErrors.contains(text) { continue }
                if script.hasViews, text == "Key may not be empty" { continue }
                return Disagreement(stepIndex: index, error: text, lines: ["-- error: " + text])
            }
        }
        return nil
    }

    /// Runs a step. Returns both results if they differ.
    private func runStep(_ step: Script.Step) async throws -> [String]? {
        switch step {
        case .statement(.select(let query), let route) where script.checksTombstones:
            return try await compareTombstones(of: query, route)
        case .statement(let statement, let route):
            if case .truncate = statement { try await recover() }
            if case .select = statement { try await settleViews() }
            if case .createView = statement { isSettled = false }
            if let lines = try await compare(statement, route) { return lines }
            if script.hasChanges { return try await compareFeed(after: statement, route) }
        case .neutral(let text): _ = try await connection(to: 0).query(text)
        case .period:
            try await settleViews()
            model.advancePeriod()
            replay.advancePeriod()
            snapshotReplay?.advancePeriod()
            for machine in cluster.nodes.map(\.machine) + [cluster.clients.machine] {
                machine.time.jump(byMicroseconds: Int64(ReferenceModel.periodSeconds) * 1_000_000)
            }
            jumpEndNanoseconds = cluster.clients.machine.time.monotonicNanoseconds + 120_000_000_000
        case .flush(let node): try await maintain(node, "/flush")
        case .compact(let node): try await maintain(node, "/compact")
        case .recover: try await recover()
        case .kill(let node):
            try await recover()
            (downNode, isSettled) = (node, false)
            cluster.nodes[node].kill()
            if script.nodeCount > 1 { try await cluster.clients.sleep(for: ScriptRunner.gossipDelay) }
        }
        return nil
    }

    private func settleViews() async throws {
        guard script.hasViews, !isSettled else { return }
        try await recover()
        try await cluster.clients.sleep(for: ScriptRunner.gossipDelay)
        isSettled = true
    }

    private func maintain(_ node: Int, _ path: String) async throws {
        guard node != downNode else { return }
        try await cluster.nodes[node].command(.work, path, [("keyspace", "d")], from: cluster.clients)
    }

    private func recover() async throws {
        guard let node = downNode else { return }
        downNode = nil
        connections[node] = nil
        try await cluster.nodes[node].restart()
        if script.nodeCount > 1 { try await cluster.clients.sleep(for: ScriptRunner.gossipDelay) }
    }

    private func compare(_ statement: ModelStatement, _ route: Script.Route) async throws -> [String]? {
        let expected: [[ModelValue?]] = model.execute(statement)
        var selectors: [ModelSelector] = [.column(ModelColumn("[applied]", .boolean, .regular))]
        if case .write(let write) = statement, write.isTransaction {
            selectors = [.column(ModelColumn("branch", .int, .regular))]
        }
        if case .select(let query) = statement { selectors = model.selectors(of: query) }
        let rows: [[[UInt8]?]]
        do {
            rows = try await send(statement, route)
        } catch let error as CQLError where isCausedByJump(error, of: statement) {
            try await cluster.clients.sleep(for: ScriptRunner.gossipDelay * 4)
            rows = try await send(statement, route)
        }
        if case .select = statement { queryCount += 1 }
        return difference(rows, selectors, from: expected, of: "the model")
    }

    private func compareTombstones(of query: ModelQuery, _ route: Script.Route) async throws -> [String]? {
        var outcome: TombstoneOutcome
        do {
            if let lines = try await compare(.select(query), route) { return lines }
            outcome = hasTombstoneWarning ? .warning : .quiet
        } catch let error as CQLError where error.message.contains("READ_TOO_MANY_TOMBSTONES") {
            outcome = .failure
        }
        let count: Int = model.nullCellCount(of: query)
        let expected = TombstoneOutcome(of: query, nullCellCount: count)
        return outcome == expected
            ? nil : ["-- the model: \(expected), for \(count) null cells", "-- the cluster: \(outcome)"]
    }

    /// A node that was comparing clocks during the jump rejects writes until it has compared them again. A rejected
    /// TRUNCATE may have been applied on other nodes, and is safe to repeat.
    private func isCausedByJump(_ error: CQLError, of statement: ModelStatement) -> Bool {
        guard cluster.clients.machine.time.monotonicNanoseconds < jumpEndNanoseconds else { return false }
        if case .truncate = statement { return error.message.contains("; correct the clock") }
        return error.message.hasPrefix("This node cannot assign timestamps")
    }

    /// At the first query after other statements, compares the table with its feed, replayed from the start and from snapshots.
    private func compareFeed(after statement: ModelStatement, _ route: Script.Route) async throws -> [String]? {
        guard case .select = statement else {
            replay.followSchema(statement)
            snapshotReplay?.followSchema(statement)
            isReplayed = false
            return nil
        }
        if isReplayed { return nil }
        isReplayed = true
        let connection: CQLConnection = try await connection(to: route.node)
        try await replay.catchUp(on: connection, route)
        var copies: [(String, ReferenceModel)] = [("the replayed feed", replay.copy)]
        if var following = snapshotReplay {
            try await following.catchUp(on: connection, route)
            copies.append(("the feed after a snapshot", following.copy))
            snapshotReplay = following
        }
        // Decide by the route, so that shrinking does not move the snapshots.
        if route.isPrepared {
            for start in ["snapshot", "snapshot_with_tombstones"] {
                var snapshot: FeedReplay = FeedReplay(like: model, from: start)
                try await snapshot.catchUp(on: connection, route)
                copies.append(("the feed's \(start)", snapshot.copy))
                snapshotReplay = snapshot
            }
        }
        let scan: ModelQuery = replay.scan
        let rows: [[[UInt8]?]] = try await send(.select(scan), route)
        for case (let name, var copy) in copies {
            guard let lines = difference(rows, scan.selectors, from: copy.execute(.select(scan)), of: name) else {
                continue
            }
            var renderer: ModelText = ModelText(usesMarkers: false)
            return ["> " + renderer.text(of: .select(scan))] + lines
        }
        return nil
    }

    private func difference(
        _ rows: [[[UInt8]?]], _ selectors: [ModelSelector], from expected: [[ModelValue?]], of source: String
    ) -> [String]? {
        let actual: [[ModelValue?]] = rows.map { row in
            zip(row, selectors).map { bytes, selector in bytes.map { ScriptRunner.value($0, of: selector) } }
        }
        guard actual != expected else { return nil }
        func lines(_ rows: [[ModelValue?]], _ prefix: String) -> [String] {
            rows.map { prefix + $0.map { $0?.literal ?? "null" }.joined(separator: ", ") }
        }
        return ["-- \(source):"] + lines(expected, "row ") + ["-- the cluster:"] + lines(actual, "-- row ")
    }

    /// Executes a statement and returns the rows of all pages.
    private func send(_ statement: ModelStatement, _ route: Script.Route) async throws -> [[[UInt8]?]] {
        #if PLANTS
        if !route.usesHotPath { TestSwitches.skipsHotPath = true }
        defer { if !route.usesHotPath { TestSwitches.skipsHotPath = false } }
        #endif
        var renderer: ModelText = ModelText(usesMarkers: route.isPrepared)
        let text: String = renderer.text(of: statement)
        let values: [(any CQLEncodable)?] = renderer.values.map { $0.map { EncodedValue(bytes: $0.bytes) } }
        let connection: CQLConnection = try await connection(to: route.node)
        let prepared: PreparedStatement? = route.isPrepared ? try await connection.prepare(text) : nil
        var options: QueryOptions = QueryOptions(consistency: route.consistency)
        options.pageSize = route.pageSize
        var rows: [[[UInt8]?]] = []
        hasTombstoneWarning = false
        for _ in 0..<ScriptRunner.pageLimit {
            let result: QueryResult
            if let prepared {
                result = try await connection.execute(prepared, values: values, options: options)
            } else {
                result = try await connection.query(text, options: options)
            }
            if result.warnings.contains(where: { $0.contains("tombstone_warn_threshold") }) {
                hasTombstoneWarning = true
            }
            guard case .rows(let page) = result.outcome else { return rows }
            if let size = route.pageSize, page.count > size { throw PagingFailure.pageIsTooLarge }
            rows += page.map { row in page.columns.indices.map { row.bytes(at: $0) } }
            guard let state = result.pagingState else { return rows }
            options.pagingState = state
        }
        throw PagingFailure.pagesDoNotEnd
    }

    private func connection(to preferredNode: Int) async throws -> CQLConnection {
        if script.nodeCount == 1 { try await recover() }
        let node: Int = preferredNode == downNode ? (preferredNode + 1) % script.nodeCount : preferredNode
        if let connection = connections[node] { return connection }
        let connection: CQLConnection = try await cluster.clients.connect(to: cluster.nodes[node])
        _ = try await connection.query("USE d")
        connections[node] = connection
        return connection
    }

    private static func value(_ bytes: [UInt8], of selector: ModelSelector) -> ModelValue {
        let value: ModelValue = ModelValue(bytes, as: selector.type)
        guard case .timeToLive = selector, case .int(let seconds) = value else { return value }
        return .int((seconds - 1) / Int32(ReferenceModel.periodSeconds) + 1)
    }
}

private enum PagingFailure: Error {
    case pageIsTooLarge, pagesDoNotEnd
}

/// A value encoded by the model, which bypasses the driver's encoders.
private struct EncodedValue: CQLEncodable {
    let bytes: [UInt8]

    func boundValue(as type: CQLType?) throws -> BoundValue { .bytes(bytes) }
}
