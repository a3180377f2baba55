package import Cluster
package import DataModel
package import Environment
public import Primitives
public import Storage
import Synchronization

/// Why this node failed a request as a replica.
public enum ReplicaError: Error, Equatable, Sendable {
    /// The table is not in this node's schema, which has to catch up first.
    case unknownTable(UUID)
    /// A read exceeded the tombstone limit.
    case tooManyTombstones
    /// This node's placement of the partition differs from the coordinator's.
    case otherPlacement
    /// The mutation was encoded for the schema of this epoch, which this node has not reached.
    case schemaBehind(UInt64)
    /// The mutation was encoded for a table or a column that has been dropped since.
    case staleSchema
    /// The table was truncated with this stamp, which the mutation's author did not know.
    case truncated(Int64)
    /// The mutation was stored for so long that it could undo a deletion. It must never be applied.
    case obsolete
    /// The table has the views stage, but the caller cannot wait for its read, or view maintenance has stopped.
    case needsRead
    /// The change has missed its position in the table's feed. Either a reader has passed its time and no quorum has it
    /// under a later one, or it is a Paxos decision that a truncation has overtaken.
    case lateChange
    case storage(StorageError)
}

extension ReplicaError {
    /// Wraps what a read into a page has thrown.
    package init(reading error: any Error) {
        self = error as? ReplicaError ?? .storage(error as? StorageError ?? .overloaded)
    }

    /// Whether the same mutation may be applied after a wait.
    var isTemporary: Bool {
        switch self {
        case .storage(.overloaded), .schemaBehind, .lateChange: true
        default: false
        }
    }

    /// Returns the failure reason to send to the coordinator.
    package static func reason(_ error: any Error) -> ReplicaFailure {
        switch error {
        case ReplicaError.unknownTable, ReplicaError.staleSchema: .incompatibleSchema
        case ReplicaError.schemaBehind, ReplicaError.lateChange, ReplicaError.storage(.overloaded): .timedOut
        case ReplicaError.tooManyTombstones: .tooManyTombstones
        case ReplicaError.otherPlacement: .placementMismatch
        default: .unknown
        }
    }
}

/// This node as a replica on one shard. It performs the writes and reads of local and remote coordinators.
///
///     mutation ─▶ admission ─▶ write stages ─▶ store ─▶ commit log ─▶ durable ─▶ waiter
///     read ─▶ cursor ─▶ `RowConsumer`
///
/// `Sendable` is unchecked because all of its state is used only on its loop.
public final class ReplicaShard: @unchecked Sendable {
    /// Returns the second before which all writes to a token of a table are known to be on all replicas.
    package typealias RepairWatermark = @Sendable (_ table: UUID, Token) -> Int64

    package let store: ShardStore
    package let host: Host
    package let admission: WriteAdmission
    /// Notified of discarded mutations, so that repair restores their rows if they are still live.
    package let missed: MissedWrites?
    package let repairWatermark: RepairWatermark
    /// The stages that this replica was created with and that have not been bound yet.
    private var unboundStages: WriteStages
    /// Performs the feed stage; nil for a replica without it.
    package private(set) var changes: ChangeCapture?
    /// Evaluates the statements of coordinators. Without it, pages keep all their rows.
    package var makeReduction: ReductionFactory?
    /// The buffer in which a `RowFinder` merges the versions of a row.
    var mergedRow: ByteWriter = ByteWriter(capacity: 256)
    package var recorders: WriteGroupRecorders = WriteGroupRecorders()
    /// Performs the views stage; nil for a replica without it, and once view maintenance has stopped.
    private(set) var views: (any ViewMaintenance)?
    /// The tables that have each stage in the current schema.
    private var stagedTables: (feed: [UUID], views: [UUID]) = ([], [])
    /// Wakes the writes that wait for a schema.
    private let schema = AppliedEpoch()
    package let durability: DurabilityQueue = DurabilityQueue()
    /// The timeout for commit log waits, in ticks of the durability queue.
    private var writeTicks: UInt64
    private var counterWriteTicks: UInt64
    private var isTicking = false
    let completions: DurabilityCompletions = DurabilityCompletions()

    /// The interval between checks for writes that have timed out.
    private static var tickMilliseconds: UInt32 { 250 }
    private static let tick: Duration = .milliseconds(tickMilliseconds)

