import AdminProtocol
import Archiving
import Cluster
import DataModel
import Environment
import Primitives

/// The inputs of a point-in-time restore. It fixes how far each log is read, so all nodes replay the same mutations.
struct ArchivePlan: Sendable {
    /// A log as it was when the plan was made.
    struct Source {
        let keys: ArchiveKeys
        let end: Int64
        let segmentsEnd: Int64
    }

    struct Table {
        let id: UUID
        let usesBase: Bool
        /// The cutoffs of the table's last truncation.
        let cutoffs: [ArchivedTruncation.Cutoff]
    }

    /// The ID of the base backup.
    let base: UUID
    /// The schema and the access rules as of the time, limited to the scope.
    let catalog: BackupCatalog
    let scope: BackupScope
    /// The arrival times of the mutations to replay.
    let times: Range<Int64>
    let sources: [Source]
    let tables: [Table]
    /// Some of the archived tables outside the scope.
    let omitted: [String]
    /// The members that were not archiving together, at the time or shortly before.
    let interrupted: [String]
    /// The gap that a salvage passes over.
    var gapWarning: String?
    /// The metadata epoch of `catalog`, if it is later than that of the base.
    var epoch: Int = 0

    /// A group is recorded on at least two nodes, so one interruption loses none.
    var interruptionWarning: String? {
        if interrupted.count < 2 { return nil }
        return
            "The nodes \(interrupted.joined(separator: ", ")) had stopped archiving at or shortly before that time. "
            + "If they served clients until then, their "
            + "last logged batches and LOCAL_SERIAL transactions may be restored in part. A time before they stopped avoids that."
    }

    /// How long to wait for the archive to reach a very recent time.
    private static let maximumWaitSeconds: Int = 120

    /// False if the table was created, recreated or truncated after the base backup.
    func usesBase(_ table: UUID) -> Bool { tables.contains { $0.id == table && $0.usesBase } }

    /// Chooses the newest base backup that was captured before the time.
    ///
    /// - Throws: a `BackupError` that names the gap, if the archive cannot prove that it has every QUORUM write.
    static func make(
        _ repository: BackupRepository, scope: BackupScope, asOfMicroseconds time: Int64, backup: UUID?,
        salvages: Bool = false
    ) async throws -> ArchivePlan {
        let errorPrefix: String = "The \(scope) cannot be restored as of \(ArchiveLog.text(time))"
        let advice: String = "SHOW BACKUPS lists the times that can be restored."
        guard time <= repository.host.time.wallMicroseconds + ArchiveBuffer.clockToleranceMicroseconds else {
            throw BackupError.invalid("\(errorPrefix): that is in the future.")
        }
        let backups: [BackupManifest] = try await repository.candidates(backup, holding: scope, isLater: true)
        let cluster: UUID = (backups.last { $0.capturedMicroseconds <= time } ?? backups[0]).clusterID
        let index: ArchiveIndex = try await index(of: cluster, reaching: time, scope, repository)
        let problem: String = index.unreadable.first.map { " " + $0.reason } ?? ""
        guard index.histories.contains(where: { $0.scope.contains(scope) }) else {
            throw BackupError.invalid(
                "\(errorPrefix): \(repository.url) has no archive of it. AS OF needs a backup schedule with "
                    + "continuous = true.\(problem)")
        }
        let choices: [(history: ArchiveHistory, base: BackupManifest)] = index.histories.flatMap { history in
            history.bases(for: scope, among: backups).filter { $0.capturedMicroseconds <= time }.map { (history, $0) }
        }
        var best: (history: ArchiveHistory, base: BackupManifest, gap: ArchiveHistory.Gap)?
        for (history, base) in choices.sorted(by: { $0.base.capturedMicroseconds > $1.base.capturedMicroseconds })
        where best?.gap.from ?? .min <= time {
            let gap: ArchiveHistory.Gap = history.firstGap(after: base, in: scope)
            if gap.from > best?.gap.from ?? .min { best = (history, base, gap) }
        }
        guard let (history, base, gap) = best else {
            let subject: String = backup.map { "backup \($0) was not" } ?? "no backup was"
            throw BackupError.invalid(
                "\(errorPrefix): \(subject) taken of it between the start of the archive and then. \(advice)")
        }
        let hole: String = "a gap from \(ArchiveLog.text(gap.from)) (\(gap.reason))"
        guard gap.from > time || salvages else {
            throw BackupError.invalid(
                "\(errorPrefix): the archive has \(hole).\(problem) \(advice) \(RestoreSource.salvageAdvice)")
        }
        var plan: ArchivePlan = try await ArchivePlan(history, base, scope, asOf: time, repository)
        if gap.from <= time { plan.gapWarning = "\(RestoreSource.lossPrefix) writes to any token in or after \(hole)." }
        if scope == .cluster || plan.catalog.contents.contains(scope) { return plan }
        throw BackupError.invalid("The \(scope) did not exist at \(ArchiveLog.text(time)). Choose another time.")
    }

    /// Returns the newest time that the archive can restore, or with salvage the last one that it has; nil if a backup is newer.
    static func latestTime(for request: BackupRequest, in repository: BackupRepository) async throws -> Int64? {
        let (scope, now): (BackupScope, Int64) = (request.scope, repository.host.time.wallMicroseconds)
        let backups: [BackupManifest] = try await repository.candidates(request.backup, holding: scope, isLater: true)
        var latest: Int64?
        for history in try await index(of: backups[backups.count - 1].clusterID, reaching: now, scope, repository)
            .histories
        {
            for base in history.bases(for: scope, among: backups) {
                var time: Int64 = history.firstGap(after: base, in: scope).from - 1
                if request.salvages { time = max(time, history.lastChange) }
                if time >= base.capturedMicroseconds { latest = max(time, latest ?? time) }
            }
        }
        return latest.flatMap { time in
            backups.contains { $0.holds(scope) && $0.startedMicroseconds > time } ? nil : time
        }
    }

