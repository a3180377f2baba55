import Simulation
import Testing

private typealias Told = Simulation.Operation<AccessStatement, AccessConfirmation>
private typealias Tried = Simulation.Operation<AccessAttempt, AccessOutcome>

private func moment(_ second: Int) -> Moment {
    Moment(sequence: second, nanoseconds: UInt64(second) * 1_000_000_000)
}

@Suite struct AccessCheckerTests {
    private static let right = AccessPermission(isWrite: false, table: "t")
    private static let ann: [AccessFact: Int] = [.exists("ann"): 1, .mayLogIn("ann"): 1, .password("ann"): 1]

    /// A statement at node 1 whose outcome nobody knows where `to` is nil.
    private func told(
        _ from: Int, _ to: Int?, _ effects: [AccessFact: Int], isRestricting: Bool = true, missing: [Int] = []
    ) -> Told {
        Told(
            number: from, client: 1, node: 1, action: AccessStatement("…", effects, isRestricting: isRestricting),
            invoked: moment(from), returned: to.map(moment),
            result: to.map { _ in AccessConfirmation(missing: missing) })
    }

    private func tried(_ from: Int, _ attempt: AccessAttempt, _ answer: AccessOutcome, at node: Int = 2) -> Tried {
        Tried(
            number: 1_000 + from, client: 2, node: node, action: attempt, invoked: moment(from),
            returned: moment(from + 1), result: answer)
    }

    private func reads(_ from: Int, _ answer: AccessOutcome, at node: Int = 2) -> Tried {
        tried(from, .use("ann", Self.right), answer, at: node)
    }

    private func rule(
        _ statements: AccessChecker.Statements, _ attempt: Tried, facts: [AccessFact: Int] = [:],
        faultPeriod: ClosedRange<Int>? = nil
    ) -> Rule? {
        var faultTimeline = FaultTimeline()
        if let faultPeriod {
            faultTimeline.begin(at: moment(faultPeriod.lowerBound).nanoseconds)
            faultTimeline.end(at: moment(faultPeriod.upperBound).nanoseconds)
        }
        let checker = AccessChecker(
            statements, initial: Self.ann.merging(facts) { $1 }, groups: ["staff"], nodes: 1...3,
            faultTimeline: faultTimeline,
            settlingMilliseconds: 10_000)
        return checker.violation([attempt])?.rule
    }

    @Test func whatNobodyHasGivenIsForbidden() {
        #expect(rule([], reads(1, .refused)) == nil)
        #expect(rule([], reads(1, .permitted)) == .whatIsRevokedIsForbidden)
        #expect(rule([], reads(1, .permitted), facts: [.permission("ann", Self.right): 1]) == nil)
        #expect(rule([], reads(1, .refused), facts: [.permission("ann", Self.right): 1]) == .whatIsGrantedWorks)
    }

