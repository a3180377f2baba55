import Cluster
import Environment
import Logging
import Primitives

/// Finds the newest time that each schedule can restore.
///
/// Brings a schedule's next backup forward when its archive has had a gap, since no later time can be restored without one.
struct ArchiveGapWatch {
    private let context: BackupContext
    private let restorable: RestorableTimes
    /// For each archive, the number of rounds until it may trigger another backup.
    private var cooldownRounds: [UUID: Int64] = [:]
    private var failing: Set<UUID> = []
    /// For each archive, the newest backup as of the schedule's last success and the last expiry.
    private var newest: [UUID: (success: Int64?, expiry: UUID, base: BackupManifest?)] = [:]

    private static let periodMicroseconds: Int64 = 30_000_000

    private init(context: BackupContext, _ restorable: RestorableTimes) {
        self.restorable = restorable
        self.context = context
    }

    /// Runs until it is cancelled.
    static func run(_ context: BackupContext, _ restorable: RestorableTimes) async {
        var watch: ArchiveGapWatch = ArchiveGapWatch(context: context, restorable)
        while await context.host.time.tick(.microseconds(periodMicroseconds)) {
            await watch.round()
        }
    }

    private mutating func round() async {
        cooldownRounds = cooldownRounds.compactMapValues { $0 > 1 ? $0 - 1 : nil }
        // The supervisor reports schedules that cannot be read.
        guard let metadata = context.metadata.current, let scheduler = context.scheduler(in: metadata),
            let schedules = try? metadata.schedules(), !schedules.isEmpty
        else { return }
        guard scheduler == context.local else {
            try? await restorable.copy(
                context.messenger.request(.backupProgress, [], to: scheduler, timeout: .seconds(5)))
            return
        }
        newest = newest.filter { schedules.map(\.archiveID).contains($0.key) }
        for schedule in schedules {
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
        guard observed.lastSuccessMicroseconds != nil, let reason = try await gap(of: observed, metadata),
            cooldownRounds[observed.archiveID] == nil, try !metadata.hasOpenJob(.backup, of: observed), !isExpiring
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
        var isListed: Bool = false
        if let known = newest[id]?.base, known.id != schedule.corruptBackup {
            isListed = (try? await repository.get(known.key, 1)) != nil
        }
        if !isListed || newest[id]?.success != schedule.lastSuccessMicroseconds || newest[id]?.expiry != expiry {
            let all: [BackupManifest] = try await repository.listing(of: metadata.clusterID).backups
            let last: BackupManifest? = all.filter(schedule.owns).max { $0.epoch < $1.epoch }
            // Earlier backups may share the corrupt objects.
            newest[id] = (schedule.lastSuccessMicroseconds, expiry, last?.id == schedule.corruptBackup ? nil : last)
        }
        let base: BackupManifest? = newest[id]?.base
        guard schedule.isContinuous else {
            restorable.set(base?.startedMicroseconds, of: schedule)
            return nil
        }
        let index: ArchiveIndex = try await ArchiveIndex(
            repository, below: [metadata.clusterID, id],
            since: (base?.startedMicroseconds ?? now) - ArchiveLog.leadMicroseconds)
        let gap: ArchiveHistory.Gap? = base.flatMap { index.histories.first?.firstGap(after: $0, in: schedule.scope) }
        restorable.set(base.map { max($0.startedMicroseconds, gap?.from ?? 0) }, of: schedule)
        guard index.histories.first?.isRunning(at: now) == true else { return nil }
        guard let gap else { return "the schedule has no backup left" }
        return gap.isFinal ? gap.reason : nil
    }
}
