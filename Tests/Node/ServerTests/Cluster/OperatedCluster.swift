import AntiEntropy
import CQL
import Cluster
import DataModel
import Driver
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Whole nodes in datacenters with the table `k.t`, without hints or continuous repair to hide what an operation loses.
struct OperatedCluster: Sendable {
    static let rowCount = 24

    let cluster: SimulatedCluster

    /// Starts the first `running` nodes, creates the table and runs `body`.
    static func run(
        _ datacenters: [String], running: Int? = nil, replication: String, settings: [String: String] = [:],
        formats: FormatVersion = .newest, shardCount: Int = 1,
        _ body: @escaping @Sendable (OperatedCluster) async throws -> Void
    ) throws {
        let quiet = ["continuous_repair": "false", "hinted_handoff_enabled": "false", "num_tokens": "4"]
        let cluster = try SimulatedCluster(
            seed: 32, nodeCount: datacenters.count, shardCount: shardCount, settings: quiet.merging(settings) { $1 })
        for (node, name) in zip(cluster.nodes, datacenters) { try node.configuration.set("data_center", name) }
        for node in cluster.nodes { node.configuration.formats = formats }
        try cluster.run { cluster in
            for node in cluster.nodes.prefix(running ?? datacenters.count) { try await node.start() }
            let operated = OperatedCluster(cluster: cluster)
            try await cluster.waitUntilMembersAgree()
            try await operated.query("CREATE KEYSPACE k WITH replication = \(options(replication))")
            try await operated.query("CREATE TABLE k.t (id int PRIMARY KEY, v int) WITH read_repair = 'NONE'")
            try await body(operated)
        }
    }

    /// `3` is SimpleStrategy, `'east': 3` NetworkTopologyStrategy.
    static func options(_ replication: String) -> String {
        Int(replication) == nil
            ? "{'class': 'NetworkTopologyStrategy', \(replication)}"
            : "{'class': 'SimpleStrategy', 'replication_factor': \(replication)}"
    }

    subscript(index: Int) -> SimulatedNode { cluster.nodes[index] }

    /// See `SimulatedCluster.letTimePass`.
    func letTimePass(_ duration: Duration) async throws { try await cluster.letTimePass(duration) }

    func query(_ texts: String..., at index: Int = 0, _ level: Consistency = .one) async throws {
        try await query(texts, at: index, level)
    }

    private func query(_ texts: [String], at index: Int, _ level: Consistency) async throws {
        let client = try await cluster.clients.connect(to: self[index])
        defer { client.close() }
        for text in texts { _ = try await client.query(text, options: QueryOptions(consistency: level)) }
    }

    func alter(_ replication: String, at index: Int = 0) async throws {
        try await query("ALTER KEYSPACE k WITH replication = \(Self.options(replication))", at: index)
    }

    func fill(at index: Int = 0, _ level: Consistency) async throws {
        try await query((0..<Self.rowCount).map { "INSERT INTO k.t (id, v) VALUES (\($0), 1)" }, at: index, level)
    }

    /// Writes rows to the new table `k.large`, which take several seconds to stream.
    func fillLarge(rowCount: Int = 40, byteCount: Int = 60_000) async throws {
        try await query("CREATE TABLE k.large (id int PRIMARY KEY, v text) WITH read_repair = 'NONE'")
        var random = SeededGenerator(seed: 1)
        for id in 0..<rowCount {
            let value = String(decoding: random.bytes(byteCount).map { 97 + $0 % 26 }, as: UTF8.self)
            try await query("INSERT INTO k.large (id, v) VALUES (\(id), '\(value)')", at: 0, .all)
        }
    }

    func count(at index: Int = 0, _ level: Consistency) async throws -> Int { try await count("k.t", at: index, level) }

    func count(_ table: String, at index: Int = 0, _ level: Consistency) async throws -> Int {
        let client = try await cluster.clients.connect(to: self[index])
        defer { client.close() }
        return try await client.query("SELECT id FROM \(table)", options: QueryOptions(consistency: level)).rows.count
    }

    /// Limits the streams of all nodes that are up; 0 lifts the limit.
    func throttle(to bytesPerSecond: Int) async throws {
        for node in cluster.nodes where node.isUp {
            try await node.perform {
                await $0.services.streams.source.setThroughput(
                    bytesPerSecond: bytesPerSecond, interDatacenter: bytesPerSecond)
            }
        }
    }

