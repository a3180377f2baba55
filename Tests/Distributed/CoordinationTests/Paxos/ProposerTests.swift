import Cluster
import Consensus
import Coordination
import Primitives
import Testing

/// Scripts for the proposer's rules, and every order of two proposers' messages on three acceptors.
@Suite struct ProposerTests {
    fileprivate static let rule = ConsistencyRequirement([ConsistencyRequirement.Group(members: 7, needed: 2)])

    private func ballot(_ number: Int) -> Ballot { Ballot(microseconds: Int64(number), tie: 0) }

    private func value(_ number: Int, after ancestors: [Int] = [0], mutation: [UInt8] = [1]) -> PaxosProposal {
        PaxosProposal(ballot: ballot(number), ancestors: Lineage(ancestors.map(ballot)), mutation: mutation)
    }

    private func promised(
        _ number: Int, accepted: PaxosProposal? = nil, committed: PaxosProposal? = nil, count: Int = 2
    ) -> Proposer.Event {
        var round = PrepareRound(ballot(number), Self.rule, asked: 7)
        for position in 0..<count {
            round.recordResponse(
                position, .promised(accepted: position == 0 ? accepted : nil, committed: committed), nil)
        }
        return .prepared(round)
    }

    private func votes(accepted: Int, refused: Int = 0) -> Proposer.Event {
        var round = ProposeRound(Self.rule, asked: 7)
        for position in 0..<(accepted + refused) {
            round.recordResponse(position, refusedBy: position < accepted ? nil : ballot(99))
        }
        return .proposed(round)
    }

    private func play(_ goal: Proposer.Goal, _ script: [(Proposer.Event, Proposer.Action)]) {
        var proposer = Proposer()
        let first = proposer.begin(goal)
        #expect(first == .prepare)
        for (index, (event, expected)) in script.enumerated() {
            let action = proposer.handle(event)
            #expect(action == expected, "step \(index)")
        }
    }

    /// The script up to a proposal that one replica has accepted and two have refused.
    private var uncertain: [(Proposer.Event, Proposer.Action)] {
        [
            (promised(1), .evaluate), (.evaluated(value(1), .never), .propose(value(1))),
            (votes(accepted: 1, refused: 2), .pause(isContended: true)), (.resumed, .prepare),
        ]
    }

    @Test func anUncontendedWriteTakesThreePhases() {
        play(
            .decide(isRead: false),
            [
                (promised(1), .evaluate), (.evaluated(value(1), .never), .propose(value(1))),
                (votes(accepted: 2), .commit(value(1), .own)), (.resumed, .end(.decided(ballot(1)))),
            ])
    }

    @Test func aValueOfAnotherRequestIsFinishedBeforeTheEvaluation() {
        let again = value(1).proposed(with: ballot(2))
        play(
            .decide(isRead: false),
            [
                (promised(2, accepted: value(1)), .propose(again)), (votes(accepted: 2), .commit(again, .foreign)),
                (.resumed, .prepare), (promised(3, committed: again), .evaluate),
            ])
    }

    @Test func anUncertainValueIsFinishedAndNotEvaluatedAgain() {
        let again = value(1).proposed(with: ballot(5))
        play(
            .decide(isRead: false),
            uncertain + [
                (promised(5, accepted: value(1)), .propose(again)), (votes(accepted: 2), .commit(again, .own)),
                (.resumed, .end(.decided(ballot(1)))),
            ])
    }

    @Test func anUncertainValueIsFoundInTheHistory() {
        play(
            .decide(isRead: false),
            uncertain + [
                (promised(5, committed: value(3, after: [1, 0])), .commit(value(1), .ownEarlier)),
                (.resumed, .end(.decided(ballot(1)))),
            ])
        play(.decide(isRead: false), uncertain + [(promised(5, committed: value(3, after: [0])), .evaluate)])
        play(.decide(isRead: false), uncertain + [(promised(5, committed: value(3, after: [2])), .fail([:]))])
    }

    @Test func aFailedConditionEndsEarlyOnlyIfNothingCanBeUnfinished() {
        let empty = value(1, mutation: [])
        play(
            .decide(isRead: false),
            [
                (promised(1, count: 3), .evaluate), (.evaluated(empty, .ifClean), .conclude(nil)),
                (.resumed, .end(.decided(ballot(1)))),
            ])
        play(.decide(isRead: false), [(promised(1), .evaluate), (.evaluated(empty, .ifClean), .propose(empty))])
        play(
            .decide(isRead: false), [(promised(1, count: 3), .evaluate), (.evaluated(empty, .never), .propose(empty))])
    }

