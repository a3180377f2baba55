package import DataModel

/// Chooses the tokens of a new node so that all nodes of its datacenter own about the same share of the ring.
///
/// Each new token splits off the front of another node's range, so the task is to choose which ranges to split and
/// where. Each owner gives up what it holds beyond its new share. For each owner, the algorithm splits the range that
/// leaves the replicated load most even, taking racks into account. The same arguments always give the same tokens.
package enum TokenAllocation {
    /// Above this many tokens in the datacenter, candidate splits are not compared. That would be slow, and the load is
    /// already even enough.
    private static let comparisonTokenLimit = 2_048
    /// The minimum fraction of a split range that its owner keeps.
    private static let minimumKeptFraction = 0.1

    /// - Parameters:
    ///   - count: the number of tokens for the new node.
    ///   - members: all members. Joining members count as if they had joined.
    ///   - seed: positions the first node of a datacenter on the ring.
    ///   - replicationFactor: the factor for which the load is balanced.
    /// - Returns: `count` sorted tokens that no member has.
    package static func tokens(
        count: Int, datacenter: String, rack: String, among members: [Member], seed: UInt64,
        replicationFactor: Int = 3
    ) -> [Token] {
        let taken: Set<Token> = Set(members.lazy.filter { $0.state != .left }.flatMap(\.tokens))
        let datacenterMembers: [Member] = members.filter {
            $0.datacenter == datacenter && ($0.state.isOwner || $0.state == .joining) && !$0.tokens.isEmpty
        }.sorted { $0.id < $1.id }
        var chosen: [Token] = []
        if datacenterMembers.isEmpty {
            chosen = LocalNode.evenTokens(count, offset: seed)
        } else {
            var ring = AllocationRing(
                datacenterMembers: datacenterMembers, rack: rack, replicationFactor: replicationFactor)
            let transfers: [TokenTransfer] = ring.transfers(count)
            for transfer in transfers {
                ring.apply(
                    transfer, comparesCandidates: ring.entries.count <= comparisonTokenLimit,
                    minimumKeptFraction: minimumKeptFraction)
            }
            chosen = ring.newTokens
        }
        return distinct(chosen, taken)
    }

    /// Moves each token that is already taken to the next free value.
    private static func distinct(_ tokens: [Token], _ taken: Set<Token>) -> [Token] {
        var used: Set<Token> = taken
        used.insert(.minimum)
        var distinct: [Token] = []
        for token in tokens {
            var free: Token = token
            while !used.insert(free).inserted { free = Token(ordinal: free.ordinal &+ 1) }
            distinct.append(free)
        }
        return distinct.sorted()
    }
}

/// The share of the ring that one owner gives to the new node with one token.
private struct TokenTransfer {
    let owner: Int
    /// A fraction of the ring, from 0 to 1.
    let share: Double
}

/// The ring of one datacenter while the tokens of a new node are inserted.
private struct AllocationRing {
    struct Entry {
        let ordinal: UInt64
        let owner: Int
    }

    /// Sorted by token.
    private(set) var entries: [Entry]
    private let tokenCounts: [Int]
    /// The rack index of each node. The new node is last.
    private let racks: [Int]
    private let rackCount: Int
    private let replicationFactor: Int
    /// The fraction of the ring that each node replicates.
    private var loads: [Double]
    /// The share that earlier splits could not transfer because no range was large enough.
    private var shortfall: Double = 0

    init(datacenterMembers: [Member], rack: String, replicationFactor: Int) {
        var entries: [Entry] = []
        for (index, member) in datacenterMembers.enumerated() {
            for token in member.tokens { entries.append(Entry(ordinal: token.ordinal, owner: index)) }
        }
        self.entries = entries.sorted { $0.ordinal < $1.ordinal }
        self.tokenCounts = datacenterMembers.map(\.tokens.count)
        var names: [String] = []
        self.racks = (datacenterMembers.map(\.rack) + [rack]).map { name in
            if let known = names.firstIndex(of: name) { return known }
            names.append(name)
            return names.count - 1
        }
        self.rackCount = names.count
        self.replicationFactor = replicationFactor
        self.loads = [Double](repeating: 0, count: datacenterMembers.count + 1)
        for start in self.entries.indices {
            addLoad(ReplicaWalk(self, from: start), AllocationRing.share(self.entries, start))
        }
    }

    private var newNodeIndex: Int { tokenCounts.count }

    var newTokens: [Token] {
        entries.filter { $0.owner == newNodeIndex }.map { Token(ordinal: $0.ordinal) }
    }

    private static func share(_ entries: [Entry], _ index: Int) -> Double {
        if entries.count == 1 { return 1 }
        let before: UInt64 = entries[index == 0 ? entries.count - 1 : index - 1].ordinal
        return Double(entries[index].ordinal &- before) * 0x1p-64
    }

    private func share(_ index: Int) -> Double { AllocationRing.share(entries, index) }

