import DataModel
import Environment
import Synchronization

/// The memory and the priority of one running read. Several shards may use it at once.
package final class ReadPermit: Sendable {
    private struct Account {
        var used: Int = 0
        var peak: Int = 0
        /// Zero for a small read.
        var reserved: Int
        /// A small read that waits with more than it may hold takes further slots.
        var slotCount: Int = 1
        var hasOverdraft: Bool = false
        var isReleased: Bool = false
        /// The parts of a small read that wait for a reservation. They share one place in the queue: if one had to wait
        /// for its own turn, it would wait for memory that its own read holds.
        var waiters: [@Sendable () -> Void] = []

        mutating func resumeWaiters() {
            for resume in exchange(&waiters, with: []) { resume() }
        }
    }

    package let shares: Int
    private let scheduler: ReadScheduler
    private let memory: ReadMemory
    private let forecast: ReadForecast?
    /// What the read reserves at least when it turns out to be large.
    private let promotionByteCount: Int
    private let account: Mutex<Account>
    private let yieldCount: Atomic<Int> = Atomic(0)

    /// What a large read reserves at least. That bounds the number of reads, and so what they hold before they report it.
    private static var minimumByteCount: Int { 256 << 10 }

    /// After this many time slices, a read counts as long.
    private static var longSliceCount: Int { 4 }

    /// What a disk read counts as, in CPU time.
    private static var diskReadNanoseconds: UInt64 { 100_000 }

    /// Without a forecast, the read starts as a small one. So does a read of low priority, which would keep a reservation long.
    package init(_ scheduler: ReadScheduler, _ memory: ReadMemory, forecast: ReadForecast? = nil, shares: Int) {
        var reserved: Int = 0
        if let forecast, forecast.isLarge, shares >= ServiceLevel.fullShares {
            reserved = max(
                ReadPermit.minimumByteCount, min(forecast.byteCount ?? memory.defaultByteCount, memory.limit / 4))
            memory.reserved.add(reserved, ordering: .relaxed)
        } else {
            memory.smallReadCount.add(1, ordering: .relaxed)
        }
        forecast?.running.add(1, ordering: .relaxed)
        (self.scheduler, self.memory, self.forecast, self.shares) = (scheduler, memory, forecast, shares)
        self.promotionByteCount =
            shares < ServiceLevel.fullShares ? ReadPermit.minimumByteCount : memory.defaultByteCount
        self.account = Mutex(Account(reserved: reserved))
    }

    /// For a running statement that needs a known amount of memory. It holds nothing until `waitForMemory` returns.
    init(_ scheduler: ReadScheduler, wanting byteCount: Int) {
        (self.scheduler, self.memory, self.forecast, self.shares) = (
            scheduler, scheduler.coordinators, nil, ServiceLevel.fullShares
        )
        self.promotionByteCount = max(ReadPermit.minimumByteCount, min(byteCount, memory.limit / 4))
        self.account = Mutex(Account(reserved: 0, slotCount: 0))
    }

    package var hasLowPriority: Bool { shares < ServiceLevel.fullShares }

    /// Whether the statement is new, or has recently needed that much.
    package var mayReadMegabytes: Bool { forecast?.mayReachMegabytes ?? false }

    package var isReleased: Bool { account.withLock { $0.isReleased } }

    package var reservedByteCount: Int { account.withLock { $0.reserved } }

    /// Returns the memory. Later calls have no effect.
    package func release() {
        account.withLock { account in
            if account.isReleased { return }
            if account.reserved == 0 {
                memory.smallReadCount.subtract(account.slotCount, ordering: .relaxed)
            } else {
                reserve(0, &account)
            }
            if account.hasOverdraft { memory.endOverdraft() }
            account.isReleased = true
            if !account.waiters.isEmpty { account.resumeWaiters() }
            forecast?.record(
                byteCount: account.peak, isLong: yieldCount.load(ordering: .relaxed) >= ReadPermit.longSliceCount)
        }
        memory.runPromotions()
    }

    /// Counts memory that the read has taken, or has freed if `byteCount` is negative.
    ///
    /// - Returns: whether it has outgrown its reservation, and must call `waitForMemory` before it continues.
    @discardableResult
    package func use(_ byteCount: Int) -> Bool {
        account.withLock { account in
            account.used += byteCount
            account.peak = max(account.peak, account.used)
            guard account.used > max(account.reserved, ReadMemory.smallReadByteCount), !account.isReleased else {
                return false
            }
            if account.reserved == 0 {
                if promote(&account) { return false }
                let slotCount: Int = account.used / ReadMemory.smallReadByteCount
                memory.smallReadCount.add(slotCount - exchange(&account.slotCount, with: slotCount), ordering: .relaxed)
                return true
            }
            reserve(account.used, &account)
            forecast?.raise(to: account.used)
            return true
        }
    }

    /// Counts memory for a read that cannot wait. If it returns false, the read must drop its data and call `waitForOverdraft`.
    package func claim(_ byteCount: Int) -> Bool {
        let isGranted: Bool = account.withLock { account in
            account.used + byteCount <= account.reserved || promote(&account) && mayGrow(&account)
        }
        if isGranted { use(byteCount) }
        return isGranted
    }

    /// Waits until no `claim` can fail. Returns false at the deadline.
    package func waitForOverdraft(until deadline: UInt64) async -> Bool {
        account.withLock { account in
            if account.reserved > 0 { reserve(max(account.used, ReadPermit.minimumByteCount), &account) }
        }
        memory.runPromotions()
        return await poll(until: deadline) { takeOverdraft(&$0) && promote(&$0, hasTurn: true) }
    }

    /// Counts memory that the read is about to take, after waiting for it. Returns false at the deadline.
    package func expect(_ byteCount: Int, until deadline: UInt64) async -> Bool {
        guard byteCount > ReadMemory.smallReadByteCount else { return true }
        guard await waitForMemory(until: deadline) else { return false }
        use(min(byteCount, memory.limit / 4))
        return true
    }

    /// Returns whether the read may keep data that has arrived. If not, it must drop the data, call `waitForMemory`, and ask again.
    package func mayKeep(byteCount: Int) -> Bool {
        byteCount <= ReadMemory.smallReadByteCount
            || account.withLock { promote(&$0) }
    }

    /// Counts the keys that a statement lists. If it returns false, the same rule applies as for `mayKeep`.
    package func keep(keyCount: Int) -> Bool {
        guard case let byteCount = 512 * keyCount, byteCount > ReadMemory.smallReadByteCount else { return true }
        if keyCount > 1_000 { noteLong() }
        guard mayKeep(byteCount: byteCount) else { return false }
        use(byteCount)
        return true
    }

    private func reserve(_ byteCount: Int, _ account: inout Account) {
        memory.reserved.add(byteCount - account.reserved, ordering: .relaxed)
        account.reserved = byteCount
    }

    /// Turns a small read into a large one, if there is memory and no other read waits for it.
    private func promote(_ account: inout Account, hasTurn: Bool = false) -> Bool {
        if account.reserved > 0 || account.isReleased { return true }
        let byteCount: Int = max(account.used, promotionByteCount)
        forecast?.raise(to: byteCount)
        guard hasTurn || memory.mayPromote else { return false }
        memory.smallReadCount.subtract(account.slotCount, ordering: .relaxed)
        reserve(byteCount, &account)
        account.resumeWaiters()
        return true
    }

    private func mayGrow(_ account: inout Account) -> Bool { !memory.isExhausted || takeOverdraft(&account) }

    private func takeOverdraft(_ account: inout Account) -> Bool {
        if account.isReleased || account.hasOverdraft { return true }
        account.hasOverdraft = memory.beginOverdraft()
        return account.hasOverdraft
    }

    /// Waits until the read may take more memory. Returns false at the deadline.
    package func waitForMemory(until deadline: UInt64) async -> Bool {
        if reservedByteCount == 0 { return await waitForPromotion(until: deadline) }
        // Few reads have a reservation, so they can poll.
        return await poll(until: deadline, for: mayGrow)
    }

    private func poll(until deadline: UInt64, for condition: (inout Account) -> Bool) async -> Bool {
        var delay: UInt64 = 1_000_000
        while !account.withLock({ condition(&$0) }) {
            let now: UInt64 = scheduler.host.time.monotonicNanoseconds
            guard now < deadline else { return false }
            memory.noteShortage(at: now)
            await currentLoop.pause(nanoseconds: delay)
            delay = min(delay / 2 * 3, 16_000_000)
        }
        return true
    }

    private func waitForPromotion(until deadline: UInt64) async -> Bool {
        if account.withLock({ promote(&$0) }) { return true }
        guard case let now = scheduler.host.time.monotonicNanoseconds, now < deadline else { return false }
        memory.noteShortage(at: now)
        let (loop, outcome): (any Loop, Awaited<Bool>) = (currentLoop, Awaited())
        let timer: any LoopTimer = loop.schedule(after: .nanoseconds(deadline - now)) { outcome.finish(false) }
        defer { timer.cancel() }
        let waiterCount: Int = account.withLock { account in
            if promote(&account) { return 0 }
            account.waiters.append { loop.execute { outcome.finish(true) } }
            return account.waiters.count
        }
        if waiterCount == 0 { return true }
        if waiterCount == 1 { memory.queuePromotion { [self] in _ = account.withLock { promote(&$0, hasTurn: true) } } }
        return await outcome.wait()
    }

    /// Returns the start of a time slice, for `pace`.
    package func beginSlice() -> UInt64 { hasLowPriority ? scheduler.host.time.monotonicNanoseconds : 0 }

    /// Ends a time slice. A read of low priority waits for its next turn.
    package func pace(since start: UInt64, needsDisk: Bool) async {
        guard hasLowPriority else { return }
        let now: UInt64 = scheduler.host.time.monotonicNanoseconds
        // Others must not wait for memory that a sleeping read holds.
        if memory.hasShortage(at: now), reservedByteCount > memory.defaultByteCount { return }
        let cost: UInt64 = now - start + (needsDisk ? ReadPermit.diskReadNanoseconds : 0)
        let delay: UInt64 = scheduler.charge(cost, shares: shares, on: currentLoop.index, at: now)
        if delay > 0 { await currentLoop.pause(nanoseconds: delay) }
    }

    /// Makes the read count as long before it has run.
    package func noteLong() {
        yieldCount.add(ReadPermit.longSliceCount, ordering: .relaxed)
        forecast?.needsManySlices.store(true, ordering: .relaxed)
    }

    /// Lets the shard's other work run.
    package func yield() async {
        if yieldCount.add(1, ordering: .relaxed).newValue == ReadPermit.longSliceCount {
            forecast?.needsManySlices.store(true, ordering: .relaxed)
        }
        scheduler.runnableCount.add(1, ordering: .relaxed)
        await Task.yield()
        scheduler.runnableCount.subtract(1, ordering: .relaxed)
    }

    private var currentLoop: any Loop { scheduler.host.loops.first(where: \.isCurrent) ?? scheduler.host.loops[0] }
}

extension ReadCursor {
    /// Like `load`, for a read that yields through its permit.
    package func load(_ permit: ReadPermit?) async throws(StorageError) {
        if let permit, !needsDisk, !waitsForTombstoneScan { await permit.yield() } else { try await load() }
    }
}
