import Cluster
import Coordination
import DataModel
import Storage

/// Executes an ANN query: reads the rows nearest to a query vector among those that match all restrictions.
///
///     few rows match the other restrictions ─▶ read them all and keep the nearest (exact)
///     otherwise ─▶ nearest candidates from the index ─▶ read and filter ─▶ fetch more until there are enough
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class VectorSearchRead: @unchecked Sendable {
    /// The maximum number of candidates before falling back to a full scan.
    private static let maximumCandidateCount = 20_000

    private let reader: ShardReader
    private let read: SelectRead
    private let plan: SelectPlan
    private let annOrdering: ANNOrdering
    private let bindings: Bindings
    private let context: RequestContext

    private var search: CandidateSearch { CandidateSearch(reader: reader, read: read, plan: plan, context: context) }

    init(
        _ reader: ShardReader, _ read: SelectRead, _ plan: SelectPlan, _ annOrdering: ANNOrdering,
        _ bindings: Bindings,
        _ context: RequestContext
    ) {
        self.reader = reader
        self.read = read
        self.plan = plan
        self.annOrdering = annOrdering
        self.bindings = bindings
        self.context = context
    }

    func run() async throws {
        let scanCommands: [ReadCommand] = read.commands
        do {
            if try await !readMatching(scanCommands), try await !readNearest(scanCommands) {
                try await scan(scanCommands)
            }
        } catch is PlacementMoved { try await scan(scanCommands) }
        read.isComplete = true
    }

    private func scan(_ commands: [ReadCommand]) async throws {
        context.trace?.add("Scanning all vectors")
        read.run.discardSortBuffer()
        try await reader.read(commands, endsInside: false, read, plan, context)
    }

    /// Reads all rows that match another indexed restriction, if there are few. Returns whether it did.
    private func readMatching(_ scanCommands: [ReadCommand]) async throws -> Bool {
        guard let first = scanCommands.first?.partitions,
            let choice = try await reader.indexChoices(plan, bindings, first).first
        else { return false }
        return try await search.readIfSelective(choice, scanCommands, purpose: "comparing all of their vectors")
    }

    /// Reads index candidates until there are enough rows. Returns false if the caller must scan instead.
    private func readNearest(_ scanCommands: [ReadCommand]) async throws -> Bool {
        guard let vector = try annOrdering.vector.evaluate(bindings).bytes else { return true }
        let targetCount: Int = read.run.missingRowCount
        let target: IndexTarget = annOrdering.index.target
        // The index holds only vectors that are cells, not those in the primary key.
        guard target.column != nil else { return false }
        // Index files store the dimension count in 16 bits.
        guard vector.count / 4 <= Int(UInt16.max) else { return false }
        // Over-fetch: some candidates are stale, and filters remove more.
        var count: Int = plan.restrictions.filters.isEmpty ? targetCount + targetCount / 4 + 4 : 2 * targetCount + 40
        var seen: Set<IndexedRowKey> = []
        while count <= VectorSearchRead.maximumCandidateCount {
            var commands: [ReadCommand] = []
            var isComplete = true
            var horizon: Float = .infinity
            for command in scanCommands {
                var indexCommand: IndexCommand = IndexCommand(
                    index: target.id, terms: [], partitions: command.partitions, placeLimit: count)
                indexCommand.nearestTo = vector
                for response in try await search.responses(to: indexCommand, command) {
                    guard case .places(let rowKeys, let isExhaustive, let responseHorizon) = response else {
                        return false
                    }
                    isComplete = isComplete && isExhaustive
                    horizon = min(horizon, responseHorizon)
                    let new: [IndexedRowKey] = rowKeys.filter { seen.insert($0).inserted }
                    commands += command.rows(at: new, namesPartitions: target.namesPartitions)
                }
            }
            context.trace?.add("The index returned \(seen.count) candidate vectors\(isComplete ? "" : ", and more")")
            try await search.readCandidates(commands)
            // Beyond the horizon, a shard may have omitted rows that are nearer than those from other shards.
            if isComplete || read.run.bufferedRowCount(within: horizon) >= targetCount { return true }
            count *= 4
        }
        return false
    }
}
