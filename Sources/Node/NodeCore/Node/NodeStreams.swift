package import AntiEntropy
package import Cluster
package import DataModel
import Environment
import Primitives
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
        let parts: [StreamReceiver.Part] = pull.parts.map { part in
            StreamReceiver.Part(
                tables: part.keyspaces.flatMap { tables(of: $0, schema) }, ranges: part.ranges, sources: part.sources)
        }
        try await receiver.pull(
            StreamReceiver.Pull(
                id: pull.id, title: pull.title, parts: parts, includesPaxos: pull.includesPaxos),
            held: held)
    }

    package func incompleteRanges(of keyspace: String) -> TokenRanges {
        guard let current = metadata.current else { return TokenRanges.none }
        let runs: [ClosedRange<Token>] = tables(of: keyspace, current.schema).flatMap {
            engine.health.incompleteRanges(of: $0).runs
        }
        // Missed ranges may not be marked in storage yet.
        return TokenRanges(runs).intersection(.wholeRing).union(current.missed[keyspace, local])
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

    package func keepOnly(_ owned: [String: TokenRanges]?) async {
        let schema: Schema = metadata.current?.schema ?? Schema()
        for keyspace in schema.sortedKeyspaces where !keyspace.isVirtual {
            let ranges: TokenRanges? = owned?[keyspace.name]
            if let ranges { receiver.cancelPulls(of: tables(of: keyspace.name, schema), outside: ranges) }
            do {
                try await engine.setOwnedRanges(ranges, tables: tables(of: keyspace.name, schema))
            } catch {
                // The node is stopping. The owned ranges are set again at the next startup.
            }
        }
    }

    package func cleanup(_ keyspaces: [String]?) async throws {
        try await receiver.waitForCancelledPulls()
        let schema: Schema = metadata.current?.schema ?? Schema()
        let names: [String] = keyspaces ?? schema.sortedKeyspaces.filter { !$0.isVirtual }.map(\.name)
        try await engine.cleanup(tables: names.flatMap { tables(of: $0, schema) })
    }

    private func tables(of keyspace: String, _ schema: Schema) -> [UUID] {
        schema.keyspace(keyspace)?.sortedTables.map(\.id) ?? []
    }

    package func stop() async { await source.stop() }
}
