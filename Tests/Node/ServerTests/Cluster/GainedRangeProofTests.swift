import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Synchronization
import Testing

@testable import AntiEntropy
@testable import NodeCore

/// What a node relies on when it gains a range is durable and recent.
@Suite struct GainedRangeProofTests {
    private final class CountingKeeper: RangeKeeper {
        let cleanups = Mutex(0)
        func keepOnly(_ owned: [String: TokenRanges]?) async {}
        func cleanup(_ keyspaces: [String]?) async throws { cleanups.withLock { $0 += 1 } }
    }

    @Test func anEarlierCleanupDoesNotCountAsClearing() throws {
        try OperatedCluster.run(["a", "b"], replication: "'a': 1") { nodes in
            let metadata = try #require(nodes[1].running?.parts.metadata.current)
            let local = try nodes.id(1)
            let counts: [Int] = try await nodes[1].perform { node in
                let keeper = CountingKeeper()
                let cleaner = RangeCleaner(host: node.parts.host, local: local, keeper: keeper, delay: .seconds(30))
                await cleaner.prepare(for: metadata)
                _ = try await cleaner.clean(nil, .unconfirmed(.wholeRing))
                var counts: [Int] = []
                for seconds in [1, 1, 61] {
                    try await node.parts.host.time.sleep(for: .seconds(seconds))
                    if try await cleaner.clear(.wholeRing) == nil { counts.append(keeper.cleanups.withLock { $0 }) }
                }
                return counts
            }
            #expect(counts == [2, 2, 3])
        }
    }

    @Test func streamedWatermarksSurviveAKill() throws {
        try OperatedCluster.run(["a", "b"], replication: "'a': 1, 'b': 1") { nodes in
            let source = try #require(nodes[0].running).parts
            let table = try #require(source.metadata.current?.schema.keyspace("k")?.sortedTables.first).id
            let seconds = source.host.time.wallSeconds - 5
            source.repair.watermarks.note(table, .minimum ... .maximum, repairedAtSeconds: seconds)
            try await nodes[1].perform { try await $0.parts.ring.rebuild(from: "a", keyspaces: ["k"]) }
            try await nodes.kill(1)
            try await nodes.restart(1)
            let known = nodes[1].running?.parts.repair.watermarks.watermark(table: table, tokens: Token(1)...Token(1))
            #expect(known == seconds)
        }
    }
}
