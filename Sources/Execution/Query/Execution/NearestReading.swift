import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Reads the rows whose vectors are nearest to one, among those that all conditions admit.
///
///     few rows match the other conditions ─▶ all of them are read, and the nearest taken: exact
///     otherwise ─▶ the nearest by the index ─▶ read, held against the conditions ─▶ more, until there are enough
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class NearestReading: @unchecked Sendable {
    /// How many of the nearest are looked at before the whole table is.
    private static let largestCount = 20_000

    private let reader: ShardReader
    private let read: SelectRead
    private let plan: SelectPlan
    private let nearest: NearestOrder
    private let bindings: Bindings
    private let context: RequestContext

    private var search: CandidateSearch { CandidateSearch(reader: reader, read: read, plan: plan, context: context) }

    init(
        _ reader: ShardReader, _ read: SelectRead, _ plan: SelectPlan, _ nearest: NearestOrder,
        _ bindings: Bindings,
        _ context: RequestContext
    ) {
        self.reader = reader
        self.read = read
        self.plan = plan
        self.nearest = nearest
        self.bindings = bindings
        self.context = context
    }

    func run() async throws {
        let whole: [ReadCommand] = read.commands
        do {
            if try await !readMatching(whole), try await !readNearest(whole) { try await readWhole(whole) }
        } catch is PlacementMoved { try await readWhole(whole) }
        read.isComplete = true
    }

    private func readWhole(_ commands: [ReadCommand]) async throws {
        context.trace?.add("Scanning all vectors")
        read.run.forgetKept()
        try await reader.read(commands, endsInside: false, read, plan, context)
    }

    /// Reads all rows that another condition admits, if an index finds them and they are few; whether it has.
    private func readMatching(_ whole: [ReadCommand]) async throws -> Bool {
        guard let first = whole.first?.partitions,
            let choice = try await reader.indexChoices(plan, bindings, first).first
        else { return false }
        return try await search.readIfFew(choice, whole, purpose: "comparing all of their vectors")
    }

    /// Reads the rows that the index has as the nearest, as many as it takes; false when it takes too many.
    private func readNearest(_ whole: [ReadCommand]) async throws -> Bool {
        guard let vector = try nearest.vector.evaluate(bindings).bytes else { return true }
        let wanted: Int = read.run.missingRowCount
        let target: IndexTarget = nearest.index.target
        // The index holds only vectors that are cells, not those in the primary key.
        guard target.column != nil else { return false }
        // Index files count dimensions in 16 bits.
        guard vector.count / 4 <= Int(UInt16.max) else { return false }
        // Some may have another vector by now, or none; other conditions take more of them away.
        var count: Int = plan.restrictions.filters.isEmpty ? wanted + wanted / 4 + 4 : 2 * wanted + 40
        var seen: Set<IndexPlace> = []
        while count <= NearestReading.largestCount {
            var commands: [ReadCommand] = []
            var isComplete = true
            var horizon: Float = .infinity
            for command in whole {
                var wanted: IndexCommand = IndexCommand(
                    index: target.id, terms: [], partitions: command.partitions, placeLimit: count)
                wanted.nearestTo = vector
                for answer in try await search.answers(to: wanted, command) {
                    guard case .places(let places, let isAll, let reach) = answer else { return false }
                    isComplete = isComplete && isAll
                    horizon = min(horizon, reach)
                    let new: [IndexPlace] = places.filter { seen.insert($0).inserted }
                    commands += command.rows(at: new, namesPartitions: target.namesPartitions)
                }
            }
            context.trace?.add("The index returned \(seen.count) candidate vectors\(isComplete ? "" : ", and more")")
            try await search.take(commands)
            // Beyond the horizon, a shard may have left out rows that are nearer than those of the others.
            if isComplete || read.run.keptRowCount(within: horizon) >= wanted { return true }
            count *= 4
        }
        return false
    }
}