    /// Reads the logs once all running nodes have archived up to `time`, or should have.
    private static func index(
        of cluster: UUID, reaching time: Int64, _ scope: BackupScope, _ repository: BackupRepository
    ) async throws -> ArchiveIndex {
        for _ in 0..<maximumWaitSeconds {
            let age: Int64 = repository.host.time.wallMicroseconds - time
            let index: ArchiveIndex = try await ArchiveIndex(repository, below: [cluster])
            let isEarly: Bool = index.histories.contains {
                $0.scope.contains(scope) && age < $0.maximumLagMicroseconds && $0.awaitsUpload(of: time)
            }
            guard isEarly else { return index }
            try await repository.host.time.sleep(for: .seconds(1))
        }
        return try await ArchiveIndex(repository, below: [cluster])
    }

    init(
        _ history: ArchiveHistory, _ base: BackupManifest, _ scope: BackupScope, asOf time: Int64,
        _ repository: BackupRepository
    ) async throws {
        let whole: BackupCatalog = try await ArchivePlan.catalog(at: time, history, repository)
        let catalog: BackupCatalog = whole.limited(to: scope)
        self.omitted = whole.sampleOfTables(outside: scope)
        let saved: Schema = try await BackupContents(of: base, in: repository).catalog.schema
        let coverage: ArchiveCoverage = ArchiveCoverage(history.logs, base: nil)
        let times: Range<Int64> =
            (min(time, base.startedMicroseconds) - ArchiveLog.writeSpreadMicroseconds)..<(time + 1)
        self.interrupted = coverage.interrupted(among: history.placement(at: time)?.members ?? [], before: time)
        self.base = base.id
        self.epoch = history.version(at: time)?.epoch ?? 0
        self.catalog = catalog
        self.scope = scope
        self.times = times
        self.sources = history.logs.filter { $0.keys.start < time && $0.end >= times.lowerBound }.map {
            Source(keys: $0.keys, end: $0.end, segmentsEnd: $0.segmentsEnd)
        }
        self.tables = catalog.tables.map { table in
            let old: TableDefinition? = saved.table(table.keyspace, table.name)
            let isSaved: Bool = old?.id == table.id && old?.incarnation == table.incarnation
            for truncation in history.truncations.reversed() where truncation.table == table.id {
                let replicas: Set<NodeID> = Set(
                    history.placement(at: truncation.first)?.groups(in: truncation.name).flatMap(\.nodes) ?? [])
                guard truncation.isComplete(at: time, replicas: replicas, coverage) else { continue }
                return Table(
                    id: table.id, usesBase: isSaved && truncation.last < base.startedMicroseconds,
                    cutoffs: truncation.cutoffs(replicas: replicas, coverage))
            }
            return Table(id: table.id, usesBase: isSaved, cutoffs: [])
        }
    }

    static func catalog(at time: Int64, _ history: ArchiveHistory, _ repository: BackupRepository) async throws
        -> BackupCatalog
    {
        let subject: String = "The archived schema of \(ArchiveLog.text(time))"
        guard let digest = history.version(at: time)?.catalog,
            let bytes = try await ArchiveIndex.definition(digest, of: history.logs, in: repository)
        else { throw BackupError.corrupt("\(subject) is missing or corrupt in the logs of all nodes.") }
        do { return try BackupCatalog(decoding: bytes) } catch {
            throw BackupError.corrupt("\(subject) cannot be read: \(error)")
        }
    }
}

extension ArchivePlan: Report {
    var json: JSONValue {
        .record([
            "base": .id(base), "catalog": .string(Base64.encode(catalog.encoded())),
            "scope": scope.json, "from": .time(times.lowerBound), "until": .time(times.upperBound),
            "sources": .reports(sources), "tables": .reports(tables), "omitted": .texts(omitted),
            "interrupted": .texts(interrupted), "gap_warning": .optional(gapWarning), "epoch": .integer(epoch),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        guard let bytes = Base64.decode(try record.text("catalog")[...]) else {
            throw MalformedReport("The catalog is not in Base64.")
        }
        let until: Int64 = try record.time("until")
        do { catalog = try BackupCatalog(decoding: bytes) } catch {
            throw MalformedReport("The catalog is invalid: \(error)")
        }
        base = try record.id("base")
        gapWarning = try record.optionalText("gap_warning")
        epoch = try record.optionalInteger("epoch") ?? 0
        scope = try record.report("scope")
        omitted = json["omitted"].elements.map(\.plainText)
        interrupted = json["interrupted"].elements.map(\.plainText)
        times = min(until, try record.time("from"))..<until
        sources = try record.reports("sources", of: Source.self)
        tables = try record.reports("tables", of: Table.self)
    }
}

extension ArchivePlan.Source: Report {
    var json: JSONValue {
        .record(["key": .string(keys.log), "end": .time(end), "segments_end": .time(segmentsEnd)])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        keys = try record.archiveKeys("key")
        end = try record.time("end")
        segmentsEnd = try record.time("segments_end")
    }
}

extension ArchivePlan.Table: Report {
    var json: JSONValue {
        .record(["id": .id(id), "uses_base": .boolean(usesBase), "cutoffs": .reports(cutoffs)])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        id = try record.id("id")
        usesBase = try record.boolean("uses_base")
        cutoffs = try record.reports("cutoffs", of: ArchivedTruncation.Cutoff.self)
    }
}
