/// The kinds of requests whose response times are kept apart, so that fast reads do not hide a disk that hangs.
package enum RequestClass: UInt8, Sendable {
    /// A request whose duration depends on the query or on third nodes.
    case untimed
    case read
    /// A request that is answered once it is durable.
    case write
}

extension Verb {
    /// Whether the verb serves a client, and its target is chosen by health although it may not be timed.
    var isRoutedByHealth: Bool { self == .readRange || self == .findPlaces || self == .changeRead }

    /// Only requests on the data lane are timed. Scans and searches use the bulk lane. Paxos commits may wait
    /// for the replicas of views.
    var requestClass: RequestClass {
        switch self {
        case .probe, .readRow, .readRange: .read
        case .mutation, .checkedMutation, .forwardedMutation, .checkedForwardedMutation, .counterMutation,
            .batchStore, .paxosPropose, .readRepair:
            .write
        default: .untimed
        }
    }
}

/// What one loop has observed of one peer since its last report to `PeerHealth`.
///
/// Hot: once per response.
package struct ResponseTimes: Sendable {
    package struct Mean: Sendable {
        private var count: UInt64 = 0
        private var total: UInt64 = 0
        fileprivate var unansweredCount: UInt64 = 0

        /// Whether none of its requests has been answered.
        var isLowerBound: Bool { unansweredCount == count }

        var nanoseconds: UInt64? { count == 0 ? nil : total / count }

        fileprivate mutating func add(_ nanoseconds: UInt64) {
            count &+= 1
            total &+= min(nanoseconds, HealthEstimate.ceilingNanoseconds)
        }
    }

    private(set) var reads = Mean()
    private(set) var writes = Mean()
    private(set) var disk = Mean()
    private(set) var commitLog = Mean()
    private(set) var hasAnswer = false
    /// Whether a request has been without an answer for `HealthEstimate.ceilingNanoseconds`.
    private(set) var hasMissingAnswer = false
    private(set) var isUnreachable = false
    var isOfNewConnection: Bool = false

    package init() {}

    var isEmpty: Bool { !hasAnswer && reads.nanoseconds == nil && writes.nanoseconds == nil && disk.nanoseconds == nil }

    @inline(__always)
    package mutating func addAnswer(_ kind: RequestClass, after nanoseconds: UInt64) {
        hasAnswer = true
        add(kind, nanoseconds)
    }

    /// Counts a request that is still unanswered, or has timed out, with the time that it has waited.
    package mutating func addWait(_ kind: RequestClass, for nanoseconds: UInt64) {
        guard kind != .untimed else { return }
        if nanoseconds >= HealthEstimate.ceilingNanoseconds { hasMissingAnswer = true }
        if kind == .read { reads.unansweredCount += 1 } else { writes.unansweredCount += 1 }
        add(kind, nanoseconds)
    }

    /// Records how long the node says that its disk takes for a read.
    package mutating func addDiskWait(_ nanoseconds: UInt64) { disk.add(nanoseconds) }

    /// Records how long the node says that its commit log takes for a write.
    package mutating func addCommitLogWait(_ nanoseconds: UInt64) { commitLog.add(nanoseconds) }

    package mutating func addFailedConnection() {
        isUnreachable = true
        addWait(.read, for: HealthEstimate.ceilingNanoseconds)
    }

    @inline(__always)
    private mutating func add(_ kind: RequestClass, _ nanoseconds: UInt64) {
        switch kind {
        case .untimed: break
        case .read: reads.add(nanoseconds)
        case .write: writes.add(nanoseconds)
        }
    }
}
