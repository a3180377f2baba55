import Simulation
import Testing

@Suite struct ListAppendCheckerTests {
    private typealias Transaction = ListAppendChecker.Transaction

    /// By default, transactions overlap.
    private func made(_ number: Int, appends: [Int] = [], reads: [Int: [Int]] = [:], from start: Int = 0) -> Transaction
    {
        var transaction = Transaction(number, started: Moment(sequence: start + number), appends: appends)
        (transaction.reads, transaction.outcome) = (reads, .committed(at: Moment(sequence: start + number + 50)))
        return transaction
    }

    private func broken(_ history: Transaction..., finally lists: [Int: [Int]]) -> Rule? {
        ListAppendChecker(history + [made(9, reads: lists, from: 900)]).violation(isComplete: true)?.rule
    }

    @Test func writeSkewIsACycle() {
        let first = made(1, appends: [0], reads: [1: []])
        #expect(broken(first, made(2, appends: [1], reads: [0: [1]]), finally: [0: [1], 1: [2]]) == nil)
        #expect(
            broken(first, made(2, appends: [1], reads: [0: []]), finally: [0: [1], 1: [2]])
                == .transactionsAreSerializable)
    }

    @Test func aStaleReadBreaksOnlyRealTimeOrder() {
        #expect(broken(made(1, appends: [0]), made(2, reads: [0: []]), finally: [0: [1]]) == nil)
        #expect(
            broken(made(1, appends: [0]), made(2, reads: [0: []], from: 100), finally: [0: [1]])
                == .transactionsAreSerializable)
    }

    @Test func readsAgreeOnOneOrder() {
        let reader = made(3, reads: [0: [2]])
        #expect(
            broken(made(1, appends: [0]), made(2, appends: [0]), reader, finally: [0: [1, 2]])
                == .transactionsAreSerializable)
    }

    @Test func anUnknownOutcomeIsAllOrNothing() {
        var unknown = made(1, appends: [0, 1])
        unknown.outcome = .unknown
        #expect(broken(unknown, finally: [0: [], 1: []]) == nil)
        #expect(broken(unknown, finally: [0: [1], 1: [1]]) == nil)
        #expect(broken(unknown, finally: [0: [1], 1: []]) == .transactionsAreAtomic)
    }

    @Test func theListsAgreeWithWhatClientsWereTold() {
        var refused = made(1, appends: [0])
        #expect(broken(refused, finally: [0: []]) == .transactionsAreAtomic)
        #expect(broken(refused, finally: [0: [1, 1]]) == .transactionsApplyOnce)
        refused.outcome = .notApplied
        #expect(broken(refused, finally: [0: [1]]) == .transactionsAreAtomic)
        #expect(broken(finally: [0: [5]]) == .nothingFromNowhere)
    }
}
