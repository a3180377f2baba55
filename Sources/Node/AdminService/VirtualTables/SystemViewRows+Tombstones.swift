import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeRuntime
import Query
import Storage

/// Reports where tombstones are, and why they have not been purged (docs/operating/repair.md).
extension SystemViewRows {
    /// The rows of `system_views.tombstones`: one for each SSTable that has any.
    func tombstoneRows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let (services, metadata) = try source.current()
        let now: Int64 = services.host.time.wallSeconds
        let repair: NodeRepair = services.repair
        var rows: [NodeStateTables.Row] = []
        for table in StoredTables.all(in: metadata) {
            let (purge, replicated): (TombstonePurge, ReplicaRanges) = repair.purge(of: table)
            let isHeld: Bool = repair.watermarks.holds.isHeld(table.id, nowSeconds: now)
            let engine: StorageEngine = services.engine
            let files: [StoredTombstones] = try await withAdminFailure { try await engine.tombstones(of: table.id) }
            if files.isEmpty { continue }
            let tableRanges: [RangeStatus] = await repair.current?.continuous.status { $0.id == table.id } ?? []
            for file in files {
                let isIncoming: Bool = isHeld || replicated.pending.intersects(file.tokens)
                let retention = TombstoneRetention(file, purge, tableRanges, isIncoming: isIncoming, nowSeconds: now)
                var row: NodeStateTables.Row = [
                    "keyspace_name": .text(table.keyspace), "table_name": .text(table.name), "file": .text(file.file),
                    "tombstones": .bigint(file.count), "droppable": .bigint(retention.droppableCount),
                ]
                row["stays_because"] = retention.reason.map { .text($0.rawValue) }
                row["oldest"] = retention.oldestSeconds.map { .timestamp($0 &* 1_000) }
                row["verified_at"] = retention.verifiedAtSeconds.map { .timestamp($0 &* 1_000) }
                row["waits_for"] =
                    retention.waitsFor.isEmpty
                    ? nil
                    : .text(retention.waitsFor.map { NodeRepair.name(of: $0, in: metadata) }.joined(separator: ","))
                rows.append(row)
            }
        }
        return rows
    }
}

/// Explains why the tombstones of an SSTable have not been purged. A pure value.
struct TombstoneRetention {
    /// The raw values are shown to users.
    enum Reason: String {
        case damage = "a corrupt SSTable"
        case never = "tombstone_gc is disabled"
        case incoming = "a stream or an import is in progress"
        case grace = "within gc_grace_seconds"
        case unverified = "not verified on all replicas since the deletion"
        case older = "shadows older data in other SSTables"
    }

    /// The number of tombstones that are old enough to be purged.
    let droppableCount: Int
    /// Why the oldest tombstone is retained; nil if the next compaction of the SSTable can purge it.
    let reason: Reason?
    /// When the oldest tombstone was created.
    let oldestSeconds: Int64?
    /// When the SSTable's least recently verified range was verified; nil if never, or if that is irrelevant.
    let verifiedAtSeconds: Int64?
    /// The down replicas that block the verification of that range.
    let waitsFor: [NodeID]

    /// - Parameters:
    ///   - ranges: the table's ranges that this node shares with other replicas.
    ///   - isIncoming: whether older rows may still arrive by a stream or an import.
    init(
        _ file: StoredTombstones, _ purge: TombstonePurge, _ ranges: [RangeStatus], isIncoming: Bool, nowSeconds: Int64
    ) {
        var start: Int64 = purge.grace.start(at: nowSeconds)
        var leastRecentlyVerified: RangeStatus?
        switch purge.mode {
        case .timeout: break
        case .immediate: start = nowSeconds + 1
        case .disabled: start = .min
        case .repair:
            leastRecentlyVerified = ranges.filter { $0.range.intersectsTokens(file.tokens) }.min {
                ($0.watermarkSeconds ?? .min) < ($1.watermarkSeconds ?? .min)
            }
            if let leastRecentlyVerified { start = min(start, leastRecentlyVerified.watermarkSeconds ?? .min) }
        }
        droppableCount = isIncoming ? 0 : file.times.count(before: start)
        oldestSeconds = file.oldestSeconds == .max ? nil : file.oldestSeconds
        let isUnverified: Bool = purge.mode == .repair && file.oldestSeconds < purge.grace.start(at: nowSeconds)
        if file.overlapsIncompleteRange {
            reason = .damage
        } else if isIncoming, purge.mode != .disabled {
            reason = .incoming
        } else if file.oldestSeconds >= start {
            reason = purge.mode == .disabled ? .never : isUnverified ? .unverified : .grace
        } else {
            reason = file.mayShadowOtherData ? .older : nil
        }
        verifiedAtSeconds = leastRecentlyVerified?.verifiedAtSeconds
        waitsFor = leastRecentlyVerified?.waitsFor ?? []
    }
}

extension RingRange {
    fileprivate func intersectsTokens(_ tokens: ClosedRange<Token>) -> Bool {
        unwrapped.contains { part in
            let last: Token = part.end == .minimum ? .maximum : part.end
            return part.start < tokens.upperBound && tokens.lowerBound <= last
        }
    }
}
