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
    }

    package let shares: Int
    private let scheduler: ReadScheduler
    private let memory: ReadMemory
    private let forecast: ReadForecast?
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
        self.account = Mutex(Account(reserved: reserved))
    }

    package var hasLowPriority: Bool { shares < ServiceLevel.fullShares }

    /// The largest result that the read may build.
    package var byteLimit: Int { memory.limit }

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
            forecast?.record(
                byteCount: account.peak, isLong: yieldCount.load(ordering: .relaxed) >= ReadPermit.longSliceCount)
        }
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
            || account.withLock { $0.reserved > 0 || $0.isReleased || promote(&$0) }
    }

    private func reserve(_ byteCount: Int, _ account: inout Account) {
        memory.reserved.add(byteCount - account.reserved, ordering: .relaxed)
        account.reserved = byteCount
    }

    /// Turns a small read into a large one, if there is memory.
    private func promote(_ account: inout Account) -> Bool {
        let byteCount: Int = max(account.used, hasLowPriority ? ReadPermit.minimumByteCount : memory.defaultByteCount)
        forecast?.raise(to: byteCount)
        guard memory.mayPromote else { return false }
        memory.smallReadCount.subtract(account.slotCount, ordering: .relaxed)
        reserve(byteCount, &account)
        return true
    }

    private func mayGrow(_ account: inout Account) -> Bool {
        if account.isReleased || account.hasOverdraft { return true }
        if account.reserved == 0 { return promote(&account) }
        guard memory.isExhausted else { return true }
        account.hasOverdraft = memory.beginOverdraft()
        return account.hasOverdraft
    }

    /// Waits until the read may take more memory. Returns false at the deadline.
    package func waitForMemory(until deadline: UInt64) async -> Bool {
        var delay: UInt64 = 1_000_000
        while !account.withLock({ mayGrow(&$0) }) {
            let now: UInt64 = scheduler.host.time.monotonicNanoseconds
            guard now < deadline else { return false }
            memory.noteShortage(at: now)
            await sleep(nanoseconds: delay)
            delay = min(delay / 2 * 3, 16_000_000)
        }
        return true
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
        if delay > 0 { await sleep(nanoseconds: delay) }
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

    private func sleep(nanoseconds: UInt64) async {
        let awaited: Awaited<Void> = Awaited()
        _ = currentLoop.schedule(after: .nanoseconds(nanoseconds)) { awaited.finish(()) }
        await awaited.wait()
    }
}
