import AdminProtocol
import DataModel
import Environment
import NodeCore
import Query
import Storage

/// Corrupt SSTables: listing them, the status of background verification, and scrubbing.
extension SSTableRoutes {
    func scrub(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        let services: any SSTableRouteServices = try source.current().services
        let (engine, healer): (StorageEngine, RangeHealer) = (services.engine, services.healer)
        try request.refuseParameters(except: "keyspace", "keyspaces", "table", "tables", "no_snapshot", "accept_loss")
        try request.refuseEmpty("keyspace", "keyspaces", "table", "tables")
        let tables: [TableDefinition] = try source.chosenTablesWithLogs(request)
        let snapshotName: String? =
            request.flag("no_snapshot") ? nil : "pre-scrub-\(time.wallMicroseconds / 1_000)"
        let acceptsLoss: Bool = request.flag("accept_loss")
        return operations.begin("scrub") { operation in
            if let snapshotName {
                operation.note("snapshot \(snapshotName)")
                try await engine.snapshot(named: snapshotName, tables: tables.map(\.id))
            }
            if snapshotName != nil {
                do { try await engine.checkRewriteFits(tables: tables.map(\.id), merges: false) } catch {
                    // Nothing has been rewritten, so the snapshot protects nothing.
                    try await engine.remove(engine.snapshots().filter { $0.name == snapshotName })
                    guard case StorageError.outOfSpace = error else { throw error }
                    // If another snapshot keeps the SSTables too, this names it.
                    try await engine.checkRewriteFits(tables: tables.map(\.id), merges: false)
                    throw StorageError.outOfSpace(
                        "\(engine.options.dataDirectory): the snapshot before a scrub needs room for a second copy of the "
                            + "tables; scrub fewer at once, or use --no-snapshot")
                }
            } else {
                try await engine.checkRewriteFits(tables: tables.map(\.id), merges: false)
            }
            SSTableRoutes.follow(tables, of: engine, operation)
            var count = 0
            var corruptFiles: [JSONValue] = []
            var pendingReasons: [String] = []
            for table in tables {
                try operation.checkCancellation()
                operation.note("\(table.keyspace).\(table.name)")
                let outcome: ScrubOutcome = try await engine.scrub(table: table.id) {
                    await healer.healNow($0, acceptsLoss: acceptsLoss)
                }
                count += outcome.fileCount
                corruptFiles += outcome.corrupt.map { SSTableRoutes.record($0) }
                for finding in outcome.corrupt {
                    guard case .pending(let reason) = finding.outcome else { continue }
                    let sentence: String = "\(finding.file.name) is still incomplete: \(reason)."
                    if !pendingReasons.contains(sentence) { pendingReasons.append(sentence) }
                }
            }
            guard pendingReasons.isEmpty else { throw AdminFailure.unavailable(pendingReasons.joined(separator: " ")) }
            return .record([
                "files": .integer(count), "snapshot": .optional(snapshotName), "damaged": .array(corruptFiles),
            ])
        }
    }

    /// Reports what a scrub recovered from an SSTable, and what was lost.
    private static func record(_ finding: ScrubOutcome.Finding) -> JSONValue {
        let outcome: (name: String, reason: String?) =
            switch finding.outcome {
            case .nothingLost: ("nothing_lost", nil)
            case .healed: ("mended", nil)
            case .pending(let reason): ("waits", reason)
            case .accepted: ("accepted", nil)
            case .lost: ("lost", nil)
            case .lostWithDeletions: ("lost_with_deletions", nil)
            }
        return .object(
            members(of: finding.file) + [
                .init(name: "outcome", value: .string(outcome.name)),
                .init(name: "waits_for", value: .optional(outcome.reason)),
                .init(name: "saved_partitions", value: .integer(finding.savedPartitionCount)),
                .init(name: "saved_rows", value: .integer(finding.savedRowCount)),
            ])
    }

    private static func members(of file: QuarantinedSSTable) -> [JSONValue.Member] {
        let ranges: [JSONValue] = (file.lost?.runs ?? []).map { run in
            .record([
                "first_token": .string(String(run.lowerBound.value)),
                "last_token": .string(String(run.upperBound.value)),
            ])
        }
        return [
            .init(name: "file", value: .string(file.path)), .init(name: "table", value: .string(file.name)),
            .init(name: "reason", value: .string(StorageFailure.message(file.reason))),
            .init(name: "lost", value: .array(ranges)),
        ]
    }

    /// Reports the progress of background verification, and the SSTables that are currently corrupt.
    func corruptionStatus() async throws(AdminFailure) -> JSONValue {
        let services: any SSTableRouteServices = try source.current().services
        let engine: StorageEngine = services.engine
        let scrubProgress: ScrubProgress = try await withAdminFailure { try await engine.scrubProgress() }
        let corruptFiles: [JSONValue] = engine.health.quarantinedSSTables.map { file in
            let state: String = file.lost == nil ? "being_read" : (file.lost?.isEmpty == true ? "whole" : "incomplete")
            return .object(
                SSTableRoutes.members(of: file) + [
                    .init(name: "state", value: .string(state)),
                    .init(name: "waits_for", value: .optional(services.healer.waitReason(of: file))),
                ])
        }
        return .record([
            "window_seconds": .integer(Int(scrubProgress.windowSeconds)),
            "read_bytes": .integer(scrubProgress.doneByteCount),
            "bytes": .integer(scrubProgress.byteCount),
            "all_read_since_ms": .optional(scrubProgress.readSinceMicroseconds.map { Int($0 / 1_000) }),
            "found": .integer(scrubProgress.corruptionCount), "whole_again": .integer(engine.health.healedCount),
            "damaged": .array(corruptFiles),
        ])
    }
}
