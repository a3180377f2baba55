package import AntiEntropy
package import Cluster
package import DataModel
import Environment
package import Primitives
import Query
package import RingChanges
package import Storage

/// Streams ranges to and from this node for ring changes, resolving each keyspace to the tables that it currently has.
package struct NodeStreams: RangeReceiver, RangeStorage {
    package let source: StreamSource
    package let receiver: StreamReceiver
    package let engine: StorageEngine
    package let metadata: MetadataLog
    package let local: NodeID
    private let applied: AppliedEpoch
    private let holds: PurgeHolds
    private let host: Host

    private static let schemaTimeout: Duration = .seconds(10)

    init(
        source: StreamSource, receiver: StreamReceiver, engine: StorageEngine, metadata: MetadataLog, local: NodeID,
        applied: AppliedEpoch, holds: PurgeHolds, host: Host
    ) {
        self.applied = applied
        self.holds = holds
        self.host = host
        self.source = source
        self.receiver = receiver
        self.engine = engine
        self.metadata = metadata
        self.local = local
        source.ignoreFetchers { node in metadata.current?.member(node).map { $0.state == .left } ?? true }
    }

    package func pull(
        _ pull: RangePull, held: @escaping @Sendable (_ part: Int, _ ranges: TokenRanges) async -> Void
    ) async throws {
        let schema: Schema = metadata.current?.schema ?? Schema()
        let heldTables: [UUID] = pull.heldKeyspaces.flatMap { tables(of: $0, schema) }
        for table in heldTables { holds.begin(table) }
        defer { for table in heldTables { holds.end(table) } }
        try await waitForTables(of: schema)
        func resolved(_ part: RangePull.Part) -> StreamReceiver.Part {
            StreamReceiver.Part(
                tables: part.keyspaces.flatMap { tables(of: $0, schema) }, ranges: part.ranges, sources: part.sources,
                importer: part.importer)
        }
        var streams = StreamReceiver.Pull(
            id: pull.id, title: pull.title, parts: pull.parts.map(resolved), includesPaxos: pull.includesPaxos,
            isResumable: pull.isResumable)
        streams.laterParts = pull.laterParts.map(resolved)
        try await engine.removeHiddenRows(of: streams.parts.flatMap(\.tables))
        try await receiver.pull(streams, held: held)
    }

    package func volume(of pull: UUID) -> StreamVolume { receiver.volume(of: pull) }

    package func incompleteRanges(of keyspace: String) -> TokenRanges {
        guard let current = metadata.current else { return TokenRanges.none }
        let runs: [ClosedRange<Token>] = tables(of: keyspace, current.schema).flatMap {
            engine.health.incompleteRanges(of: $0).runs
        }
        // The range states may not reflect this metadata yet.
        return TokenRanges(runs).union(current.handovers[keyspace, local].tokens(where: \.lacksWrites))
    }

    /// A stream would treat a table that storage does not have yet as dropped, and skip it.
    private func waitForTables(of schema: Schema) async throws {
        if applied.epoch >= schema.epoch { return }
        let work = LoopWork<Bool, any Error>("wait for the schema", on: host.loops[0], of: host) { [applied, host] in
            await applied.wait(for: schema.epoch, within: NodeStreams.schemaTimeout, on: host.loops[0])
        }
        guard try await work.value() else {
            throw SchemaNotApplied(
                description: "The schema has not been applied on this node: \(applied.failure ?? "timed out")")
        }
    }

    private struct SchemaNotApplied: Error, CustomStringConvertible {
        let description: String
    }

    package func assign(_ assignments: [UUID: RangeMap<RangeAssignment>], epoch: UInt64, previousEpoch: UInt64)
        async throws
    {
        var (hasNewOwnership, gained): (Bool, TokenRanges) = (false, .none)
        for (table, map) in assignments {
            let new: TokenRanges = map.tokens { $0.discards(.receiving, appliedEpoch: previousEpoch) }
            let former: TokenRanges = map.tokens { if case .former = $0.role { true } else { false } }
            receiver.cancelPulls(of: [table], outside: TokenRanges.all.subtracting(former.union(new)))
            (hasNewOwnership, gained) = (
                hasNewOwnership || !new.isEmpty, gained.union(map.tokens(where: \.lacksWrites))
            )
        }
        // Rows that were fetched for an earlier ownership must arrive before they are hidden.
        if hasNewOwnership { try await receiver.waitForCancelledPulls() }
        if !gained.isEmpty { try await engine.markIncomplete(gained, tables: [SystemTables.paxos.id], .unstreamed) }
        try await engine.assign(assignments, epoch: epoch)
    }

    package func release(_ tables: [UUID], waits: Bool) async throws {
        if waits { try await receiver.waitForCancelledPulls() }
        try await engine.releaseRanges(of: tables)
        if waits { try await engine.cleanup(tables: tables) }
    }

    package func keepUnconfirmedRanges(of tables: [UUID]) async throws {
        try await engine.keepUnconfirmedRanges(of: tables)
    }

    private func tables(of keyspace: String, _ schema: Schema) -> [UUID] {
        schema.keyspace(keyspace)?.sortedTables.map(\.id) ?? []
    }

    /// Lets outgoing streams adapt to the latency of client requests.
    func yield(toClientsOf group: ShardGroup) {
        source.watchClients { [weak group, host] in
            var all: LogHistogram = LogHistogram()
            for (executor, loop) in zip(group?.executors ?? [], host.loops) {
                for part in await loop.value({
                    RequestKind.allCases.map { executor.requests[$0].nanoseconds }
                }) { all.add(part) }
            }
            return all
        }
    }

    package func stop() async { await source.stop() }
}
