import Cluster
import Coordination
import Primitives
import Testing

/// Which nodes keep a batch.
@Suite struct BatchlogEndpointsTests {
    private static func ordered(_ racks: [String], seed: UInt64) -> [(id: NodeID, rack: String)] {
        let nodes = racks.enumerated().map { (id: ReplicaWorld.id($0.offset), rack: $0.element) }
        // The local rack is r1.
        let candidates = nodes.map { BatchlogEndpoints.Candidate($0.id, rack: (Int($0.rack.dropFirst()) ?? 1) - 1) }
        let order = Self.order(of: candidates, seed: seed)
        #expect(order.count == nodes.count)
        return order.compactMap { id in nodes.first { $0.id == id } }
    }

    private static func order(of candidates: [BatchlogEndpoints.Candidate], seed: UInt64 = 1) -> [NodeID] {
        var random = SeededGenerator(seed: seed)
        return Array(sequence(state: BatchlogEndpoints(candidates, &random)) { $0.take() })
    }

    @Test func thisNodeComesAfterHealthyPeersAndBeforeThoseThatLag() {
        var nodes = [1, 2, BatchlogEndpoints.ownNode, BatchlogEndpoints.localRack, 1].enumerated().map {
            BatchlogEndpoints.Candidate(ReplicaWorld.id($0.offset), rack: $0.element)
        }
        (nodes[0].lagNanoseconds, nodes[1].lagNanoseconds) = (9, 5)
        #expect(Self.order(of: nodes) == [4, 3, 2, 1, 0].map(ReplicaWorld.id))
    }

    @Test func nobodyIsOfferedWhereNobodyIs() {
        #expect(BatchlogEndpointsTests.ordered([], seed: 1).isEmpty)
    }

    @Test(arguments: Array(UInt64(1)...20)) func twoOtherRacksComeBeforeAnyRackComesTwice(seed: UInt64) {
        let order = BatchlogEndpointsTests.ordered(["r1", "r1", "r2", "r2", "r2", "r3", "r4"], seed: seed)
        #expect(Set(order.prefix(3).map(\.rack)) == ["r2", "r3", "r4"])
        #expect(order.suffix(2).map(\.rack) == ["r1", "r1"])
    }

    @Test(arguments: Array(UInt64(1)...20)) func oneOtherRackGivesBothNodes(seed: UInt64) {
        let order = BatchlogEndpointsTests.ordered(["r1", "r2", "r2", "r2"], seed: seed)
        #expect(order.prefix(2).map(\.rack) == ["r2", "r2"])
    }

    @Test func theOwnRackIsTakenWhereThereIsNoOther() {
        #expect(BatchlogEndpointsTests.ordered(["r1", "r1"], seed: 3).count == 2)
        #expect(BatchlogEndpointsTests.ordered(["r1", "r2"], seed: 3).map(\.rack) == ["r2", "r1"])
    }

    @Test func chanceSharesTheWork() {
        let firsts = Set((1...50).map { BatchlogEndpointsTests.ordered(["r2", "r2", "r2"], seed: UInt64($0))[0].id })
        #expect(firsts.count == 3)
    }
}
