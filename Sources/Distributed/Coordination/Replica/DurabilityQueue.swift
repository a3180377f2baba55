public import Storage

/// What became of a write that somebody waited for.
public enum WriteEnd: Sendable {
    /// It may be acknowledged.
    case durable
    case failed(StorageError)
    /// The log has not got it to the disk in time; it may still do so.
    case timedOut
}

/// Somebody who waits until a write is as durable as the commit log's mode wants it.
public protocol DurabilityWaiter: AnyObject {
    /// The write that was registered with `tag` has ended.
    func writeEnded(_ tag: UInt64, _ end: WriteEnd)
}

/// Who waits until something of one shard that is in the log is as durable as it has to be: those who have written it, and
/// those who have read it. In the order of positions.
///
/// Hot: one entry for each write in the synced modes of the commit log. Time is counted in ticks, so that no write reads
/// the clock. It is a class because a waiter may join the queue again while it is being notified.
public final class DurabilityQueue {
    private struct Entry {
        let position: LogPosition
        let waiter: any DurabilityWaiter
        let tag: UInt64
        let lastTick: UInt64
    }

    private var entries: [Entry] = []
    private var first = 0
    /// How many ticks there have been.
    package private(set) var tick: UInt64 = 0

    /// So many ticks that they never pass.
    ///
    /// Computed, because the optimiser of Swift 6.3.1 crashes on a stored one that another module uses.
    public static var forever: UInt64 { .max / 2 }

    package init() {}

    /// - Parameter ticks: how many ticks there are to wait; one more may pass.
    public func add(
        _ position: LogPosition, _ waiter: any DurabilityWaiter, tag: UInt64, ticks: UInt64 = DurabilityQueue.forever
    ) {
        let entry = Entry(position: position, waiter: waiter, tag: tag, lastTick: tick &+ ticks)
        if first < entries.count, entries[entries.count - 1].position > position { return insert(entry) }
        entries.append(entry)
    }

    /// Puts in somebody who waits for less than others do, as readers may.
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

    /// Tells everyone whose write is covered by `position`.
    package func advance(to position: LogPosition) {
        while first < entries.count, entries[first].position <= position {
            // Those that follow each other are mostly of one connection.
            let waiter: any DurabilityWaiter = entries[first].waiter
            repeat {
                first &+= 1
                waiter.writeEnded(entries[first &- 1].tag, .durable)
            } while first < entries.count && entries[first].position <= position
                && ObjectIdentifier(entries[first].waiter) == ObjectIdentifier(waiter)
        }
        compact()
    }

    /// Tells everyone that the log has failed.
    package func fail(_ failure: StorageError) {
        let failed = entries[first...]
        entries = []
        first = 0
        for entry in failed { entry.waiter.writeEnded(entry.tag, .failed(failure)) }
    }

    /// Lets time pass, and tells those that have waited too long.
    package func passTick() {
        tick &+= 1
        var late: [Entry] = []
        var kept: [Entry] = []
        for entry in entries[first...] {
            if entry.lastTick < tick { late.append(entry) } else { kept.append(entry) }
        }
        if late.isEmpty { return }
        entries = kept
        first = 0
        for entry in late { entry.waiter.writeEnded(entry.tag, .timedOut) }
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
