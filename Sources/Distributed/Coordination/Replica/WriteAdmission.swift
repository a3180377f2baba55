import Cluster
import DataModel
import Environment
import Primitives
package import Storage
import Synchronization

/// The rules that a mutation must pass at the moment when a replica applies it, whatever its origin.
///
/// | rule | refused as |
/// |---|---|
/// | The table is not dropped. | `unknownTable` |
/// | The mutation fits into the commit log. | `storage(.tooLarge)` |
/// | The placement that chose this replica is still in force. | `otherPlacement` |
/// | The replica has the schema that the mutation was encoded for. | `schemaBehind` |
/// | The table was not recreated since, and a new write names no dropped column. | `staleSchema` |
/// | The table was not truncated since. | `truncated` |
/// | A hint is younger than every tombstone that may have been purged. | `obsolete` |
///
/// Confined to the shard's loop.
package final class WriteAdmission {
    let fence = ShardFence()
    package let view: ClusterView
    package let truncations: TruncationTimes?
    private let time: any TimeSource
    package let byteLimit: Int
    /// A cache of the tables' truncation stamps, valid while the fence has the version `stampsVersion`.
    private var stamps: [UUID: Int64] = [:]
    private var stampsVersion = 0

    /// How long the nodes of one truncation may take to reach it: the default `truncate_request_timeout`.
    package static let truncationMicroseconds: Int64 = 60_000_000

    init(view: ClusterView, truncations: TruncationTimes?, byteLimit: Int, time: any TimeSource) {
        self.view = view
        self.truncations = truncations
        self.byteLimit = byteLimit
        self.time = time
        truncations?.publish(to: fence)
    }

    var schemaEpoch: UInt64 { fence.schemaEpoch.load(ordering: .relaxed) }
    var trustedMicroseconds: Int64 { view.clock.data.replacement ?? time.wallMicroseconds }
    var newestTruncation: Int64 { fence.truncation.load(ordering: .relaxed) }

    /// Hot: once per write. A ticket that agrees with the fence costs a few comparisons.
    @inline(__always)
    func check(_ mutation: RawSpan, _ table: TableStore, _ ticket: WriteTicket) throws(ReplicaError) {
        #if PLANTS
        if InjectedBug.isEnabled(.skipWriteAdmission) { return }
        #endif
        if table.isDropped { throw .unknownTable(table.id) }
        guard mutation.byteCount <= byteLimit else {
            throw .storage(.tooLarge(byteCount: mutation.byteCount, limit: byteLimit))
        }
        if let epoch = ticket.placementEpoch, !isPlacementValid(epoch, ticket.isSoleReplica) { throw .otherPlacement }
        // Storage has a recreated table a moment before the shard has the schema's epoch.
        if let epoch = ticket.schemaEpoch, epoch != schemaEpoch || epoch < table.incarnation {
            guard epoch <= schemaEpoch else { throw .schemaBehind(epoch) }
            try checkOlderSchema(mutation, table, ticket)
        }
        if ticket.origin == .hint || ticket.origin == .paxos {
            try checkAge(table, ticket)
        } else if let known = ticket.truncation, known < newestTruncation {
            try checkTruncation(table, known)
        }
    }

    /// Whether a placement epoch is still valid. The ring barrier waits for writes with several replicas and then
    /// rejects older epochs. It does not see writes to a sole replica, which therefore need the current placement.
    package func isPlacementValid(_ epoch: UInt64, _ isSoleReplica: Bool) -> Bool {
        isSoleReplica ? epoch == view.placementEpoch : epoch >= view.messages.requiredEpoch
    }

    /// Checks a mutation that may have been encoded for an older schema than this shard's.
    @inline(never)
    func checkOlderSchema(_ mutation: RawSpan, _ table: TableStore, _ ticket: WriteTicket) throws(ReplicaError) {
        #if PLANTS
        if InjectedBug.isEnabled(.acknowledgeWhenStale) { return }
        #endif
        guard let epoch = ticket.schemaEpoch, epoch <= schemaEpoch else { return }
        guard epoch >= table.incarnation else { throw .staleSchema }
        if epoch == schemaEpoch { return }
        let definition: TableDefinition = table.definition
        // A stored mutation has already been acknowledged or has timed out, so its other columns must still be applied.
        guard ticket.madeAt == nil, !definition.droppedColumns.isEmpty else { return }
        var columns: Set<UInt16> = Set((definition.statics + definition.regulars).map(\.id))
        columns.insert(HiddenColumn.writtenValues)
        let isCurrent: Bool
        do throws(DecodingError) {
            isCurrent = try WriteAdmission.writesOnly(columns, mutation)
        } catch { throw .storage(.decoding(error)) }
        guard isCurrent else { throw .staleSchema }
    }

    private static func writesOnly(_ columns: Set<UInt16>, _ mutation: RawSpan) throws(DecodingError) -> Bool {
        var reader = try MutationReader(mutation)
        if !reader.staticRow.isEmpty, try !hasOnly(columns, row: reader.staticRow) { return false }
        while let row = try reader.nextRow() {
            if try !hasOnly(columns, row: row.body) { return false }
        }
        return true
    }

    private static func hasOnly(_ columns: Set<UInt16>, row: RawSpan) throws(DecodingError) -> Bool {
        var reader = try RowReader(row)
        while let cell = try reader.next() {
            if !columns.contains(cell.column) { return false }
        }
        return true
    }

    @inline(never)
    private func checkTruncation(_ table: TableStore, _ known: Int64) throws(ReplicaError) {
        let stamp: Int64 = truncationStamp(of: table.id)
        if stamp > known { throw .truncated(stamp) }
    }

    /// Returns the stamp of the table's last truncation that has started on this node; 0 for none.
    func truncationStamp(of table: UUID) -> Int64 {
        // A node that has restarted may stay behind the newest stamp for long, so this must not take the shared lock.
        let version: Int = fence.truncationVersion.load(ordering: .relaxed)
        if version != stampsVersion { (stamps, stampsVersion) = ([:], version) }
        if let stamp = stamps[table] { return stamp }
        let stamp: Int64 = truncations?.started(table) ?? 0
        stamps[table] = stamp
        return stamp
    }

    /// Whether a truncation has just started here that the sender of a Paxos value or a hint did not know of.
    private func isOvertaken(_ known: Int64?, in table: UUID) -> Bool {
        guard let known, let truncations else { return false }
        return truncations.isOvertaken(known, in: table, now: view.clock.current)
    }

    /// Whether a Paxos value may derive from truncated rows, or from those of a dropped table that had this ID. The
    /// commit of such a value is discarded, so its proposal must be rejected too.
    package func isPaxosValueOvertaken(_ known: Int64?, in table: TableStore) -> Bool {
        // No replica misses a recreation permanently, so this needs no time limit.
        if let known, known < table.definition.recreatedAtMicroseconds { return true }
        return isOvertaken(known, in: table.id)
    }

    /// Temporarily rejects a hint if only its sender's clock can tell whether it is older than a truncation in
    /// progress. A forwarded hint gets this node's truncation stamp, so its replica could not tell.
    func checkBeforeForwarding(_ hint: Hint) throws(ReplicaError) {
        guard let table = hint.table, isOvertaken(hint.sent?.truncation, in: table),
            let stamp = truncations?.announced(table), hint.createdMicroseconds > stamp
        else { return }
        throw .truncated(stamp)
    }

    /// Checks a mutation that was stored for a while.
    @inline(never)
    private func checkAge(_ table: TableStore, _ ticket: WriteTicket) throws(ReplicaError) {
        guard let madeAt = ticket.madeAt else { return }
        if ticket.origin == .paxos {
            if let cutoff = truncations?.paxosCutoff(of: table.definition), madeAt <= cutoff { throw .obsolete }
            if isPaxosValueOvertaken(ticket.truncation, in: table) { throw .obsolete }
            return
        }
        guard madeAt >= graceStart(of: table) else { throw .obsolete }
        #if PLANTS
        if InjectedBug.isEnabled(.hintOutlivesTruncation) { return }
        #endif
        // A sender that has started the truncation has already dropped older hints, by its own clock.
        guard let truncations, case let stamp = truncations.started(table.id), stamp > ticket.truncation ?? 0 else {
            return
        }
        guard madeAt > stamp else { throw .obsolete }
        // The sender's clock may be ahead. Give it time to do its part of the truncation, after which it filters its
        // own hints.
        if ticket.truncation != nil, let began = truncations.time(of: table.id),
            view.clock.current &- began < WriteAdmission.truncationMicroseconds
        {
            throw .truncated(stamp)
        }
    }

    /// Returns the time before which tombstones may have outlived the current or a former grace period, in microseconds
    /// since 1970.
    private func graceStart(of table: TableStore) -> Int64 {
        table.definition.options.gracePeriod.flooredStart(
            atMicroseconds: trustedMicroseconds, ignoringFutureFloor: true)
    }

    /// Whether a replica may have purged a tombstone that was written after a time, in microseconds since 1970.
    package func mayHavePurged(_ table: TableStore, since time: Int64) -> Bool {
        table.definition.options.purgesImmediately || time < graceStart(of: table)
    }
}
