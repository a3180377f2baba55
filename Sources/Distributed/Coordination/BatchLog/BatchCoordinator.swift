package import Cluster
package import DataModel
package import Environment
import Primitives

/// Writes logged batches. Either all mutations of a batch are applied or none is, even if the coordinator fails.
/// It chooses the batchlog's endpoints and sends to them, for the stages of each `LoggedBatch`.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class BatchCoordinator: @unchecked Sendable {
    let view: ClusterView
    let loop: any Loop
    let log: BatchLog
    let writes: PartitionWrites
    let host: Host
    private var members: BatchlogMembers

    /// The longest recent wait for one batchlog endpoint after the other had answered, and until when it counts.
    private var straggler: (nanoseconds: UInt64, untilNanoseconds: UInt64) = (0, 0)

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
    /// - Parameter completion: may be called before this returns. A failure of the kind `.batchLog` means that the batchlog
    ///   write failed and the outcome is unknown. Kind `.batch` means that the batch will be applied but has not yet met its
    ///   consistency level.
    package func write(
        _ batch: [PartitionWrite], _ level: Consistency, ticket: WriteTicket, timeoutMilliseconds: UInt32,
        trace: RequestTrace?, _ completion: @escaping (CoordinationFailure?) -> Void
    ) {
        loop.mustBeCurrent()
        LoggedBatch(batch, level, ticket, timeoutMilliseconds, trace, self, completion).start()
    }

    /// The same for a task.
    package func write(
        _ batch: [PartitionWrite], _ level: Consistency, ticket: WriteTicket = WriteTicket(.client),
        timeoutMilliseconds: UInt32, trace: RequestTrace? = nil
    ) async throws(CoordinationFailure) {
        let failure: CoordinationFailure? = await withUnsafeContinuation { waiter in
            write(batch, level, ticket: ticket, timeoutMilliseconds: timeoutMilliseconds, trace: trace) {
                waiter.resume(returning: $0)
            }
        }
        if let failure { throw failure }
    }

    func checkAvailability(_ batch: [PartitionWrite], _ level: Consistency) throws(CoordinationFailure) {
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

    func makeBatchID() -> UUID {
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
    func candidates(_ level: Consistency, without lost: Set<NodeID>) throws(CoordinationFailure)
        -> BatchlogEndpoints
    {
        if members.topology !== view.topology { members = BatchlogMembers(view.topology, local: view.local) }
        var random = EntropyGenerator(host.entropy)
        var others: [BatchlogEndpoints.Candidate] = members.peers
        // This copies the members once, with room for this node.
        others.reserveCapacity(others.count + 1)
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
    func startEndpoints(_ batch: StoredBatch, _ collector: BatchlogResponseCollector)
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
        storeLocallyIfChosen(batch, collector)
        if collector.untried.next == nil || collector.end != nil { return nil }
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
                defer { storeLocallyIfChosen(batch, collector) }
                return !startNextEndpoint(batch, collector)
            }
            return false
        }
    }

    private func startNextEndpoint(_ batch: StoredBatch, _ collector: BatchlogResponseCollector) -> Bool {
        while let node = collector.untried.take() {
            guard startStoring(batch, at: node, collector) else { continue }
            collector.endpoints.reserveCapacity(BatchlogEndpoints.count)
            collector.endpoints.append(node)
            return true
        }
        return false
    }

    func noteStraggler(since start: UInt64) {
        let now: UInt64 = host.time.monotonicNanoseconds
        guard now &- start >= straggler.nanoseconds || now >= straggler.untilNanoseconds else { return }
        straggler = (now &- start, now &+ 1_000_000_000)
    }

    private func startStoring(_ batch: StoredBatch, at node: NodeID, _ collector: BatchlogResponseCollector) -> Bool {
        if node == view.local {
            collector.isLocalPending = true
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

    /// This node may answer at once, so it starts only when the collector knows its endpoints.
    private func storeLocallyIfChosen(_ batch: StoredBatch, _ collector: BatchlogResponseCollector) {
        guard exchange(&collector.isLocalPending, with: false) else { return }
        log.store(batch, from: loop) { [local = view.local] failure in
            switch failure {
            case nil:
                collector.trace?.add("Storing the batch in the batchlog")
                collector.recordStored(at: local)
            case .truncated(let stamp)?: collector.finish(.truncated(stamp))
            default: collector.fail(local, .unknown)
            }
        }
    }

    /// Removes the batch from the batchlog without waiting. An endpoint that misses the request replays the batch.
    func removeFromBatchlog(_ batch: UUID, _ endpoints: [NodeID], _ trace: RequestTrace?) {
        for node in endpoints {
            if node == view.local {
                log.remove(batch) {}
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
