import DataModel

/// The ring of one datacenter while the tokens of one node are inserted or placed again.
///
/// Its imbalance is the sum of load² / token count over the nodes, which is lowest when loads are proportional to token
/// counts. Within one range, loads depend linearly on where a token is inserted, so the best position has a closed form.
struct AllocationRing {
    private struct Entry {
        let ordinal: UInt64
        let owner: Int
    }

    /// A replication factor to balance.
    private struct Objective {
        let factor: Int
        let weight: Double
        /// The fraction of the ring that each node replicates.
        var loads: [Double]
    }

    /// What a node gains if a new token takes the fraction x of the ring from the front of a range: `fixed + slope * x`.
    private struct Gain {
        let node: Int
        var fixed: Double = 0
        var slope: Double = 0
    }

    /// The weight of each lower replication factor. They also keep the first racks even while the others are missing.
    private static let lowerFactorWeight: Double = 0.3
    /// The weight of even range sizes, which leave later nodes something to split.
    private static let rangeWeight: Double = 0.02
    /// The least fraction of a split range that each part gets.
    private static let minimumFraction: Double = 0.05

    /// Sorted by token. A range has the index of the entry at which it ends.
    private var entries: [Entry]
    /// By node.
    private var tokenCounts: [Double]
    private let racks: [Int]
    private let rackCount: Int
    private var objectives: [Objective] = []
    private var visitCount: Int = 0
    /// The range at which the last search stopped.
    private var sample: UInt64 = 0

    /// The node whose tokens are placed. It is the last one unless the ring is rebalanced.
    var newNode: Int

    private init(_ owners: [Member], racks names: [String]) {
        entries = owners.indices.flatMap { index in
            owners[index].tokens.map { Entry(ordinal: $0.ordinal, owner: index) }
        }.sorted { $0.ordinal < $1.ordinal }
        tokenCounts = owners.map { Double($0.tokens.count) } + [0]
        racks = names.map { names.firstIndex(of: $0) ?? 0 }
        rackCount = Set(names).count
        newNode = names.count - 1
    }

    /// Creates a ring without a new node, in which only the loads at one factor matter.
    init(rebalancing owners: [Member], racks: [String], replicationFactor: Int) {
        self.init(owners, racks: racks)
        addObjective(factor: replicationFactor, weight: tokenCounts.max() ?? 1)
    }

    init(_ owners: [Member], rack: String, replicationFactor: Int) {
        self.init(owners, racks: owners.map(\.rack) + [rack])
        for factor in 1...max(1, replicationFactor) {
            // Otherwise the node replicates everything, wherever its tokens are.
            guard owners.count >= factor, racks[newNode] != newNode || rackCount > factor else { break }
            let weight: Double = factor < replicationFactor ? AllocationRing.lowerFactorWeight : 1
            addObjective(factor: factor, weight: weight / Double(factor * factor))
        }
    }

    /// The fraction of the ring that each node replicates at the highest factor.
    var loads: [Double] { objectives.last?.loads ?? [] }

    func ordinals(of node: Int) -> [UInt64] { entries.filter { $0.owner == node }.map(\.ordinal) }

    /// Inserts a token of the new node at the best position that a search of bounded length finds, and returns it.
    mutating func placeToken(replacing former: UInt64?, visitLimit: Int) -> UInt64 {
        var range: Int = 0
        if let former, let index = entries.firstIndex(where: { $0.ordinal == former && $0.owner == newNode }) {
            let front: Double = share(of: index)
            entries.remove(at: index)
            range = index % entries.count
            applyGains(splitting: range, at: front, sign: -1)
        } else {
            tokenCounts[newNode] += 1
        }
        var best: (cost: Double, front: Double) = bestSplit(of: range)
        visitCount = 0
        // A prime stride visits every range once, and spreads a search that is cut short over the ring.
        for _ in entries.indices where visitCount < visitLimit {
            sample = (sample + 2_654_435_761) % UInt64(entries.count)
            let split: (cost: Double, front: Double) = bestSplit(of: Int(sample))
            if split.cost < best.cost { (best, range) = (split, Int(sample)) }
        }
        applyGains(splitting: range, at: best.front, sign: 1)
        let ordinal: UInt64 = entries[predecessor(of: range)].ordinal &+ UInt64(best.front * 0x1p64)
        let index: Int = entries.firstIndex { $0.ordinal > ordinal } ?? entries.count
        entries.insert(Entry(ordinal: ordinal, owner: newNode), at: index)
        return ordinal
    }

