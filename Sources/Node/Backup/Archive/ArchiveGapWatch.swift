import Cluster
import Environment
import Logging
import Primitives

/// Brings a schedule's next backup forward when its archive has had a gap, since no later time can be restored without one.
struct ArchiveGapWatch {
    private let context: BackupContext
    /// For each archive, the number of rounds until it may trigger another backup.
    private var cooldownRounds: [UUID: Int64] = [:]
    private var failing: Set<UUID> = []
    /// For each archive, the newest backup as of the schedule's last success and the last expiry.
    private var newest: [UUID: (success: Int64?, expiry: UUID, base: BackupManifest?)] = [:]

    private static let periodMicroseconds: Int64 = 30_000_000

    private init(context: BackupContext) {
        self.context = context
    }

    /// Runs until it is cancelled.
    static func run(_ context: BackupContext) async {
        var watch: ArchiveGapWatch = ArchiveGapWatch(context: context)
        while (try? await context.host.time.sleep(for: .microseconds(periodMicroseconds))) != nil {
            await watch.round()
        }
    }

    private mutating func round() async {
        cooldownRounds = cooldownRounds.compactMapValues { $0 > 1 ? $0 - 1 : nil }
        // The supervisor reports schedules that cannot be read.
        guard let metadata = context.metadata.current, context.runsSchedules(in: metadata),
            let schedules = try? metadata.schedules()
        else { return }
        newest = newest.filter { schedules.map(\.archiveID).contains($0.key) }
        for schedule in schedules where schedule.isContinuous && cooldownRounds[schedule.archiveID] == nil {
            do {
                try await check(schedule, metadata)
                failing.remove(schedule.archiveID)
            } catch {
                guard !Task.isCancelled, failing.insert(schedule.archiveID).inserted else { continue }
                context.log.warning(
                    "Cannot check the archive for gaps; retrying",
                    metadata: ["schedule": "\(schedule.name)", "reason": "\(error)"])
            }
        }
    }

    private mutating func check(_ observed: BackupSchedule, _ metadata: ClusterMetadata) async throws {
        let isExpiring: Bool = try metadata.openJobs().contains {
            $0.request.kind == .expire && $0.state == .running && $0.request.destination == observed.destination
        }
        guard observed.lastSuccessMicroseconds != nil, try !metadata.hasOpenJob(.backup, of: observed), !isExpiring,
            let reason = try await gap(of: observed, metadata)
        else { return }
        let now: Int64 = context.now
        try await context.change { metadata in
            guard var schedule = try metadata.schedule(observed.name), schedule == observed else { return }
            schedule.nextMicroseconds = now
            metadata.store(schedule)
        }
        cooldownRounds[observed.archiveID] = BackupSchedule.retryMicroseconds / ArchiveGapWatch.periodMicroseconds
        context.log.warning(
            "The archive has a gap; taking a new base backup",
            metadata: ["schedule": "\(observed.name)", "reason": "\(reason)"])
    }

    /// Returns why a new backup is needed; nil if none is, or if it would not help yet.
    private mutating func gap(of schedule: BackupSchedule, _ metadata: ClusterMetadata) async throws -> String? {
        let (id, now): (UUID, Int64) = (schedule.archiveID, context.now)
        let repository: BackupRepository = try await context.destinations.open(schedule.destination)
        let expiry: UUID = try metadata.backupTotals().generation
        if newest[id]?.success != schedule.lastSuccessMicroseconds || newest[id]?.expiry != expiry {
            let all: [BackupManifest] = try await repository.listing(of: metadata.clusterID).backups
            let scheduleBackups: [BackupManifest] = all.filter {
                $0.belongs(to: schedule.name, schedule.scope, created: schedule.createdMicroseconds)
            }
            newest[id] = (schedule.lastSuccessMicroseconds, expiry, scheduleBackups.max { $0.epoch < $1.epoch })
        }
        let base: BackupManifest? = newest[id]?.base
        let index: ArchiveIndex = try await ArchiveIndex(
            repository, below: [metadata.clusterID, id],
            since: (base?.startedMicroseconds ?? now) - ArchiveLog.leadMicroseconds)
        guard let history = index.histories.first, history.isRunning(at: now) else { return nil }
        guard let base else { return "the schedule has no backup left" }
        let gap: ArchiveHistory.Gap = history.firstGap(after: base, in: schedule.scope)
        return gap.isFinal ? gap.reason : nil
    }
}
