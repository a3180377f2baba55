import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// An indexed restriction with its values.
struct IndexChoice: Sendable {
    let index: CompiledIndex
    let lookup: IndexLookup
    var estimate: MatchEstimate = MatchEstimate()

    var matchesNothing: Bool { lookup.clauses?.contains(where: \.isEmpty) ?? lookup.terms.isEmpty }
}

extension IndexChoice {
    /// Returns nil if there are too many terms for a replica request, which counts them in 16 bits.
    fileprivate init?(_ use: IndexUse, _ bindings: borrowing Bindings) throws(CQLError) {
        let terms: [IndexTerms] = try use.terms(bindings)
        let lookup = IndexLookup(index: use.index.target.id, terms: terms, clauses: try use.clauses(bindings))
        guard terms.count <= Int(UInt16.max) else { return nil }
        self.init(index: use.index, lookup: lookup)
    }
}

/// The indexed restrictions of a statement, most selective first according to the coordinator's shard.
typealias IndexChoices = [Conjunct<IndexChoice>]

extension Conjunct<IndexChoice> {
    /// The fraction of the rows that match, if the conditions are independent.
    var share: Double {
        switch self {
        case .one(let choice): choice.estimate.share
        case .any(let alternatives): min(1, alternatives.reduce(0) { $0 + $1.share })
        }
    }

    /// The lookups that together find a key for every match.
    var drivers: [IndexChoice] {
        switch self {
        case .one(let choice): [choice]
        case .any(let alternatives): alternatives.flatMap { $0[0].drivers }
        }
    }

    fileprivate var filter: IndexFilter {
        guard case .any(let alternatives) = self, drivers.count < leaves.count else {
            return .lookups(leaves.map(\.lookup))
        }
        return .any(alternatives.compactMap(\.indexFilter))
    }
}

extension IndexChoices {
    var share: Double { reduce(1) { $0 * $1.share } }
    var matchesNothing: Bool { !allSatisfy { $0.holds { !$0.matchesNothing } } }
    var indexFilter: IndexFilter? { isEmpty ? nil : .all(map(\.filter)) }

    /// Leaves the other restrictions to the check of each row.
    func keeping(_ isKept: (IndexChoice) -> Bool) -> IndexChoices {
        compactMap { $0.relaxed { isKept($0) ? $0 : nil } }
    }

    /// Ties keep the order of the plan.
    fileprivate var sortedByShare: IndexChoices {
        map { (conjunct: Conjunct<IndexChoice>) -> (conjunct: Conjunct<IndexChoice>, cost: Double) in
            var sorted: Conjunct<IndexChoice> = conjunct
            if case .any(let alternatives) = conjunct { sorted = .any(alternatives.map(\.sortedByShare)) }
            // Each AND within an OR can cost round trips of its own.
            if sorted.leaves.count > ShardReader.choiceLimit { sorted = .any(sorted.drivers.map { [.one($0)] }) }
            // Every search reads all entries of a range, so a large one lists the keys only as a last resort.
            return (
                sorted,
                sorted.drivers.reduce(0) {
                    $0 + $1.estimate.share + ($1.lookup.isInRingOrder || $1.estimate.count < 20_000 ? 0 : 1)
                }
            )
        }.sorted { $0.cost < $1.cost }.map(\.conjunct)
    }
}

extension SelectPlan {
    /// An index lacks Paxos proposals that are accepted but not yet committed. Only a partition read completes them.
    ///
    /// Partitions are searched one at a time, so a long IN list reads the partitions instead.
    func mayUseIndex(for read: SelectRead) -> Bool {
        if read.commands.count > 64, isRanked || restrictions.exceedsCassandra { return false }
        return !(read.consistency.isSerial && restrictions.namesPartitions)
    }
}

extension ShardReader {
    /// The maximum number of restrictions that are estimated, and of those joined by AND that are searched.
    static var choiceLimit: Int { 16 }
    private static var estimateTimeoutNanoseconds: UInt64 { 500_000_000 }

    /// Whether all replicas can combine indexes.
    var combinesIndexes: Bool { coordination.view.messages.formats >= .indexFilters }

    func ownedTokens(of table: CompiledTable) -> TokenRanges {
        let owned: TokenRanges? = try? proxy.placements.entry(of: table).localTokens
        return owned.flatMap { $0.isEmpty ? nil : $0 } ?? .all
    }

    /// - Parameter countLimit: the number of matches to count, even if there is nothing to decide.
    func indexChoices(_ plan: SelectPlan, _ bindings: Bindings, _ partitions: PartitionRange, countLimit: Int? = nil)
        async throws -> IndexChoices
    {
        if plan.indexes.count == 1, !plan.isRanked, countLimit == nil, let use = plan.indexes[0].leaf {
            return try IndexChoice(use, bindings).map { [.one($0)] } ?? []
        }
        var choices: [IndexChoice] = []
        let shape: [Conjunct<Int>] = try plan.indexes.filter { $0.leaf != nil || combinesIndexes }.compactMap {
            conjunct in
            try conjunct.relaxed { (use: IndexUse) -> Int? in
                guard let choice = try IndexChoice(use, bindings) else { return nil }
                choices.append(choice)
                return choices.count - 1
            }
        }
        if choices.count > 1 || plan.isRanked || countLimit != nil, let table = store.table(plan.table.definition.id) {
            let estimates: [MatchEstimate] = await estimate(
                Array(choices.prefix(ShardReader.choiceLimit)), in: partitions, of: table,
                owned: ownedTokens(of: plan.table), countLimit: countLimit)
            for (position, estimate) in estimates.enumerated() { choices[position].estimate = estimate }
        }
        return shape.prefix(ShardReader.choiceLimit).compactMap { $0.relaxed { choices[$0] } }.sortedByShare
    }

    func estimate(
        _ choices: [IndexChoice], in partitions: PartitionRange, of table: TableStore, owned: TokenRanges,
        countLimit: Int? = nil
    ) async -> [MatchEstimate] {
        var search = IndexCommand(index: 0, terms: [], partitions: partitions, placeLimit: 0)
        search.combination.filterLimit = countLimit ?? internalLimit(128, small: 3)
        search.deadlineNanoseconds = host.time.monotonicNanoseconds &+ ShardReader.estimateTimeoutNanoseconds
        var estimates: [MatchEstimate] = []
        for choice in choices {
            // If the local data is corrupt, other replicas can still answer.
            estimates.append((try? await table.estimate(choice.lookup, search, owned: owned)) ?? MatchEstimate())
        }
        return estimates
    }
}
