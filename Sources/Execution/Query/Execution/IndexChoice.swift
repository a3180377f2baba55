import CQL
import DataModel
import Environment
import Storage

/// The condition whose rows are looked for by an index; the others are held against these.
struct IndexChoice {
    let use: IndexUse
    let terms: [IndexTerms]
    /// Set for a full-text index, instead of `terms`.
    let clauses: [TextClause]?
    /// How many rows this shard has under the terms; nil when there are more than were counted, or it has none of the table.
    var rowCount: Int?

    var findsNothing: Bool { clauses?.contains(where: \.isEmpty) ?? terms.isEmpty }

    func command(
        _ partitions: PartitionRange, after: IndexPlace? = nil, placeLimit: Int, entryLimit: Int = 200_000
    ) -> IndexCommand {
        var command: IndexCommand = IndexCommand(
            index: use.index.target.id, terms: terms, partitions: partitions, after: after, placeLimit: placeLimit,
            entryLimit: entryLimit)
        command.text = clauses.map { TextSearch(.matches, clauses: $0) }
        return command
    }
}

extension SelectPlan {
    /// An index lacks what is accepted but not yet committed; only a read of the partition completes that.
    ///
    /// An index is searched for one partition after the other, so a text search with a long IN reads its partitions instead.
    func mayUseIndex(for read: SelectRead) -> Bool {
        if read.commands.count > 64, best != nil || restrictions.searchesText { return false }
        return !(read.consistency.isSerial && restrictions.namesPartitions)
    }
}

extension ShardReader {
    /// Up to how many rows are counted for each condition.
    private static var countLimit: Int { 500 }
    /// How many conditions are counted. The plan lists the most promising ones first.
    private static var countedConditionLimit: Int { 8 }
    /// How long the rows of one condition are counted at most.
    private static var countNanoseconds: UInt64 { 500_000_000 }

    /// Of several conditions that indexes find the rows of, the one with the fewest, by what this shard has.
    ///
    /// - Parameter counts: whether to count even where there is no choice.
    func indexChoices(
        _ plan: SelectPlan, _ bindings: Bindings, _ partitions: PartitionRange, counts: Bool = false
    ) async throws -> [IndexChoice] {
        var choices: [IndexChoice] = []
        for use in plan.indexes {
            let terms: [IndexTerms] = try use.terms(bindings)
            // A request to a replica counts its terms in 16 bits.
            if terms.count <= Int(UInt16.max) {
                choices.append(IndexChoice(use: use, terms: terms, clauses: try use.clauses(bindings)))
            }
        }
        guard choices.count > 1 || counts, let table = store.table(plan.table.definition.id),
            table.memtableCount + table.sstableCount > 0
        else { return choices }
        for place in choices.indices.prefix(ShardReader.countedConditionLimit) {
            var search: IndexCommand = choices[place].command(
                partitions, placeLimit: ShardReader.countLimit, entryLimit: ShardReader.countLimit)
            search.deadlineNanoseconds = host.time.monotonicNanoseconds &+ ShardReader.countNanoseconds
            // Only an estimate: if the local data is corrupt, other replicas can still answer.
            if case .places(let places, isComplete: true, _)? = try? await table.findPlaces(search) {
                choices[place].rowCount = places.count
            }
        }
        // Of equals the one that comes first in the plan stays first.
        return choices.enumerated().sorted { left, right in
            let counts: (Int, Int) = (left.element.rowCount ?? .max, right.element.rowCount ?? .max)
            return counts.0 == counts.1 ? left.offset < right.offset : counts.0 < counts.1
        }.map(\.element)
    }
}
