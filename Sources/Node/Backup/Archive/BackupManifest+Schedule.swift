extension BackupManifest {
    /// Whether a schedule took this backup, and not a former one with its name.
    ///
    /// - Parameter created: when the schedule was created, in microseconds; nil matches all schedules with the name.
    func belongs(to name: String, _ scope: BackupScope, created: Int64?) -> Bool {
        guard schedule == name, self.scope == scope else { return false }
        guard let created else { return true }
        guard let scheduleCreatedMicroseconds else { return endedMicroseconds >= created }
        return scheduleCreatedMicroseconds == created
    }
}
