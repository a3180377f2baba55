import Cluster
import DataModel
import Environment
import Primitives

/// One logged batch on its coordinator. Its stages run inline or on responses.
///
///     batch ─▶ batchlog on two local nodes ─▶ each mutation at the batch's level ─▶ remove from the batchlog
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class LoggedBatch: @unchecked Sendable {
    private let writes: [PartitionWrite]
    private let level: Consistency
    private let ticket: WriteTicket
    private let timeoutMilliseconds: UInt32
    private let trace: RequestTrace?
    private let coordinator: BatchCoordinator
    /// Nil after the end. A local copy that still waits retains this object, and must not retain the memory of the request.
    private var completion: ((CoordinationFailure?) -> Void)?
    private let startNanoseconds: UInt64
    private var attemptCount: Int = 0
    /// The endpoints that have disconnected, as in a rolling restart.
    private var lost: Set<NodeID> = []
    /// The ID and the endpoints of the present attempt.
    private var entry: (id: UUID, collector: BatchlogResponseCollector)?
    private var timers: (deadline: (any LoopTimer)?, spare: SpareTimer?) = (nil, nil)

    private static var attemptLimit: Int { 8 }
    private static var unknownOutcome: CoordinationFailure { .writeTimedOut(.batchLog, .one, received: 0, required: 1) }

    init(
        _ writes: [PartitionWrite], _ level: Consistency, _ ticket: WriteTicket, _ timeoutMilliseconds: UInt32,
        _ trace: RequestTrace?, _ coordinator: BatchCoordinator, _ completion: @escaping (CoordinationFailure?) -> Void
    ) {
        (self.writes, self.level, self.ticket, self.trace) = (writes, level, ticket, trace)
        (self.timeoutMilliseconds, self.coordinator, self.completion) = (timeoutMilliseconds, coordinator, completion)
        startNanoseconds = coordinator.host.time.monotonicNanoseconds
    }

    func start() {
        // A single partition is atomic anyway.
        guard writes.count > 1 else {
            return send(at: level, .simple) { [self] in end($0.first) }
        }
        do { try coordinator.checkAvailability(writes, level) } catch { return end(error) }
        store()
    }

    private func end(_ failure: CoordinationFailure?) { completion.take()?(failure) }

    // MARK: The batchlog

    private func store() {
        let time: any TimeSource = coordinator.host.time
        let elapsed: UInt32 = UInt32(clamping: (time.monotonicNanoseconds &- startNanoseconds) / 1_000_000)
        guard attemptCount < LoggedBatch.attemptLimit, elapsed <= timeoutMilliseconds else {
            return end(LoggedBatch.unknownOutcome)
        }
        attemptCount += 1
        let batch: StoredBatch = StoredBatch(
            id: coordinator.makeBatchID(), mutations: writes.map(\.mutation),
            schemaEpoch: coordinator.view.messages.checksWrites ? ticket.schemaEpoch : nil,
            truncation: coordinator.log.truncations?.newest)
        let collector: BatchlogResponseCollector
        do {
            collector = BatchlogResponseCollector(
                try coordinator.candidates(level, without: lost), timeoutMilliseconds - elapsed, trace, time)
            timers.spare = try coordinator.startEndpoints(batch, collector)
        } catch {
            // UNAVAILABLE would be wrong here: an earlier attempt may still be applied.
            guard attemptCount > 1, case .unavailable = error else { return end(error) }
            return end(LoggedBatch.unknownOutcome)
        }
        entry = (batch.id, collector)
        if collector.end != nil { return stored() }
        collector.completion = { [self] in stored() }
        // A write to the local disk has no other deadline.
        timers.deadline = coordinator.loop.schedule(after: .milliseconds(Int64(collector.timeoutMilliseconds))) {
            collector.deadlinePassed()
        }
    }

    private func stored() {
        timers.deadline.take()?.cancel()
        timers.spare.take()?.cancel()
        guard let (id, collector) = entry, let outcome = collector.end else { return }
        if let first = collector.firstStoredNanoseconds { coordinator.noteStraggler(since: first) }
        let (received, required): (Int, Int) = (collector.storedCount, collector.expectedCount)
        let batchlogLevel: Consistency = required == 1 ? .one : .two
        switch outcome {
        case .stored: return collector.endpoints.count == 1 ? recordAgain(besides: collector.endpoints[0]) : apply()
        case .timedOut:
            return end(.writeTimedOut(.batchLog, batchlogLevel, received: received, required: required))
        case .failed:
            return end(
                .writeFailed(
                    .batchLog, batchlogLevel, received: received, required: required, failures: collector.failures))
        // The client is still waiting, so the batch may be ordered after the truncation.
        case .truncated(let stamp): coordinator.log.truncations?.observe(stamp)
        case .lost(let node): lost.insert(node)
        }
        coordinator.removeFromBatchlog(id, collector.endpoints, trace)
        store()
    }

    /// Records a batch for backups on further nodes, because the loss of its only endpoint would lose the record.
    private func recordAgain(besides endpoint: NodeID) {
        guard let shard = coordinator.log.currentShard, !shard.recorders.all.isEmpty else { return apply() }
        let mutations: [[UInt8]] = writes.map(\.mutation)
        guard endpoint == coordinator.view.local else {
            shard.recordGroup(mutations)
            return apply()
        }
        coordinator.host.background.run("record a batch for a backup", on: coordinator.loop) { [self] in
            await shard.recordGroup(mutations, besides: endpoint, within: .milliseconds(timeoutMilliseconds)) {
                try? coordinator.view.plan(for: writes[$0].replication, writes[$0].token)
            }
            apply()
        }
    }

    // MARK: The mutations

    private func apply() {
        // Backups do not read hints, so the entry stays unless a replica has each mutation.
        let attempted: Consistency =
            level == .any && (try? coordinator.checkAvailability(writes, .one)) != nil ? .one : level
        send(at: attempted, .batch) { [self] failures in
            for failure in failures {
                let stored: CoordinationFailure = LoggedBatch.failureAfterStoring(failure)
                // At ANY, the batchlog entry takes the place of a hint.
                guard attempted != level, case .writeTimedOut = stored else { return end(stored) }
            }
            if attempted != .any, failures.isEmpty, let (id, collector) = entry {
                coordinator.removeFromBatchlog(id, collector.endpoints, trace)
            }
            end(nil)
        }
    }

    private func send(
        at level: Consistency, _ kind: WriteKind, _ ended: @escaping @Sendable ([CoordinationFailure]) -> Void
    ) {
        coordinator.writes.write(
            writes, level, kind, ticket: ticket, timeoutMilliseconds: timeoutMilliseconds, trace: trace
        ) {
            [loop = coordinator.loop] failures in
            if loop.isCurrent { ended(failures) } else { loop.execute { ended(failures) } }
        }
    }

    /// Turns UNAVAILABLE and OVERLOADED into timeouts. They imply that nothing was written, but the batch is stored.
    private static func failureAfterStoring(_ failure: CoordinationFailure) -> CoordinationFailure {
        switch failure {
        case .unavailable(let level, let required, let alive):
            .writeTimedOut(.batch, level, received: min(alive, max(0, required - 1)), required: required)
        case .overloaded: .writeTimedOut(.batch, .one, received: 0, required: 1)
        default: failure
        }
    }
}
