import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Derives view updates from one shard's writes to base tables.
///
///     lock the partition ─▶ read the old rows ─▶ one log record ─┬─ the base mutation
///                                                                ├─ updates for this shard
///                                                                └─ other updates, in the outbox ─▶ ViewDelivery
///
/// A small write to one row that is in memory runs inline. Others run in a task.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class ViewWriter: ViewMaintenance, @unchecked Sendable {
    private typealias Write = (mutation: [UInt8], table: TableStore)
    /// The first page of the rows that a write changes, the scan of any others, and whether some could not be read.
    private typealias OldRows = ([BaseChange.Transition], RowScan?, Bool)

    let delivery: ViewDelivery
    /// The projections of each base table's views, by the ID of the base table.
    private(set) var projections: [UUID: [ViewProjection]] = [:]
    /// The views whose key has a regular column, by their own ID.
    private var keyedViews: [UUID: ViewProjection] = [:]
    private var allViews: [UUID: ViewProjection] = [:]
    /// The incarnations of the views that all nodes have built.
    private var completeViews: [UUID: UInt64] = [:]
    private var schemaEpoch: UInt64 = 0
    private let index: Int
    private let shard: ShardCoordination
    private let replica: ReplicaShard
    private let suspects: SuspectLogs
    private let requests: CheckRequests
    private let locks: PartitionLocks = PartitionLocks()
    /// The large deletions that are still being applied to views, by partition.
    private var sweeps: [Token: [(scan: RowScan, ranges: RangeDeletions)]] = [:]
    /// The updates of Paxos decisions that are still waited for, by partition.
    private var decisions: [Token: PendingViewUpdates] = [:]

    /// A larger mutation takes a task, which counts its decoded rows.
    private static var inlineByteLimit: Int { internalLimit(4 << 10, small: 72) }

    init(
        node: NodeCoordination, shard index: Int, outbox: TableDefinition, _ suspects: SuspectLogs,
        _ requests: CheckRequests
    ) {
        (self.index, self.suspects, self.requests) = (index, suspects, requests)
        shard = node.shards[index]
        replica = shard.replica
        let outbox: ViewOutbox = ViewOutbox(outbox, replica: replica, generation: node.services.generation) { token in
            node.replica.slices.shard(of: token) == index
        }
        delivery = ViewDelivery(
            sender: ViewSender(node: node), outbox: outbox, replica: replica, suspects: suspects)
    }

    /// Takes over the writes that concern views. Called on the loop, before the shard accepts writes.
    func start(_ schema: Schema) {
        replica.store.onFilesAdded = { [self] table in
            let base: UUID = table.definition.view?.baseID ?? table.id
            if projections[base] != nil { requests.add(.stream, in: base) }
        }
        replica.bind(self, schema)
    }

    /// Makes further writes that concern views fail. Called on the loop.
    func stop() {
        delivery.stop()
        suspects.shards[index].isStopped = true
        replica.stopViews()
        replica.store.onFilesAdded = nil
    }

    func configure(_ schema: Schema) -> [UUID] {
        (projections, keyedViews, allViews, schemaEpoch) = ([:], [:], [:], schema.epoch)
        for projection in ViewProjection.all(in: schema, messages: shard.view.messages) {
            projections[projection.base.id, default: []].append(projection)
            allViews[projection.view.id] = projection
            if projection.definition.keyColumnID != nil { keyedViews[projection.view.id] = projection }
        }
        flagUnbuiltViews()
        return [UUID](projections.keys) + keyedViews.keys
    }

    func markComplete(_ view: TableDefinition) {
        completeViews[view.id] = view.incarnation
        flagUnbuiltViews()
    }

    private func flagUnbuiltViews() {
        let known: [UUID: UInt64] = exchange(&completeViews, with: [:])
        for view in projections.values.joined().map(\.view) {
            completeViews[view.id] = known[view.id]
            replica.store.table(view.id)?.isUnbuiltView = known[view.id] != view.incarnation
        }
    }

    /// A missed base write counts too: a view row can depend on two writes that only one replica has both of.
    func noteMissed(_ mutation: RawSpan) {
        #if PLANTS
        if InjectedBug.isEnabled(.forgetSuspectRow) { return }
        #endif
        guard !projections.isEmpty, let id = UUID(mutation) else { return }
        if let view = allViews[id] {
            for update in ViewWriter.rows(of: mutation, id) { suspects.add(Suspect(update, view)) }
        } else if let base = projections[id]?.first?.base, let change = try? BaseChange([UInt8](copying: mutation)) {
            for suspect in Suspect.all(in: change, of: base) { suspects.add(suspect) }
        }
    }

    /// The update that removes such a row may have been lost, or may go to other replicas only.
    func noteCopied(_ mutation: RawSpan, to table: UUID) {
        guard allViews[table] != nil else { return }
        for update in ViewWriter.rows(of: mutation, table) where update.row.hasValues {
            suspects.add(Suspect(table: table, update.key))
        }
    }

    /// No replica accepts a mutation that cannot be decoded, so it has no rows.
    private static func rows(of mutation: RawSpan, _ table: UUID) -> [ViewRow] {
        guard let change = try? BaseChange([UInt8](copying: mutation)) else { return [] }
        return change.keys.compactMap {
            try? ViewRow(table: table, key: $0, row: DecodedRow(change.rows[$0.clustering] ?? []))
        }
    }

    /// The ticket for updates from rows of a base table that are read after this call.
    func ticket(for base: UUID) -> WriteTicket {
        WriteTicket(
            .client, schemaEpoch: schemaEpoch, truncation: delivery.sender.node.services.truncations.newest,
            madeAt: replica.hintTimeForStoredRows(in: base))
    }

    /// The steps of `apply` for one row. Nothing suspends between its read and its write, so it need not take the lock.
    func write(_ bytes: RawSpan, to table: TableStore, _ ticket: WriteTicket) throws(ReplicaError) -> ViewWrite? {
        guard bytes.byteCount <= ViewWriter.inlineByteLimit, table.readReservation == 0 else { return nil }
        let mutation: [UInt8] = [UInt8](copying: bytes)
        let change: BaseChange = try decode(mutation)
        if let view = keyedViews[table.id] {
            let stale: StaleValues = StaleValues(view, table: table, now: replica.trustedSeconds)
            guard (try? change.soleViewRow(of: table.id).map(stale.areRuledOut)) == true else { return nil }
            return ViewWrite(try replica.write(mutation, to: table, ticket, with: []))
        }
        guard !locks.isHeld(change.token), sweeps[change.token] == nil, !delivery.isStopped,
            !delivery.backlog.isFull(for: .write)
        else { return nil }
        var batch: ViewBatch = ViewBatch(base: table.id, baseToken: change.token, ticket: self.ticket(for: table.id))
        guard let row = try? change.soleRowInMemory(of: table) else { return nil }
        let derived: [Write] = record(try updates(of: [row], in: table.id), &batch, besides: mutation.count)
        let position: LogPosition = try replica.write(mutation, to: table, ticket, with: derived)
        return ViewWrite(position, batch.mutations.isEmpty ? nil : deliver(batch, after: position, ticket))
    }

    func updates(ofDecisionIn token: Token) -> PendingViewUpdates? { decisions[token] }

    private func deliver(
        _ batch: ViewBatch, after position: LogPosition, _ ticket: WriteTicket,
        rest: (@Sendable () async throws -> Bool)? = nil
    ) -> PendingViewUpdates {
        let updates: PendingViewUpdates = delivery.begin(batch, after: position, rest: rest)
        guard ticket.origin == .paxos else { return updates }
        decisions[batch.baseToken] = updates
        updates.notify(on: replica.store.loop) { [self, token = batch.baseToken] in
            if decisions[token] === updates { decisions[token] = nil }
        }
        return updates
    }

    func apply(_ mutation: [UInt8], to table: TableStore, _ ticket: WriteTicket) async throws(ReplicaError)
        -> LogPosition
    {
        if let view = keyedViews[table.id] {
            let change: BaseChange = try decode(mutation)
            // Repairs send differences, which do not show what a row lacks. The view check handles those rows.
            let hasWholeRows: Bool = ticket.origin == .client || ticket.origin == .hint
            let tombstones: [Write] = await staleValues(revealedBy: change, view, table)
            return try await replica.applyToStorage(
                mutation, to: table, ticket, with: { hasWholeRows ? tombstones : [] })
        }
        let memory: OldRowMemory = OldRowMemory(replica, viewCount: projections[table.id]?.count ?? 0)
        defer { memory.release() }
        let written: ViewWrite = try await write(mutation, to: table, ticket, memory)
        if let updates = written.updates, ticket.origin == .client || ticket.origin == .readRepair {
            await withUnsafeContinuation { waiter in updates.notify(on: replica.store.loop) { waiter.resume() } }
        }
        return written.position
    }

    private func decode(_ mutation: [UInt8]) throws(ReplicaError) -> BaseChange {
        do { return try BaseChange(mutation) } catch { throw .storage(.decoding(error)) }
    }

    private func write(
        _ mutation: [UInt8], to table: TableStore, _ ticket: WriteTicket, _ memory: OldRowMemory
    ) async throws(ReplicaError) -> ViewWrite {
        let timeout: Duration = .nanoseconds(ReplicaShard.admissionTimeoutNanoseconds)
        let token: Token = Token(ofMutation: mutation.span.bytes) ?? .minimum
        guard await locks.enter(token, within: timeout, on: replica.store.loop) else {
            throw .storage(.overloaded)
        }
        defer { locks.leave(token) }
        try await delivery.waitForCapacity(for: .write)
        if delivery.isStopped { throw .storage(.closed) }
        // The decoded form is much larger, so a waiting write does not hold it.
        let change: BaseChange = try decode(mutation)
        // Otherwise all writes that wait for the disk would find the backlog empty.
        let reservation: Int =
            table.readReservation + change.rows.count * (projections[table.id]?.count ?? 0)
            * ViewBacklog.mutationOverhead
        delivery.reserve(byteCount: reservation)
        defer { delivery.reserve(byteCount: -reservation) }
        var batch: ViewBatch = ViewBatch(base: table.id, baseToken: change.token, ticket: self.ticket(for: table.id))
        var (rows, rest, lacksRows): OldRows = try await read(change, in: table, memory)
        if rest != nil, delivery.backlog.isFull(for: .sweep) {
            // Many deletions may be waiting, so release the rows during the wait.
            (rows, rest) = ([], nil)
            memory.release()
            try await delivery.waitForCapacity(for: .sweep)
            (rows, rest, lacksRows) = try await read(change, in: table, memory)
        }
        // This write may replace a row in the memtable that a deletion has yet to read.
        for sweep in sweeps[change.token] ?? []
        where change.rows.keys.contains(where: { (row: [UInt8]) in !sweep.ranges.covering(row.span.bytes).isNone }) {
            lacksRows = true
        }
        batch.isPartial = lacksRows || rest != nil
        // The schema and the ring can change while the write waits, so the updates are derived when it is applied.
        let position: LogPosition = try await replica.applyToStorage(mutation, to: table, ticket) {
            () throws(ReplicaError) -> [Write] in
            if self.delivery.isStopped { throw .storage(.closed) }
            return self.record(try self.updates(of: rows, in: table.id), &batch, besides: mutation.count)
        }
        if lacksRows { suspects.add(Suspect(wholeOf: table.id)) }
        guard let rest else {
            return ViewWrite(
                position,
                batch.mutations.isEmpty && !batch.isPartial ? nil : deliver(batch, after: position, ticket)
            )
        }
        sweeps[change.token, default: []].append((rest, change.ranges))
        return ViewWrite(
            position, deliver(batch, after: position, ticket) { [batch] in try await self.sweep(rest, change, batch) }
        )
    }

    private func read(_ change: BaseChange, in table: TableStore, _ memory: OldRowMemory) async throws(ReplicaError)
        -> OldRows
    {
        var (rows, rest, lacksRows): OldRows = ([], nil, false)
        do {
            rows = try await change.writtenRows(in: table, memory)
            if let scan = change.scanDeleted(in: table), try await change.readDeleted(scan, into: &rows, memory) {
                rest = scan
            }
        } catch is OldRowMemory.Shortage { throw .storage(.overloaded) } catch {
            lacksRows = true
        }
        return (rows, rest, lacksRows)
    }

    private func updates(of rows: [BaseChange.Transition], in base: UUID) throws(ReplicaError) -> [ViewRow] {
        let now: Int64 = replica.trustedSeconds
        var updates: [ViewRow] = []
        for projection in projections[base] ?? [] {
            for row in rows {
                #if PLANTS
                if InjectedBug.isEnabled(.loseViewUpdate), row.key.token.value % 3 == 0 { continue }
                #endif
                do {
                    var derived: [ViewRow] = try projection.updates(from: row.old, to: row.new, at: row.key, now: now)
                    derived.removeAll { $0.row.hasValues && withholdsValues(of: row.key, projection) }
                    if projection.mayBeShadowed(from: row.old, to: row.new) {
                        for update in derived { suspects.add(Suspect(update, projection)) }
                    }
                    if updates.isEmpty { updates = derived } else { updates += derived }
                    let late: ViewRow? = try projection.removal(
                        ofLate: row.written, from: row.old, to: row.new, at: row.key, now: now)
                    if let late { updates.append(late) }
                } catch { throw .storage(.decoding(error)) }
            }
        }
        return updates
    }

    /// A replica that has a base row only in part would bring deleted values back, or have the values deleted that it lacks.
    private func withholdsValues(of key: RowKey, _ view: ViewProjection) -> Bool {
        // The natural replicas update all view replicas during a ring change, and gained ranges are checked.
        if let replication = delivery.sender.node.tables.find(view.base.id),
            let plan = try? shard.view.plan(for: replication, key.token), plan.localBit != 0, !plan.isLocalReader
        {
            return true
        }
        guard replica.store.table(view.base.id)?.isIncomplete(key.token) == true else { return false }
        suspects.add(Suspect(table: view.base.id, key))
        return true
    }

    /// Returns what to log with the base mutation, and leaves in `batch` what has to be sent.
    ///
    /// Updates that do not fit into the record are only sent; after a crash the view check restores them.
    private func record(_ updates: [ViewRow], _ batch: inout ViewBatch, besides byteCount: Int) -> [Write] {
        let limit: Int = replica.store.log.mutationLimit
        var (writes, freeByteCount): ([Write], Int) = ([], limit - byteCount - 256)
        batch.mutations = []
        batch.ticket.schemaEpoch = schemaEpoch
        for update in updates {
            let table: TableStore? = localStore(for: update, from: batch.baseToken)
            for mutation in update.mutations(byteLimit: limit) {
                if let table, mutation.count + 8 <= freeByteCount {
                    writes.append((mutation, table))
                    freeByteCount -= mutation.count + 8
                } else {
                    batch.mutations.append(mutation)
                }
            }
        }
        var stored: ViewBatch = batch
        if !batch.mutations.isEmpty, batch.byteCount > freeByteCount {
            (stored.mutations, stored.isPartial) = ([], true)
        }
        if !stored.mutations.isEmpty || stored.isPartial, freeByteCount >= 0, let table = delivery.outbox.table {
            writes.append((delivery.outbox.storing(stored, sequence: delivery.backlog.nextSequence), table))
        }
        return writes
    }

    /// The view's store, if this shard is the only destination of an update and can apply it without reading from disk.
    private func localStore(for update: ViewRow, from baseToken: Token) -> TableStore? {
        let (sender, token): (ViewSender, Token) = (delivery.sender, update.key.token)
        guard sender.node.replica.slices.shard(of: token) == index, let table = replica.store.table(update.table),
            !table.isDropped
        else { return nil }
        do {
            guard let route = try sender.route(to: table.id, token, from: baseToken, on: shard),
                route.plan.localBit != 0, route.targets == ViewPairing.Targets(partners: route.plan.localBit)
            else { return nil }
            guard let view = keyedViews[table.id] else { return table }
            let stale: StaleValues = StaleValues(view, table: table, now: replica.trustedSeconds)
            return try stale.areRuledOut(for: update) ? table : nil
        } catch {
            // The general path hits the same error and reports it.
            return nil
        }
    }

    /// Applies the rest of a large deletion to the views, through a cursor that was opened before the deletion.
    /// Returns whether it got to the end.
    private func sweep(_ scan: RowScan, _ change: BaseChange, _ first: ViewBatch) async throws -> Bool {
        defer {
            sweeps[change.token]?.removeAll { $0.scan === scan }
            if sweeps[change.token]?.isEmpty == true { sweeps[change.token] = nil }
        }
        var (hasMore, batch): (Bool, ViewBatch) = (true, first)
        while hasMore, !delivery.isStopped, projections[batch.base] != nil {
            var rows: [BaseChange.Transition] = []
            hasMore = try await change.readDeleted(scan, into: &rows)
            if delivery.sender.node.services.truncations.started(batch.base) > first.ticket.truncation ?? 0 {
                return false
            }
            batch.ticket.schemaEpoch = schemaEpoch
            batch.mutations = try updates(of: rows, in: batch.base).flatMap {
                $0.mutations(byteLimit: replica.store.log.mutationLimit)
            }
            _ = await delivery.sender.send([batch], to: .prompt)
            await Task.yield()
        }
        return !hasMore
    }

    private func staleValues(revealedBy change: BaseChange, _ view: ViewProjection, _ table: TableStore) async
        -> [Write]
    {
        guard change.rows.count == 1, let key = change.keys.first else { return [] }
        let stale: StaleValues = StaleValues(view, table: table, now: replica.trustedSeconds)
        do {
            guard let update = try change.soleViewRow(of: table.id) else { return [] }
            guard let finding = try await stale.find(for: update) else { return [] }
            // The sender may only have missed these values.
            suspects.add(Suspect(update, view))
            guard case .stale(let tombstones) = finding else { return [] }
            return [(tombstones.mutation, table)]
        } catch {
            suspects.add(Suspect(table: table.id, key))
            return []
        }
    }
}
