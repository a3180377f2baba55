/// Limits the reports that a peer has a later epoch: a new epoch passes at once, any other at most once a second.
package struct EpochReportLimiter {
    private var reportedEpoch: UInt64 = 0
    private var reportedEpochNanoseconds: UInt64 = 0

    package init() {}

    /// Returns whether to report an epoch, and records the report if so.
    package mutating func admits(_ epoch: UInt64, at nanoseconds: UInt64) -> Bool {
        guard epoch > reportedEpoch || nanoseconds &- reportedEpochNanoseconds >= 1_000_000_000 else { return false }
        (reportedEpoch, reportedEpochNanoseconds) = (epoch, nanoseconds)
        return true
    }
}
