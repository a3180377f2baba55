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
    /// Up to how many rows of other conditions are read without a look at the index of vectors.
    private static let exactCount = 2_000
    /// How many of the nearest are looked at before the whole table is.
    private static let largestCount = 20_000

    private let reader: ShardReader
    private let read: SelectRead
    private let plan: SelectPlan
    private let nearest: NearestOrder
    private let bindings: Bindings
    private let context: RequestContext

    /// A part of the ring, and who has it; nil for this node alone.
    private typealias Part = (command: ReadCommand, replicas: ReplicaPlan?)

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

    private func parts(of commands: [ReadCommand]) throws -> [Part] {
        guard let placed = try reader.proxy.placedParts(commands, plan, context.consistency) else {
            return commands.map { ($0, nil) }
        }
        return placed.map { ($0.command, $0.plan) }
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
        let (use, terms): (IndexUse, [IndexTerms]) = (choice.use, choice.terms)
        if terms.isEmpty { return true }
        var commands: [ReadCommand] = []
        var count = 0
        var left: ArraySlice<Part> = try parts(of: whole)[...]
        while !left.isEmpty {
            // The first part alone often shows that they are too many.
            let some: ArraySlice<Part> = left.prefix(left.startIndex == 0 ? 1 : ReadWindow.maximumCount)
            left = left.dropFirst(some.count)
            let searches: [LoopWork<IndexAnswer, any Error>] = some.map { part in
                let search = IndexCommand(
                    index: use.index.target.id, terms: terms, partitions: part.command.partitions,
                    placeLimit: NearestReading.exactCount, entryLimit: 4 * NearestReading.exactCount)
                return reader.proxy.beginSearch(search, part.replicas, plan.table, read, context)
            }
            for (part, search) in zip(some, searches) {
                guard case .places(let places, isComplete: true, _) = try await search.value() else { return false }
                count += places.count
                if count > NearestReading.exactCount { return false }
                commands += part.command.rows(at: places, namesPartitions: use.index.target.namesPartitions)
            }
        }
        context.trace?.add("Index \(use.index.definition.name) matched \(count) rows: comparing all of their vectors")
        if !commands.isEmpty { try await reader.read(commands, endsInside: false, read, plan, context) }
        return true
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
                for answer in try await search(command, vector, count) {
                    guard case .places(let places, let isAll, let reach) = answer else { return false }
                    isComplete = isComplete && isAll
                    horizon = min(horizon, reach)
                    let new: [IndexPlace] = places.filter { seen.insert($0).inserted }
                    commands += command.rows(at: new, namesPartitions: target.namesPartitions)
                }
            }
            context.trace?.add("The index returned \(seen.count) candidate vectors\(isComplete ? "" : ", and more")")
            if !commands.isEmpty { try await reader.read(commands, endsInside: false, read, plan, context) }
            // Beyond the horizon, a shard may have left out rows that are nearer than those of the others.
            if isComplete || read.run.keptRowCount(within: horizon) >= wanted { return true }
            count *= 4
        }
        return false
    }

    /// Searches what a command reads: all of it at once, or part by part where a node does not answer.
    private func search(_ command: ReadCommand, _ vector: [UInt8], _ count: Int) async throws -> [IndexAnswer] {
        try read.cancellation?.check()
        var search = IndexCommand(
            index: nearest.index.target.id, terms: [], partitions: command.partitions, placeLimit: count)
        search.nearestTo = vector
        let parts: [Part] = try parts(of: [command])
        let plans: [ReplicaPlan] = parts.compactMap(\.replicas)
        if plans.count > 1,
            let answer = await reader.coordination.reads.nearestPlaces(
                PlaceRequest(table: plan.table.definition.id, command: search), plans, context.consistency,
                timeoutMilliseconds: read.deadline.leftMilliseconds(reader.host.time) / 2, trace: context.trace)
        {
            return [answer]
        }
        var answers: [IndexAnswer] = []
        for part in parts {
            search.partitions = part.command.partitions
            answers.append(try await reader.proxy.places(search, part.replicas, plan.table, read, context))
        }
        return answers
    }
}
