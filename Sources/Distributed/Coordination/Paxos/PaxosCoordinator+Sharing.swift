import Cluster
import DataModel
import Environment

/// Conditional writes that wait for one partition share a round (`SharedRound`).
extension PaxosCoordinator {
    /// Whether a request may be a host or a guest. A sole replica shares its syncs instead.
    func mayShare(_ run: PaxosRun) -> Bool {
        !run.isRead && run.request.repeatable == nil && !run.plan.isLocalOnly
            && replica.shard.changes?.log(of: run.request.table) == nil
    }

    /// Waits for the partition. Returns the request's result if the holder has decided it meanwhile.
    ///
    /// Otherwise the request either holds the partition, or has been left out of a round and must wait for it.
    func waitAsGuest<Result>(_ run: PaxosRun, _ body: @escaping ([MergedPage], Ballot) throws -> PaxosChoice<Result>)
        async throws
        -> Result?
    {
        var results: [Ballot: Result] = [:]
        while true {
            let guest: RoundGuest = RoundGuest(run.request) { (pages: [MergedPage], ballot: Ballot, position: Int) in
                // The tie makes the paths of list elements unique.
                let own: Ballot = Ballot(microseconds: ballot.microseconds, tie: ballot.tie &+ UInt64(position))
                let choice: PaxosChoice<Result> = try body(pages, own)
                results[ballot] = choice.result
                return choice.mutation ?? []
            }
            try await run.enter(host.time, on: loop, as: guest)
            guard guest.isTaken else { return nil }
            switch await guest.wait() {
            case .decided(let ballot): return results[ballot]
            case .undecided: if run.remainingTime(host.time) == .zero { throw run.lockTimedOut() }
            case .leftOut: return nil
            case .failed(let error): throw error
            }
        }
    }

    /// Takes the waiting requests that need the same read and the same decision. Call it before a prepare, not after:
    ///
    /// 1. The replicas promise and read.
    /// 2. A client's plain write is acknowledged, and it sends a condition on that write.
    /// 3. Evaluated on the rows of step 1, the condition would fail.
    func takeGuests(_ run: PaxosRun) {
        let limit: Int = SharedRound.guestLimit - (run.shared?.guests.count ?? 0)
        let guests: [RoundGuest] = locks.takeGuests(of: run.request.token, limit: limit) {
            mayShare(run) && $0.request.canShareRound(with: run.request)
        }
        if guests.isEmpty { return }
        run.trace?.add("Sharing the round with \(guests.count) waiting requests")
        if run.shared == nil { run.shared = SharedRound() }
        run.shared?.add(guests)
    }

    /// Commits a value of this request. A level that is not met fails only the requests that write.
    func commitOwn(_ decision: PaxosProposal, _ run: PaxosRun) async throws {
        do { try await commit(decision, run) } catch let failure as CoordinationFailure {
            guard run.shared?.recordCommitFailure(failure) == true else { throw failure }
        }
    }
}

extension PaxosRequest {
    fileprivate func canShareRound(with other: PaxosRequest) -> Bool {
        table == other.table && serial == other.serial && commit == other.commit && timeouts == other.timeouts
            && usesCommitTime == other.usesCommitTime && isOnePage == other.isOnePage
            && read.rowLimit == other.read.rowLimit
            && read.command == other.read.command
    }
}