    /// Kills nodes and waits until the others have noticed.
    func kill(_ indexes: Int..., sourceLocation: SourceLocation = #_sourceLocation) async throws {
        for index in indexes { self[index].kill() }
        try await cluster.waitUntilSeenDown(indexes, sourceLocation: sourceLocation)
    }

    /// Restarts nodes and waits until they and the others see each other.
    func restart(_ indexes: Int..., sourceLocation: SourceLocation = #_sourceLocation) async throws {
        for index in indexes { try await self[index].restart() }
        try await cluster.waitUntilMembersAgree(sourceLocation: sourceLocation)
    }

    /// Flushes a node and restarts it without its SSTables.
    func loseFiles(of index: Int) async throws {
        try await self[index].perform { try await $0.services.engine.flush() }
        await self[index].stop()
        let disk = self[index].machine.disk
        for path in disk.files() where path.hasSuffix(".sst") { disk.deleteFile(path) }
        try await restart(index)
    }

    /// Whether a running node has lost data of `k.t`.
    func isIncomplete(_ index: Int) throws -> Bool {
        try #require(self[index].running).services.engine.health.incompleteTables.contains("k.t")
    }

    func replace(_ dead: Int, by index: Int) async throws {
        try self[index].configuration.set("replace_address_first_boot", self[dead].address.hostText)
        try await self[index].start()
    }

    func id(_ index: Int) throws -> NodeID { NodeID(try #require(self[index].running?.hostID)) }

    func ring<Value: Sendable>(
        at index: Int = 0, _ body: @escaping @Sendable (RingOperations) async throws -> Value
    ) async throws -> Value {
        try await self[index].perform { try await body($0.services.ring) }
    }

    /// Changes the keyspace `k` in the metadata, past the checks of statements.
    func editKeyspace(_ edit: @escaping @Sendable (inout KeyspaceDefinition) -> Void) async throws {
        try await self[0].perform { node in
            _ = try await node.services.metadata.change(timeout: .seconds(10)) { before in
                var (after, schema) = (before, before.schema)
                guard var keyspace = schema.keyspaces["k"] else { return nil }
                edit(&keyspace)
                schema.keyspaces["k"] = keyspace
                after.set(schema)
                return after
            }
        }
        try await cluster.waitUntilMembersAgree()
    }

    /// Waits until no change is queued or under way.
    func settle(at index: Int = 0, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await cluster.waitUntilRingIsStable(at: index, sourceLocation: sourceLocation)
    }

    /// Waits until node 0 reports that a change cannot proceed and names `command` as a way out.
    func blockedChange(advising command: String, sourceLocation: SourceLocation = #_sourceLocation) async throws
        -> RingOperations.Report
    {
        var report: RingOperations.Report?
        try await cluster.waitUntil("a change advises \(command)", within: 60, sourceLocation: sourceLocation) {
            report = try await ring { await $0.reports.first }
            return report?.waitReason.contains(command) == true
        }
        return try #require(report)
    }

    /// Waits until a change is blocked by nodes that are down, and lets it proceed without them.
    func forceBlockedChange(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let report = try await blockedChange(advising: "forceringchange", sourceLocation: sourceLocation)
        _ = try await ring { try await $0.goOnWithoutMissingReplicas(report) }
    }

    /// Waits until a node is fetching a table in a stream with this title.
    func waitUntilStreaming(_ title: String, to index: Int, sourceLocation: SourceLocation = #_sourceLocation)
        async throws
    {
        let receiver = try #require(self[index].running, sourceLocation: sourceLocation).services.streams.receiver
        try await cluster.waitUntil("\(title) is streaming", within: 30, sourceLocation: sourceLocation) {
            receiver.progress().contains { $0.title == title && $0.table != nil }
        }
    }

    /// Lets the automatic cleanup run on all nodes that are up.
    func letCleanupRun(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        for node in cluster.nodes where node.isUp { try await node.perform { try await $0.services.engine.flush() } }
        // The delay starts over if the ring has changed since it began.
        try await letTimePass(RingOperations.Settings().cleanupDelay * 2)
        try await cluster.waitUntilCleanedUp(sourceLocation: sourceLocation)
    }
}
