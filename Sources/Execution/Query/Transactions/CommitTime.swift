import Cluster
import Environment
import Primitives

/// The time of one attempt of a transaction or conditional write, for its TTLs, clock functions and timestamps.
///
/// It is taken when all promises are there. Their messages carry the clocks of replicas that have seen the earlier serial
/// requests, so times follow the serial order (docs/decisions/transactions.md).
struct CommitTime {
    let timestamp: Int64
    /// A time UUID of `timestamp`.
    let id: UUID
    private let nowMicroseconds: Int64
    private let timeUUIDs: TimeUUIDSource
    private let clock: DataClock

    /// - Parameter nowSeconds: the time that the client has set for the request, if any.
    init(_ clock: DataClock, _ entropy: any Entropy, nowSeconds: Int64?) {
        (self.clock, timestamp) = (clock, CommitTime.timestamp(clock))
        nowMicroseconds = nowSeconds.map { $0 &* 1_000_000 } ?? timestamp
        timeUUIDs = TimeUUIDSource(from: timestamp, tie: entropy.next() | TimeUUIDSource.multicastBit, entropy: entropy)
        id = timeUUIDs.next()
    }

    static func timestamp(_ clock: DataClock) -> Int64 { clock.replacement ?? clock.next() }

    func applied(to bindings: Bindings) -> Bindings {
        var timed: Bindings = bindings
        (timed.nowMicroseconds, timed.timeUUIDs) = (nowMicroseconds, timeUUIDs)
        return timed
    }

    /// Returns the work at this time. Its rows have already been read, so only the key of a row that is new in any case changes.
    func applied(to work: PartitionWork) throws -> PartitionWork {
        var timed: PartitionWork = work
        timed.steps = try work.steps.map { (step: ModificationExecution) in
            let timed: ModificationExecution = try step.rebound(
                to: applied(to: step.bindings), renewsRows: step.plan.volatileRows?.namesNewRow == true)
            guard step.plan.volatileRows?.namesNewRow == false else { return timed }
            // Its key has the time of its arrival, and all clock functions of a statement must agree.
            return ModificationExecution(plan: step.plan, bindings: step.bindings, times: timed.times)
        }
        return timed
    }

    /// Makes later times follow all results of `now()`, of which only ten fit into a microsecond.
    func end() { clock.observe(timeUUIDs.lastMicroseconds) }
}

extension ModificationExecution {
    /// Returns the statement with the values and the time of other bindings.
    func rebound(to other: Bindings, renewsRows: Bool) throws -> ModificationExecution {
        var renewed: Bindings = other
        renewed.document = bindings.document
        return ModificationExecution(
            plan: renewsRows ? try plan.withRenewedRows(renewed) : plan, bindings: renewed,
            times: WriteTimes(timestamp: times.timestamp, timeToLive: times.timeToLive, nowSeconds: other.nowSeconds))
    }
}
