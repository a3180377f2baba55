import Simulation
import Testing

@Suite struct AvailabilityCheckerTests {
    private func requests(_ kind: SampleRequest, taking latencies: [UInt64]) -> [TimedRequest] {
        latencies.map { TimedRequest(kind, sentAt: 0, nanoseconds: $0) }
    }

    @Test(arguments: [(2, false), (3, true)]) func onlyMoreThanOnePercentOfSlowRequestsCount(
        count: Int, isViolated: Bool
    ) {
        let sick = requests(
            .read, taking: Array(repeating: 200, count: 200 - count) + Array(repeating: 201, count: count))
        let dead = requests(.read, taking: Array(repeating: 100, count: 200))
        let rules = AvailabilityChecker.violations(besideSick: sick, besideDead: dead).map(\.rule)
        #expect(rules == (isViolated ? [.sickIsNoWorseThanDead] : []))
    }

    @Test func eachKindIsComparedWithItself() {
        let dead = requests(.read, taking: [10]) + requests(.transaction, taking: [1_000])
        let sick = requests(.read, taking: [100]) + requests(.transaction, taking: [1_000])
        #expect(AvailabilityChecker.violations(besideSick: sick, besideDead: dead).map(\.subject) == ["read"])
    }

    @Test func oneFailureIsAViolation() {
        let sick =
            requests(.write, taking: [1, 1]) + [TimedRequest(.write, sentAt: 0, nanoseconds: 1, failure: "timeout")]
        let violations = AvailabilityChecker.violations(besideSick: sick, besideDead: requests(.write, taking: [1]))
        #expect(violations.map(\.rule) == [.healthyQuorumAnswers])
    }
}
