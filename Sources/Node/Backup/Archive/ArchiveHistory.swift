import Archiving
import Cluster
import Primitives

/// Decides which times the archive of one schedule can restore. A pure value; times are Unix microseconds.
struct ArchiveHistory {
    /// The start of the times that cannot be restored from a base backup. All later times are affected too.
    struct Gap {
        let from: Int64
        let reason: String
        /// Whether the archive continues after the gap, so that a new base backup helps and waiting does not.
        let isFinal: Bool
    }

    /// Never empty.
    let logs: [ArchiveLog]
    /// Ascending by time and by epoch. Each takes effect when the first node applied it.
    let versions: [ArchiveLog.Version]
    let truncations: [ArchivedTruncation]
    /// The placements, keyed by digest. Unreadable ones are omitted.
    var placements: [UUID: ArchivePlacement] = [:]

    init(_ logs: [ArchiveLog]) {
        var versions: [ArchiveLog.Version] = []
        for version in logs.flatMap(\.versions).sorted(by: { ($0.microseconds, $0.epoch) < ($1.microseconds, $1.epoch) }
        )
        where version.epoch > versions.last?.epoch ?? 0 {
            versions.append(version)
        }
        self.logs = logs
        self.versions = versions
        self.truncations = ArchivedTruncation.all(in: logs)
    }

    var id: UUID { logs[0].keys.archive }
    var cluster: UUID { logs[0].keys.cluster }
    var schedule: String { logs[0].schedule }
    var scope: BackupScope { logs[0].scope }

    /// No archived write, truncation or import is later than this.
    var lastChange: Int64 {
        (logs.filter { $0.segmentsEnd > $0.keys.start }.map(\.segmentsEnd) + logs.flatMap(\.events).map(\.microseconds))
            .max() ?? .min
    }

    /// The maximum lag of a node that is uploading normally.
    var maximumLagMicroseconds: Int64 {
        (logs.max { $0.keys.start < $1.keys.start } ?? logs[0]).intervalMicroseconds
            + ArchiveBuffer.clockToleranceMicroseconds
    }

    /// Returns the start of the schedule's oldest backup. The archive before it can expire.
    func horizon(among backups: [BackupManifest]) -> Int64? {
        let created: Int64? = logs.compactMap(\.scheduleCreatedMicroseconds).first
        return backups.filter { $0.clusterID == cluster && $0.belongs(to: schedule, scope, created: created) }
            .map(\.startedMicroseconds).min()
    }

    /// The backups from which a restore of a scope may start, oldest first.
    func bases(for requested: BackupScope, among backups: [BackupManifest]) -> [BackupManifest] {
        guard scope.contains(requested), let first = versions.first else { return [] }
        let horizon: Int64 = horizon(among: backups) ?? .min
        return backups.filter {
            $0.clusterID == cluster && $0.scope.contains(requested) && $0.startedMicroseconds >= horizon
                && $0.epoch >= first.epoch
        }.sorted { $0.capturedMicroseconds < $1.capturedMicroseconds }
    }

    func version(at time: Int64) -> ArchiveLog.Version? { versions.last { $0.microseconds <= time } ?? versions.first }

    func placement(at time: Int64) -> ArchivePlacement? { version(at: time).flatMap { placements[$0.placement] } }

    /// Whether some node was archiving shortly before `time` and has not uploaded up to it yet.
    func awaitsUpload(of time: Int64) -> Bool {
        Dictionary(logs.map { ($0.keys.node, $0.end) }, uniquingKeysWith: max).values
            .contains { $0 < time && $0 >= time - maximumLagMicroseconds }
    }

    /// Whether a backup taken at `now` would be followed by a continuous archive, as far as is known.
    func isRunning(at now: Int64) -> Bool {
        gapReason(at: now - maximumLagMicroseconds, in: scope, ArchiveCoverage(logs, base: nil)) == nil
    }

    func firstGap(after base: BackupManifest, in requested: BackupScope, holes: [ArchiveCoverage.Hole] = []) -> Gap {
        let coverage: ArchiveCoverage = ArchiveCoverage(logs, base: base, holes: holes)
        let baseStart: Int64 = base.startedMicroseconds
        let times: [Int64] = Set(coverage.changes + versions.map(\.microseconds) + [baseStart]).filter {
            $0 >= baseStart
        }
        .sorted()
        var gaps: [Gap] = unarchivedChanges(after: base, in: requested)
        for (index, time) in times.enumerated() {
            guard let reason = gapReason(at: time, in: requested, coverage) else { continue }
            let resumes: Bool = times[index...].contains { gapReason(at: $0, in: requested, coverage) == nil }
            gaps.append(Gap(from: time, reason: reason, isFinal: resumes))
            break
        }
        guard let first = gaps.min(by: { $0.from < $1.from }) else { preconditionFailure("every log has an end") }
        return first
    }

    /// Returns why a QUORUM write made at `time` may be missing; nil if none can be.
    private func gapReason(at time: Int64, in requested: BackupScope, _ coverage: ArchiveCoverage) -> String? {
        guard let placement = placement(at: time) else { return "the archived replica placement is missing or corrupt" }
        let covered: Set<NodeID> = coverage.nodes(at: time)
        for group in placement.groups(in: requested) where group.nodes.count(where: covered.contains) < group.needed {
            return group.nodes.filter { !covered.contains($0) }.map { coverage.reason($0, at: time) }.joined(
                separator: "; ")
        }
        return covered.isEmpty ? "no node was archiving" : nil
    }

    /// Returns the data changes that may be in neither the backup nor the archived mutations.
    private func unarchivedChanges(after base: BackupManifest, in requested: BackupScope) -> [Gap] {
        var gaps: [Gap] = []
        func add(_ table: BackupScope, at time: Int64, _ reason: String) {
            if requested.contains(table) { gaps.append(Gap(from: time, reason: reason, isFinal: true)) }
        }
        for event in logs.flatMap(\.events) where event.microseconds >= base.startedMicroseconds {
            switch event.kind {
            case .import: add(event.name, at: event.microseconds, "SSTables were imported into the \(event.name)")
            case .failedTruncation: add(event.name, at: event.microseconds, "a truncation of the \(event.name) failed")
            case .truncation: break
            }
        }
        for truncation in truncations
        where truncation.first <= base.capturedMicroseconds && truncation.last >= base.startedMicroseconds {
            add(
                truncation.name, at: base.startedMicroseconds,
                "the \(truncation.name) was truncated while the backup began")
        }
        let atBase: ArchivePlacement? = versions.last { $0.epoch <= base.epoch }.flatMap { placements[$0.placement] }
        var known: Set<UUID> = Set(atBase?.restored.map(\.id) ?? [])
        for version in versions where version.epoch > base.epoch {
            for table in placements[version.placement]?.restored ?? [] where known.insert(table.id).inserted {
                add(table.name, at: version.microseconds, "the \(table.name) was restored")
            }
        }
        return gaps
    }
}