    /// - Parameters:
    ///   - truncations: nil if tables are never truncated.
    ///   - stages: the write stages that the replica supports. They are built from the replica, so each of them must be
    ///     passed to `bind` before the shard reaches a schema.
    package init(
        store: ShardStore, host: Host, view: ClusterView, truncations: TruncationTimes?, missed: MissedWrites?,
        repairWatermark: @escaping RepairWatermark, stages: WriteStages, writeTimeout: Duration = .seconds(2),
        counterWriteTimeout: Duration = .seconds(5)
    ) {
        self.store = store
        self.host = host
        self.admission = WriteAdmission(
            view: view, truncations: truncations, byteLimit: store.log.mutationLimit, time: host.time)
        self.missed = missed
        self.repairWatermark = repairWatermark
        self.unboundStages = stages
        self.writeTicks = ReplicaShard.ticks(writeTimeout)
        self.counterWriteTicks = ReplicaShard.ticks(counterWriteTimeout)
    }

    /// Changes how long writes wait for the commit log.
    package func setTimeouts(write: Duration, counterWrite: Duration) {
        writeTicks = ReplicaShard.ticks(write)
        counterWriteTicks = ReplicaShard.ticks(counterWrite)
    }

    /// Notes that the shard's statements are planned against the schema of an epoch. Called on any loop.
    package func reachSchema(epoch: UInt64) {
        require(unboundStages.isEmpty, "all write stages are bound before the shard reaches a schema")
        admission.fence.schemaEpoch.store(epoch, ordering: .relaxed)
        schema.reached(epoch)
    }

    /// Whether requests must check `MetadataLag` before they write or are authorized. Hot: once per request.
    ///
    /// - Parameter nanoseconds: when the request was read, on the monotonic clock.
    public func mayBeStale(at nanoseconds: UInt64) -> Bool {
        nanoseconds > admission.fence.awakeUntilNanoseconds.load(ordering: .acquiring)
            || admission.fence.isStale.load(ordering: .relaxed)
    }

    /// Whether reads must check `MetadataLag` too.
    package var hasEditedTables: Bool { admission.fence.hasEditedTables.load(ordering: .relaxed) }

    private static func ticks(_ duration: Duration) -> UInt64 {
        UInt64(max(1, min(1e15, duration / tick)))
    }

    /// Subscribes to the shard's part of the commit log. Called once, at start, on the loop.
    ///
    /// - Parameter noteFailure: called after the waiters are notified that the commit log accepts no more writes.
    package func watchLog(noteFailure: @escaping @Sendable (StorageError) -> Void = { _ in }) {
        store.log.onAdvance = { [unowned self] position in durability.advance(to: position) }
        store.log.onFailure = { [unowned self] failure in
            durability.fail(failure)
            noteFailure(failure)
        }
    }

    // MARK: Write stages

    /// Starts the feed stage. Called once, on the loop.
    package func bind(_ changes: ChangeCapture, _ schema: Schema) {
        require(unboundStages.contains(.feed), "the feed stage is supported, and bound only once")
        unboundStages.remove(.feed)
        self.changes = changes
        move(.feed, from: &stagedTables.feed, to: changes.configure(schema))
    }

    /// Starts the views stage. Called once, on the loop.
    package func bind(_ views: any ViewMaintenance, _ schema: Schema) {
        require(unboundStages.contains(.views), "the views stage is supported, and bound only once")
        unboundStages.remove(.views)
        self.views = views
        move(.views, from: &stagedTables.views, to: views.configure(schema))
    }

    /// Makes further writes to tables with the views stage fail. Called on the loop.
    package func stopViews() { views = nil }

    /// Computes the write stages of all tables, for a schema whose tables storage already has. Called on the loop.
    package func updateWriteStages(for schema: Schema) {
        if let tables = views?.configure(schema) { move(.views, from: &stagedTables.views, to: tables) }
        if let tables = changes?.configure(schema) { move(.feed, from: &stagedTables.feed, to: tables) }
    }

    private func move(_ stage: WriteStages, from current: inout [UUID], to tables: [UUID]) {
        for id in current { store.table(id)?.writeStages.remove(stage) }
        for id in tables { store.table(id)?.writeStages.insert(stage) }
        current = tables
    }

    // MARK: Writes

    /// How long a write waits for memtable and commit log space before it fails.
    package static var admissionTimeoutNanoseconds: UInt64 { 2_000_000_000 }

