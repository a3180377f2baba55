import Cluster
import DataModel
import Environment
import Primitives
import Storage
import Testing

@testable import Coordination

/// What is made of the answers of several replicas to a search of an index.
@Suite struct IndexResponseCollectorTests {
    private static func rowKey(_ token: Int64) -> IndexedRowKey {
        IndexedRowKey(token: Token(token), key: [1], clustering: [])
    }

    private static func collector(spare: [Int] = [], isInOrder: Bool) -> IndexResponseCollector {
        let nodes: [NodeID] = (1...3).map { NodeID(UUID(high: 0, low: $0)) }
        let set = ReplicaSet(
            natural: nodes, pending: [], datacenters: ["dc1", "dc1", "dc1"], localDatacenter: "dc1")
        let counts = ReplicaCounts(
            replication: ["class": "SimpleStrategy", "replication_factor": "3"], localDatacenter: "dc1")
        let plan = ReplicaPlan(set, counts, local: nodes[0])
        let rule = ConsistencyRequirement([ConsistencyRequirement.Group(members: 0b111, needed: 2)])
        return IndexResponseCollector(rule, plan, spare: spare, isInOrder: isInOrder)
    }

    /// In order, what is behind the last place of a replica that has more is not known; what is nearest is all wanted.
    @Test func answersAreJoinedAsFarAsAllHaveLooked() {
        for isInOrder in [true, false] {
            let collector = Self.collector(isInOrder: isInOrder)
            collector.receive(0, SearchAnswer(.places([Self.rowKey(1), Self.rowKey(3)], isComplete: false)))
            #expect(collector.end == nil)
            collector.receive(1, SearchAnswer(.places([Self.rowKey(2), Self.rowKey(9)], isComplete: true)))
            let wanted: [Int64] = isInOrder ? [1, 2, 3] : [1, 2, 3, 9]
            #expect(collector.response == .places(wanted.map { Self.rowKey($0) }, isComplete: false))
        }
    }

    @Test func theSmallestHorizonOfTheRepliesHolds() {
        let collector = Self.collector(isInOrder: false)
        for (position, horizon) in [Float(2.5), .infinity].enumerated() {
            var writer = ByteWriter()
            IndexSearchRequest.write(.places([Self.rowKey(1)], isComplete: false, horizon: horizon), to: &writer)
            let body: [UInt8] = writer.array()
            collector.replied(UInt64(position), from: NodeID(UUID(high: 0, low: 1)), body: body.span.bytes)
        }
        #expect(collector.response == .places([Self.rowKey(1)], isComplete: false, horizon: 2.5))
    }

    @Test func whoHasNoIndexYetIsReplaced() {
        let collector = Self.collector(spare: [2], isInOrder: true)
        var asked: [Int] = []
        collector.sendRequest = { asked.append($0) }
        collector.receive(0, SearchAnswer(.places([Self.rowKey(1)], isComplete: true)))
        collector.receive(1, SearchAnswer(.notReady))
        #expect(collector.end == nil && asked == [2])
        collector.receive(2, SearchAnswer(.places([], isComplete: true)))
        #expect(collector.response == .places([Self.rowKey(1)], isComplete: true))
        #expect(collector.unready == [1])
        // Whoever was asked instead is gone: the table can still be read.
        let instead = Self.collector(spare: [2], isInOrder: true)
        instead.receive(0, SearchAnswer(.places([], isComplete: true)))
        instead.receive(1, SearchAnswer(.notReady))
        instead.fail(2, .nodeDown)
        if case .met? = instead.end {} else { Issue.record("two of three have answered") }
        #expect(instead.response == .notReady)
        // Nobody else is left.
        let last = Self.collector(isInOrder: true)
        last.receive(0, SearchAnswer(.notReady))
        last.receive(1, SearchAnswer(.places([], isComplete: true)))
        #expect(last.end != nil)
        if case .places = last.response { Issue.record("what one replica has not looked at is not known") }
    }
}
