import Environment
import Tables

/// Yields periodically during an index search, and aborts the search at its deadline or expansion limit.
struct SearchBudget {
    /// The number of postings between yields, which take a fraction of a millisecond.
    static var stepLimit: Int { internalLimit(32_768, small: 16) }
    /// In a single-partition search, reading the rows is cheaper than expanding prefixes to more terms than this.
    private static let partitionExpansionLimit: Int = 2_000

    private let time: any TimeSource
    private let pacer: SearchPacer
    private let deadlineNanoseconds: UInt64
    private var stepCount: Int = 0
    /// The number of additional terms that prefixes may expand to.
    private var expansionsLeft: Int
    /// Whether the search was aborted, in which case its results are incomplete.
    private(set) var isAborted: Bool

    init(_ command: IndexCommand, _ time: any TimeSource, _ pacer: SearchPacer) {
        self.pacer = pacer
        (self.time, self.deadlineNanoseconds) = (time, command.deadlineNanoseconds)
        self.isAborted = time.monotonicNanoseconds >= deadlineNanoseconds
        self.expansionsLeft = command.entryLimit
        if case .one = command.partitions {
            expansionsLeft = min(expansionsLeft, SearchBudget.partitionExpansionLimit)
        }
    }

    mutating func count(_ steps: Int) async {
        stepCount += steps
        guard stepCount >= SearchBudget.stepLimit else { return }
        stepCount = 0
        await pacer.yield()
        if time.monotonicNanoseconds >= deadlineNanoseconds { isAborted = true }
    }

    /// Counts one term of a prefix expansion, and the steps spent on its posting list.
    mutating func countExpansion(_ steps: Int) async {
        expansionsLeft -= 1
        if expansionsLeft < 0 { isAborted = true }
        await count(steps)
    }
}
