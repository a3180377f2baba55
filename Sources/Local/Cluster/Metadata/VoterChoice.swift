/// Chooses the members that vote on metadata changes. They are few, so that a decision needs few responses, and spread
/// out, so that losing one rack or datacenter does not lose the majority.
package enum VoterChoice {
    package static let maximumCount = 5

    /// Returns the number of voters for `count` normal members. It is odd, because a fourth voter would enlarge the
    /// majority without tolerating another failure. Two members have one voter, so only that node's failure matters.
    package static func count(forMembers count: Int) -> Int {
        switch count {
        case ...2: min(1, count)
        case 3...5: 3
        default: maximumCount
        }
    }

    /// Returns the voters that these members should have, sorted.
    ///
    /// Each step picks the member whose datacenter has the fewest voters so far, then whose rack has the fewest. Ties
    /// go to current voters.
    ///
    /// - Parameter keepsMajority: whether an odd seat goes to the datacenter that has more of the present voters.
    package static func voters(for members: [Member], present: [NodeID], keepsMajority: Bool = false) -> [NodeID] {
        var votersByDatacenter: [String: Int] = [:]
        for member in members where keepsMajority && present.contains(member.id) {
            votersByDatacenter[member.datacenter, default: 0] += 1
        }
        var candidates: [Member] = members.filter { $0.state.isStaying }
        let voterCount: Int = count(forMembers: candidates.count)
        var chosen: [Member] = []
        while chosen.count < voterCount {
            var best: Int = 0
            var bestRank: (Int, Int, Int, Int, NodeID)?
            for (index, member) in candidates.enumerated() {
                let inDatacenter: [Member] = chosen.filter { $0.datacenter == member.datacenter }
                let inRack: Int = inDatacenter.count { $0.rack == member.rack }
                let rank = (
                    inDatacenter.count, -votersByDatacenter[member.datacenter, default: 0], inRack,
                    present.contains(member.id) ? 0 : 1, member.id
                )
                if let known = bestRank, known <= rank { continue }
                (best, bestRank) = (index, rank)
            }
            chosen.append(candidates.remove(at: best))
        }
        return chosen.map(\.id).sorted()
    }
}

extension ClusterMetadata {
    /// The voters that the cluster should have now. A cluster without normal members keeps its current voters.
    package var chosenVoters: [NodeID] { chosenVoters(preferring: voters) }

    /// - Parameter present: the voters to keep if there is a choice.
    package func chosenVoters(preferring present: [NodeID]) -> [NodeID] {
        // All nodes have to agree on the choice, and earlier releases know only the rule without `keepsMajority`.
        let chosen: [NodeID] = VoterChoice.voters(
            for: members.filter { !lostNodes.contains($0.id) }, present: present,
            keepsMajority: formats >= .replicationChanges)
        return chosen.isEmpty ? voters : chosen
    }
}
