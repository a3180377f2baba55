import DataModel

/// The ages of transactions that have timed out in a queue, for their retries.
///
/// Under overload, a transaction that is the youngest at each attempt reaches the front only as its time ends. A node cannot tell
/// a retry from a new request, so the next transaction on the same partitions inherits the age. An ID counts as a partition.
struct RetrySeniority {
    private struct Entry {
        let since: Int64
        /// On the monotonic clock.
        let expiryNanoseconds: UInt64
    }

    private var entries: [[Token]: Entry] = [:]
    /// What `entries` had when it was last full. Dropping the older half at once keeps each call cheap.
    private var earlier: [[Token]: Entry] = [:]

    private static let limit: Int = 4_096
    /// Long enough for a driver to try many other nodes before it returns to this one.
    private static let lifetimeNanoseconds: UInt64 = 60_000_000_000

    /// - Parameter tokens: sorted.
    mutating func keep(_ since: Int64, for tokens: [Token], now: UInt64) {
        let oldest: Int64 = min(since, take(for: tokens, now: now) ?? .max)
        if entries.count >= RetrySeniority.limit { (earlier, entries) = (entries, [:]) }
        entries[tokens] = Entry(since: oldest, expiryNanoseconds: now &+ RetrySeniority.lifetimeNanoseconds)
    }

    /// Each age is given out once, since requests with the same age would overtake each other.
    mutating func take(for tokens: [Token], now: UInt64) -> Int64? {
        guard let entry = entries.removeValue(forKey: tokens) ?? earlier.removeValue(forKey: tokens) else { return nil }
        return now < entry.expiryNanoseconds ? entry.since : nil
    }
}