    /// Returns what each owner gives up: its excess over a share proportional to its token count.
    func transfers(_ count: Int) -> [TokenTransfer] {
        let total = Double(tokenCounts.reduce(count, +))
        var excess: [Double] = tokenCounts.map { -Double($0) / total }
        for index in entries.indices { excess[entries[index].owner] += share(index) }
        var splitCounts = [Int](repeating: 0, count: excess.count)
        for _ in 0..<count {
            var best = 0
            for owner in excess.indices
            where excess[owner] / Double(splitCounts[owner] + 1) > excess[best] / Double(splitCounts[best] + 1) {
                best = owner
            }
            splitCounts[best] += 1
        }
        // With more owners than tokens, some owners give nothing, and the others make up their part.
        let totalExcess: Double = excess.indices.reduce(0) { splitCounts[$1] > 0 ? $0 + max(0, excess[$1]) : $0 }
        let targetShare: Double = Double(count) / total
        var transfers: [TokenTransfer] = []
        // Round robin, so that no owner gives everything before another has started.
        for round in 0..<count {
            for owner in excess.indices where round < splitCounts[owner] {
                let part: Double = totalExcess > 0 ? max(0, excess[owner]) / totalExcess : 0
                transfers.append(TokenTransfer(owner: owner, share: targetShare * part / Double(splitCounts[owner])))
            }
        }
        return transfers
    }

    /// Splits one range of the transfer's owner.
    mutating func apply(_ transfer: TokenTransfer, comparesCandidates: Bool, minimumKeptFraction: Double) {
        let targetShare: Double = transfer.share + shortfall
        let ranges: [Int] = entries.indices.filter { entries[$0].owner == transfer.owner }
            .sorted { (share($1), $0) < (share($0), $1) }
        guard let largest = ranges.first else { return }
        let candidates: [Int] = ranges.filter { share($0) * (1 - minimumKeptFraction) >= targetShare }
        guard !candidates.isEmpty else {
            let share: Double = share(largest) * (1 - minimumKeptFraction)
            shortfall = targetShare - share
            split(largest, share)
            return
        }
        shortfall = 0
        guard comparesCandidates, candidates.count > 1 else { return split(candidates[0], targetShare) }
        var best: AllocationRing?
        var lowestUnevenness = Double.infinity
        for index in candidates {
            var trial: AllocationRing = self
            trial.split(index, targetShare)
            let unevenness: Double = trial.loads.reduce(0) { $0 + $1 * $1 }
            if unevenness < lowestUnevenness { (best, lowestUnevenness) = (trial, unevenness) }
        }
        if let best { self = best }
    }

    /// Gives the front of a range to the new node.
    ///
    /// Replicas change only for ranges whose ring walk reaches the new token, and those directly precede it. If the
    /// walk from one start ends before the token, so do the walks from all earlier starts.
    private mutating func split(_ index: Int, _ part: Double) {
        let before: UInt64 = entries[index == 0 ? entries.count - 1 : index - 1].ordinal
        let ordinal: UInt64 = before &+ UInt64(min(max(1, part * 0x1p64), 0x1p63))
        let insertionIndex: Int = entries.firstIndex { $0.ordinal > ordinal } ?? entries.count
        let old: AllocationRing = self
        entries.insert(Entry(ordinal: ordinal, owner: newNodeIndex), at: insertionIndex)
        let count: Int = entries.count
        let next: Int = insertionIndex + 1 == count ? 0 : insertionIndex + 1
        updateLoad(next, insertionIndex, old)
        updateLoad(insertionIndex, nil, old)
        var start: Int = insertionIndex == 0 ? count - 1 : insertionIndex - 1
        while start != next {
            let walk = ReplicaWalk(self, from: start)
            guard walk.visits(insertionIndex, of: count) else { break }
            updateLoad(start, insertionIndex, old)
            start = start == 0 ? count - 1 : start - 1
        }
    }

    /// Updates `loads` for one range after a token was inserted at `insertionIndex`: subtracts the old load and adds the
    /// new one. `insertionIndex` is nil for the new range.
    private mutating func updateLoad(_ start: Int, _ insertionIndex: Int?, _ old: AllocationRing) {
        if let insertionIndex {
            let former: Int = start > insertionIndex ? start - 1 : start
            addLoad(ReplicaWalk(old, from: former), -old.share(former))
        }
        addLoad(ReplicaWalk(self, from: start), share(start))
    }

    private mutating func addLoad(_ walk: ReplicaWalk, _ share: Double) {
        for replica in walk.replicas { loads[replica] += share }
    }

    /// The ring walk that finds the replicas of the range that ends at an entry.
    private struct ReplicaWalk {
        let start: Int
        private(set) var replicas: [Int] = []
        /// The number of entries that the walk visited.
        private(set) var length = 0

        init(_ ring: AllocationRing, from start: Int) {
            self.start = start
            var racks: [Int] = []
            var repeatsLeft: Int = ring.replicationFactor - ring.rackCount
            let replicaCount: Int = min(ring.replicationFactor, ring.racks.count)
            var index: Int = start
            // The new node may have no token yet, so a full lap may find fewer nodes than the replication factor.
            while replicas.count < replicaCount, length < ring.entries.count {
                let owner: Int = ring.entries[index].owner
                index = index + 1 == ring.entries.count ? 0 : index + 1
                length += 1
                if replicas.contains(owner) { continue }
                if racks.contains(ring.racks[owner]) {
                    if repeatsLeft <= 0 { continue }
                    repeatsLeft -= 1
                } else {
                    racks.append(ring.racks[owner])
                }
                replicas.append(owner)
            }
        }

        func visits(_ insertionIndex: Int, of count: Int) -> Bool {
            (insertionIndex >= start ? insertionIndex - start : insertionIndex + count - start) < length
        }
    }
}
