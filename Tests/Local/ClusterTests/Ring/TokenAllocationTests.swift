import Cluster
import DataModel
import Primitives
import TestSupport
import Testing

/// Where new nodes are put on the ring.
@Suite struct TokenAllocationTests {
    /// Grows a cluster one node at a time, with each node's token count and rack.
    private func grown(_ nodes: [(tokens: Int, rack: Int)], seed: UInt64) -> [Member] {
        var members: [Member] = []
        for (count, rack) in nodes {
            let chosen = TokenAllocation.tokens(
                count: count, datacenter: "dc1", rack: "r\(rack)", among: members, seed: seed)
            members.append(member(members.count + 1, "dc1", "r\(rack)", tokens: chosen.map(\.value)))
        }
        return members
    }

    private func grown(to count: Int, tokens: Int, racks: Int, seed: UInt64) -> [Member] {
        grown((1...count).map { (tokens, $0 % racks) }, seed: seed)
    }

    /// The largest share per token, divided by the smallest.
    private func imbalance(_ members: [Member], factor: Int = 3) -> Double {
        let shares = Topology(members: members, local: .none)
            .placement(for: .networkTopology([.init(datacenter: members[0].datacenter, factor: factor)])).shares
        let sorted = members.map { shares[$0.id, default: 0] / Double($0.tokens.count) }.sorted()
        return sorted[sorted.count - 1] / sorted[0]
    }

    @Test(arguments: [1, 2, 3, 4]) func ownershipIsEvenWheneverTheRacksHaveEqualSizes(racks: Int) {
        let members = grown(to: runsLongTests ? 100 : 24, tokens: 16, racks: racks, seed: 41)
        for count in 2...members.count where count % racks == 0 {
            let ring = Array(members.prefix(count))
            #expect(imbalance(ring) <= (racks > 3 ? 1.25 : 1.15), "\(count) nodes")
            #expect(max(imbalance(ring, factor: 1), imbalance(ring, factor: 2)) <= 1.25, "\(count) nodes")
        }
    }

    @Test(arguments: [2, 3, 4, 8]) func ownershipIsEvenIfOneRackIsFilledAfterAnother(rackSize: Int) {
        #expect(imbalance(grown((0..<3 * rackSize).map { (16, $0 / rackSize) }, seed: 1)) <= 1.15)
    }

    @Test(arguments: [1, 3]) func ownershipIsProportionalToTheTokenCount(racks: Int) {
        #expect(imbalance(grown((0..<18).map { ([8, 16, 32][$0 / 3 % 3], $0 % racks) }, seed: 1)) <= 1.15)
    }

    @Test func aSampledSearchBalancesManyTokens() {
        #expect(imbalance(grown(to: 6, tokens: 256, racks: 3, seed: 1)) <= 1.05)
    }

    @Test func adjacentAndExtremeTokensLeaveRoomForNewOnes() {
        let members = [Int64.min + 1, .max - 1, .max].enumerated().map { member($0 + 1, "dc1", "r", tokens: [$1]) }
        let tokens = TokenAllocation.tokens(count: 16, datacenter: "dc1", rack: "r", among: members, seed: 1)
        #expect(Set(tokens + members.flatMap(\.tokens) + [.minimum]).count == 20)
    }

    @Test(arguments: [1, 4, 20])
    func anyNumberOfTokensGivesDistinctOnes(_ tokens: Int) {
        let members = grown(to: 6, tokens: tokens, racks: 3, seed: 9)
        let all: [Token] = members.flatMap(\.tokens)
        #expect(all.count == 6 * tokens)
        #expect(Set(all).count == all.count)
        #expect(!all.contains(.minimum))
    }

    @Test func theSameQuestionHasTheSameAnswer() {
        #expect(grown(to: 6, tokens: 16, racks: 2, seed: 4) == grown(to: 6, tokens: 16, racks: 2, seed: 4))
    }

    @Test func everyDatacenterIsARingOfItsOwn() {
        var members: [Member] = []
        for number in 1...8 {
            let datacenter = number % 2 == 0 ? "a" : "b"
            let tokens = TokenAllocation.tokens(
                count: 16, datacenter: datacenter, rack: "r", among: members, seed: 7)
            members.append(member(number, datacenter, "r", tokens: tokens.map(\.value)))
        }
        #expect(Set(members.flatMap(\.tokens)).count == 128)
        for datacenter in ["a", "b"] {
            let own = members.filter { $0.datacenter == datacenter }
            #expect(imbalance(own) <= 1.15)
        }
    }

    @Test func nodesThatJoinCountAndNodesThatLeftDoNot() {
        var members = grown(to: 2, tokens: 4, racks: 1, seed: 3)
        members[1].state = .left
        let alone = TokenAllocation.tokens(count: 4, datacenter: "dc1", rack: "r0", among: members, seed: 1)
        let without = TokenAllocation.tokens(
            count: 4, datacenter: "dc1", rack: "r0", among: [members[0]], seed: 1)
        #expect(alone == without)
        members[1].state = .joining
        let beside = TokenAllocation.tokens(count: 4, datacenter: "dc1", rack: "r0", among: members, seed: 1)
        #expect(Set(beside).isDisjoint(with: members.flatMap(\.tokens)))
        #expect(beside != alone)
    }

    @Test(arguments: [(6, 3), (24, 3), (100, 3), (100, 1)])
    func theBusiestOf64ShardsHasLittleMoreThanTheMean(nodeCount: Int, factor: Int) {
        let members = grown(to: nodeCount, tokens: 16, racks: 3, seed: 7)
        let placement = Topology(members: members, local: .none).placement(
            for: .networkTopology([.init(datacenter: "dc1", factor: factor)]))
        let slices = ShardSlices(count: 64, isInterleaved: true)
        for member in members {
            var widths = [Double](repeating: 0, count: slices.count)
            for run in TokenRanges(placement.ranges(of: member.id)).runs {
                var (first, last) = (run.lowerBound, Token.minimum)
                while last < run.upperBound {
                    last = min(run.upperBound, slices.endOfRun(at: first))
                    widths[slices.shard(of: first)] += Double(last.ordinal - first.ordinal)
                    first = Token(ordinal: last.ordinal &+ 1)
                }
            }
            #expect(widths.reduce(0, max) <= 1.2 * widths.reduce(0, +) / 64)
        }
    }

    @Test(arguments: [(9, 3), (9, 1), (30, 3), (30, 1)])
    func aRebalanceEvensOutTheRingAfterRemovalsAndThenRests(nodeCount: Int, racks: Int) async {
        let members = Array(grown(to: nodeCount, tokens: 16, racks: racks, seed: 3).dropFirst(nodeCount / 9 * 3))
        let plan = await Rebalance(members) { _, _ in 3 }
        let moved = plan.nodes.map { node in
            var member = node.member
            member.tokens = node.tokens
            return member
        }
        #expect(imbalance(members) > 1.11)
        #expect(imbalance(moved) <= 1.11)
        #expect(Set(moved.flatMap(\.tokens)).count == 16 * members.count)
        #expect(plan.nodes.map(\.movedTokenCount).reduce(0, +) <= 3 * members.count)
        #expect(await Rebalance(moved) { _, _ in 3 }.nodes.allSatisfy { $0.movedTokenCount == 0 })
    }
}
