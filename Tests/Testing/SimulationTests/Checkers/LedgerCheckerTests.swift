import Simulation
import Testing

@Suite struct LedgerCheckerTests {
    private typealias Level = LedgerChecker.Level

    private func at(_ sequence: Int) -> Moment { Moment(sequence: sequence) }

    /// A ledger whose row 1 was inserted between the moments 1 and 2.
    private func ledger(_ level: Level = .quorum) -> LedgerChecker {
        var checker = LedgerChecker()
        checker.beginInsert(1, level, at: at(1))
        checker.acknowledgeInsert(1, at: at(2))
        return checker
    }

    private func rules(_ checker: LedgerChecker, _ rows: Set<Int>, _ level: Level = .quorum, from: Int = 20) -> [Rule] {
        checker.violations(rows, scannedAt: level, from: at(from), subject: "table").map(\.rule)
    }

    @Test func aRowIsRequiredOnlyWhereTheReplicasIntersect() {
        let required: [[Bool]] = [Level.one, .quorum, .all].map { write in
            [Level.one, .quorum, .all].map { rules(ledger(write), [], $0) == [.acknowledgedWriteIsReadable] }
        }
        #expect(required == [[false, false, true], [false, true, true], [true, true, true]])
    }

    @Test func aRowThatWasNotAcknowledgedBeforeTheScanMayBeThereOrNot() {
        var checker = LedgerChecker()
        checker.beginInsert(1, .all, at: at(1))
        checker.beginInsert(2, .all, at: at(2))
        checker.acknowledgeInsert(2, at: at(21))
        #expect(rules(checker, []).isEmpty)
        #expect(rules(checker, [1, 2]).isEmpty)
        #expect(rules(checker, [3]) == [.nothingFromNowhere])
    }

    @Test func aDeletedRowMustBeGoneOnceTheDeletionIsAcknowledged() {
        var checker: LedgerChecker = ledger()
        checker.beginDeletion(1, .quorum, at: at(3))
        #expect(rules(checker, []).isEmpty && rules(checker, [1]).isEmpty)
        checker.acknowledgeDeletion(1, at: at(4))
        #expect(rules(checker, [1]) == [.nothingDeletedReturns])
        #expect(rules(checker, [1], .one).isEmpty)
    }

    @Test func aWipeRemovesEarlierRowsKeepsLaterOnesAndLeavesOverlappingOnesOpen() {
        var checker: LedgerChecker = ledger()
        checker.beginWipe("TRUNCATE", at: at(3))
        checker.beginInsert(2, .quorum, at: at(4))
        checker.acknowledgeInsert(2, at: at(5))
        checker.endWipe(at: at(6))
        checker.beginInsert(3, .quorum, at: at(7))
        checker.acknowledgeInsert(3, at: at(8))
        checker.confirmWipe(at: at(10))
        #expect(rules(checker, [3]).isEmpty && rules(checker, [2, 3]).isEmpty)
        #expect(rules(checker, [1, 3], .one) == [.nothingDeletedReturns])
        #expect(rules(checker, []) == [.acknowledgedWriteIsReadable])
        #expect(rules(checker, [1], from: 9).isEmpty)
    }

    @Test func onlyRowsWrittenAtOneAreReleased() {
        var (single, replicated): (LedgerChecker, LedgerChecker) = (ledger(.one), ledger(.quorum))
        single.allowLossOfUnreplicatedRows()
        replicated.allowLossOfUnreplicatedRows()
        #expect(rules(single, [], .all).isEmpty)
        #expect(rules(replicated, [], .all) == [.acknowledgedWriteIsReadable])
    }

    @Test func aWriteAtAnyIsRequiredOnlyAtAllAfterHintDelivery() {
        var checker = ledger(.any)
        #expect(rules(checker, [], .all).isEmpty)
        checker.noteHintsDelivered(at: at(5))
        #expect(rules(checker, [], .all) == [.acknowledgedWriteIsReadable])
        #expect(rules(checker, [], .all, from: 4).isEmpty)
        #expect(rules(checker, [], .quorum).isEmpty)
        checker.allowLossOfUnreplicatedRows()
        #expect(rules(checker, [], .all).isEmpty)
        checker.beginWipe("TRUNCATE", at: at(6))
        checker.endWipe(at: at(7))
        checker.confirmWipe(at: at(7))
        #expect(rules(checker, [1], .one) == [.nothingDeletedReturns])
    }
}