    /// Notifies `waiter` once the write at `position` may be acknowledged or shown to a reader. Returns false, without
    /// a notification, if it already may. If the commit log has already failed, the waiter is notified only at its
    /// timeout.
    ///
    /// Hot: once per write in the synced modes of the commit log.
    ///
    /// - Parameter timeoutMilliseconds: the request's own timeout, which applies if it is longer than the configured
    ///   one.
    public func wait(
        for position: LogPosition, _ waiter: any DurabilityWaiter, tag: UInt64, isCounter: Bool = false,
        timeoutMilliseconds: UInt32 = 0
    ) -> Bool {
        store.loop.mustBeCurrent()
        if store.isDurable(position) { return false }
        let requested = UInt64(timeoutMilliseconds / ReplicaShard.tickMilliseconds)
        durability.add(position, waiter, tag: tag, ticks: max(requested, isCounter ? counterWriteTicks : writeTicks))
        if !isTicking { startTicking() }
        return true
    }

    /// The timer runs only while there are waiters, so that an idle shard sleeps.
    private func startTicking() {
        isTicking = true
        _ = store.loop.schedule(after: ReplicaShard.tick) { [self] in
            // A waiter that queues again during the tick must not start a second timer.
            self.durability.passTick()
            self.isTicking = false
            if !self.durability.isEmpty { self.startTicking() }
        }
    }

    /// Waits until the write at `position` is durable, fails or times out.
    package func waitForOutcome(of position: LogPosition, isCounter: Bool = false, timeoutMilliseconds: UInt32 = 0)
        async
        -> DurabilityOutcome
    {
        if store.log.acknowledgeable >= position { return .durable }
        if let failure = store.log.failure { return .failed(failure) }
        let waiter = AwaitedWrite()
        guard wait(for: position, waiter, tag: 0, isCounter: isCounter, timeoutMilliseconds: timeoutMilliseconds) else {
            return .durable
        }
        return await waiter.wait()
    }

    /// Waits until the write at `position` may be acknowledged or shown to a reader. There is no timeout: the sender of
    /// the request has its own deadline.
    package func waitUntilDurable(_ position: LogPosition) async throws(StorageError) {
        if store.log.acknowledgeable >= position { return }
        if let failure = store.log.failure { throw failure }
        let waiter = AwaitedWrite()
        durability.add(position, waiter, tag: 0)
        if case .failed(let failure) = await waiter.wait() { throw failure }
    }

    /// Applies a mutation, waiting for admission if necessary, and returns once it may be acknowledged.
    package func apply(
        _ mutation: [UInt8], _ ticket: WriteTicket, _ trace: RequestTrace? = nil
    ) async throws(ReplicaError) {
        guard let id = UUID(mutation.span.bytes) else {
            throw .storage(.decoding(.truncated(offset: mutation.count, missing: 16 - mutation.count)))
        }
        // A missing table is known to be dropped only once this shard has the sender's schema.
        if let epoch = ticket.schemaEpoch { try await waitForSchema(epoch) }
        guard let table = store.table(id) else { throw .unknownTable(id) }
        var rest: [UInt8]? = mutation
        // The batch log's own rows have no schema epoch.
        if ticket.origin == .hint || ticket.origin == .batchLog && ticket.schemaEpoch != nil {
            rest = await unshadowedPart(of: mutation, in: table)
            try admission.check(mutation.span.bytes, table, ticket)
        }
        if let rest {
            let position: LogPosition = try await applyWhenAdmitted(rest, to: table, ticket)
            trace?.addWrite(to: table)
            do throws(StorageError) { try await waitUntilDurable(position) } catch { throw .storage(error) }
        }
        // Last, because a consumer may read the rows as soon as it has the change.
        guard table.writeStages.contains(.feed), rest != mutation else { return }
        try admission.check(mutation.span.bytes, table, ticket)
        try await changes?.record(mutation, of: table, ticket, stored: rest)
    }

