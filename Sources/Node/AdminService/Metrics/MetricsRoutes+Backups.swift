import AdminProtocol
import Backup
import NodeMetrics

extension MetricsRoutes {
    /// - Parameter now: microseconds since the Unix epoch.
    func writeBackups(_ writer: inout MetricsWriter, _ service: BackupService, now: Int64) async throws(AdminFailure) {
        let (totals, schedules): (BackupTotals, [BackupSchedule]) = try await withAdminFailure {
            (try service.totals(), try service.schedules())
        }
        func seconds(_ microseconds: Int64) -> Int { Int(max(0, microseconds) / 1_000_000) }
        writer.family(
            "martlet_backup_age_seconds", .gauge,
            "Time since the start of the cluster's last successful backup, if any.")
        if let last = totals.lastSuccessMicroseconds { writer.sample(.none, seconds(now - last)) }
        writer.family(
            "martlet_backup_failed_jobs_total", .counter,
            "Failed backup, restore, verify and expire jobs since the cluster was created.")
        writer.sample(.none, totals.failedJobCount)
        writer.family(
            "martlet_backup_schedule_age_seconds", .gauge,
            "Time since the start of a schedule's last successful backup, or else since its creation.")
        for schedule in schedules {
            let since: Int64 = schedule.lastSuccessMicroseconds ?? schedule.createdMicroseconds
            writer.sample(MetricsWriter.Labels(["schedule": schedule.name]), seconds(now - since))
        }
        writer.family("martlet_backup_schedule_period_seconds", .gauge, "The time between a schedule's backups.")
        for schedule in schedules {
            writer.sample(MetricsWriter.Labels(["schedule": schedule.name]), seconds(schedule.intervalMicroseconds))
        }
        writer.family(
            "martlet_backup_restorable_age_seconds", .gauge,
            "The age of the newest time that a schedule's destination can restore.")
        for schedule in schedules {
            writer.sample(
                MetricsWriter.Labels(["schedule": schedule.name]),
                seconds(now - service.restorable.newest(of: schedule)))
        }
        let archives: [ArchiveStatus] = await service.archiveStatuses()
        writer.family(
            "martlet_backup_archive_lag_seconds", .gauge,
            "The age of the newest time that this node has archived for a continuous schedule.")
        for archive in archives {
            writer.sample(MetricsWriter.Labels(["schedule": archive.schedule]), seconds(archive.lagMicroseconds))
        }
        writer.family("martlet_backup_archive_interval_seconds", .gauge, "A continuous schedule's archive_interval.")
        for archive in archives {
            writer.sample(MetricsWriter.Labels(["schedule": archive.schedule]), seconds(archive.intervalMicroseconds))
        }
    }
}
