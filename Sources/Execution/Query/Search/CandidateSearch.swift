import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Requests candidate rows from replicas, for both vector and text rankings.
///
/// `Sendable` is unchecked because it is confined to its event loop.
struct CandidateSearch: @unchecked Sendable {
    /// If another restriction matches at most this many rows, they are all read without searching the ranking index.
    private static let exactSearchRowLimit: Int = 2_000

    /// A token range and its replicas, which are nil if only this node serves it.
    private typealias Part = (command: ReadCommand, replicas: ReplicaPlan?)

    let reader: ShardReader
    let read: SelectRead
    let plan: SelectPlan
    let context: RequestContext

    /// Reads all rows that match a restriction, if there are few. Returns whether it did.
    func readIfSelective(_ choice: IndexChoice, _ scanCommands: [ReadCommand], purpose: String) async throws -> Bool {
        if choice.matchesNothing { return true }
        var commands: [ReadCommand] = []
        var count: Int = 0
        var remaining: ArraySlice<Part> = try parts(of: scanCommands)[...]
        func search(_ command: ReadCommand) -> IndexCommand {
            choice.command(
                command.partitions, placeLimit: CandidateSearch.exactSearchRowLimit,
                entryLimit: 4 * CandidateSearch.exactSearchRowLimit)
        }
        func accepts(_ response: IndexResponse, for command: ReadCommand) -> Bool {
            guard case .places(let rowKeys, isComplete: true, _) = response else { return false }
            count += rowKeys.count
            if count > CandidateSearch.exactSearchRowLimit { return false }
            commands += command.rows(at: rowKeys, namesPartitions: choice.use.index.target.namesPartitions)
            return true
        }
        while !remaining.isEmpty {
            if remaining.startIndex == 1, scanCommands.count == 1 {
                var rest: ReadCommand = remaining[1].command
                rest.partitions = .range(start: rest.partitions.start, end: scanCommands[0].partitions.end)
                if let response = try await reader.proxy.searchEachNode(
                    search(rest), remaining.compactMap(\.replicas), plan.table, read, context)
                {
                    guard accepts(response, for: rest) else { return false }
                    break
                }
            }
            // The first part alone often shows that there are too many.
            let nextParts: ArraySlice<Part> = remaining.prefix(remaining.startIndex == 0 ? 1 : ReadWindow.maximumCount)
            remaining = remaining.dropFirst(nextParts.count)
            let searches: [LoopWork<IndexResponse, any Error>] = nextParts.map { (part: Part) in
                reader.proxy.startSearch(search(part.command), part.replicas, plan.table, read, context)
            }
            for (part, search) in zip(nextParts, searches) {
                guard accepts(try await search.value(), for: part.command) else { return false }
            }
        }
        context.trace?.add("Index \(choice.use.index.definition.name) matched \(count) rows: \(purpose)")
        try await readCandidates(commands)
        return true
    }

    func readCandidates(_ commands: [ReadCommand]) async throws {
        if !commands.isEmpty { try await reader.read(commands, endsInside: false, read, plan, context) }
    }

    /// Searches a command's range in one round, or part by part if a node does not respond. Stops at the first part
    /// that cannot be searched.
    func responses(to search: IndexCommand, _ command: ReadCommand) async throws -> [IndexResponse] {
        let parts: [Part] = try parts(of: [command])
        if let response = try await reader.proxy.searchEachNode(
            search, parts.compactMap(\.replicas), plan.table, read, context)
        {
            return [response]
        }
        var partResponses: [IndexResponse] = []
        for part in parts {
            var partSearch: IndexCommand = search
            partSearch.partitions = part.command.partitions
            let response: IndexResponse = try await reader.proxy.searchIndex(
                partSearch, part.replicas, plan.table, read, context)
            if response == .tooMany || response == .notReady { return [response] }
            partResponses.append(response)
        }
        return partResponses
    }

    private func parts(of commands: [ReadCommand]) throws -> [Part] {
        guard let placed = try reader.proxy.placedParts(commands, plan, context.consistency) else {
            return commands.map { ($0, nil) }
        }
        return placed.map { ($0.command, $0.plan) }
    }
}
