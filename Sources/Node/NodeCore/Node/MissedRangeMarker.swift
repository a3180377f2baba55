import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Query
import Storage

/// Turns the ranges that this node was given without streaming (`MissedRanges`) into incomplete ranges of its storage,
/// which self-healing then fills.
///
///     gain in the metadata ─▶ discard stale rows ─▶ mark ─▶ accept writes ─▶ remove the entry ─▶ self-healing
///
/// The mark records durably that the discard is done. Self-healing removes it only once the entry is gone, so a restart
/// never discards a range twice. A mark that has outlived its entry says nothing about a later gain of the same range.
actor MissedRangeMarker {
    private let local: NodeID
    private let engine: StorageEngine
    private let log: MetadataLog
    private let ring: RingOperations
    private let host: Host
    private let directory: String
    /// The marked tokens whose entry is gone, by table; nil until it is first needed.
    private var pastGains: TokenTimeRecord?
    /// The ranges that are marked in storage and still listed in the metadata, by table.
    private var marked: [UUID: TokenRanges] = [:]
    private var isClearing = false
    /// The last metadata version that this process has applied.
    private var applied: ClusterMetadata?
    /// The gained ranges in the metadata whose stale rows this process has handled, by keyspace.
    private var discarded: [String: TokenRanges] = [:]

    private static let pastGainsMagic: UInt32 = 0x4D4C_5047
    private static let timeout: Duration = .seconds(10)
    private static let retryInterval: Duration = .milliseconds(200)
    private static let reason = "its token range was assigned to this node without streaming"

    init(_ streams: NodeStreams, _ ring: RingOperations, directory: String, host: Host) {
        self.directory = directory
        self.ring = ring
        self.local = streams.local
        self.engine = streams.engine
        self.log = streams.metadata
        self.host = host
    }

    /// Marks the missed ranges of the tables in `schema`, which storage must have. Called for one version at a time.
    func mark(_ metadata: ClusterMetadata, in schema: Schema) async throws {
        for (keyspace, ranges) in metadata.missed.of(local).sorted(by: { $0.key < $1.key }) {
            let tables: [UUID] = (schema.keyspace(keyspace)?.sortedTables.map(\.id) ?? []).filter {
                marked[$0] != ranges
            }
            if tables.isEmpty { continue }
            let gained: TokenRanges = metadata.gainedRanges(of: keyspace, by: local)
            try await discardStaleRows(in: gained, of: keyspace, schema, metadata)
            for (part, isGained) in [(gained, true), (ranges.subtracting(gained), false)] where !part.isEmpty {
                try await engine.markIncomplete(
                    part, tables: tables + [SystemTables.paxos.id], isGained: isGained,
                    reason: MissedRangeMarker.reason)
            }
            for table in tables { marked[table] = ranges }
        }
        try await savePastGains(metadata, schema)
    }

    /// Marks the remaining ranges once storage has all tables, and then starts removing the entries from the metadata.
    func finish(_ metadata: ClusterMetadata) async throws {
        try await mark(metadata, in: metadata.schema)
        applied = metadata
        let missed: [String: TokenRanges] = metadata.missed.of(local)
        marked = missed.isEmpty ? [:] : marked
        discarded = discarded.filter { missed[$0.key] != nil }
        guard !missed.isEmpty, !isClearing else { return }
        isClearing = true
        host.background.run("clear missed ranges", on: host.loops[0]) { await self.clear() }
    }

    /// Deletes rows left from an earlier ownership, since they have missed deletions. Requests for the new ownership
    /// wait until the metadata is applied.
    private func discardStaleRows(
        in gained: TokenRanges, of keyspace: String, _ schema: Schema, _ metadata: ClusterMetadata
    ) async throws {
        let tables: Set<UUID> = Set(schema.keyspace(keyspace)?.sortedTables.map(\.id) ?? [])
        let past: TokenTimeRecord = try await openPastGains()
        let filling: [ClosedRange<Token>] = engine.health.quarantinedSSTables
            .filter { $0.gainedSeconds != nil && tables.contains($0.table) }
            .flatMap { (past[$0.table] ?? TokenTimeMap()).seconds(in: $0.tokens) }
            .filter { $0.seconds == TokenTimeMap.never }.map(\.tokens)
        let done: TokenRanges = (discarded[keyspace] ?? TokenRanges.none).union(TokenRanges(filling))
        let stale: TokenRanges = gained.subtracting(done).subtracting(clearedAsPending(in: keyspace, metadata))
        if !stale.isEmpty { try await ring.discardStaleRows(in: [keyspace: stale]) }
        discarded[keyspace] = done.union(gained)
    }

    /// Returns the ranges that this node has already cleared as a pending replica.
    private func clearedAsPending(in keyspace: String, _ metadata: ClusterMetadata) -> TokenRanges {
        guard let applied else { return TokenRanges.none }
        let topology: Topology = Topology(applied, local: local)
        var ranges: [RingRange] = []
        for change in applied.changes where !change.uncleared.contains(local) {
            // In epochs that this node has skipped, it may have lost the ranges and gained them by another change.
            guard metadata.epoch <= applied.epoch &+ 1 || metadata.change(change.id) != nil else { continue }
            for (strategy, keyspaces) in applied.keyspaces(movedBy: change) where keyspaces.contains(keyspace) {
                ranges += topology.moves(of: change.id, strategy).filter { $0.gainers.contains(local) }.map(\.range)
            }
        }
        return TokenRanges(ranges)
    }

    private func savePastGains(_ metadata: ClusterMetadata, _ schema: Schema) async throws {
        let marks: [UUID: [QuarantinedSSTable]] = Dictionary(
            grouping: engine.health.quarantinedSSTables.filter { $0.gainedSeconds != nil }, by: \.table)
        if marks.isEmpty { return }
        let record: TokenTimeRecord = try await openPastGains()
        record.keep(only: Set(marks.keys))
        for table in schema.sortedKeyspaces.flatMap(\.sortedTables) {
            let listed: TokenRanges = metadata.gainedRanges(of: table.keyspace, by: local)
            var past: TokenTimeMap = TokenTimeMap()
            for tokens in marks[table.id, default: []].flatMap({ listed.missing(in: $0.tokens) }) {
                past.set(tokens, to: 0)
            }
            record.change(table.id) { $0 = past }
        }
        try await LoopWork("save past gains", on: host.loops[0], of: host) { try await record.save() }.value()
    }

    private func openPastGains() async throws -> TokenTimeRecord {
        if let pastGains { return pastGains }
        let work: LoopWork<TokenTimeRecord, any Error> = LoopWork("read past gains", on: host.loops[0], of: host) {
            [directory, host] in
            await TokenTimeRecord.open(
                name: "past-gains", magic: MissedRangeMarker.pastGainsMagic, directory: directory, disk: host.disk)
        }
        let record: TokenTimeRecord = try await work.value()
        pastGains = record
        return record
    }

    /// Retries until the applied metadata lists no missed ranges for this node.
    private func clear() async {
        defer { isClearing = false }
        while let missed = applied?.missed.of(local), !missed.isEmpty {
            do {
                _ = try await log.change(timeout: MissedRangeMarker.timeout) { [local] before in
                    var after: ClusterMetadata = before
                    for (keyspace, ranges) in missed where before.missed[keyspace, local] == ranges {
                        after.missed[keyspace, local] = TokenRanges.none
                    }
                    return after.missed == before.missed ? nil : after
                }
            } catch MetadataFailure.stopped {
                return
            } catch {
                // Retry. Self-healing reports that it is waiting for this change.
            }
            do { try await host.time.sleep(for: MissedRangeMarker.retryInterval) } catch { return }
        }
    }
}
