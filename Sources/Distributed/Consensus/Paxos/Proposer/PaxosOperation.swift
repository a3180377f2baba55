import Cluster
package import Coordination
import DataModel
import Environment
import Primitives

/// The statement behind a conditional write or a serial read. It is called on the partition's loop.
package protocol PaxosCaller: AnyObject {
    /// Returns the mutation that follows from all pages of the read; empty if nothing is written.
    ///
    /// It may be called under several ballots, and `decided` names the one that counts. A ballot is not a write
    /// timestamp: the mutation must be newer than the data read (`StoredTimes`).
    ///
    /// - Parameter tie: random bits that no other write of the partition has.
    func choose(_ pages: [MergedPage], under ballot: Ballot, tie: UInt64) throws -> [UInt8]

    func decided(under ballot: Ballot)

    /// - Parameter error: what `choose` has thrown, or a `CoordinationFailure`: `.unavailable`, `.contended` or
    ///   `.writeTimedOut(.compareAndSet, …)` if nothing was written; `.outcomeUnknown`; `.writeTimedOut(.simple, …)` if
    ///   the value was decided and will reach all replicas, but has not yet.
    func failed(_ error: any Error)
}

/// Takes a conditional write or a serial read to its answer by the cheapest way.
///
///     read without a ballot ─▶ wait for the partition ─┬─▶ guest of the holder's round
///                                                      ├─▶ sole replica
///                                                      └─▶ rounds of its own
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class PaxosOperation: @unchecked Sendable {
    private let run: PaxosRun
    private let caller: any PaxosCaller
    private var hasWaited: Bool = false
    private var paxos: PaxosCoordinator { run.paxos }

    init(_ run: PaxosRun, _ caller: any PaxosCaller) { (self.run, self.caller) = (run, caller) }

    func start() {
        do {
            if !run.isRead { try paxos.checkCommitLevel(of: run.request) }
            _ = try paxos.participants(run)
        } catch { return fail(error) }
        if run.mayReadQuietly { readQuietly() } else { enter(mayBeGuest: true) }
    }

    private func succeed(_ ballot: Ballot) {
        run.readers.take()?.fail()
        run.leave()
        caller.decided(under: ballot)
    }

    private func fail(_ error: any Error) {
        _ = run.shared.take()?.fail(run)
        run.readers.take()?.fail()
        run.leave()
        paxos.recordFailure(error, of: run)
        caller.failed(error)
    }

    /// A read without a ballot takes one round trip, writes nothing, and disturbs no other request.
    private func readQuietly() {
        do {
            let targets: UInt64 = try paxos.participants(run)
            let limit: Duration = run.remainingTime
            let collector: PrepareCollector = paxos.sendPrepare(
                .none, run.request.read, to: targets, within: limit, run)
            run.readers?.prepare(.none, to: targets, run)
            if !collector.notify(within: limit, { [self] in readQuietly(collector.round) }) {
                readQuietly(collector.round)
            }
        } catch { fail(error) }
    }

    private func readQuietly(_ round: PrepareRound) {
        run.highest = max(run.highest, round.highest)
        run.received = run.rule.received(round.promised)
        guard let agreed = round.unanimousPage else { return run.holdsLock ? decide() : enter(mayBeGuest: true) }
        let page: MergedPage = MergedPage(pages: [agreed], covered: agreed.covered)
        do { _ = try caller.choose([page], under: .none, tie: 0) } catch { return fail(error) }
        run.shared?.succeed(with: page)
        run.readers.take()?.succeed(after: round, within: run.remainingTime)
        succeed(.none)
    }

    // MARK: Waiting

    private func enter(mayBeGuest: Bool) {
        if run.enterIfFree() { return entered() }
        hasWaited = true
        let guest: RoundGuest? =
            mayBeGuest && run.trace == nil && run.mayShare
            ? RoundGuest(run, caller) { [self] in roundEnded($0) } : nil
        run.queue(as: guest) { [self] timeout in
            if let timeout { fail(timeout) } else if run.holdsLock { entered() }
        }
    }

    private func roundEnded(_ end: RoundGuest.End) {
        switch end {
        case .decided(let ballot): succeed(ballot)
        case .undecided where run.remainingTime == .zero: fail(run.lockTimedOut())
        case .undecided: if run.mayReadQuietly { readQuietly() } else { enter(mayBeGuest: true) }
        case .leftOut: enter(mayBeGuest: false)
        case .failed(let error): fail(error)
        }
    }

    private func entered() {
        // It tries again without a ballot. Otherwise each read's ballot would force the next reads to use one too.
        guard hasWaited, run.mayReadQuietly else { return decide() }
        run.takeGuests()
        readQuietly()
    }

    // MARK: Deciding

    private func decide() {
        guard run.plan.isLocalOnly else { return runRounds() }
        SoleReplicaStep(run, caller, on: paxos.replica).start { [self] step in
            do {
                guard let ballot = try unsafeDowncast(step, to: SoleReplicaStep.self).outcome() else {
                    return runRounds()
                }
                succeed(ballot)
            } catch { fail(error) }
        }
    }

    private func runRounds() {
        run.caller = caller
        run.pursue(.decide(isRead: run.isRead)) { [self] in roundsEnded($0) }
    }

    private func roundsEnded(_ result: Result<Proposer.Outcome, any Error>) {
        switch result {
        case .success(let outcome):
            guard case .decided(let ballot) = outcome else { preconditionFailure("a decision ends with its ballot") }
            run.shared?.recordDecision(ballot)
            run.shared?.succeed()
            if let promises = run.proposer.promises, promises.ballot == ballot {
                run.readers.take()?.succeed(after: promises, within: run.remainingTime)
            }
            succeed(ballot)
        case .failure(let error):
            guard run.shared.take()?.fail(run) == true, error is CoordinationFailure else { return fail(error) }
            run.proposer.forgetAttempts()
            if run.holdsLock { runRounds() } else { enter(mayBeGuest: false) }
        }
    }
}

/// Lets a task wait for a request whose evaluation is a closure.
final class AwaitedCaller<Value>: PaxosCaller {
    typealias Body = ([MergedPage], Ballot) throws -> PaxosChoice<Value>

    private let body: Body
    private var results: [(ballot: Ballot, value: Value)] = []
    private let ended: Awaited<Result<Ballot, any Error>> = Awaited()

    init(_ body: @escaping Body) { self.body = body }

    func choose(_ pages: [MergedPage], under ballot: Ballot, tie: UInt64) throws -> [UInt8] {
        let choice: PaxosChoice<Value> = try body(pages, Ballot(microseconds: ballot.microseconds, tie: tie))
        results.append((ballot, choice.result))
        return choice.mutation ?? []
    }

    func decided(under ballot: Ballot) { ended.finish(.success(ballot)) }
    func failed(_ error: any Error) { ended.finish(.failure(error)) }

    func value() async throws -> Value {
        let ballot: Ballot = try await ended.wait().get()
        guard let result = results.last(where: { $0.ballot == ballot }) else {
            preconditionFailure("a request is decided under a ballot that has evaluated it")
        }
        return result.value
    }
}

/// The write and the result that the caller derives from the rows read.
package struct PaxosChoice<Result> {
    /// Nil when the condition does not hold, or there is nothing to write.
    package let mutation: [UInt8]?
    package let result: Result

    package init(mutation: [UInt8]?, result: Result) {
        self.mutation = mutation
        self.result = result
    }
}