    /// Returns the part of a hint or replayed batch that must be stored, or nil if there is none.
    private func unshadowedPart(of mutation: [UInt8], in table: TableStore) async -> [UInt8]? {
        do {
            var late: LateMutation = try LateMutation(mutation)
            // The watermark alone would miss a repair that is running, or whose completion this node does not know of.
            let delay: Int64 = PropagationDelay.seconds(in: table.definition.options.tombstoneGC)
            let watermark: Int64 = repairWatermark(table.id, late.token)
            guard late.minTimestamp / 1_000_000 < max(watermark, trustedSeconds - delay) else { return mutation }
            try await waitUntilDurable(late.readShadows(in: table))
            return try late.unshadowedPart()
        } catch {
            // An unreadable SSTable must not hold up hints. The write itself reports a malformed mutation or a failed log.
            return mutation
        }
    }

    /// Passes a mutation through its table's write stages, once there is space for it and this shard has its schema.
    /// The mutation is checked, and the stages are read, again after each wait.
    ///
    /// - Throws: `.storage(.overloaded)` or `.schemaBehind` on timeout, and whatever admission or a stage throws.
    package func applyWhenAdmitted(
        _ mutation: [UInt8], to table: TableStore, _ ticket: WriteTicket
    ) async throws(ReplicaError) -> LogPosition {
        let isCopy: Bool = ticket.origin == .hint || ticket.origin == .repair || ticket.origin == .readRepair
        defer { if isCopy { views?.noteCopied(mutation.span.bytes, to: table.id) } }
        var wait: AdmissionWait = AdmissionWait(byteCount: mutation.count, on: self)
        while true {
            do throws(ReplicaError) {
                let position: LogPosition? = try store.attempt(hasTurn: wait.hasTurn) { () throws(ReplicaError) in
                    try writeImmediately(mutation.span.bytes, to: table, ticket)
                }
                guard let position else { break }
                return position
            } catch {
                if error == .lateChange { break }
                try await wait.pause(after: error, on: self)
            }
        }
        // A stage has to wait, so the first one takes over the write.
        if table.writeStages.contains(.feed), let changes {
            return try await changes.apply(mutation, to: table, ticket)
        }
        guard let views else { throw .needsRead }
        return try await views.apply(mutation, to: table, ticket)
    }

    /// Passes a change from the feed stage to the next one.
    ///
    /// - Returns: nil, with nothing applied, if the table gained the views stage during a wait or that stage has stopped.
    func applyAfterFeed(
        _ change: [UInt8], to table: TableStore, _ ticket: WriteTicket
    ) async throws(ReplicaError) -> LogPosition? {
        if table.writeStages.contains(.views), let views { return try await views.apply(change, to: table, ticket) }
        var wait: AdmissionWait = AdmissionWait(byteCount: change.count, on: self)
        while !table.writeStages.contains(.views) {
            do throws(ReplicaError) {
                return try store.attempt(hasTurn: wait.hasTurn) { () throws(ReplicaError) -> LogPosition in
                    try write(change, to: table, ticket, with: [])
                }
            } catch { try await wait.pause(after: error, on: self) }
        }
        return nil
    }

    /// Passes a mutation from the last stage to storage. It waits and throws as `applyWhenAdmitted` does.
    ///
    /// - Parameter derived: returns the view updates to write in the same commit log record; called on each attempt.
    package func applyToStorage(
        _ mutation: [UInt8], to table: TableStore, _ ticket: WriteTicket,
        with derived: () throws(ReplicaError) -> [(mutation: [UInt8], table: TableStore)]
    ) async throws(ReplicaError) -> LogPosition {
        var wait: AdmissionWait = AdmissionWait(byteCount: mutation.count, on: self)
        while true {
            do throws(ReplicaError) {
                return try store.attempt(hasTurn: wait.hasTurn) { () throws(ReplicaError) in
                    try write(mutation, to: table, ticket, with: try derived())
                }
            } catch { try await wait.pause(after: error, on: self) }
        }
    }

    /// The epoch of the schema that this shard uses for writes.
    package var schemaEpoch: UInt64 { admission.schemaEpoch }

    /// The wall clock, or the cluster majority's time while that overrules it. Stored data is dated and expired by it.
    package var trustedMicroseconds: Int64 { admission.trustedMicroseconds }
    package var trustedSeconds: Int64 { trustedMicroseconds / 1_000_000 }

    package func waitForSchema(_ epoch: UInt64) async throws(ReplicaError) {
        guard epoch > admission.schemaEpoch else { return }
        let limit: Duration = .nanoseconds(ReplicaShard.admissionTimeoutNanoseconds)
        guard await schema.wait(for: epoch, within: limit, on: store.loop) else { throw .schemaBehind(epoch) }
    }

