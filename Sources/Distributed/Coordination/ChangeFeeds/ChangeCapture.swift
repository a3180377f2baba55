import Cluster
package import DataModel
import Environment
package import Primitives
package import Storage

/// Adds one shard's writes to the change logs of their tables, in the same commit log record.
///
/// A replica acknowledges a change only if it stored the change before a reader closed its time, or published it to a
/// quorum with a later time. A quorum read therefore sees every change that a quorum has acknowledged.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class ChangeCapture: @unchecked Sendable {
    typealias Write = (mutation: [UInt8], table: TableStore)
    /// Stores a record on a quorum of a change log's replicas, and returns the level that it has met: QUORUM,
    /// LOCAL_QUORUM if too few replicas in other datacenters are reachable, or nil.
    package typealias Publisher =
        @Sendable (ChangeRecord, _ log: UUID, WriteTicket, _ stored: [UInt8]?) async -> Consistency?
    /// Called when the image of a late change cannot be renewed.
    package typealias StaleImageReporter = @Sendable (TableDefinition, _ reason: String) -> Void

    /// Called before a repair applies mutations to a change log.
    package typealias Recovery = @Sendable (_ mutations: [[UInt8]], _ log: UUID) async throws -> Void

    private struct Feed {
        let log: UUID
        let eventCount: UInt32
    }

    package let stamper: ChangeStamper
    package let gate: FeedWriteGate
    package let polls: FeedPolls
    package let recover: Recovery
    let replays: ChangeReplays
    private unowned let replica: ReplicaShard
    private let publish: Publisher
    /// The change feeds, by the ID of the base table.
    private var feeds: [UUID: Feed] = [:]
    /// Keyed by base table ID. Changes up to `time` are ordered before any truncation later than `stamp`.
    private var truncationBounds: [UUID: (time: Int64, stamp: Int64)] = [:]
    private var encoder: ChangeRowEncoder = ChangeRowEncoder()
    /// The Paxos decisions already in the feed, because contention can commit one twice. Two generations bound the
    /// memory.
    private var decisions: (recent: Set<UUID>, older: Set<UUID>) = ([], [])

    private static let decisionLimit: Int = 8_192
    private static let attemptLimit: Int = 8

    package init(
        _ shard: ShardCoordination, clock: ChangeClock, polls: FeedPolls, tables: @escaping TableLookup,
        reportStaleImage: @escaping StaleImageReporter, recover: @escaping Recovery, publish: @escaping Publisher
    ) {
        (self.polls, self.recover) = (polls, recover)
        (self.replica, self.publish) = (shard.replica, publish)
        stamper = ChangeStamper(
            clock: clock, wall: shard.view.clock.data, entropy: shard.replica.host.entropy,
            mutationLimit: shard.replica.admission.byteLimit)
        gate = FeedWriteGate(time: shard.replica.host.time)
        replays = ChangeReplays(shard, tables: tables, stamper: stamper, reportStaleImage: reportStaleImage)
    }

    /// Switches to a schema, and returns the IDs of the tables whose writes need this stage.
    func configure(_ schema: Schema) -> [UUID] {
        feeds = [:]
        for (base, log) in schema.changeFeeds {
            feeds[base.id] = Feed(log: log.id, eventCount: log.changeFeed?.eventCount ?? 0)
        }
        truncationBounds = truncationBounds.filter { feeds[$0.key] != nil }
        return feeds.flatMap { [$0.key, $0.value.log] }
    }

    /// Orders the next truncation after `time`. A slow write would otherwise pull it ahead of acknowledged writes.
    package func orderTruncation(of base: UUID, after time: Int64) {
        truncationBounds[base] = (time, replica.admission.truncationStamp(of: base))
    }

    package var hasFeeds: Bool { !feeds.isEmpty }

    /// Returns the ID of the change log that records writes to a table.
    package func log(of base: UUID) -> UUID? { feeds[base]?.log }

    /// Returns the latest time up to which this node may have deleted changes.
    package func horizon(of log: UUID) -> Int64 { stamper.clock.horizons[log] ?? 0 }

    package func gaps(of base: UUID) -> [ChangeGap] { stamper.clock.gaps.all[base] ?? [] }

    /// Applies an admitted mutation together with its change log row.
    ///
    /// - Throws: `.lateChange` if it needs another stamp; nothing was applied then.
    func write(_ change: RawSpan, to table: TableStore, _ ticket: WriteTicket, with derived: [Write])
        throws(ReplicaError) -> LogPosition
    {
        let store: ShardStore = replica.store
        do throws(StorageError) {
            guard let feed = feeds[table.id] else { return try writeUnexpired(change, to: table) }
            let layout: ChangeLayout = try ChangeStamper.layout(of: change)
            var writes: [Write] = []
            writes.reserveCapacity(2 + derived.count)
            writes.append(([UInt8](copying: change.extracting(layout.mutation)), table))
            writes += derived
            guard isNew(layout.stamp, ticket), let log = store.table(feed.log), !log.isDropped else {
                return try store.apply(together: writes)
            }
            if let stamp = try admittedStamp(layout, ticket) {
                let history: ChangeRecord.History = history(of: table.id, at: stamp.time)
                let row: [UInt8] = encoder.mutation(change, layout, stamp, history, in: feed.log)
                var position: LogPosition = .start
                if writes.reduce(row.count + 32, { $0 + $1.mutation.count + 8 }) <= stamper.mutationLimit {
                    writes.append((row, log))
                } else {
                    // View updates filled the log record. At worst, a crash here repeats an unacknowledged change.
                    position = try store.apply(row.span.bytes, to: log)
                }
                position = max(position, try store.apply(together: writes))
                if ticket.origin == .paxos { remember(stamp.id) }
                return position
            }
            // If the change was acknowledged, a quorum stored it in time, and a new stamp would duplicate it.
            if ticket.isCatchUp { return try store.apply(together: writes) }
        } catch { throw .storage(error) }
        throw .lateChange
    }

    /// Applies a change that is late, or may become so while it waits for views.
    func apply(_ change: [UInt8], to table: TableStore, _ ticket: WriteTicket) async throws(ReplicaError) -> LogPosition
    {
        var (change, pending): ([UInt8], PendingChange?) = (change, nil)
        defer { pending?.end() }
        do { change = try await withCounterImage(change, of: table) } catch { throw .storage(error) }
        for _ in 0..<ChangeCapture.attemptLimit {
            let position: LogPosition?
            do throws(ReplicaError) {
                position = try await replica.applyAfterFeed(pending?.bytes ?? change, to: table, ticket)
            } catch {
                guard error == .lateChange else { throw error }
                pending?.end()
                do { pending = try await restamp(change, of: table, ticket) } catch { throw .storage(error) }
                continue
            }
            guard let position else { continue }
            if let pending { try await publish(pending.bytes, of: table, ticket, stored: change) }
            return position
        }
        throw .storage(.overloaded)
    }

    /// Adds only the change log row, for a hint, a replayed batch or a repair whose values are applied separately.
    package func record(_ change: [UInt8], of table: TableStore, _ ticket: WriteTicket, stored: [UInt8]? = nil)
        async throws(ReplicaError)
    {
        guard let feed = feeds[table.id],
            let record = try? ChangeRecord(change, history: { history(of: table.id, at: $0) })
        else { return }
        do throws(ReplicaError) {
            try await store(record, in: feed.log, placementEpoch: nil)
        } catch {
            guard error == .lateChange else { throw error }
            let pending: PendingChange
            do { pending = try await restamp(change, of: table, ticket) } catch { throw .storage(error) }
            defer { pending.end() }
            try replica.admission.check(change.span.bytes, table, ticket)
            try await publish(pending.bytes, of: table, ticket, stored: stored)
        }
    }

    /// Stores a record durably.
    ///
    /// - Throws: `.lateChange` if its time is closed, and `.otherPlacement` unless this node is at `placementEpoch`.
    package func store(_ record: ChangeRecord, in id: UUID, placementEpoch: UInt64?) async throws(ReplicaError) {
        guard let log = replica.store.table(id) else { throw .unknownTable(id) }
        let change: [UInt8] = record.change
        let row: [UInt8] = encoder.mutation(change.span.bytes, record.layout, record.stamp, record.history, in: id)
        let position: LogPosition = try await replica.applyToStorage(row, to: log, WriteTicket(.repair)) {
            [self] () throws(ReplicaError) -> [Write] in
            if let placementEpoch, placementEpoch != replica.admission.view.placementEpoch { throw .otherPlacement }
            guard admits(record.stamp) else { throw .lateChange }
            return []
        }
        do { try await replica.waitUntilDurable(position) } catch { throw .storage(error) }
    }

    private func restamp(_ change: [UInt8], of table: TableStore, _ ticket: WriteTicket) async throws(StorageError)
        -> PendingChange
    {
        // Take the time before the image, so that writes missing from the image are ordered after this change.
        let pending: PendingChange = try stamper.restamp(change)
        defer { pending.end() }
        let prepared: [UInt8] =
            ticket.origin == .hint || ticket.origin == .repair
            ? try await replays.prepare(pending.bytes, of: table)
            : try await replays.renewingImage(of: pending.bytes, table.definition)
        if let resumed = stamper.resume(prepared) { return resumed }
        return try stamper.restamp(prepared)
    }

    /// Adds the before image to a counter update whose leader did not know of the feed. The update has only that
    /// leader's counts.
    private func withCounterImage(_ change: [UInt8], of table: TableStore) async throws(StorageError) -> [UInt8] {
        guard table.definition.isCounter, try ChangeStamper.layout(of: change.span.bytes).stamp == nil else {
            return change
        }
        let image: StoredPartition = try await .image(before: change, in: table)
        let attached: [UInt8]
        do { attached = try image.attached(to: change) } catch { throw .decoding(error) }
        let stamp: ChangeStamp = ChangeStamp(id: ChangeStamper.derivedID(of: change))
        return try ChangeStamper.layout(of: attached.span.bytes).bytes(of: attached.span.bytes, stamped: stamp)
    }

    /// - Parameter stored: the part of the change that this replica has applied to the table.
    private func publish(_ change: [UInt8], of table: TableStore, _ ticket: WriteTicket, stored: [UInt8]?)
        async throws(ReplicaError)
    {
        guard let feed = feeds[table.id] else { return }
        let record: ChangeRecord
        do { record = try ChangeRecord(change, history: { history(of: table.id, at: $0) }) } catch {
            throw .storage(.decoding(error))
        }
        decisions.recent.remove(record.stamp.id)
        decisions.older.remove(record.stamp.id)
        let level: Consistency? = await publish(record, feed.log, ticket, stored)
        guard suffices(level, for: ticket) else { throw .lateChange }
        if ticket.origin == .paxos, level == .quorum { remember(record.stamp.id) }
    }

    /// Whether a late change may be acknowledged once it is published at a level.
    private func suffices(_ level: Consistency?, for ticket: WriteTicket) -> Bool {
        // A hint never counts toward a quorum, and rejecting it would delay the hints of other tables.
        if level == .quorum || ticket.origin == .hint { return true }
        if ticket.origin == .repair { return level != nil }
        // An abandoned decision would block its partition at LOCAL_SERIAL for as long as another datacenter is down.
        guard level == .localQuorum, ticket.origin == .paxos, let madeAt = ticket.madeAt else { return false }
        return madeAt < stamper.wall.agreed - PropagationDelay.commitMicroseconds
    }

    /// False for rows that are only being copied between replicas.
    private func isNew(_ stamp: ChangeStamp?, _ ticket: WriteTicket) -> Bool {
        switch ticket.origin {
        case .readRepair, .repair: false
        case .hint, .batchLog: stamp != nil
        case .paxos where ticket.isReapplied: false
        case .paxos: stamp.map { !decisions.recent.contains($0.id) && !decisions.older.contains($0.id) } ?? true
        case .client, .counter, .import: true
        }
    }

    private func admittedStamp(_ layout: ChangeLayout, _ ticket: WriteTicket) throws(StorageError) -> ChangeStamp? {
        if ticket.isSoleReplica { return try stamper.localStamp(layout) }
        return layout.stamp.flatMap { admits($0) ? $0 : nil }
    }

    private func admits(_ stamp: ChangeStamp) -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.storeChangeBehindClosedTime), stamp.time > 0 { return true }
        #endif
        return stamper.clock.admits(stamp.time) || stamp.isPublished
    }

    private func history(of base: UUID, at time: Int64) -> ChangeRecord.History {
        var truncation: Int64 = replica.admission.truncationStamp(of: base)
        if let bound = truncationBounds[base], time <= bound.time { truncation = bound.stamp }
        return ChangeRecord.History(truncation: truncation, eventCount: feeds[base]?.eventCount ?? 0)
    }

    private func remember(_ decision: UUID) {
        if decisions.recent.count >= ChangeCapture.decisionLimit { decisions = ([], decisions.recent) }
        decisions.recent.insert(decision)
    }

    /// Writes to a change log itself. Without the filter, repair would copy expired changes back and forth forever.
    private func writeUnexpired(_ mutation: RawSpan, to log: TableStore) throws(StorageError) -> LogPosition {
        guard let horizon = stamper.clock.horizons[log.id] else { return try replica.store.apply(mutation, to: log) }
        var unexpired: ByteWriter = ByteWriter(capacity: mutation.byteCount)
        do throws(DecodingError) {
            var image: StoredPartition = try StoredPartition(mutation)
            for (clustering, row) in image.rows {
                if try RowReader(row.span.bytes).baseTimestamp <= horizon { image.rows[clustering] = nil }
            }
            if image.rows.isEmpty { return .start }
            try image.write(like: mutation, to: &unexpired)
        } catch { throw .decoding(error) }
        return try replica.store.apply(unexpired.span, to: log)
    }
}
