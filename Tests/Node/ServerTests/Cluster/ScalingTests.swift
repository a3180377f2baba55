import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Testing

@testable import Indexes
@testable import NodeCore
@testable import Storage
@testable import Tables

/// Plans of several changes, and what moves with the blocks of SSTables.
@Suite struct ScalingTests {
    @Test func fullNodesFreeTheirSpaceAfterTheClusterHasDoubled() throws {
        try OperatedCluster.run(
            Array(repeating: "a", count: 6), running: 3, replication: "3", settings: ["num_tokens": "16"], shardCount: 4
        ) { nodes in
            try await nodes.fillLarge(rowCount: 400, byteCount: 20_000)
            var before: [Int] = []
            for index in 0..<3 {
                try await nodes[index].perform { try await $0.services.engine.flush() }
                before.append(try await nodes.sstables(at: index).reduce(0) { $0 + $1.byteCount })
                let disk = nodes[index].machine.disk
                disk.faults.capacityByteCount = disk.usedByteCount * 100 / 85
            }
            for start in nodes.startTogether(3, 4, 5) { try await start.value() }
            try await nodes.settle()
            try await nodes.letCleanupRun()
            for index in 0..<3 {
                #expect(try await nodes.sstables(at: index).reduce(0) { $0 + $1.byteCount } < before[index] * 60 / 85)
                #expect(!nodes[index].machine.disk.files().contains { $0.contains("/snapshots/") })
            }
            #expect(try await nodes.count("k.large", at: 4, .one) == 400)
        }
    }

    @Test func shardsTakeTurnsIfTheirCompactionsDoNotFitTogether() throws {
        try OperatedCluster.run(["a"], replication: "1", settings: ["compaction_throughput": "4MiB/s"], shardCount: 4) {
            nodes in
            try await nodes.fillLarge(rowCount: 400, byteCount: 20_000)
            try await nodes[0].perform { try await $0.services.engine.flush() }
            try await nodes.letTimePass(.seconds(20))
            let before = try await nodes.sstables(at: 0).map(\.table.path)
            let disk = nodes[0].machine.disk
            disk.faults.capacityByteCount = disk.usedByteCount + 3_500_000
            let table = try #require(try nodes.metadata(0).schema.table("k", "large")).id
            try await nodes[0].perform { try await $0.services.engine.compact(table: table) }
            #expect(try await nodes.sstables(at: 0).allSatisfy { !before.contains($0.table.path) })
            #expect(try await nodes.count("k.large", .one) == 400)
        }
    }

    @Test func truncateCancelsTheCompactionsThatWaitForSpace() throws {
        try OperatedCluster.run(["a"], replication: "1", settings: ["compaction_throughput": "1MiB/s"], shardCount: 4) {
            nodes in
            try await nodes.fillLarge(rowCount: 400, byteCount: 20_000)
            try await nodes[0].perform { try await $0.services.engine.flush() }
            try await nodes.letTimePass(.seconds(60))
            let disk = nodes[0].machine.disk
            disk.faults.capacityByteCount = disk.usedByteCount + 3_500_000
            let (node, clients) = (nodes[0], nodes.cluster.clients)
            let command = LoopWork<Void, any Error>("compact", on: clients.host.loops[0], of: clients.host) {
                try await node.command(.work, "/compact", [("keyspace", "k"), ("table", "large")], from: clients)
            }
            try await nodes.letTimePass(.milliseconds(500))
            let listed = try await nodes[0].perform { try await $0.services.engine.compactions() }
            #expect(listed.count == 4 && listed.count { $0.doneByteCount == 0 } >= 3)
            try await nodes.query("TRUNCATE k.large")
            #expect(try await nodes[0].perform { try await $0.services.engine.compactions() }.isEmpty)
            #expect(try await nodes.count("k.large", .one) == 0)
            let error = await #expect(throws: AdminRequestFailure.self) { try await command.value() }
            #expect(String(describing: error).contains("cancelled"))
        }
    }

