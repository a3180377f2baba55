import Coordination
import DataModel

/// Remembers the start times of requests that failed after yielding to older ones, so that their retries keep that
/// priority.
///
/// Under overload, a request that is the youngest at each attempt reaches the front of the queue only at its deadline.
/// A node cannot tell a retry from a new request, so the next request on the same partitions inherits the age. A
/// transaction's ID counts as a partition.
struct RetrySeniority {
    private struct Entry {
        let since: Int64
        /// When the entry expires, on the monotonic clock.
        let expiryNanoseconds: UInt64
    }

    /// The entries for each sorted list of tokens. Each array has the youngest first, and is never empty.
    private var entries: [[Token]: [Entry]] = [:]
    private var count: Int = 0
    private var nextSweepNanoseconds: UInt64 = 0

    /// At this limit, the half that was added first is dropped, as it is the least likely to be retried.
    private static let limit: Int = 16_384
    /// Long enough for a driver to try many other nodes before it returns to this one.
    private static let lifetimeNanoseconds: UInt64 = 60_000_000_000
    private static let sweepIntervalNanoseconds: UInt64 = 1_000_000_000

    var isEmpty: Bool { entries.isEmpty }

    mutating func keep(_ since: Int64, for tokens: [Token], now: UInt64) {
        sweep(now: now)
        if count >= RetrySeniority.limit {
            drop(expiringBy: entries.values.joined().map(\.expiryNanoseconds).sorted()[count / 2])
        }
        let insertionIndex: Int = entries[tokens]?.prefix { $0.since > since }.count ?? 0
        let entry: Entry = Entry(since: since, expiryNanoseconds: now &+ RetrySeniority.lifetimeNanoseconds)
        entries[tokens, default: []].insert(entry, at: insertionIndex)
        count += 1
    }

    /// Removes and returns the oldest age. Each is used once, since requests of equal age would overtake each other.
    mutating func removeOldest(for tokens: [Token], now: UInt64) -> Int64? {
        sweep(now: now)
        guard let entry = entries[tokens]?.popLast() else { return nil }
        if entries[tokens]?.isEmpty == true { entries[tokens] = nil }
        count -= 1
        return entry.since
    }

    private mutating func sweep(now: UInt64) {
        guard count > 0, now >= nextSweepNanoseconds else { return }
        nextSweepNanoseconds = now &+ RetrySeniority.sweepIntervalNanoseconds
        drop(expiringBy: now)
    }

    private mutating func drop(expiringBy nanoseconds: UInt64) {
        entries = entries.compactMapValues { (all: [Entry]) in
            let left: [Entry] = all.filter { nanoseconds < $0.expiryNanoseconds }
            return left.isEmpty ? nil : left
        }
        count = entries.values.reduce(0) { $0 + $1.count }
    }
}
