package import DataModel

/// The state of one view, as one node knows it.
package struct ViewStatus: Sendable {
    package let view: TableDefinition
    package let baseName: String
    package let build: BuildProgress
    /// Whether `system_distributed.view_build_status` has the status of the build.
    package let isPublished: Bool
    package let isChecking: Bool
    /// Why this node wants a check; nil if it does not.
    package let checkReason: String?
    package let checkPendingSeconds: Int
    /// When the last complete check ended, if that was after this node started.
    package let checkedAtMicroseconds: Int64?
    /// Rows fixed in the whole cluster since this node started.
    package let fixedRowCount: Int
    /// Why the build or the last check failed.
    package let failure: String?
    /// The undelivered updates, which all views of a base table share.
    package var backlogByteCount: Int = 0
    /// The age of the oldest of them, or of the need for a build or check.
    package var lagNanoseconds: UInt64 = 0

    init(_ entry: ViewRegistry.Entry, isPublished: Bool, suspectedSince: Duration?, at now: Duration) {
        let checks: CheckSchedule = entry.checks
        (view, baseName, build) = (entry.projection.view, entry.projection.base.name, entry.build)
        self.isPublished = isPublished
        isChecking = checks.runCount > 0
        checkReason =
            checks.doubt?.reason ?? suspectedSince.map { _ in "replicas have missed writes" }
            ?? (checks.isEmpty ? nil : "the periodic check is due")
        let doubtedSince: Duration? = [checks.doubt?.since, suspectedSince].compactMap(\.self).min()
        // A periodic check may take most of its period.
        checkPendingSeconds = doubtedSince.map { Int((now - $0).components.seconds) } ?? 0
        (checkedAtMicroseconds, fixedRowCount) = (checks.checkedAtMicroseconds, checks.fixedRowCount)
        failure =
            entry.buildFailure ?? (checks.isEmpty ? nil : checks.failure)
            ?? suspectedSince.flatMap { _ in entry.suspectFailure }
        if let since = entry.isComplete ? doubtedSince : entry.knownSince {
            lagNanoseconds = UInt64(max(now - since, .milliseconds(1)) / .nanoseconds(1))
        }
    }

    package var checkState: String { isChecking ? "running" : checkReason == nil ? "idle" : "pending" }
}