    /// Waits for the schema of a hint's sender, and returns whether the hint is for a dropped table whose ID is in use again.
    ///
    /// A forwarded hint gets this node's schema epoch, so its replica could not detect this.
    func isForFormerTable(_ hint: Hint) async throws(ReplicaError) -> Bool {
        guard let epoch = hint.sent?.schemaEpoch else { return false }
        // The table must not be created here after the hint has been forwarded.
        try await waitForSchema(epoch)
        guard let id = hint.table, let table = store.table(id) else { return false }
        return epoch < table.incarnation
    }

    /// As `writeImmediately`, for a table that is known to have no views.
    ///
    /// - Throws: `.needsRead` if the table has views.
    public func write(
        _ mutation: RawSpan, to table: TableStore, _ ticket: WriteTicket
    ) throws(ReplicaError) -> LogPosition {
        guard let position = try writeImmediately(mutation, to: table, ticket) else { throw .needsRead }
        return position
    }

    /// As `writeImmediately`, but it also returns nil if `applyWhenAdmitted` may succeed after a wait.
    package func writeUnlessWaiting(_ mutation: RawSpan, to table: TableStore, _ ticket: WriteTicket)
        throws(ReplicaError)
        -> LogPosition?
    {
        do { return try writeImmediately(mutation, to: table, ticket) } catch {
            guard error.isTemporary else { throw error }
            return nil
        }
    }

    /// Checks a mutation and applies it, without waiting.
    ///
    /// Hot: once per write.
    ///
    /// - Returns: Its position in the commit log, which must be durable before it is acknowledged. Nil, with nothing
    ///   applied, if the table has the views stage; the write then needs `writeWithViews` or `applyWhenAdmitted`.
    /// - Throws: if `WriteAdmission`, the feed or storage rejects the mutation, in which case nothing was applied.
    public func writeImmediately(
        _ mutation: RawSpan, to table: TableStore, _ ticket: WriteTicket
    ) throws(ReplicaError) -> LogPosition? {
        try admission.check(mutation, table, ticket)
        let stages: WriteStages = table.writeStages
        if !stages.isEmpty {
            if stages.contains(.views) { return nil }
            if let changes { return try changes.write(mutation, to: table, ticket, with: []) }
        }
        do throws(StorageError) {
            return try store.apply(mutation, to: table)
        } catch { throw .storage(error) }
    }

    /// Passes a mutation from the last stage to storage, with the view updates for the same commit log record. It does not wait.
    package func write(
        _ mutation: [UInt8], to table: TableStore, _ ticket: WriteTicket,
        with derived: [(mutation: [UInt8], table: TableStore)]
    ) throws(ReplicaError) -> LogPosition {
        try admission.check(mutation.span.bytes, table, ticket)
        if table.writeStages.contains(.feed), let changes {
            return try changes.write(mutation.span.bytes, to: table, ticket, with: derived)
        }
        do throws(StorageError) {
            if derived.isEmpty { return try store.apply(mutation.span.bytes, to: table) }
            var all: [(mutation: [UInt8], table: TableStore)] = []
            all.reserveCapacity(1 + derived.count)
            all.append((mutation, table))
            all += derived
            return try store.apply(together: all)
        } catch { throw .storage(error) }
    }

    package var view: ClusterView { admission.view }

    /// Whether a mutation that was encoded for the schema of an epoch names only a table and columns that still exist.
    package func isCurrent(_ mutation: [UInt8], schemaEpoch: UInt64) -> Bool {
        guard let id = UUID(mutation.span.bytes), let table = store.table(id) else { return false }
        do throws(ReplicaError) {
            try admission.checkOlderSchema(mutation.span.bytes, table, WriteTicket(.client, schemaEpoch: schemaEpoch))
            return true
        } catch { return false }
    }

    /// Returns the hint creation time for a mutation built from a table's stored rows. Call it before applying the
    /// mutation.
    package func hintTimeForStoredRows(in table: UUID) -> Int64 {
        let now: Int64 = admission.view.clock.date
        return admission.truncations?.hintTimeForStoredRows(in: table, now: now) ?? now
    }
}

/// Lets `async` code wait for a write.
private final class AwaitedWrite: Awaited<DurabilityOutcome>, DurabilityWaiter, @unchecked Sendable {
    func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) { finish(end) }
}
