import Cluster
import Coordination
import DataModel
import Testing

/// The rules during a ring change, checked for every set of responses.
@Suite struct JointQuorumTests {
    /// The nodes of a range, by number, and whether each set of them meets a level.
    struct Range {
        let factor: Int
        let (natural, pending): ([Int], [Int])
        var staying: [Int]?
        var isHandedOver = false

        func quorums(_ level: Consistency, writing: Bool) -> [Set<Int>] {
            let nodes = natural + pending
            let set = ReplicaSet(
                natural: natural.map(ReplicaWorld.id), pending: pending.map(ReplicaWorld.id),
                datacenters: nodes.map { _ in "dc1" }, localDatacenter: "dc1", isHandedOver: isHandedOver,
                staying: staying?.map(ReplicaWorld.id))
            let counts = ReplicaCounts(
                .networkTopology([.init(datacenter: "dc1", factor: factor)]), localDatacenter: "dc1")
            let rule: ConsistencyRequirement =
                writing ? .writes(level, of: set, counts) : .reads(level, of: set, counts)
            return (0..<UInt64(1) << nodes.count).filter(rule.isMet).map { mask in
                Set(nodes.indices.filter { mask >> $0 & 1 == 1 }.map { nodes[$0] })
            }
        }
    }

    /// Before the change, while it streams, after the handover, and after its end.
    static func steps(factor: Int, exchanged: Int) -> [Range] {
        let (old, new) = (Array(0..<factor), Array(exchanged..<factor + exchanged))
        let (leaving, staying, coming) = (
            Array(old.prefix(exchanged)), old.filter(new.contains), Array(new.suffix(exchanged))
        )
        return [
            Range(factor: factor, natural: old, pending: []),
            Range(factor: factor, natural: old, pending: coming, staying: staying),
            Range(factor: factor, natural: new, pending: leaving, staying: staying, isHandedOver: true),
            Range(factor: factor, natural: new, pending: []),
        ]
    }

    @Test(
        arguments: 1...5,
        [
            (Consistency.quorum, Consistency.quorum), (.localQuorum, .localQuorum), (.eachQuorum, .localQuorum),
            (.serial, .serial), (.one, .all), (.all, .one), (.localOne, .all),
        ])
    func aWriteDuringAChangeMeetsTheReadsOfEveryStep(factor: Int, levels: (write: Consistency, read: Consistency)) {
        for exchanged in 1...min(3, factor) {
            let steps = Self.steps(factor: factor, exchanged: exchanged)
            let reads = steps.flatMap { $0.quorums(levels.read, writing: false) }
            let writes = steps[1...2].flatMap { $0.quorums(levels.write, writing: true) }
            #expect(!reads.isEmpty && !writes.isEmpty)
            #expect(writes.allSatisfy { write in !reads.contains(where: write.isDisjoint) }, "\(exchanged) exchanged")
        }
    }

    /// The nodes `n` and `n + 3` are in the same rack.
    @Test(arguments: 1...3, [Consistency.quorum, .localQuorum, .eachQuorum, .serial, .localSerial])
    func twoOfThreeRacksAreAQuorumAtEveryStep(exchanged: Int, level: Consistency) {
        for step in Self.steps(factor: 3, exchanged: exchanged) {
            for rack in 0..<3 {
                let alive = Set(step.natural + step.pending).filter { $0 % 3 != rack }
                #expect([true, false].allSatisfy { step.quorums(level, writing: $0).contains(alive) })
            }
        }
    }
}
