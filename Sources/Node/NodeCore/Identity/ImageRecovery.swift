import AntiEntropy
import Backup
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import NodeRuntime
import Primitives
import Query
import Storage

/// Turns a data directory that was set back in time into an ordinary incomplete replica. Every step can be repeated.
///
/// Self-healing does the rest, which includes the promises of change feeds and the checks of views.
struct ImageRecovery: Sendable {
    let engine: StorageEngine
    let metadata: MetadataLog
    let applied: AppliedEpoch
    let times: TruncationTimes
    let repair: NodeRepair
    let host: Host
    let log: Logger

    /// Returns the peers whose tables all exist in storage now.
    func recallMetadata(from peers: [SocketAddress]) async throws -> [SocketAddress] {
        let reached: [SocketAddress] = try await metadata.recall(from: peers)
        return applied.failure == nil ? reached : []
    }

    /// - Parameter truncations: the last truncations that peers have finished.
    func markOutdated(truncations: [(table: UUID, stamp: Int64)]) async throws {
        try await LoopWork("mark outdated ranges", on: host.loops[0], of: host) {
            let shared: [RepairTable] = repair.tables()
            let stamps: [UUID: Int64] = Dictionary(truncations.map { ($0.table, $0.stamp) }, uniquingKeysWith: max)
            // This comes first, because a truncation makes a table complete.
            for table in shared {
                if let stamp = stamps[table.id], stamp > times.started(table.id) { try await truncate(table, stamp) }
            }
            let staged: [UUID] = try metadata.current?.stagingTables().map(\.id) ?? []
            let tables: [UUID] = shared.map(\.id) + staged + [SystemTables.paxos.id]
            try await engine.renewLossSalts(of: tables)
            try await engine.markIncomplete(
                .all, tables: tables, .outdated)
            repair.hintsWereLost()
        }.value()
    }

    private func truncate(_ table: RepairTable, _ stamp: Int64) async throws {
        let stored: TableStatistics = try await engine.statistics(of: table.id)
        if stored.sstableCount > 0 || stored.memtableByteCount > 0 {
            // Some rows may be newer than the truncation, for example if the node has run alone since it was set back.
            let name: String = "outdated-\(host.time.wallMicroseconds)-\(table.name)"
            try await engine.snapshot(named: name, tables: [table.id])
            log.warning(
                "Repeating a truncation that this node has forgotten; its rows are kept in a snapshot",
                metadata: ["table.name": "\(table.keyspace).\(table.name)", "snapshot.name": "\(name)"])
            try await engine.truncate(id: table.id)
        }
        // The original time makes older hints, batches and Paxos values obsolete, but not later ones.
        _ = try await times.begin(table.id, stamp: stamp, at: stamp)
        times.finish(table.id, stamp: stamp)
    }
}
