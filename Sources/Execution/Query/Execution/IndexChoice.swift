import DataModel
import Environment
import Storage

/// The restriction that is searched in an index. The other restrictions filter the rows that it finds.
struct IndexChoice {
    let use: IndexUse
    let terms: [IndexTerms]
    /// Set for a full-text index, instead of `terms`.
    let clauses: [TextClause]?
    /// The number of matches on this shard. Nil if it exceeds the counting limit or the shard has no data of the table.
    var rowCount: Int?

    var matchesNothing: Bool { clauses?.contains(where: \.isEmpty) ?? terms.isEmpty }

    func command(
        _ partitions: PartitionRange, after: IndexedRowKey? = nil, placeLimit: Int, entryLimit: Int = 200_000
    ) -> IndexCommand {
        var command: IndexCommand = IndexCommand(
            index: use.index.target.id, terms: terms, partitions: partitions, after: after, placeLimit: placeLimit,
            entryLimit: entryLimit)
        command.text = clauses.map { TextSearch(.matches, clauses: $0) }
        return command
    }
}

extension SelectPlan {
    /// An index lacks Paxos proposals that are accepted but not yet committed. Only a partition read completes them.
    ///
    /// Partitions are searched one at a time, so a text search with a long IN list reads the partitions instead.
    func mayUseIndex(for read: SelectRead) -> Bool {
        if read.commands.count > 64, bm25Ordering != nil || restrictions.searchesText { return false }
        return !(read.consistency.isSerial && restrictions.namesPartitions)
    }
}

extension ShardReader {
    /// The maximum number of rows counted per restriction.
    private static var countLimit: Int { 500 }
    /// The maximum number of restrictions counted. The plan lists the most promising ones first.
    private static var countedConditionLimit: Int { 8 }
    /// The time limit for counting the rows of one restriction.
    private static var countTimeoutNanoseconds: UInt64 { 500_000_000 }

    /// Returns the indexed restrictions, most selective first according to this shard's data.
    ///
    /// - Parameter counts: whether to count matches even if there is only one choice.
    func indexChoices(
        _ plan: SelectPlan, _ bindings: Bindings, _ partitions: PartitionRange, counts: Bool = false
    ) async throws -> [IndexChoice] {
        var choices: [IndexChoice] = []
        for use in plan.indexes {
            let terms: [IndexTerms] = try use.terms(bindings)
            // A replica request stores its term count in 16 bits.
            if terms.count <= Int(UInt16.max) {
                choices.append(IndexChoice(use: use, terms: terms, clauses: try use.clauses(bindings)))
            }
        }
        guard choices.count > 1 || counts, let table = store.table(plan.table.definition.id),
            table.memtableCount + table.sstableCount > 0
        else { return choices }
        for position in choices.indices.prefix(ShardReader.countedConditionLimit) {
            var search: IndexCommand = choices[position].command(
                partitions, placeLimit: ShardReader.countLimit, entryLimit: ShardReader.countLimit)
            search.deadlineNanoseconds = host.time.monotonicNanoseconds &+ ShardReader.countTimeoutNanoseconds
            // Only an estimate: if the local data is corrupt, other replicas can still answer.
            if case .places(let rowKeys, isComplete: true, _)? = try? await table.searchIndex(search) {
                choices[position].rowCount = rowKeys.count
            }
        }
        // Ties keep the order of the plan.
        return choices.enumerated().sorted { left, right in
            let counts: (Int, Int) = (left.element.rowCount ?? .max, right.element.rowCount ?? .max)
            return counts.0 == counts.1 ? left.offset < right.offset : counts.0 < counts.1
        }.map(\.element)
    }
}
