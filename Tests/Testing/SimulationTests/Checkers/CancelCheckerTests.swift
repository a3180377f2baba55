import Simulation
import Testing

@Suite struct CancelCheckerTests {
    private func rules(_ read: CancelChecker.Read) -> [Rule?] {
        [.notSent, .refused, .unknown, .confirmed].map {
            CancelChecker.violation(read, $0, expected: [1, 2], of: "read")?.rule
        }
    }

    @Test func aPartialResultIsNeverAllowed() {
        #expect(rules(.returned([1])).allSatisfy { $0 == .readIsWholeOrFails })
    }

    @Test func theReadAgreesWithItsCancellation() {
        #expect(rules(.returned([1, 2])) == [nil, nil, nil, .cancellingIsExact])
        #expect(rules(.cancelled) == [.cancellingIsExact, .cancellingIsExact, nil, nil])
        #expect(rules(.failed) == [nil, nil, nil, nil])
    }
}
