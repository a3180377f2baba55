import Primitives

/// The view updates of one shard that are not delivered yet.
struct ViewBacklog {
    /// Each kind has its own limit, because a large deletion can stay for minutes.
    enum Kind: Int, Sendable {
        case write, sweep
    }

    struct Entry: Sendable {
        let kind: Kind
        let base: UUID
        let byteCount: Int
        let startNanoseconds: UInt64
    }

    /// The highest `capacity`.
    static let byteLimit: Int = 16 << 20
    /// The fixed number of bytes charged for each mutation in flight.
    static let mutationOverhead: Int = 2 << 10
    /// The bytes charged for a sweep: a large deletion that is still being applied to the views.
    static let sweepByteCount: Int = byteLimit / 8

    /// Writers to base tables wait while the backlog of their kind has this size.
    private let capacity: Int
    /// The backlog's entries, by sequence number.
    private(set) var entries: [Int64: Entry] = [:]
    /// Indexed by kind.
    private var byteCounts = InlineArray<2, Int>(repeating: 0)
    private(set) var nextSequence: Int64 = 0

    init(capacity: Int) { self.capacity = max(2 * ViewBacklog.sweepByteCount, min(capacity, ViewBacklog.byteLimit)) }

    /// Everything before this sequence number is delivered or hinted.
    var firstUndeliveredSequence: Int64 { entries.keys.min() ?? nextSequence }

    func isFull(for kind: Kind) -> Bool { byteCounts[kind.rawValue] >= capacity }

    /// Counts the updates that a write is about to derive, or subtracts them if `byteCount` is negative.
    mutating func reserve(byteCount: Int) {
        byteCounts[Kind.write.rawValue] += byteCount
        invariant(byteCounts[Kind.write.rawValue] >= 0, "a write returns no more of the view backlog than it reserved")
    }

    mutating func add(_ entry: Entry) -> Int64 {
        entries[nextSequence] = entry
        byteCounts[entry.kind.rawValue] += entry.byteCount
        nextSequence += 1
        return nextSequence - 1
    }

    mutating func remove(_ sequence: Int64) {
        if let entry = entries.removeValue(forKey: sequence) { byteCounts[entry.kind.rawValue] -= entry.byteCount }
    }
}
