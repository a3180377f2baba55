import CQL
import Cluster
import DataModel
import Environment
import NodeCore
import Query
import SimulatedHost
import Storage
import Testing

@testable import NodeRuntime
@testable import Simulation

/// The slow request log names the one thing that was slow.
@Suite struct SlowRequestCauseTests {
    private static let write: String = "UPDATE k.t SET v = 2 WHERE id = 1"
    private static let read: String = "SELECT v FROM k.t WHERE id = 1"
    private static let disk: String = "while this node was reading from disk"
    private static let commitLog: String = "waiting for this node's commit log sync"

    /// Runs a statement on node 0 while some disks are slow, and expects exactly one cause.
    private static func expect(
        _ cause: String, for text: String, diskMilliseconds: [Int], isPrepared: Bool,
        otherWriteCount: Int = 0
    ) throws {
        try OperatedCluster.run(
            ["a", "a"], replication: "2", settings: ["slow_query_log_timeout": "250ms"], shardCount: 2
        ) { nodes in
            try await nodes.fill(.all)
            for node in nodes.cluster.nodes { try await node.perform { try await $0.engine.flush() } }
            try await nodes.restart(0, 1)
            try await nodes.query("CREATE TABLE k.other (id int PRIMARY KEY)")
            let wire = try await nodes.cluster.clients.start(on: nodes[0])
            let load = try await nodes.cluster.clients.start(on: nodes[0])
            let statement = try await wire.prepare(text)
            for (node, delay) in zip(nodes.cluster.nodes, diskMilliseconds) {
                node.machine.disk.faults.latency = SimulatedLatency(
                    minimum: .milliseconds(delay), maximum: .milliseconds(delay))
                node.machine.disk.faults.cacheMissProbability = 1
            }
            let options: QueryOptions = QueryOptions(consistency: .all)
            if isPrepared {
                wire.send(wire.executions(statement, [[]], options: options))
                for id in 0..<otherWriteCount {
                    _ = try await load.query(
                        "INSERT INTO k.other (id) VALUES (\(id))", options: QueryOptions(consistency: .one))
                }
                _ = try await wire.next()
            } else {
                _ = try await wire.query(text, options: options)
            }
            let all: [SlowRequest] = try await nodes[0].perform { $0.services.statements[0].slowRequests?.all ?? [] }
            let slow: SlowRequest = try #require(all.first { !$0.statement.contains("other") })
            let peer: String = try await nodes[1].perform {
                $0.services.metadata.current?.member(NodeID($0.services.local.hostID))?.internode.description ?? ""
            }
            #expect(slow.waits.shares.map(\.name) == [cause == "peer" ? "waiting for node \(peer)" : cause])
            #expect(slow.waits.coveredNanoseconds > slow.durationNanoseconds / 2, "\(slow.reason)")
        }
    }

    @Test(arguments: [false, true]) func aSlowDiskRead(isPrepared: Bool) throws {
        try Self.expect(Self.disk, for: Self.read, diskMilliseconds: [300, 1], isPrepared: isPrepared)
    }

    @Test(arguments: [false, true]) func aSlowCommitLog(isPrepared: Bool) throws {
        try Self.expect(Self.commitLog, for: Self.write, diskMilliseconds: [300, 1], isPrepared: isPrepared)
    }

    @Test(arguments: [read, write]) func aSlowReplicaWhileTheCommitLogIsBusy(text: String) throws {
        try Self.expect("peer", for: text, diskMilliseconds: [3, 300], isPrepared: true, otherWriteCount: 300)
    }

    @Test(arguments: ["SELECT v FROM k.t", write + " IF v = 1"]) func aSlowReplicaOnTheGeneralPath(text: String) throws
    {
        try Self.expect("peer", for: text, diskMilliseconds: [1, 900], isPrepared: false)
    }

    @Test func shortSyncsAndTheWaitsOfOtherOperationsExplainNothing() {
        var history: WaitHistory = WaitHistory()
        let request: Range<UInt64> = 0..<1_000_000_000
        for step: UInt64 in 0..<20 { history.note(.commitLog, during: step * 50_000_000..<(step + 1) * 50_000_000) }
        history.note(.diskReads, during: request)
        history.note(.node("a", .read), during: 0..<700_000_000)
        #expect(history.breakdown(of: request, [.write]).shares.isEmpty)
        let shares: [LoopStalls.Share] = history.breakdown(of: request, [.read]).shares
        #expect(shares.map(\.name) == ["waiting for node a", Self.disk])
        #expect(shares.map(\.nanoseconds) == [700_000_000, 300_000_000])
    }
}
