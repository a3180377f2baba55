package import Cluster
package import DataModel
package import Environment
import Primitives
import Storage

/// Coordinates counter writes: forwards them to a leader among the replicas, and acts as leader for other nodes.
///
///     deltas ─▶ leader: lock the partition ─▶ read its own count ─▶ add ─▶ apply here ─▶ contexts to the replicas
///                                                                                └─▶ await level and commit log
///
/// A leader adds to the count stored locally under its counter ID, and the result replaces that count on all replicas
/// (`CounterClock`). This is also correct after a restart: no other node writes under this ID, and a write is in the
/// commit log before it is acknowledged. A node that may have lost data uses a new ID (`TableStore.counterID`), and
/// does not lead while its range is incomplete.
///
/// A write that may have been applied is never retried: a lost response is a timeout with an unknown outcome.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class CounterCoordinator: @unchecked Sendable {
    private let view: ClusterView
    private let replica: ReplicaShard
    private let writes: WriteCoordinator
    private let host: Host
    private let locks = PartitionLocks()
    private var scratch = ByteWriter(capacity: 16)
    private var counterClock: CounterClock
    private var commonLeaders: CommonCounterLeaders

    /// - Parameter generation: must be greater than at any earlier start of this node.
    package init(view: ClusterView, replica: ReplicaShard, writes: WriteCoordinator, host: Host, generation: Int32) {
        self.counterClock = CounterClock(generation: generation)
        self.commonLeaders = CommonCounterLeaders(view: view, time: host.time)
        self.view = view
        self.replica = replica
        self.writes = writes
        self.host = host
    }

    /// Updates the counters of one partition. Must run on the shard that owns its token.
    ///
    /// - Parameters:
    ///   - deltas: a mutation whose counter cells are deltas (`CounterDeltas`).
    ///   - incarnation: the table incarnation that the mutation was encoded for.
    package func write(
        _ deltas: [UInt8], _ plan: ReplicaPlan, _ level: Consistency, timeoutMilliseconds: UInt32,
        incarnation: UInt64? = nil, trace: RequestTrace? = nil
    ) async throws(CoordinationFailure) {
        let rule: ConsistencyRequirement = try attainableRule(plan, level)
        let table: TableStore? = UUID(deltas.span.bytes).flatMap { replica.store.table($0) }
        let canLead: Bool = plan.isLocalReader && !isIncomplete(table, for: deltas)
        let hasFeed: Bool = table?.writeStages.contains(.feed) == true
        if canLead, !hasFeed, view.localHealth == .healthy {
            return try await lead(
                deltas, plan, level, timeoutMilliseconds: timeoutMilliseconds, incarnation: incarnation, trace: trace)
        }
        let deadline: UInt64 = host.time.monotonicNanoseconds &+ UInt64(timeoutMilliseconds) &* 1_000_000
        var remaining: UInt32 = timeoutMilliseconds
        var lastFailure = CoordinationFailure.unavailable(level, required: rule.needed, alive: 0)
        let allowed: UInt64 = view.writable(of: plan) & plan.readers & (level.isDatacenterLocal ? rule.members : .max)
        let order: [Int] = hasFeed ? commonLeaders.order(plan, allowed, level) : leaders(plan, allowed, level)
        for (attempt, position) in order.enumerated() {
            let node: NodeID = plan.set.node(at: position)
            do throws(CoordinationFailure) {
                if node == view.local {
                    guard canLead else { continue }
                    return try await lead(
                        deltas, plan, level, timeoutMilliseconds: remaining, incarnation: incarnation, trace: trace)
                }
                let leader = AwaitedLeader()
                let link: PeerLink = view.messages.link(to: node, lane: .data)
                let outcome: SendOutcome = link.begin(
                    .counterMutation, for: leader, tag: 0, timeoutMilliseconds: remaining, placement: plan.placement,
                    trace: trace)
                guard outcome == .ready else {
                    if outcome == .overloaded { lastFailure = .overloaded }
                    continue
                }
                var request: CounterRequest = CounterRequest(
                    level: level, limitMilliseconds: remaining - min(remaining / 10, 250), deltas: deltas,
                    incarnation: view.messages.formats >= .backups ? incarnation : nil)
                request.mayDecline = order[(attempt + 1)...].contains(position)
                finish(request, on: link, to: node, plan)
                return try checkLeaderResponse(await leader.wait(), level, rule, node)
            } catch {
                guard case .unavailable = error else {
                    if hasFeed { commonLeaders.noteFailure(of: node) }
                    throw error
                }
                // That replica applied nothing, so it is safe to try the next one.
                lastFailure = error
            }
            guard host.time.monotonicNanoseconds < deadline else { break }
            remaining = UInt32(clamping: milliseconds(until: deadline))
            // The remaining replicas of an outdated plan, this node included, may no longer own the partition.
            if plan.placement != view.placementEpoch, let token = Token(ofMutation: deltas.span.bytes) {
                return try await write(
                    deltas, view.renewed(plan, token), level, timeoutMilliseconds: remaining, incarnation: incarnation,
                    trace: trace)
            }
        }
        throw lastFailure
    }

    /// Whether the leader takes longer than a write does, because it waits for a distant or slow replica. Its response then
    /// says nothing about its health.
    private func isUntimed(_ level: Consistency, _ plan: ReplicaPlan) -> Bool {
        level == .all || !level.isDatacenterLocal && plan.set.counts.count > 1
    }

    /// Sends a request that has been begun on a link.
    private func finish(_ request: CounterRequest, on link: PeerLink, to leader: NodeID, _ plan: ReplicaPlan) {
        if isUntimed(request.level, plan) { link.leaveUntimed() }
        request.write(to: &link.output)
        link.end()
        if isUntimed(request.level, plan) { view.messages.examine(leader) }
    }

    /// - Throws: `.unavailable` if too few replicas accept writes.
    private func attainableRule(_ plan: ReplicaPlan, _ level: Consistency) throws(CoordinationFailure)
        -> ConsistencyRequirement
    {
        let rule: ConsistencyRequirement = plan.writeRule(level)
        if let shortage = rule.shortage(alive: view.writable(of: plan)) {
            throw .unavailable(level, required: shortage.required, alive: shortage.alive)
        }
        return rule
    }

    /// Whether this replica has lost data in the partition's token range.
    private func isIncomplete(_ table: TableStore?, for deltas: [UInt8]) -> Bool {
        guard let table, let token = Token(ofMutation: deltas.span.bytes) else { return false }
        return table.isIncomplete(token)
    }

    /// Returns the candidate leaders, best first. The healthy ones of the local datacenter are shuffled to spread the load.
    /// There is no spare for a slow leader, because it may still apply the update.
    ///
    /// This node may not know that the first has a slow disk. That one is then listed again at the end, and may decline before.
    private func leaders(_ plan: ReplicaPlan, _ alive: UInt64, _ level: Consistency) -> [Int] {
        let ranking: ReplicaRanking = view.ranking(alive, of: plan)
        var random = EntropyGenerator(host.entropy)
        let first: [Int] = Positions(ranking.healthy).filter { plan.set.isLocal[$0] }.shuffled(using: &random)
        let mayDecline: Bool =
            isUntimed(level, plan) && view.messages.formats >= .decliningLeaders
            && Positions(alive & ~ranking.farBehind).count { plan.set.isLocal[$0] } > 1
        return first + ranking.order.filter { !first.contains($0) } + first.prefix(mayDecline ? 1 : 0)
    }

    private func checkLeaderResponse(
        _ end: Result<[UInt8], MessageFailure>, _ level: Consistency, _ rule: ConsistencyRequirement, _ leader: NodeID
    ) throws(CoordinationFailure) {
        let unknown = CoordinationFailure.writeTimedOut(.counter, level, received: 0, required: rule.needed)
        switch end {
        case .success(let body):
            let failure: CoordinationFailure?
            do throws(DecodingError) {
                failure = try CounterResponse.read(body.span.bytes, level)
            } catch { throw unknown }
            if let failure { throw failure }
        case .failure(.refused(_, TransportFailure.stalePlacement, _)):
            throw .unavailable(level, required: rule.needed, alive: 0)
        case .failure(.refused(_, let code, _)):
            let reason: ReplicaFailure = ReplicaFailure(refusal: code)
            if reason == .timedOut { throw unknown }
            throw .writeFailed(.counter, level, received: 0, required: rule.needed, failures: [leader: reason])
        case .failure: throw unknown
        }
    }

    // MARK: Leader

    /// Applies a counter write as its leader and replicates the result.
    ///
    /// - Throws: `CoordinationFailure`; `.unavailable` and `.overloaded` only if nothing was applied.
    package func lead(
        _ bytes: [UInt8], _ plan: ReplicaPlan, _ level: Consistency, timeoutMilliseconds: UInt32,
        incarnation: UInt64? = nil, trace: RequestTrace? = nil
    ) async throws(CoordinationFailure) {
        let rule: ConsistencyRequirement = try attainableRule(plan, level)
        let deadline: UInt64 = host.time.monotonicNanoseconds &+ UInt64(timeoutMilliseconds) &* 1_000_000
        let outcome = CounterOutcome(level, rule, view.local)
        let deltas: CounterDeltas
        do throws(DecodingError) {
            deltas = try CounterDeltas(bytes)
        } catch { throw outcome.failure(.unknown) }
        // The range has moved since the coordinator chose this node. The coordinator will try another replica.
        guard plan.isLocalReader else { throw .unavailable(level, required: rule.needed, alive: 0) }
        guard let table = replica.store.table(deltas.table) else { throw outcome.failure(.incompatibleSchema) }
        if let incarnation, incarnation != table.incarnation { throw outcome.failure(.incompatibleSchema) }
        if table.isIncomplete(deltas.token) { throw .unavailable(level, required: rule.needed, alive: 0) }
        trace?.add("Reading and incrementing counter values")
        let (mutation, position, ticket, change) = try await applyDeltas(deltas, table, deadline, outcome)
        trace?.addWrite(to: table)
        if !replica.wait(for: position, outcome, tag: 0, isCounter: true, timeoutMilliseconds: timeoutMilliseconds) {
            outcome.writeEnded(0, .durable)
        }
        writes.replicate(
            mutation.span.bytes, appliedAt: position, ticket, plan, level, .counter,
            timeoutMilliseconds: UInt32(clamping: milliseconds(until: deadline)), observer: outcome, tag: 0,
            change: change, trace: trace)
        if let failure = await outcome.wait() { throw failure }
    }

    private func milliseconds(until deadline: UInt64) -> UInt64 {
        let now: UInt64 = host.time.monotonicNanoseconds
        return deadline > now ? max(1, (deadline - now) / 1_000_000) : 1
    }

    /// Reads the local counts, adds the deltas and applies the result, all under the partition lock.
    private func applyDeltas(
        _ deltas: CounterDeltas, _ table: TableStore, _ deadline: UInt64, _ outcome: CounterOutcome
    ) async throws(CoordinationFailure) -> (
        mutation: [UInt8], position: LogPosition, ticket: WriteTicket, change: PendingChange?
    ) {
        if !locks.enterIfFree(deltas.token) {
            let timeout: Duration = .milliseconds(Int64(clamping: milliseconds(until: deadline)))
            guard await locks.enter(deltas.token, within: timeout, on: replica.store.loop) else {
                throw outcome.timeoutFailure
            }
        }
        defer { locks.leave(deltas.token) }
        // The mutation holds the total that is read now, so it cannot be ordered after a truncation that ends later.
        let stamp: Int64? = replica.admission.truncations?.stampOfTotals(
            in: table.id, at: host.time.monotonicNanoseconds)
        let ticket = WriteTicket(.counter, truncation: stamp, madeAt: replica.hintTimeForStoredRows(in: table.id))
        do throws(StorageError) {
            var shards: CounterShards
            if let found = try readLocalShardsFromMemory(deltas, table) {
                shards = found
            } else {
                shards = try await readLocalShards(deltas, table)
            }
            guard host.time.monotonicNanoseconds < deadline else { throw .closed }
            var mutation: [UInt8]
            do throws(DecodingError) {
                mutation = try deltas.resolved(by: &shards, number: counterClock.next())
            } catch { throw .decoding(error) }
            let change: PendingChange? =
                table.writeStages.contains(.feed) ? try await beginChange(mutation, deltas, table) : nil
            if let change { mutation = change.bytes }
            do throws(ReplicaError) {
                return (mutation, try await replica.applyWhenAdmitted(mutation, to: table, ticket), ticket, change)
            } catch {
                change?.end()
                guard case .storage(let failure) = error else { throw .closed }
                throw failure
            }
        } catch {
            switch error {
            case .overloaded: throw .overloaded
            case .closed: throw outcome.timeoutFailure
            default: throw outcome.failure(.unknown)
            }
        }
    }

    /// Stamps a counter update. It has only this node's counts, so readers need the old rows to show the new values.
    private func beginChange(_ mutation: [UInt8], _ deltas: CounterDeltas, _ table: TableStore)
        async throws(StorageError) -> PendingChange?
    {
        let image: StoredPartition = try await .image(before: mutation, in: table)
        let change: [UInt8]
        do { change = try image.merged(with: deltas.image()).attached(to: mutation) } catch { throw .decoding(error) }
        return try replica.changes?.stamper.begin(change.span.bytes)
    }

    /// Reads this node's own counter shards for the rows that the deltas update.
    private func readLocalShards(_ deltas: CounterDeltas, _ table: TableStore) async throws(StorageError)
        -> CounterShards
    {
        var found = CounterShards(node: table.counterID(of: view.local.uuid))
        let cursor: ReadCursor = table.cursor(
            ReadCommand(
                partitions: .one(token: deltas.token, key: deltas.key), slices: deltas.rows.map { .row($0) }))
        while true {
            switch try cursor.step() {
            case .end: return found
            case .blocked: try await cursor.load()
            case .partition: try CounterCoordinator.add(cursor.staticRow, nil, to: &found)
            case .row: try CounterCoordinator.add(cursor.row, [UInt8](cursor.clustering), to: &found)
            }
        }
    }

    /// Like `readLocalShards`, but returns nil if the read cannot be served from memory.
    private func readLocalShardsFromMemory(_ deltas: CounterDeltas, _ table: TableStore) throws(StorageError)
        -> CounterShards?
    {
        var found = CounterShards(node: table.counterID(of: view.local.uuid))
        let key: [UInt8] = deltas.key
        if deltas.hasStaticDeltas {
            switch try table.readStaticRow(token: deltas.token, key: key.span.bytes, scratch: &scratch) {
            case .none: break
            case .row(let row): try CounterCoordinator.add(row, nil, to: &found)
            case .needsCursor: return nil
            }
        }
        for clustering in deltas.rows {
            let response: SingleRowResult = try table.readRow(
                token: deltas.token, key: key.span.bytes, clustering: clustering.span.bytes, columns: nil,
                scratch: &scratch)
            switch response {
            case .none: break
            case .row(let row): try CounterCoordinator.add(row, clustering, to: &found)
            case .needsCursor: return nil
            }
        }
        return found
    }

    private static func add(
        _ row: UnsafeRawBufferPointer, _ clustering: [UInt8]?, to found: inout CounterShards
    ) throws(StorageError) {
        do throws(DecodingError) {
            try found.add(row, clustering: clustering)
        } catch { throw .decoding(error) }
    }
}

