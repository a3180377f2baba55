public import Storage

/// The outcome of waiting for a write to become durable.
public enum DurabilityOutcome: Sendable {
    /// The write may be acknowledged.
    case durable
    case failed(StorageError)
    /// The commit log did not persist the write in time. It may still do so.
    case timedOut
}

/// Waits until a write is as durable as the commit log's sync mode requires.
public protocol DurabilityWaiter: AnyObject {
    /// Called with the outcome of the write that was registered with `tag`.
    func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome)
}

/// The writers and readers of one shard that wait for a commit log position to become durable, sorted by position.
///
/// Hot: one entry for each write in the synced modes of the commit log. Time is counted in ticks, so that no write
/// reads the clock. It is a class because a waiter may join the queue again while it is being notified.
public final class DurabilityQueue {
    private struct Entry {
        let position: LogPosition
        let waiter: any DurabilityWaiter
        let tag: UInt64
        let lastTick: UInt64
    }

    private var entries: [Entry] = []
    private var first = 0
    package private(set) var tick: UInt64 = 0
    /// Called once, when the next waiter is added.
    package var waitBegan: (() -> Void)?

    /// A timeout in ticks that never expires.
    ///
    /// Computed, because the optimizer of Swift 6.3.1 crashes on a stored one that another module uses.
    public static var forever: UInt64 { .max / 2 }

    package init() {}

    /// - Parameter ticks: the timeout, which may expire one tick late.
    public func add(
        _ position: LogPosition, _ waiter: any DurabilityWaiter, tag: UInt64, ticks: UInt64 = DurabilityQueue.forever
    ) {
        if waitBegan != nil { waitBegan.take()?() }
        let entry = Entry(position: position, waiter: waiter, tag: tag, lastTick: tick &+ ticks)
        if first < entries.count, entries[entries.count - 1].position > position { return insert(entry) }
        entries.append(entry)
    }

    /// Inserts an entry before the end of the queue. Readers may wait for an earlier position than the last writer.
    private func insert(_ entry: Entry) {
        var low: Int = first
        var high: Int = entries.count
        while low < high {
            let middle: Int = (low + high) / 2
            if entries[middle].position <= entry.position { low = middle + 1 } else { high = middle }
        }
        entries.insert(entry, at: low)
    }

    package var isEmpty: Bool { first == entries.count }

    /// Notifies all waiters up to `position`.
    package func advance(to position: LogPosition) {
        while first < entries.count, entries[first].position <= position {
            // Consecutive entries usually belong to the same connection.
            let waiter: any DurabilityWaiter = entries[first].waiter
            repeat {
                first &+= 1
                waiter.writeEnded(entries[first &- 1].tag, .durable)
            } while first < entries.count && entries[first].position <= position
                && ObjectIdentifier(entries[first].waiter) == ObjectIdentifier(waiter)
        }
        compact()
    }

    /// Notifies all waiters that the commit log has failed.
    package func fail(_ failure: StorageError) {
        let failed = entries[first...]
        entries = []
        first = 0
        for entry in failed { entry.waiter.writeEnded(entry.tag, .failed(failure)) }
    }

    /// Advances time by one tick, and notifies the waiters that have timed out.
    package func passTick() {
        tick &+= 1
        var expired: [Entry] = []
        var kept: [Entry] = []
        for entry in entries[first...] {
            if entry.lastTick < tick { expired.append(entry) } else { kept.append(entry) }
        }
        if expired.isEmpty { return }
        entries = kept
        first = 0
        for entry in expired { entry.waiter.writeEnded(entry.tag, .timedOut) }
    }

    private func compact() {
        if first == entries.count {
            entries.removeAll(keepingCapacity: true)
            first = 0
        } else if first > 1024, first * 2 > entries.count {
            entries.removeFirst(first)
            first = 0
        }
    }
}
