extension BackupManifest {
    /// Whether this backup was taken by the given schedule, and not by an earlier one with the same name.
    ///
    /// - Parameter created: when the schedule was created, in microseconds; nil matches all schedules with the name.
    func belongs(to name: String, _ scope: BackupScope, created: Int64?) -> Bool {
        guard schedule == name, self.scope == scope else { return false }
        guard let created else { return true }
        guard let scheduleCreatedMicroseconds else { return endedMicroseconds >= created }
        return scheduleCreatedMicroseconds == created
    }
}