    private mutating func addObjective(factor: Int, weight: Double) {
        var loads: [Double] = racks.map { _ in 0 }
        for range in entries.indices {
            for node in walk(from: range, factor: factor).replicas { loads[node] += share(of: range) }
        }
        objectives.append(Objective(factor: factor, weight: weight, loads: loads))
    }

    /// Returns the fraction of the ring to take from the front of a range, and how that changes the imbalance.
    private mutating func bestSplit(of range: Int) -> (cost: Double, front: Double) {
        let size: Double = share(of: range)
        // The change is quadratic * x² + 2 * linear * x + constant.
        var quadratic: Double = 2 * AllocationRing.rangeWeight
        var linear: Double = -size * AllocationRing.rangeWeight
        var constant: Double = 0
        for objective in objectives {
            for gain in gains(splitting: range, factor: objective.factor) {
                let (load, weight): (Double, Double) = (
                    objective.loads[gain.node], objective.weight / tokenCounts[gain.node]
                )
                quadratic += weight * gain.slope * gain.slope
                linear += weight * gain.slope * (load + gain.fixed)
                constant += weight * gain.fixed * (2 * load + gain.fixed)
            }
        }
        let margin: Double = size * AllocationRing.minimumFraction
        let front: Double = min(max(-linear / quadratic, margin), size - margin)
        return ((quadratic * front + 2 * linear) * front + constant, front)
    }

    private mutating func applyGains(splitting range: Int, at front: Double, sign: Double) {
        for index in objectives.indices {
            for gain in gains(splitting: range, factor: objectives[index].factor) {
                objectives[index].loads[gain.node] += sign * (gain.fixed + gain.slope * front)
            }
        }
    }

    /// Replicas change in the front of the range, and in the ranges before it whose ring walk reaches the new token.
    private mutating func gains(splitting range: Int, factor: Int) -> [Gain] {
        var gains: [Gain] = [Gain(node: newNode)]
        var start: Int = range
        for distance in entries.indices {
            let before: (replicas: [Int], length: Int) = walk(from: start, factor: factor)
            if before.length <= distance { break }
            let after: [Int] = walk(from: start, factor: factor, newTokenAfter: distance).replicas
            if let loser = before.replicas.first(where: { !after.contains($0) }) {
                let index: Int = gains.firstIndex { $0.node == loser } ?? gains.count
                if index == gains.count { gains.append(Gain(node: loser)) }
                if distance == 0 {
                    (gains[0].slope, gains[index].slope) = (1, -1)
                } else {
                    gains[0].fixed += share(of: start)
                    gains[index].fixed -= share(of: start)
                }
            }
            start = predecessor(of: start)
        }
        return gains
    }

    /// Finds the replicas of a range as `NetworkTopologyStrategy` does, and counts the entries that this visits.
    ///
    /// - Parameter newTokenAfter: after how many entries the walk meets one more token of the new node.
    private mutating func walk(from start: Int, factor: Int, newTokenAfter: Int = .max) -> (
        replicas: [Int], length: Int
    ) {
        var replicas: [Int] = []
        replicas.reserveCapacity(factor)
        var repeatsLeft: Int = factor - rackCount
        var length: Int = 0
        while replicas.count < factor, length <= entries.count {
            let offset: Int = length > newTokenAfter ? length - 1 : length
            let owner: Int = length == newTokenAfter ? newNode : entries[(start + offset) % entries.count].owner
            length += 1
            if replicas.contains(where: { racks[$0] == racks[owner] }) {
                if repeatsLeft <= 0 || replicas.contains(owner) { continue }
                repeatsLeft -= 1
            }
            replicas.append(owner)
        }
        visitCount += length
        return (replicas, length)
    }

    private func predecessor(of index: Int) -> Int { (index == 0 ? entries.count : index) - 1 }

    private func share(of range: Int) -> Double {
        entries.count == 1 ? 1 : Double(entries[range].ordinal &- entries[predecessor(of: range)].ordinal) * 0x1p-64
    }
}
