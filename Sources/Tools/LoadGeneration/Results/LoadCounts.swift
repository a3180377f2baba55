package import Histogram

/// The counters of one worker. Owned by its event loop and handed over as a whole.
package struct LoadCounts: Sendable {
    /// The highest trackable latency. Longer latencies are clamped to it.
    static let longestNanoseconds: UInt64 = 3_600_000_000_000
    /// The maximum number of distinct error messages that are kept; further errors are only counted.
    static let errorMessageLimit = 16

    /// Latencies of successful requests in nanoseconds, by operation index.
    package private(set) var latencies: [Histogram<UInt64>]
    package private(set) var completedCount = 0
    /// The rows written or read, and the partitions that contain them.
    package private(set) var rowCount = 0
    package private(set) var partitionCount = 0
    package private(set) var errorCount = 0
    /// Reads that found no row.
    package var missingCount = 0
    /// Conditional statements whose condition did not hold.
    package var notAppliedCount = 0
    /// Acknowledged parts of split batches, without the last ones, which complete their requests.
    package var batchPartCount: Int = 0
    package private(set) var errorMessages: [String: Int] = [:]
    package var findings = VerificationCounts()
    package private(set) var errorsByKind: [FailureKind: Int] = [:]
    /// Requests sent, by target index. Targets past the end got none.
    package private(set) var sentCounts: [Int] = []

    package init(operationCount: Int) {
        latencies = (0..<max(1, operationCount)).map { _ in
            Histogram<UInt64>(highestTrackableValue: LoadCounts.longestNanoseconds)
        }
    }

    package var hasProgress: Bool { completedCount > 0 || batchPartCount > 0 }

    package var allLatencies: Histogram<UInt64> {
        var all: Histogram<UInt64> = latencies[0]
        for other in latencies.dropFirst() { all.add(other) }
        return all
    }

    /// Hot: once for every successful request.
    mutating func record(_ nanoseconds: UInt64, operation: Int, rows: Int = 1, partitions: Int = 1) {
        latencies[operation].record(min(nanoseconds, LoadCounts.longestNanoseconds))
        completedCount &+= 1
        rowCount &+= rows
        partitionCount &+= partitions
    }

    /// Hot: once for every request.
    mutating func noteSent(to target: Int, count: Int = 1) {
        while sentCounts.count <= target { sentCounts.append(0) }
        sentCounts[target] &+= count
    }

    package mutating func noteError(_ kind: FailureKind, _ message: String, count: Int = 1) {
        errorsByKind[kind, default: 0] += count
        errorCount += count
        if errorMessages[message] == nil, errorMessages.count >= LoadCounts.errorMessageLimit { return }
        errorMessages[message, default: 0] += count
    }

    package mutating func add(_ other: LoadCounts) {
        while latencies.count < other.latencies.count {
            latencies.append(Histogram(highestTrackableValue: LoadCounts.longestNanoseconds))
        }
        for (index, part) in other.latencies.enumerated() { latencies[index].add(part) }
        completedCount += other.completedCount
        rowCount += other.rowCount
        partitionCount += other.partitionCount
        errorCount += other.errorCount
        missingCount += other.missingCount
        notAppliedCount += other.notAppliedCount
        batchPartCount += other.batchPartCount
        findings.add(other.findings)
        errorsByKind.merge(other.errorsByKind, uniquingKeysWith: +)
        for (target, count) in other.sentCounts.enumerated() { noteSent(to: target, count: count) }
        for (message, count) in other.errorMessages
        where errorMessages[message] != nil || errorMessages.count < LoadCounts.errorMessageLimit {
            errorMessages[message, default: 0] += count
        }
    }
}
