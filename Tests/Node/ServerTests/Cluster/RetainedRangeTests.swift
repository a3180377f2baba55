import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import RingChanges
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Rows that only a former owner has are neither lost nor recovered in part.
@Suite struct RetainedRangeTests {
    /// Leaves all rows on node 0 and their ranges with the other nodes.
    private func withRetainedRows(
        _ others: [String], replication: String,
        _ body: @escaping @Sendable (OperatedCluster, UUID) async throws -> Void
    ) throws {
        try OperatedCluster.run(["old"] + others, replication: "'old': 1") { nodes in
            try await nodes.fill(.one)
            for step in ["0", replication] {
                try await nodes.alter(step)
                try await nodes.settle()
            }
            let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t"))
            try await body(nodes, table.id)
        }
    }

    @Test func aForcedCleanupDeletesNothingThatARebuildWouldStillFetch() throws {
        try withRetainedRows(["a", "a"], replication: "'a': 1") { nodes, _ in
            try await nodes.kill(1, 2)
            let error = await #expect(throws: MetadataFailure.self) {
                try await nodes.ring { try await $0.cleanup(nil, isForced: true) }
            }
            #expect(String(describing: error).contains("required for a quorum"))
            try await nodes.restart(1, 2)
            for index in 1...2 { try await nodes.ring(at: index) { try await $0.rebuild(from: nil, keyspaces: ["k"]) } }
            #expect(try await nodes.count(.one) == OperatedCluster.rowCount)
        }
    }

    @Test func aForcedCleanupGivesTheRangesUp() throws {
        try withRetainedRows(["a"], replication: "'a': 1") { nodes, _ in
            try await nodes.ring { try await $0.cleanup(nil, isForced: true) }
            try await nodes.ring { try await $0.cleanup(nil) }
            try await nodes.alter("'old': 1")
            try await nodes.settle()
            #expect(try await nodes.count(.one) == 0)
        }
    }

    @Test func everyReplicaThatRebuildsGetsTheRows() throws {
        try withRetainedRows(["a", "a", "b"], replication: "'a': 2, 'b': 1") { nodes, _ in
            for index in 1...3 { try await nodes.ring(at: index) { try await $0.rebuild(from: nil, keyspaces: ["k"]) } }
            try await nodes.kill(1)
            for index in 2...3 { #expect(try await nodes.count(at: index, .localOne) == OperatedCluster.rowCount) }
        }
    }

    @Test func oneRebuildBringsTheRowsToAllReplicas() throws {
        try withRetainedRows(["a", "a", "a"], replication: "'a': 3") { nodes, _ in
            try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            try await nodes.ring { try await $0.cleanup(nil) }
            try await nodes.kill(1)
            #expect(try await nodes.count(at: 2, .quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func rangesStayRetainedUntilARebuildReachesAllReplicas() throws {
        try withRetainedRows(["a", "a", "a"], replication: "'a': 3") { nodes, _ in
            try await nodes.kill(3)
            try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            await #expect(throws: RingFailure.retainsRanges(keyspaces: ["k"])) {
                try await nodes.ring { try await $0.cleanup(nil) }
            }
            try await nodes.restart(3)
            try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            try await nodes.ring { try await $0.cleanup(nil) }
        }
    }

    @Test(arguments: [false, true]) func regainedRowsReachAllReplicasOrStayRetained(isOneDown: Bool) throws {
        try withRetainedRows(["a", "a", "a"], replication: "'a': 3") { nodes, _ in
            if isOneDown { try await nodes.kill(3) }
            try await nodes.alter("'a': 3, 'old': 1")
            try await nodes.settle()
            if isOneDown {
                await #expect(throws: RingFailure.retainsRanges(keyspaces: ["k"])) {
                    try await nodes.ring { try await $0.cleanup(nil) }
                }
                try await nodes.restart(3)
            }
            try await nodes.cluster.waitUntil("the ranges are released", within: 60) {
                nodes[0].running?.services.metadata.current?.handovers.unstreamed(of: "k").isEmpty == true
            }
            try await nodes.ring { try await $0.cleanup(nil) }
            #expect(try await nodes.count(.localOne) == OperatedCluster.rowCount)
            try await nodes.kill(0)
            #expect(try await nodes.count(at: 2, .quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func aRebuildNamesAFormerOwnerThatIsDown() throws {
        try withRetainedRows(["a"], replication: "'a': 1") { nodes, _ in
            try await nodes.kill(0)
            let failure = await #expect(throws: RebuildFailure.self) {
                try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            }
            #expect(failure?.description.contains("former owner \(nodes[0].address.hostText)") == true)
        }
    }

    @Test(arguments: ["regain", "rebuild", "rebuild while down"]) func noWatermarkCoversRowsThatReturn(way: String)
        throws
    {
        try withRetainedRows(["a", "a"], replication: "'a': 2") { nodes, table in
            try await nodes[2].perform { node in
                node.services.repair.watermarks.note(table, .minimum ... .maximum, repairedAtSeconds: 1_000)
            }
            if way == "rebuild while down" {
                await nodes[2].stop()
                try await nodes.cluster.waitUntilSeenDown([2])
            }
            if way == "regain" {
                try await nodes.alter("'a': 2, 'old': 1")
            } else {
                try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            }
            try await nodes.settle()
            if !nodes[2].isUp { try await nodes.restart(2) }
            let watermarks = try #require(nodes[2].running).services.repair.watermarks
            #expect(watermarks.watermark(table: table, range: .wholeRing) == TokenTimeMap.never)
        }
    }

    @Test func aDriverThatRestartsLeavesNothingForAnOperatorToCleanUp() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1") { nodes in
            let order = try (0..<3).sorted { try nodes.id($0) < nodes.id($1) }
            let (driver, former, new) = (order[0], order[1], order[2])
            let names = ["a", "b", "c"]
            try await nodes.alter("'\(names[former])': 1")
            try await nodes.settle()
            try await nodes.fillLarge()
            try await nodes[former].perform {
                await $0.services.streams.source.setThroughput(bytesPerSecond: 65_536, interDatacenter: 65_536)
            }
            try await nodes.alter("'\(names[new])': 1")
            try await nodes.restart(driver)
            try await nodes.settle()
            let metadata = try #require(nodes[0].running?.services.metadata.current)
            #expect(metadata.handovers.entries.isEmpty)
        }
    }

    @Test func rangesThatAnAssassinationReturnsAreReleased() throws {
        let settings = ["auto_bootstrap": "false"]
        try OperatedCluster.run(["a", "a", "a"], running: 2, replication: "2", settings: settings) { nodes in
            try await nodes.fill(.all)
            try await nodes[2].start()
            try await nodes.settle()
            let third = try nodes.id(2)
            try await nodes.kill(2)
            try await nodes.ring { try await $0.assassinate(third) }
            try await nodes.cluster.waitUntilHealed()
            try await nodes.cluster.waitUntil("the ranges are released", within: 60) {
                nodes[0].running?.services.metadata.current?.handovers.unstreamed(of: "k").isEmpty == true
            }
            let voter = try nodes[0].running?.services.metadata.current?.voters == [nodes.id(0)] ? 0 : 1
            let other = try nodes.id(1 - voter)
            try await nodes.kill(1 - voter)
            _ = try await nodes.ring(at: voter) { try await $0.remove(other) }
            try await nodes.settle(at: voter)
            try await nodes.ring(at: voter) { try await $0.cleanup(nil) }
            #expect(try await nodes.count(at: voter, .one) == OperatedCluster.rowCount)
        }
    }

    @Test func anOnlyReplicaReleasesTheRangesThatItOwns() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            let id = try nodes.id(0)
            _ = try await nodes[0].perform { node in
                try await node.services.metadata.change(timeout: .seconds(10)) { before in
                    var after = before
                    after.handovers["k", id].update(.all) { $0.proof = .missing }
                    return after
                }
            }
            try await nodes.cluster.waitUntil("the ranges are released", within: 60) {
                nodes[0].running?.services.metadata.current?.handovers.unstreamed(of: "k").isEmpty == true
            }
            try await nodes.ring { try await $0.cleanup(nil) }
        }
    }
}
