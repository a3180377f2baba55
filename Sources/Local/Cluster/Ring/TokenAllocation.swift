package import DataModel

/// Chooses the tokens of a new node so that the nodes of its datacenter hold data in proportion to their token counts.
///
/// Each token goes where it lowers the imbalance most (`AllocationRing`). Once all are placed, each is taken out and
/// placed again, which corrects the early choices. The same arguments always give the same tokens.
package enum TokenAllocation {
    /// How often each token is placed again.
    private static let refinementCount: Int = 3
    /// How many ring entries the search for all tokens may visit. Large rings are sampled.
    private static let visitLimit: Int = 8_000_000

    /// - Parameters:
    ///   - count: the number of tokens for the new node.
    ///   - members: all members. Joining members count as if they had joined, and leaving ones as if they had left.
    ///   - seed: positions the first node of a datacenter on the ring.
    ///   - replicationFactor: the factor for which the load is balanced first.
    /// - Returns: `count` sorted tokens that no member has.
    package static func tokens(
        count: Int, datacenter: String, rack: String, among members: [Member], seed: UInt64,
        replicationFactor: Int = 3
    ) -> [Token] {
        let taken: Set<Token> = Set(members.lazy.filter { $0.state != .left }.flatMap(\.tokens))
        let owners: [Member] = members.filter {
            $0.datacenter == datacenter && ($0.state.isOwner || $0.state == .joining) && $0.state != .leaving
                && !$0.tokens.isEmpty
        }.sorted { $0.id < $1.id }
        if owners.isEmpty { return distinct(LocalNode.evenTokens(count, offset: seed), taken) }
        var ring: AllocationRing = AllocationRing(owners, rack: rack, replicationFactor: replicationFactor)
        var chosen: [UInt64] = []
        let stepCount: Int = count * (1 + refinementCount)
        for _ in 0..<stepCount {
            let former: UInt64? = chosen.count == count ? chosen.removeFirst() : nil
            chosen.append(ring.placeToken(replacing: former, visitLimit: visitLimit / stepCount))
        }
        return distinct(chosen.map { Token(ordinal: $0) }, taken)
    }

    /// Moves each token that is already taken to the next free value.
    static func distinct(_ tokens: [Token], _ taken: Set<Token>) -> [Token] {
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
