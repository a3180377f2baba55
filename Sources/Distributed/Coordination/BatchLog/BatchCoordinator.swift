package import Cluster
package import DataModel
package import Environment
import Primitives

/// Writes logged batches. Either all mutations of a batch are applied or none is, even if the coordinator fails.
///
///     batch ─▶ batchlog on two local nodes ─▶ each mutation at the batch's level ─▶ remove from the batchlog
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class BatchCoordinator: @unchecked Sendable {
    private let view: ClusterView
    private let loop: any Loop
    private let log: BatchLog
    private let writes: PartitionWrites
    private let host: Host
    private var members: BatchlogMembers

    /// The longest recent wait for one batchlog endpoint after the other had answered, and until when it counts.
    private var straggler: (nanoseconds: UInt64, untilNanoseconds: UInt64) = (0, 0)

    private static let attemptLimit = 8

    package init(view: ClusterView, loop: any Loop, log: BatchLog, writes: PartitionWrites, host: Host) {
        self.view = view
        self.loop = loop
        self.log = log
        self.writes = writes
        self.host = host
        self.members = BatchlogMembers(view.topology, local: view.local)
    }

    /// How much of the latency of recent batches is due to a single slow batchlog endpoint.
    package var stragglerNanoseconds: UInt64 {
        host.time.monotonicNanoseconds < straggler.untilNanoseconds ? straggler.nanoseconds : 0
    }

    /// Writes a logged batch. A single-partition batch is already atomic, so it skips the batchlog.
    ///
    /// - Throws: `CoordinationFailure`. Kind `.batchLog` means that the batchlog write failed and the outcome is
    ///   unknown. Kind `.batch` means that the batch will be applied but has not yet met its consistency level.
    package func write(
        _ batch: [PartitionWrite], _ level: Consistency, ticket: WriteTicket = WriteTicket(.client),
        timeoutMilliseconds: UInt32, trace: RequestTrace? = nil
    ) async throws(CoordinationFailure) {
        guard batch.count > 1 else {
            let failures: [CoordinationFailure?] = await writes.write(
                batch, level, .simple, ticket: ticket, timeoutMilliseconds: timeoutMilliseconds, trace: trace)
            for case let failure? in failures { throw failure }
            return
        }
        try checkAvailability(batch, level)
        let (id, endpoints): (UUID, [NodeID]) = try await writeToBatchlog(
            batch, level, ticket, timeoutMilliseconds, trace)
        if endpoints.count == 1 { await recordAgain(batch, besides: endpoints[0], timeoutMilliseconds) }
        // Backups do not read hints, so the entry stays unless a replica has each mutation.
        let attempted: Consistency = level == .any && (try? checkAvailability(batch, .one)) != nil ? .one : level
        let failures: [CoordinationFailure?] = await writes.write(
            batch, attempted, .batch, ticket: ticket, timeoutMilliseconds: timeoutMilliseconds,
            trace: trace)
        for case let failure? in failures {
            let stored: CoordinationFailure = BatchCoordinator.failureAfterStoring(failure)
            // At ANY, the batchlog entry takes the place of a hint.
            guard attempted != level, case .writeTimedOut = stored else { throw stored }
        }
        if attempted != .any, failures.allSatisfy({ $0 == nil }) { removeFromBatchlog(id, endpoints, trace) }
    }

    /// Records a batch for backups on further nodes, because the loss of its only endpoint would lose the record.
    private func recordAgain(_ batch: [PartitionWrite], besides endpoint: NodeID, _ milliseconds: UInt32) async {
        guard let shard = log.currentShard, !shard.recorders.all.isEmpty else { return }
        if endpoint != view.local { return shard.recordGroup(batch.map(\.mutation)) }
        await shard.recordGroup(batch.map(\.mutation), besides: endpoint, within: .milliseconds(milliseconds)) {
            try? view.plan(for: batch[$0].replication, batch[$0].token)
        }
    }

    /// Writes the batch to the batchlog. Retries if an endpoint reports a newer truncation: the client is still
    /// waiting, so the batch may be ordered after it. A retry skips endpoints that disconnected, as in a rolling
    /// restart.
    private func writeToBatchlog(
        _ batch: [PartitionWrite], _ level: Consistency, _ ticket: WriteTicket, _ timeoutMilliseconds: UInt32,
        _ trace: RequestTrace?
    ) async throws(CoordinationFailure) -> (id: UUID, endpoints: [NodeID]) {
        let start: UInt64 = host.time.monotonicNanoseconds
        var lost: Set<NodeID> = []
        for attempt in 0..<BatchCoordinator.attemptLimit {
            let elapsedMilliseconds: UInt32 = UInt32(clamping: (host.time.monotonicNanoseconds &- start) / 1_000_000)
            guard elapsedMilliseconds <= timeoutMilliseconds else { break }
            let stored = StoredBatch(
                id: makeBatchID(), mutations: batch.map(\.mutation),
                schemaEpoch: view.messages.checksWrites ? ticket.schemaEpoch : nil, truncation: log.truncations?.newest)
            do throws(CoordinationFailure) {
                if let endpoints = try await store(
                    stored, level, &lost, timeoutMilliseconds - elapsedMilliseconds, trace)
                {
                    return (stored.id, endpoints)
                }
            } catch {
                // UNAVAILABLE would be wrong here: an earlier attempt may still be applied.
                guard attempt > 0, case .unavailable = error else { throw error }
                break
            }
        }
        throw .writeTimedOut(.batchLog, .one, received: 0, required: 1)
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

    private func checkAvailability(_ batch: [PartitionWrite], _ level: Consistency) throws(CoordinationFailure) {
        guard level != .any else { return }
        for write in batch {
            let plan: ReplicaPlan
            do throws(ReplicationError) {
                plan = try view.plan(for: write.replication, write.token)
            } catch { throw .unavailable(level, required: 1, alive: 0) }
            let alive: UInt64 = view.writable(of: plan, for: write.mutation.span.bytes)
            if let shortage = plan.writeRule(level).shortage(alive: alive) {
                throw .unavailable(level, required: shortage.required, alive: shortage.alive)
            }
        }
    }

    private func makeBatchID() -> UUID {
        let timestamp: UInt64 = UInt64(bitPattern: view.clock.next()) &* 10 &+ UInt64(bitPattern: UUID.unixEpoch)
        var id: UUID = .timeBased(timestamp: timestamp, low: host.entropy.next())
        // An ID of this shard saves the batchlog four hops between shards.
        for _ in 0..<8 {
            if log.shard(of: id) == loop.index { break }
            id = .timeBased(timestamp: timestamp, low: host.entropy.next())
        }
        return id
    }

    /// Returns the nodes that can be endpoints. This node is among them only if there is no other.
    private func candidates(_ level: Consistency, without lost: Set<NodeID>) throws(CoordinationFailure)
        -> BatchlogEndpoints
    {
        if members.topology !== view.topology { members = BatchlogMembers(view.topology, local: view.local) }
        var random = EntropyGenerator(host.entropy)
        var others: [BatchlogEndpoints.Candidate] = members.peers
        others.removeAll { !view.liveness.acceptsWrites($0.id) }
        if others.isEmpty {
            guard members.peers.isEmpty || level == .any else { throw .unavailable(.one, required: 1, alive: 0) }
            return BatchlogEndpoints([ownCandidate], &random)
        }
        let lags: [UInt64] = view.lags(of: others.map(\.id))
        let lowest: UInt64 = lags.min() ?? 0
        // All peers are silent or stalled, which is like down.
        if level == .any, lowest >= PeerCondition.farBehindNanoseconds, view.localHealth == .healthy {
            return BatchlogEndpoints([ownCandidate], &random)
        }
        for index in others.indices where lags[index] > lowest { others[index].lagNanoseconds = lags[index] }
        if !lost.isEmpty { others.removeAll { lost.contains($0.id) } }
        return BatchlogEndpoints(others, &random)
    }

    private var ownCandidate: BatchlogEndpoints.Candidate {
        BatchlogEndpoints.Candidate(view.local, rack: BatchlogEndpoints.ownNode)
    }

    /// Sends a batch to its endpoints, and returns the timer that adds a spare one if they are late.
    private func startEndpoints(_ batch: StoredBatch, _ collector: BatchlogResponseCollector)
        throws(CoordinationFailure) -> SpareTimer?
    {
        // The first entry must outlive this node, unless there is no other.
        guard startNextEndpoint(batch, collector) else { throw .unavailable(.one, required: 1, alive: 0) }
        // With a single entry, a backup would lack the batch while that node is down. This node can hold the second.
        if collector.endpoints[0] != view.local, members.isLocalStaying, view.localHealth == .healthy {
            collector.untried.add(ownCandidate)
        }
        while collector.endpoints.count < BatchlogEndpoints.count, let next = collector.untried.next,
            next.lagNanoseconds == 0
                || view.lags(of: [next.id] + collector.untried.healthy)[0] < PeerCondition.farBehindNanoseconds,
            startNextEndpoint(batch, collector)
        {}
        collector.expectedCount = collector.endpoints.count
        view.spares.earn()
        if collector.untried.next == nil { return nil }
        return SpareTimer(on: loop) { [self] in
            if collector.end != nil { return true }
            collector.untried.updateLags(view.lags)
            guard let next = collector.untried.next else { return true }
            view.messages.examine(next.id)
            let laggardCount: Int = collector.untried.taken.count {
                collector.endpoints.contains($0.id) && collector.isAwaited($0.id)
                    && $0.lagNanoseconds >= next.lagNanoseconds &+ PeerCondition.farBehindNanoseconds
            }
            // A spare may be in the same lost rack, so each further laggard is replaced too.
            if collector.endpoints.count - collector.expectedCount < max(1, laggardCount),
                view.spares.admits(isForLaggard: laggardCount > 0)
            {
                return !startNextEndpoint(batch, collector)
            }
            return false
        }
    }

    private func startNextEndpoint(_ batch: StoredBatch, _ collector: BatchlogResponseCollector) -> Bool {
        while let node = collector.untried.take() {
            guard startStoring(batch, at: node, collector) else { continue }
            collector.endpoints.append(node)
            return true
        }
        return false
    }

    /// - Returns: The endpoints, or nil if one of them reported a newer truncation or was added to `lost`.
    private func store(
        _ batch: StoredBatch, _ level: Consistency, _ lost: inout Set<NodeID>, _ timeoutMilliseconds: UInt32,
        _ trace: RequestTrace?
    ) async throws(CoordinationFailure) -> [NodeID]? {
        loop.mustBeCurrent()
        let collector = BatchlogResponseCollector(
            try candidates(level, without: lost), timeoutMilliseconds, trace, host.time)
        let spare: SpareTimer? = try startEndpoints(batch, collector)
        defer { spare?.cancel() }
        // A write to the local disk has no other deadline.
        let timer: any LoopTimer = loop.schedule(after: .milliseconds(Int64(timeoutMilliseconds))) {
            collector.deadlinePassed()
        }
        defer { timer.cancel() }
        let batchlogLevel: Consistency = collector.expectedCount == 1 ? .one : .two
        let outcome: BatchlogWriteOutcome = await collector.wait()
        let (endpoints, required): ([NodeID], Int) = (collector.endpoints, collector.expectedCount)
        if let first = collector.firstStoredNanoseconds { noteStraggler(since: first) }
        switch outcome {
        case .stored: return endpoints
        case .truncated(let stamp):
            log.truncations?.observe(stamp)
            removeFromBatchlog(batch.id, endpoints, trace)
            return nil
        case .lost(let node):
            lost.insert(node)
            removeFromBatchlog(batch.id, endpoints, trace)
            return nil
        case .timedOut:
            throw .writeTimedOut(.batchLog, batchlogLevel, received: collector.storedCount, required: required)
        case .failed:
            throw .writeFailed(
                .batchLog, batchlogLevel, received: collector.storedCount, required: required,
                failures: collector.failures)
        }
    }

    private func noteStraggler(since start: UInt64) {
        let now: UInt64 = host.time.monotonicNanoseconds
        guard now &- start >= straggler.nanoseconds || now >= straggler.untilNanoseconds else { return }
        straggler = (now &- start, now &+ 1_000_000_000)
    }

    private func startStoring(_ batch: StoredBatch, at node: NodeID, _ collector: BatchlogResponseCollector) -> Bool {
        if node == view.local {
            let log: BatchLog = self.log
            host.background.run("keep a batch", on: loop) {
                do {
                    try await log.store(batch)
                    collector.trace?.add("Storing the batch in the batchlog")
                    collector.recordStored(at: node)
                } catch ReplicaError.truncated(let stamp) {
                    collector.finish(.truncated(stamp))
                } catch { collector.fail(node, .unknown) }
            }
            return true
        }
        let link: PeerLink = view.messages.link(to: node, lane: .data)
        let outcome: SendOutcome = link.begin(
            .batchStore, for: collector, tag: 0, timeoutMilliseconds: collector.timeoutMilliseconds,
            trace: collector.trace)
        guard outcome == .ready else { return false }
        BatchMessage.write(batch, to: &link.output)
        link.end()
        return true
    }

    /// Removes the batch from the batchlog without waiting. An endpoint that misses the request replays the batch.
    private func removeFromBatchlog(_ batch: UUID, _ endpoints: [NodeID], _ trace: RequestTrace?) {
        let log: BatchLog = self.log
        for node in endpoints {
            if node == view.local {
                host.background.run("forget a batch", on: loop) { await log.remove(batch) }
                continue
            }
            let link: PeerLink = view.messages.link(to: node, lane: .data)
            guard link.begin(.batchRemove) == .ready else { continue }
            trace?.add("Sending BATCH_REMOVE_REQ message to \(view.messages.traceText(of: node))")
            BatchMessage.write(removing: batch, to: &link.output)
            link.end()
        }
    }
}

private enum BatchlogWriteOutcome: Sendable {
    case stored, timedOut, failed
    case truncated(Int64)
    case lost(NodeID)
}

/// Collects the batchlog endpoints' responses. Confined to its loop; `Sendable` is unchecked for that reason.
private final class BatchlogResponseCollector: Awaited<BatchlogWriteOutcome>, ReplyReceiver, @unchecked Sendable {
    let timeoutMilliseconds: UInt32
    let trace: RequestTrace?
    var untried: BatchlogEndpoints
    /// Set after all requests are sent, before any response can arrive.
    var expectedCount = 0
    /// The nodes that were sent the batch, including a spare.
    var endpoints: [NodeID] = []
    private var stored: [NodeID] = []
    var storedCount: Int { stored.count }
    private(set) var failures: [NodeID: ReplicaFailure] = [:]

    /// When the first of several endpoints had stored the batch.
    private(set) var firstStoredNanoseconds: UInt64?
    private let time: any TimeSource

    init(
        _ candidates: BatchlogEndpoints, _ timeoutMilliseconds: UInt32, _ trace: RequestTrace?,
        _ time: any TimeSource
    ) {
        (self.untried, self.timeoutMilliseconds) = (candidates, timeoutMilliseconds)
        (self.trace, self.time) = (trace, time)
        super.init()
    }

    func isAwaited(_ node: NodeID) -> Bool { !stored.contains(node) }

    func recordStored(at node: NodeID) {
        invariant(isAwaited(node), "an endpoint of the batchlog counts once")
        stored.append(node)
        if storedCount == expectedCount { finish(.stored) } else { firstStoredNanoseconds = time.monotonicNanoseconds }
    }

    func fail(_ node: NodeID, _ reason: ReplicaFailure) {
        failures[node] = reason
        if endpoints.count - failures.count < expectedCount { finish(.failed) }
    }

    func deadlinePassed() { finish(.timedOut) }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .write : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        if body.isEmpty { return recordStored(at: node) }
        var reader = ByteReader(body)
        finish(.truncated((try? reader.readInt64()) ?? 0))
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        switch failure {
        case .refused(_, ReplicaFailure.timedOut.rawValue, _): deadlinePassed()
        case .refused(_, let code, _): fail(node, ReplicaFailure(refusal: code))
        // The batch may have been stored before the connection broke.
        case .unreachable: finish(.lost(node))
        default: deadlinePassed()
        }
    }
}