/// Waits until a counter write has met its consistency level and is in the leader's commit log. The leader's next write
/// starts from its own count, so it would overwrite a count that only its peers have.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
private final class CounterOutcome: Awaited<CoordinationFailure?>, WriteObserver, DurabilityWaiter, @unchecked Sendable
{
    private let level: Consistency
    private let rule: ConsistencyRequirement
    private let local: NodeID
    private var isReplicated = false
    private var isDurable = false

    init(_ level: Consistency, _ rule: ConsistencyRequirement, _ local: NodeID) {
        self.level = level
        self.rule = rule
        self.local = local
    }

    /// The failure for a timeout before the write was applied, or before it was durable in the local commit log.
    var timeoutFailure: CoordinationFailure {
        .writeTimedOut(.counter, level, received: isReplicated ? max(0, rule.needed - 1) : 0, required: rule.needed)
    }

    func failure(_ reason: ReplicaFailure) -> CoordinationFailure {
        .writeFailed(
            .counter, level, received: isReplicated ? max(0, rule.needed - 1) : 0, required: rule.needed,
            failures: [local: reason])
    }

    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        isReplicated = failure == nil
        settle(failure.map { $0 as? CoordinationFailure ?? timeoutFailure })
    }

    func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        switch end {
        case .durable:
            isDurable = true
            settle(nil)
        case .failed: finish(failure(.unknown))
        case .timedOut: finish(timeoutFailure)
        }
    }

    private func settle(_ failure: CoordinationFailure?) {
        if failure != nil || (isReplicated && isDurable) { finish(failure) }
    }
}
