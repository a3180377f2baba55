import Archiving
import DataModel
import Environment
import Primitives

/// Reads what AS OF would replay on top of a backup: its archives up to the next backup, or to their first gap.
struct ArchiveVerifier {
    let run: JobRun
    let repository: BackupRepository
    let base: BackupContents

    /// Names the segments, logs and definitions that are missing or corrupt.
    ///
    /// - Throws: `.corrupt` if a time that SHOW BACKUPS lists as restorable is not, or if a placement is lost.
    func problems() async throws -> [String] {
        let manifest: BackupManifest = base.manifest
        let index: ArchiveIndex = try await ArchiveIndex(repository, below: [manifest.clusterID])
        var problems: [String] = index.unreadable.map {
            $0.reason + " That may leave a gap in the archive; SHOW BACKUPS lists the times that can be restored."
        }
        if index.histories.isEmpty { return problems }
        run.note("verifying the archive")
        let backups: [BackupManifest] = try await repository.listing(of: manifest.clusterID).backups
        for history in index.histories {
            let scope: BackupScope = history.scope.contains(manifest.scope) ? manifest.scope : history.scope
            let bases: ArraySlice<BackupManifest> = history.bases(for: scope, among: backups).drop {
                $0.id != manifest.id
            }
            if bases.isEmpty { continue }
            let next: Int64 = bases.dropFirst().first?.capturedMicroseconds ?? .max
            let gap: Int64 = history.firstGap(after: manifest, in: scope).from
            let last: Int64 = min(next, gap) - 1
            let lost: [String] = try await checkDefinitions(history, through: last + 1)
            if gap < next, history.placement(at: gap) == nil {
                throw BackupError.corrupt(
                    "The archived replica placement of \(ArchiveLog.text(gap)) is lost. If SHOW BACKUPS lists no later "
                        + "time as restorable, drop and create the schedule. " + lost.prefix(5).joined(separator: " "))
            }
            problems += lost
            if last >= manifest.capturedMicroseconds { problems += try await read(history, scope, through: last) }
        }
        return problems
    }

    /// Reads every node's copies, whereas a restore stops at the first intact one.
    private func checkDefinitions(_ history: ArchiveHistory, through last: Int64) async throws -> [String] {
        var problems: [String] = []
        for log in history.logs where log.keys.start <= last && log.end >= base.manifest.startedMicroseconds {
            var seen: Set<UUID> = []
            for digest in log.versions.flatMap({ [$0.catalog, $0.placement] }) where seen.insert(digest).inserted {
                guard try await ArchiveIndex.definition(digest, of: [log], in: repository) == nil else { continue }
                problems.append(repository.corrupt(log.keys.definition(digest), "is missing or corrupt").description)
            }
        }
        return problems
    }

    private func read(_ history: ArchiveHistory, _ scope: BackupScope, through last: Int64) async throws -> [String] {
        let first: Int64 = base.manifest.capturedMicroseconds
        let plan: ArchivePlan = try await ArchivePlan(history, base.manifest, scope, asOf: last, repository)
        var seen: Set<UUID?> = []
        for time in [first] + history.versions.map(\.microseconds).filter((first...last).contains) {
            guard seen.insert(history.version(at: time)?.catalog).inserted else { continue }
            _ = try await ArchivePlan.catalog(at: time, history, repository)
        }
        let throttle: ByteThrottle = ByteThrottle(
            bytesPerSecond: run.request.bytesPerSecond, pacing: .bursty, time: repository.host.time)
        let tables: [UUID: TokenRanges] = plan.catalog.tables.reduce(into: [:]) { $0[$1.id] = .all }
        return try await plan.replay(repository, tables: tables) { try await throttle.acquire($0.byteCount) }
    }
}
