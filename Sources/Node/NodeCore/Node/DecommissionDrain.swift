import Cluster
import Coordination
import Environment
import Logging
import Views

/// Delivers the hints and batch log entries of a decommissioning node before it leaves, and waits for its view checks.
actor DecommissionDrain {
    private let local: NodeID
    private let metadata: MetadataLog
    private let hints: HintStore
    private let delivery: HintDelivery
    private let batches: BatchLog
    private let views: NodeViews
    private let liveness: Liveness
    private let host: Host
    private let log: Logger
    private var isLeaving = false
    private var isRefusing: Bool = false
    /// The smallest hint backlog seen so far in bytes, and the deadline for further progress.
    private var wait: (lowestByteCount: Int, endNanoseconds: UInt64) = (.max, 0)
    private var checksEndNanoseconds: UInt64?
    private var deliveredCount = 0
    private var lowestBatchCount: Int = .max
    /// When the smallest backlog was reached, in Unix microseconds. Deliveries from files that existed then count as
    /// progress.
    private var sinceMicroseconds: Int64 = 0

    /// How long to wait without progress.
    private static let stallTimeoutNanoseconds: UInt64 = 30_000_000_000
    /// The same for the final hints, once new ones are rejected.
    private static let finalTimeoutNanoseconds: UInt64 = 5_000_000_000

    init(
        local: NodeID, metadata: MetadataLog, hints: HintStore, delivery: HintDelivery, batches: BatchLog,
        views: NodeViews, liveness: Liveness, host: Host, log: Logger
    ) {
        self.local = local
        self.metadata = metadata
        self.hints = hints
        self.delivery = delivery
        self.batches = batches
        self.views = views
        self.liveness = liveness
        self.host = host
        self.log = log
    }

    /// Continues the drain, and returns what is still pending; nil if nothing is, or delivery has stalled.
    func drainBeforeLeaving() async -> String? {
        await batches.replay()
        if !isLeaving { (wait, lowestBatchCount, isRefusing, checksEndNanoseconds) = ((.max, 0), .max, false, nil) }
        isLeaving = true
        await delivery.leave(to: successor)
        if let waitReason = await remaining() { return waitReason }
        guard isLeaving, !isRefusing, metadata.current?.change(of: local)?.isAborting == false else { return nil }
        // A later hint would never be delivered. Rejecting from the start would deadlock two leaving nodes.
        isRefusing = true
        hints.setRefusing(true)
        sinceMicroseconds = host.time.wallMicroseconds
        wait.endNanoseconds = host.time.monotonicNanoseconds &+ DecommissionDrain.finalTimeoutNanoseconds
        return await remaining()
    }

    private func remaining() async -> String? {
        await hints.flush()
        let backlog: [HintStore.Backlog] = await hints.backlog()
        let byteCount: Int = backlog.reduce(0) { $0 + $1.byteCount }
        let batchCount: Int? = batches.hasUnreadShards ? nil : batches.batchCount
        let now: UInt64 = host.time.monotonicNanoseconds
        if backlog.isEmpty, batchCount == 0 { return await remainingChecks(now) }
        if let batchCount, batchCount < lowestBatchCount {
            (lowestBatchCount, wait.endNanoseconds) = (batchCount, now &+ DecommissionDrain.stallTimeoutNanoseconds)
        }
        // The size drops only when a whole file is done, which can take much longer. Clients keep adding new hints.
        let hasOldFiles: Bool = backlog.contains { $0.oldestMicroseconds ?? .max <= sinceMicroseconds }
        let delivered: Int = await delivery.currentCounters().delivered
        if byteCount < wait.lowestByteCount { sinceMicroseconds = host.time.wallMicroseconds }
        if byteCount < wait.lowestByteCount || hasOldFiles && delivered > deliveredCount {
            (wait, deliveredCount) = (
                (min(byteCount, wait.lowestByteCount), now &+ DecommissionDrain.stallTimeoutNanoseconds), delivered
            )
        }
        let amount: String =
            byteCount == 0 && !backlog.isEmpty ? "hint files that cannot be opened" : "\(byteCount) bytes of hints"
        let backlogSummary: String =
            "\(amount) and \(batchCount?.description ?? "unreadable") batches remain to be delivered"
        if now < wait.endNanoseconds { return backlogSummary }
        if isRefusing {
            log.warning(
                "Leaving with undelivered writes: run nodetool repair on the other nodes",
                metadata: ["reason": "\(backlogSummary)"])
        }
        return nil
    }

    private func remainingChecks(_ now: UInt64) async -> String? {
        let viewCount: Int = await views.unattendedViewCount()
        if viewCount == 0 { return nil }
        let end: UInt64 = checksEndNanoseconds ?? now &+ DecommissionDrain.stallTimeoutNanoseconds
        checksEndNanoseconds = end
        if now < end { return "rows of \(viewCount) views remain to be checked" }
        if isRefusing { log.warning("Leaving with unchecked view rows: run nodetool checkviews on the other nodes") }
        return nil
    }

    /// Cancels the drain. Hints are kept for their original targets again.
    func cancelLeave() async {
        guard isLeaving else { return }
        isLeaving = false
        hints.setRefusing(metadata.current?.member(local)?.state == .left)
        await delivery.leave(to: nil)
    }

    /// The live node that takes over the hints for down nodes, preferably in this datacenter.
    private var successor: NodeID? {
        let members: [Member] = metadata.current?.members ?? []
        let datacenter: String = members.first { $0.id == local }?.datacenter ?? ""
        let candidates: [Member] = members.filter { $0.id != local && $0.state.isStaying && liveness.isAlive($0.id) }
        return (candidates.first { $0.datacenter == datacenter } ?? candidates.first)?.id
    }
}