    @Test func anUnsettledTransactionIsResolvedOnceBeforeAWriteAndNotBeforeARead() {
        let intent = PaxosProposal(
            ballot: ballot(1), ancestors: [ballot(0)], mutation: [1],
            transaction: TransactionRecord(participants: [], schemaEpoch: 1, datacenter: nil))
        play(
            .decide(isRead: false),
            [
                (promised(2, committed: intent), .resolve(intent)), (.settled(ballot(1)), .prepare),
                (promised(3, committed: intent), .evaluate),
            ])
        play(.decide(isRead: true), [(promised(2, committed: intent), .evaluate)])
        play(
            .clear,
            [(promised(2, accepted: intent), .resolve(intent)), (.resumed, .end(.overtaken(mayBeAccepted: false)))])
    }

    /// Each of three requests appends its number to a list. Messages are lost, and reordered between the requests.
    @Test func randomOrdersApplyEachWriteAtMostOnce() {
        var counts = (decided: 0, recovered: 0)
        for seed in 0..<3_000 as Range<UInt64> {
            var world = ScriptedWorld(seed: seed)
            world.run()
            let last = world.acceptors.compactMap(\.committed).max { $0.ballot < $1.ballot }?.mutation ?? []
            #expect(Set(last).count == last.count, "seed \(seed)")
            for (index, request) in world.requests.enumerated() {
                guard case .end(.decided(let ballot)) = request.action else { continue }
                counts.decided += 1
                if request.lastBallot != ballot { counts.recovered += 1 }
                let written = request.values[ballot] ?? []
                #expect(written.last == UInt8(index) && last.starts(with: written), "seed \(seed)")
            }
        }
        #expect(counts.decided > 6_000 && counts.recovered > 300)
    }
}

/// Performs the actions of proposers on acceptors in memory, one message at a time. A value is the whole list.
private struct ScriptedWorld {
    struct Request {
        var proposer = Proposer()
        var action = Proposer.Action.prepare
        var lastBallot = Ballot.none
        var values: [Ballot: [UInt8]] = [:]
        var promises: PrepareRound?
        var acceptances: ProposeRound?
        /// The acceptors that the present message has yet to reach.
        var pending: [Int] = []
    }

    var acceptors = Array(repeating: PaxosState(), count: 3)
    var requests = Array(repeating: Request(), count: 3)
    private var generator: SplitMix64
    private var clock: Int64 = 0

    init(seed: UInt64) {
        generator = SplitMix64(state: seed)
        for index in requests.indices { _ = requests[index].proposer.begin(.decide(isRead: false)) }
    }

    private mutating func random(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &generator) }

    mutating func run() {
        for _ in 0..<120 {
            let index = random(requests.count)
            for _ in 0...random(8) {
                var request = requests[index]
                if let event = step(&request, number: UInt8(index)) {
                    (request.action, request.pending) = (request.proposer.handle(event), [])
                }
                requests[index] = request
            }
        }
    }

    private mutating func step(_ request: inout Request, number: UInt8) -> Proposer.Event? {
        switch request.action {
        case .end, .fail, .resolve: return nil
        case .pause, .conclude: return .resumed
        case .evaluate:
            guard let round = request.proposer.promises else { return nil }
            let list = (round.latestCommit?.mutation ?? []) + [number]
            request.values[round.ballot] = list
            return .evaluated(PaxosProposal(ballot: round.ballot, ancestors: round.lineage, mutation: list), .never)
        case .commit(let value, _):
            let position = random(3)
            acceptors[position] = PaxosAcceptor().commit(value, acceptors[position]).0
            return random(2) == 0 ? .resumed : nil
        case .prepare, .propose: return deliver(&request)
        }
    }

    private mutating func deliver(_ request: inout Request) -> Proposer.Event? {
        if request.pending.isEmpty {
            request.pending = [0, 1, 2]
            if request.action == .prepare {
                clock += 1
                request.lastBallot = Ballot(microseconds: clock, tie: 0)
                request.promises = PrepareRound(request.lastBallot, ProposerTests.rule, asked: 7)
            }
            request.acceptances = ProposeRound(ProposerTests.rule, asked: 7)
        }
        let position = request.pending.remove(at: random(request.pending.count))
        let (arrives, isAnswered) = (random(8) > 0, random(8) > 0)
        guard var promises = request.promises, var acceptances = request.acceptances else { return nil }
        defer { (request.promises, request.acceptances) = (promises, acceptances) }
        guard case .propose(let value) = request.action else {
            if arrives, case (let next, let promise) = PaxosAcceptor().prepare(promises.ballot, acceptors[position]) {
                acceptors[position] = next
                if isAnswered { promises.recordResponse(position, promise, nil) }
            }
            return promises.isOver || request.pending.isEmpty ? .prepared(promises) : nil
        }
        if arrives {
            if let last = promises.latestCommit, promises.lacksLatestCommit(position) {
                acceptors[position] = PaxosAcceptor().commit(last, acceptors[position]).0
            }
            let (next, refusedBy) = PaxosAcceptor().propose(value, acceptors[position])
            acceptors[position] = next
            if isAnswered { acceptances.recordResponse(position, refusedBy: refusedBy) }
        }
        // A round may end while a message is under way, which is then lost.
        return acceptances.isOver || request.pending.isEmpty ? .proposed(acceptances) : nil
    }
}