    @Test func aConfirmedRevokeHoldsOnEveryNodeThatItDoesNotExcept() {
        let facts: [AccessFact: Int] = [.permission("ann", Self.right): 1]
        let revoke: [AccessFact: Int] = [.permission("ann", Self.right): 0]
        #expect(rule([told(10, 12, revoke)], reads(13, .permitted), facts: facts) == .whatIsRevokedIsForbidden)
        #expect(rule([told(10, 12, revoke)], reads(13, .refused), facts: facts) == nil)
        #expect(rule([told(10, 12, revoke)], reads(11, .permitted), facts: facts) == nil, "it had begun before")
        #expect(rule([told(10, nil, revoke)], reads(13, .permitted), facts: facts) == nil)
        #expect(rule([told(10, nil, revoke)], reads(13, .refused), facts: facts) == nil)
        let excepting: Told = told(10, 12, revoke, missing: [2])
        #expect(rule([excepting], reads(13, .permitted), facts: facts, faultPeriod: 9...14) == nil)
        #expect(
            rule([excepting], reads(13, .permitted, at: 3), facts: facts, faultPeriod: 9...14)
                == .whatIsRevokedIsForbidden)
        #expect(rule([excepting], reads(18, .permitted), facts: facts, faultPeriod: 9...14) == nil)
        #expect(
            rule([excepting], reads(20, .permitted), facts: facts, faultPeriod: 9...14) == .whatIsRevokedIsForbidden,
            "it has been with the others for some seconds")
    }

    @Test func whoeverKnowsOfALaterChangeKnowsOfThoseBefore() {
        let grant: Told = told(10, 11, [.permission("ann", Self.right): 1], isRestricting: false)
        let other: Told = told(12, 13, [.permission("eve", Self.right): 0])
        #expect(rule([grant], reads(14, .refused), faultPeriod: 9...30) == nil)
        #expect(rule([grant, other], reads(14, .refused), faultPeriod: 9...30) == .whatIsGrantedWorks)
        #expect(rule([grant, told(12, 13, [:], missing: [2])], reads(14, .refused), faultPeriod: 9...30) == nil)
    }

    @Test func aGrantWorksAtOnceWhereNothingIsWrong() {
        let grant: Told = told(10, 11, [.permission("ann", Self.right): 1], isRestricting: false)
        #expect(rule([grant], reads(12, .refused)) == .whatIsGrantedWorks)
        #expect(rule([grant], reads(12, .refused, at: 1), faultPeriod: 9...30) == .whatIsGrantedWorks, "it was told")
        #expect(rule([grant], reads(12, .refused), faultPeriod: 9...10) == nil)
        #expect(rule([grant], reads(17, .refused), faultPeriod: 9...10) == .whatIsGrantedWorks)
        #expect(rule([grant, told(12, nil, [.permission("ann", Self.right): 0])], reads(17, .refused)) == nil)
    }

    @Test func whatIsUnknownIsOverAfterAWhile() {
        let revoke: Told = told(10, nil, [.permission("ann", Self.right): 0])
        let right: [AccessFact: Int] = [.permission("ann", Self.right): 1]
        #expect(rule([revoke, told(15, 16, right)], reads(17, .refused)) == nil, "it may have come later")
        #expect(rule([revoke, told(25, 26, right)], reads(27, .refused)) == .whatIsGrantedWorks)
    }

    @Test func membersHaveTheRightsOfTheirGroup() {
        var facts: [AccessFact: Int] = [.member("ann", of: "staff"): 1, .permission("staff", Self.right): 1]
        #expect(rule([], reads(1, .refused), facts: facts) == .whatIsGrantedWorks)
        #expect(
            rule([told(3, 4, [.member("ann", of: "staff"): 0])], reads(5, .permitted), facts: facts)
                == .whatIsRevokedIsForbidden)
        facts[.permission("staff", Self.right)] = 0
        #expect(rule([], reads(1, .permitted), facts: facts) == .whatIsRevokedIsForbidden)
        facts[.isSuperuser("ann")] = 1
        #expect(rule([], reads(1, .refused), facts: facts) == .whatIsGrantedWorks)
        facts[.mayLogIn("ann")] = 0
        #expect(rule([], reads(1, .permitted), facts: facts) == .whatIsRevokedIsForbidden)
    }

    @Test(arguments: [(12, nil), (5, .whatIsGrantedWorks)] as [(Int, Rule?)])
    func onlyALoginDuringAPasswordChangeMayBeEnded(second: Int, expected: Rule?) {
        let checker = AccessChecker(
            [told(10, nil, [.password("ann"): 2])],
            initial: Self.ann.merging([.permission("ann", Self.right): 1]) { $1 },
            groups: [], nodes: 1...3)
        let login = tried(second, .logIn("ann", password: 1), .permitted)
        #expect(checker.violation([login, reads(15, .loggedOut)])?.rule == expected)
        #expect(checker.violation([login, reads(15, .refused)])?.rule == .whatIsGrantedWorks)
    }

    @Test func aLoginDuringAFaultMayBeEndedByALaterPasswordChange() {
        var faults = FaultTimeline()
        faults.note(at: moment(5).nanoseconds)
        let checker = AccessChecker(
            [told(10, nil, [.password("ann"): 2])],
            initial: Self.ann.merging([.permission("ann", Self.right): 1]) { $1 },
            groups: [], nodes: 1...3, faultTimeline: faults)
        let login = tried(5, .logIn("ann", password: 1), .permitted)
        #expect(checker.violation([login, reads(15, .loggedOut)]) == nil)
        #expect(checker.violation([login, reads(7, .loggedOut)])?.rule == .whatIsGrantedWorks)
    }

    @Test func thePasswordThatWasSetLastIsTheOneThatLetsIn() {
        let change: Told = told(10, 11, [.password("ann"): 2])
        func login(_ password: Int, _ answer: AccessOutcome) -> Tried {
            tried(12, .logIn("ann", password: password), answer)
        }
        #expect(rule([change], login(2, .permitted)) == nil)
        #expect(rule([change], login(1, .refused)) == nil)
        #expect(rule([change], login(1, .permitted)) == .whatIsRevokedIsForbidden)
        #expect(rule([change], login(2, .refused)) == .whatIsGrantedWorks)
        #expect(rule([told(10, nil, [.password("ann"): 2])], login(1, .permitted)) == nil)
        #expect(rule([change], tried(10, .logIn("ann", password: 1), .permitted)) == nil)
    }
}

@Suite struct TroubleRecordTests {
    @Test func whatOverlapsIsOneTrouble() {
        var record = FaultTimeline()
        #expect(record.isFaultFree(from: 0, to: 100))
        record.begin(at: 10)
        record.begin(at: 20)
        record.end(at: 30)
        #expect(!record.isFaultFree(from: 35, to: 100), "one is left")
        #expect(record.endOfFaultFreePeriod(after: 15, lasting: 5) == nil)
        record.end(at: 40)
        #expect(record.isFaultFree(from: 0, to: 9) && record.isFaultFree(from: 41, to: 100))
        #expect(!record.isFaultFree(from: 0, to: 10) && !record.isFaultFree(from: 40, to: 100))
    }

    @Test func calmBeginsAnewAfterEachTrouble() {
        var record = FaultTimeline()
        record.begin(at: 10)
        record.end(at: 20)
        record.note(at: 24)
        record.note(at: 50)
        #expect(record.endOfFaultFreePeriod(after: 0, lasting: 5) == 5)
        #expect(record.endOfFaultFreePeriod(after: 8, lasting: 5) == 29)
        #expect(record.endOfFaultFreePeriod(after: 30, lasting: 5) == 35)
        #expect(record.endOfFaultFreePeriod(after: 48, lasting: 5) == 55)
    }
}
