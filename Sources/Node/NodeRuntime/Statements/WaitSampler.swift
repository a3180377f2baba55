import Cluster
import Coordination
import Environment
import Storage

/// Samples what one shard is waiting for, so that requests need no clock reads of their own to explain their latency.
///
/// Its timer runs only while something is pending, so that an idle shard sleeps. `Sendable` is unchecked because it is
/// confined to the shard's loop.
final class WaitSampler: @unchecked Sendable {
    private static let intervalNanoseconds: UInt64 = 25_000_000
    /// A sample visits every outstanding message, so each one lengthens the interval to keep the share of CPU time small.
    private static let nanosecondsPerMessage: UInt64 = 10_000

    private let view: ClusterView
    private let replica: ReplicaShard
    private let addresses: MemberAddresses
    private let requests: SlowRequests
    private var isRunning: Bool = false
    /// When the loop last resumed after a stall. Responses may have been ready during it, so no wait starts earlier.
    private var resumedNanoseconds: UInt64 = 0
    /// The durable position of the commit log while it has waiters, and when it was first seen.
    private var sync: (position: LogPosition, sinceNanoseconds: UInt64)?
    /// The number of disk reads that had begun by some time, until as many have ended.
    private var reads: (begunCount: Int, sinceNanoseconds: UInt64)?

    init(_ shard: ShardCoordination, _ addresses: MemberAddresses, _ requests: SlowRequests) {
        (self.view, self.replica, self.addresses, self.requests) = (shard.view, shard.replica, addresses, requests)
        schedule()
    }

    private func schedule() {
        if isRunning { return }
        isRunning = true
        let start: UInt64 = replica.host.time.monotonicNanoseconds
        let delay: UInt64 =
            Self.intervalNanoseconds + UInt64(view.messages.outstandingCount) * Self.nanosecondsPerMessage
        _ = replica.store.loop.schedule(after: .nanoseconds(delay)) { [weak self] in
            self?.sample(since: start, delay: delay)
            self?.continueOrSleep()
        }
    }

    private func sample(since start: UInt64, delay: UInt64) {
        let now: UInt64 = replica.host.time.monotonicNanoseconds
        if now &- start > 3 * delay { resumedNanoseconds = now }
        func note(_ cause: WaitHistory.Cause, since: UInt64) {
            let from: UInt64 = max(since, resumedNanoseconds)
            if from < now { requests.noteWait(for: cause, during: from..<now) }
        }
        if replica.store.cache.diskReadCount > 0 { note(.diskReads, since: start) }
        watchDiskReads(at: now)
        let position: LogPosition = replica.store.log.acknowledgeable
        if let sync, sync.position == position, !replica.durability.isEmpty {
            note(.commitLog, since: sync.sinceNanoseconds)
            // Plain writes time the log themselves, but conditional ones and those with views do not.
            let waited: UInt64 = now &- max(sync.sinceNanoseconds, resumedNanoseconds)
            if waited > 0 { view.messages.noteLocalWait(.write, for: waited) }
        } else {
            sync = replica.durability.isEmpty ? nil : (position, now)
        }
        view.messages.oldestWaits(sentBefore: start) { node, operation, sent in
            guard node != view.local else { return }
            note(.node(addresses.address(of: node.description) ?? node.description, operation), since: sent)
        }
    }

    /// Tells the node's health estimate how long the disk takes for as many reads as it had in progress. That is the mean
    /// wait of a read (Little's law), so a few slow ones among many do not count.
    private func watchDiskReads(at now: UInt64) {
        let cache: BlockCache = replica.store.cache
        guard let reads, cache.endedDiskReadCount < reads.begunCount else {
            self.reads = cache.diskReadCount > 0 ? (cache.endedDiskReadCount + cache.diskReadCount, now) : nil
            return
        }
        let waited: UInt64 = now &- max(reads.sinceNanoseconds, resumedNanoseconds)
        if waited > 0 { view.messages.noteLocalWait(.read, for: waited) }
    }

    private func continueOrSleep() {
        isRunning = false
        guard replica.store.cache.diskReadCount == 0, replica.durability.isEmpty, view.messages.outstandingCount == 0
        else { return schedule() }
        let wake: () -> Void = { [weak self] in self?.schedule() }
        replica.store.cache.waitBegan = wake
        replica.durability.waitBegan = wake
        view.messages.onNextWait(wake)
    }
}
