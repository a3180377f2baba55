import Environment

/// Lets other requests on the loop run while a text search goes on, and decides when the search gives up.
struct SearchTurn {
    /// Postings in a turn: a fraction of a millisecond.
    static var stepLimit: Int { internalLimit(32_768, small: 16) }
    /// In a search of one partition, reading its rows costs less than more terms than this.
    private static let partitionExpansionLimit: Int = 2_000

    private let time: any TimeSource
    private let deadlineNanoseconds: UInt64
    private var stepCount: Int = 0
    /// How many more terms the prefixes may stand for.
    private var expansionsLeft: Int
    /// If so, what the search has found is incomplete.
    private(set) var hasGivenUp: Bool

    init(_ command: IndexCommand, _ time: any TimeSource) {
        (self.time, self.deadlineNanoseconds) = (time, command.deadlineNanoseconds)
        self.hasGivenUp = time.monotonicNanoseconds >= deadlineNanoseconds
        self.expansionsLeft = command.entryLimit
        if case .one = command.partitions { expansionsLeft = min(expansionsLeft, SearchTurn.partitionExpansionLimit) }
    }

    mutating func count(_ steps: Int) async {
        stepCount += steps
        guard stepCount >= SearchTurn.stepLimit else { return }
        stepCount = 0
        await Task.yield()
        if time.monotonicNanoseconds >= deadlineNanoseconds { hasGivenUp = true }
    }

    /// Counts a term that has a prefix of the query, and the steps of its list.
    mutating func countExpansion(_ steps: Int) async {
        expansionsLeft -= 1
        if expansionsLeft < 0 { hasGivenUp = true }
        await count(steps)
    }
}