    @Test func aCompactionDoesNotStartIfItsIndexesWouldNotFit() throws {
        try OperatedCluster.run(["a"], replication: "1", shardCount: 1) { nodes in
            try await nodes.fillLarge(rowCount: 1_000, byteCount: 200)
            try await nodes.query("CREATE INDEX ON k.large (v) USING 'sai'")
            try await nodes[0].perform { try await $0.services.engine.flush() }
            try await nodes.letTimePass(.seconds(20))
            let disk = nodes[0].machine.disk
            disk.faults.capacityByteCount = disk.usedByteCount + 300_000
            let table = try #require(try nodes.metadata(0).schema.table("k", "large")).id
            let error = await #expect(throws: StorageError.self) {
                try await nodes[0].perform { try await $0.services.engine.compact(table: table) }
            }
            #expect(String(describing: error).contains("compaction needs"))
        }
    }

    @Test func aSmallLossOfRangesIsHiddenUntilAnOperatorCleansUp() throws {
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1", settings: ["initial_token": "0"]) { nodes in
            try await nodes.fillLarge(rowCount: 200, byteCount: 20_000)
            try nodes[1].configuration.set("initial_token", "\(1 << 60), \(1 << 61)")
            try await nodes[1].start()
            try await nodes.settle()
            #expect(
                try (0..<2).map { try nodes.metadata(0).member(nodes.id($0))?.tokens.map(\.value) } == [
                    [0], [1 << 60, 1 << 61],
                ])
            let before = try await nodes.sstables(at: 0).map(\.generation)
            try await nodes.letCleanupRun()
            try await nodes.kill(0)
            try await nodes.restart(0)
            #expect(try await nodes.sstables(at: 0).filter(\.hasHiddenRows).map(\.generation) == before)

            let table = try #require(try nodes.metadata(0).schema.table("k", "large")).id
            try await nodes[0].perform { _ = try await $0.services.engine.cleanup(tables: [table]) }
            #expect(try await nodes.sstables(at: 0).allSatisfy { !$0.hasHiddenRows && !before.contains($0.generation) })
            #expect(try await nodes.count("k.large", .one) == 200)
        }
    }

    @Test func timeWindowsStayApart() throws {
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.large (id int PRIMARY KEY) WITH compaction = {'class': 'TimeWindowCompactionStrategy'}")
            for day in 1...3 {
                for id in 0..<30 {
                    try await nodes.query(
                        "INSERT INTO k.large (id) VALUES (\(100 * day + id)) USING TIMESTAMP \(day * 86_400_000_000)")
                }
                try await nodes[0].perform { try await $0.services.engine.flush() }
            }
            try await nodes[1].start()
            try await nodes.settle()
            let received = try await nodes.sstables(at: 1).map(\.table.statistics)
            #expect(received.count >= 3)
            #expect(received.allSatisfy { $0.minTimestamp == $0.maxTimestamp })
        }
    }

    @Test func theOtherJoinersFinishIfOneIsLost() throws {
        try OperatedCluster.run(Array(repeating: "a", count: 6), running: 3, replication: "3") { nodes in
            try await nodes.fillLarge()
            try await nodes.throttle(to: 50_000)
            let starts = nodes.startTogether(3, 4, 5)
            try await nodes.cluster.waitUntil("all three are in the plan", within: 30) {
                try nodes.metadata(0).changes.count == 3
            }
            try await nodes.letTimePass(.seconds(3))
            nodes[3].kill()
            try await nodes.throttle(to: 0)
            for start in starts.dropFirst() { try await start.value() }
            try await nodes.cluster.waitUntil("the plan has ended", within: 900) {
                try nodes.metadata(0).changes.isEmpty
            }
            #expect(try nodes.metadata(0).members.count { $0.state == .normal } == 5)
            for index in [4, 5] { #expect(try await nodes.count("k.large", at: index, .one) == 40) }
        }
    }

    @Test func aPlanWaitsForALeavingNodeThatIsDown() throws {
        try OperatedCluster.run(Array(repeating: "a", count: 5), replication: "3") { nodes in
            try await nodes.fillLarge()
            try await nodes.kill(0, 1, 2, 3)
            var count = 0
            for id in 0..<40 where (try? await nodes.query("INSERT INTO k.t (id) VALUES (\(id))", at: 4)) != nil {
                count += 1
            }
            try await nodes.restart(0, 1, 2, 3)
            try await nodes.throttle(to: 5_000)
            for index in [3, 4] { _ = try await nodes.ring(at: index) { try await $0.decommission(isForced: false) } }
            try await nodes.kill(4)
            try await nodes.throttle(to: 0)
            try await nodes.letTimePass(.seconds(150))
            try await nodes[4].restart()
            try await nodes.settle()
            #expect(count > 0)
            #expect(try await nodes.count(.all) == count)
        }
    }

    @Test func aSourceThatRestartsStillCleansUp() throws {
        try OperatedCluster.run(Array(repeating: "a", count: 4), running: 3, replication: "3") { nodes in
            try await nodes.fillLarge()
            try await nodes.throttle(to: 20_000)
            let starts = nodes.startTogether(3)
            try await nodes.letTimePass(.seconds(10))
            let before = try await nodes.sstables(at: 1).map(\.entry)
            nodes[1].kill()
            try await nodes.letTimePass(.seconds(20))
            try await nodes[1].restart()
            try await nodes.throttle(to: 0)
            for start in starts { try await start.value() }
            try await nodes.letCleanupRun()
            #expect(!before.isEmpty)
            #expect(try await nodes.sstables(at: 1).map(\.entry) != before)
        }
    }

    @Test func aReplacementAbortsTheMovesThatWaitForTheDeadNode() throws {
        try OperatedCluster.run(Array(repeating: "a", count: 5), running: 4, replication: "3") { nodes in
            try await nodes.fillLarge()
            try await nodes.throttle(to: 5_000)
            for index in 0..<2 { _ = try await nodes.ring(at: index) { try await $0.move(to: [Token(Int64(index))]) } }
            try await nodes.kill(3)
            _ = try await nodes.blockedChange(advising: "rebalance --abort")
            try await nodes.throttle(to: 0)
            try await nodes.replace(3, by: 4)
            #expect(try await nodes.count("k.large", at: 4, .all) == 40)
        }
    }

    @Test func aRebalanceKeepsTheVotersAndTheRows() throws {
        try OperatedCluster.run(Array(repeating: "a", count: 5), replication: "3", settings: ["num_tokens": "8"]) {
            nodes in
            try await nodes.fillLarge()
            for index in 0..<3 {
                _ = try await nodes.ring(at: index) {
                    try await $0.move(to: (0..<8).map { Token(Int64(10 * index + $0)) })
                }
                try await nodes.settle(at: index)
            }
            try await nodes.cluster.waitUntilMembersAgree()
            try await nodes.throttle(to: 50_000)
            let before = try nodes.metadata(0)
            #expect(try await nodes.ring { try await $0.begin(await Rebalance(before)) }.count > 1)
            #expect(try nodes.metadata(0).voters == before.voters)
            try await nodes.throttle(to: 0)
            try await nodes.settle()
            try await nodes.letCleanupRun()
            for index in 0..<5 { #expect(try await nodes.count("k.large", at: index, .one) == 40) }
        }
    }
}

extension OperatedCluster {
    fileprivate func startTogether(_ indexes: Int...) -> [LoopWork<Void, any Error>] {
        let host = cluster.clients.host
        return indexes.map { index in
            LoopWork("start a node", on: host.loops[0], of: host) { try await self[index].start() }
        }
    }

    /// The SSTables of `k.large`.
    fileprivate func sstables(at index: Int) async throws -> [LiveSSTable] {
        let id = try #require(try metadata(index).schema.table("k", "large")).id
        return try await self[index].perform {
            try await $0.services.engine.fromEachShard("list") { $0.table(id)?.sstables ?? [] }.flatMap(\.self)
        }
    }
}
