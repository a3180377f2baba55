import DataModel
package import Environment
import Synchronization

/// Shares a node's memory and CPU time among its reads (docs/decisions/admission.md).
package final class ReadScheduler: Sendable {
    /// Coordinators and replicas have separate accounts, because a coordinator holds memory while it waits for replicas.
    package let coordinators: ReadMemory
    package let replicas: ReadMemory
    let host: Host
    /// The number of reads that are waiting only for a CPU.
    let runnableCount: Atomic<Int> = Atomic(0)
    /// Until when clients with full priority count as active.
    private let contendedUntil: Atomic<UInt64> = Atomic(0)
    /// When each shard may run work of low priority again, by its shares.
    private let nextTurns: Mutex<[[Int: UInt64]]>

    private static var activityNanoseconds: UInt64 { 200_000_000 }

    /// What a time slice costs at least, with its timer and task switch.
    private static var minimumSliceNanoseconds: UInt64 { 20_000 }

    package init(byteLimit: Int, host: Host) {
        // The largest result is a quarter of the node's budget, because sending it takes up to two further copies.
        self.coordinators = ReadMemory(limit: byteLimit / 3 * 2, resultLimit: byteLimit / 3 * 4)
        self.replicas = ReadMemory(limit: byteLimit / 3, resultLimit: byteLimit / 3)
        self.host = host
        self.nextTurns = Mutex(Array(repeating: [:], count: host.loops.count))
    }

    /// Whether a further long read would only slow down those that are running.
    package var isSaturated: Bool { runnableCount.load(ordering: .relaxed) >= 4 * host.loops.count }

    /// Whether large reads queue for this node's CPUs, or for its memory as a replica.
    package var isCongested: Bool { isSaturated || replicas.hasShortage(at: host.time.monotonicNanoseconds) }

    /// Reserves a coordinator's memory for a statement that has no permit. Returns nil at the deadline.
    package func reserve(_ byteCount: Int, until deadline: UInt64) async -> ReadPermit? {
        let permit: ReadPermit = ReadPermit(self, wanting: byteCount)
        if await permit.waitForMemory(until: deadline) { return permit }
        permit.release()
        return nil
    }

    /// Takes a slot for a read that no queue has admitted. Returns nil at the deadline, or once the read is no longer needed.
    package func admit(
        to memory: ReadMemory, on loop: any Loop, until deadline: UInt64, while isNeeded: () -> Bool = { true }
    ) async -> ReadPermit? {
        var backoff = Backoff(from: .milliseconds(1), to: .milliseconds(64))
        while !memory.hasSmallSlot(forBusyClient: true) {
            await loop.pause(nanoseconds: backoff.next().clampedNanoseconds)
            guard isNeeded(), host.time.monotonicNanoseconds < deadline else { return nil }
        }
        return ReadPermit(self, memory, shares: ServiceLevel.fullShares)
    }

    /// Records a request with full priority. Hot: it rarely writes to shared memory.
    package func noteRequest(at now: UInt64) {
        guard contendedUntil.load(ordering: .relaxed) < now &+ ReadScheduler.activityNanoseconds / 2 else { return }
        contendedUntil.store(now &+ ReadScheduler.activityNanoseconds, ordering: .relaxed)
    }

    /// Whether work of low priority is limited to its shares.
    package func isContended(at now: UInt64) -> Bool { now < contendedUntil.load(ordering: .relaxed) }

    /// Whether a shard may start work of low priority.
    package func hasTurn(shares: Int, on shard: Int, at now: UInt64) -> Bool {
        !isContended(at: now) || nextTurns.withLock { $0[shard][shares, default: 0] <= now }
    }

    /// Counts a time slice of low priority that has just ended, and returns how many nanoseconds the next one must wait.
    package func charge(_ nanoseconds: UInt64, shares: Int, on shard: Int, at now: UInt64) -> UInt64 {
        guard isContended(at: now) else { return 0 }
        // A longer slice was most likely interrupted by another process.
        let cost: UInt64 = min(max(nanoseconds, ReadScheduler.minimumSliceNanoseconds), 2_000_000)
        return nextTurns.withLock { turns in
            let next: UInt64 =
                max(turns[shard][shares, default: 0] + cost, now) + cost * UInt64(ServiceLevel.fullShares)
                / UInt64(max(1, shares))
            turns[shard][shares] = next
            return next - now
        }
    }
}
