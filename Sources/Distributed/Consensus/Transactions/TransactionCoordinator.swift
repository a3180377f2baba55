import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage
import Synchronization

/// Commits a transaction atomically across partitions, with one Paxos decision in each
/// (docs/decisions/transactions.md).
///
///     promises and reads ─▶ the caller's effects ─▶ an intent in each partition ─┬─▶ all chosen ─▶ commit ─▶ settle
///                                                                                └─▶ resolve ─▶ aborted ─▶ retry
package final class TransactionCoordinator: Sendable {
    private enum Verdict {
        case committed, aborted
    }

    package let sweeper: IntentSweeper
    private let resolver: TransactionResolver
    private let queue: TransactionQueue = TransactionQueue()
    private let seniority: Mutex<RetrySeniority> = Mutex(RetrySeniority())
    private var host: Host { resolver.host }

    init(_ resolver: TransactionResolver) {
        self.resolver = resolver
        sweeper = IntentSweeper(resolver)
    }

    /// Reads the partitions and stores the effects that `body` derives from them, atomically for all serial requests.
    ///
    /// `body` returns an effect for each partition. It may be called several times, and only its last call counts.
    ///
    /// - Throws: `CoordinationFailure.outcomeUnknown`; a write timeout or failure of the kind `.simple` if the
    ///   transaction has committed and has not reached its commit level yet. After any other error it is not applied,
    ///   and never will be.
    package func run<Value>(
        _ request: TransactionRequest, _ body: (TransactionAttempt) async throws -> (effects: [PartitionEffect], Value)
    ) async throws -> Value {
        try await reserveMemory(for: request)
        do {
            return try await queueAndExecute(request, body)
        } catch is TransactionMemory.Shortage {
            // With a reservation, the second run has no shortage.
            guard await request.permit?.waitForMemory(until: request.timeouts.contentionDeadline(host.time)) == true
            else { throw CoordinationFailure.noReadMemory }
            return try await queueAndExecute(request, body)
        }
    }

    /// All partitions start at once, each with its tasks and messages, and with at least one row.
    private func reserveMemory(for request: TransactionRequest) async throws(CoordinationFailure) {
        guard let permit = request.permit else { return }
        let store: ShardStore? = resolver.shards.first(where: \.loop.isCurrent)?.replica.shard.store
        let fitsInSlot: Bool = request.partitions.count <= 8
        let byteCount: Int = request.partitions.reduce(0) { (sum: Int, partition: TransactionRequest.Partition) in
            let table: TableStore? = store?.table(partition.table)
            return sum
                + (fitsInSlot ? table?.readReservation ?? 0 : (20 << 10) + 4 * (table?.expectedRowByteCount ?? 0))
        }
        if byteCount == 0 { return }
        let deadline: UInt64 = request.timeouts.contentionDeadline(host.time)
        // Several transactions may have been promoted before any of them has counted its need.
        guard await permit.expect(byteCount, until: deadline), await permit.waitForMemory(until: deadline) else {
            throw .noReadMemory
        }
    }

    private func queueAndExecute<Value>(
        _ request: TransactionRequest, _ body: (TransactionAttempt) async throws -> (effects: [PartitionEffect], Value)
    ) async throws -> Value {
        let tokens: [Token] = Set(request.partitions.map(\.token)).sorted()
        let since: Int64 =
            seniority.withLock { $0.removeOldest(for: tokens, now: host.time.monotonicNanoseconds) }
            ?? resolver.shards[0].view.clock.next()
        let deadline: UInt64 = request.timeouts.contentionDeadline(host.time)
        let parts: [TransactionPart] = try await resolver.gather(request.partitions, by: \.token) {
            partition, paxos, completion in
            completion(Result { try TransactionPart(partition, of: request, since: since, deadline: deadline, paxos) })
        }
        defer {
            for part in parts { resolver.shard(of: part.token).loop.execute { part.end() } }
        }
        let exclusive: [TransactionPart] = parts.filter { !$0.isShared }
        let shared: Set<Token> = exclusive.count == parts.count ? [] : Set(tokens).subtracting(exclusive.map(\.token))
        do {
            guard
                await queue.enter(
                    tokens, shared: shared, since: since, within: request.timeouts.contention, on: resolver.currentLoop)
            else { throw try await each([parts[0]]) { $1(.success($0.lockTimedOut())) }[0] }
            defer { queue.leave(tokens) }
            try await lock(exclusive)
            return try await execute(parts, request, since: since, body)
        } catch let failure as CoordinationFailure {
            await recordSeniority(since, of: parts, for: tokens)
            throw failure
        }
    }

    private func recordSeniority(_ since: Int64, of parts: [TransactionPart], for tokens: [Token]) async {
        for part in parts where await resolver.shard(of: part.token).loop.value({ part.hasYielded }) {
            return seniority.withLock { $0.keep(since, for: tokens, now: host.time.monotonicNanoseconds) }
        }
    }

    private func execute<Value>(
        _ parts: [TransactionPart], _ request: TransactionRequest, since: Int64,
        _ body: (TransactionAttempt) async throws -> (effects: [PartitionEffect], Value)
    ) async throws -> Value {
        var isRetry: Bool = false
        while true {
            let snapshots: [PartitionSnapshot] = try await each(parts) { [isRetry] in
                $0.prepare(isRetry: isRetry, $1)
            }
            isRetry = true
            if isLikelyToAbort(snapshots) { continue }
            let choice: Result<(effects: [PartitionEffect], Value), any Error>
            do {
                choice = .success(
                    try await body(TransactionAttempt(snapshots: snapshots, parts: parts, resolver: resolver)))
            } catch is TransactionAttempt.Overtaken {
                continue
            } catch let error as TransactionMemory.Shortage {
                throw error
            } catch { choice = .failure(error) }
            // A single read takes effect by itself, like a serial read. Replicas need not learn a time that nobody has seen.
            if parts.count == 1, parts[0].isReadOnce, !request.usesCommitTime, !snapshots[0].hasExpiringCells {
                return try choice.get().1
            }
            guard try await areUnchanged(parts.filter(\.isShared)) else { continue }
            guard case .success(let (effects, value)) = choice, !effects.allSatisfy(\.isEmpty) else {
                // Validate after an error too: it may come from rows that never existed at the same time.
                if try await each(parts.filter { !$0.isShared }, { $0.validate($1) }).contains(false) {
                    continue
                }
                return try choice.get().1
            }
            if try await decide(parts, snapshots, effects, request, since: since) == .committed { return value }
        }
    }

    /// The transaction takes effect at the start of this check, if its other partitions then accept its ballots.
    private func areUnchanged(_ shared: [TransactionPart]) async throws -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.readWithoutIntent) { return true }
        #endif
        return try await !each(shared) { $0.checkUnchanged($1) }.contains(false)
    }

    /// Whether another request came between the prepare rounds. Preparing again costs less than an abort.
    private func isLikelyToAbort(_ snapshots: [PartitionSnapshot]) -> Bool {
        #if PLANTS
        // This check would hide nearly all effects of the injected bug.
        if InjectedBug.isEnabled(.readWithoutIntent) { return false }
        #endif
        return snapshots.count > 1 && snapshots.contains(where: \.wasContended)
    }

    /// Waits for the conditional writes and serial reads of this node. Locks are by token.
    private func lock(_ parts: [TransactionPart]) async throws {
        var last: Token?
        for part in parts.sorted(by: { $0.token < $1.token }) where part.token != last {
            last = part.token
            if part.run.paxos.loop.isCurrent, part.run.enterIfFree() { continue }
            _ = try await each([part]) { $0.lock($1) }
        }
    }

    private func decide(
        _ parts: [TransactionPart], _ snapshots: [PartitionSnapshot], _ effects: [PartitionEffect],
        _ request: TransactionRequest, since: Int64
    ) async throws -> Verdict {
        let indexes: [Int] = parts.indices.filter { !parts[$0].isShared }
        let voters: [TransactionPart] = indexes.map { parts[$0] }
        let record: TransactionRecord = TransactionRecord(
            participants: indexes.map { snapshots[$0].participant }, schemaEpoch: request.schemaEpoch,
            datacenter: request.serial == .localSerial ? parts[0].localDatacenter : nil)
        request.trace?.add("Proposing intents in \(voters.count) partitions")
        let votes: [TransactionPart.Vote]
        do {
            votes = try await resolver.gather(indexes.map { (parts[$0], effects[$0]) }, by: \.0.token) {
                pair, _, completion in
                pair.0.propose(pair.1, record, completion)
            }
        } catch { throw unknownOutcome(request) }
        if try await verdict(votes, of: voters, record, request, since: since) == .aborted { return .aborted }
        do {
            try await resolver.recordForBackups(indexes.map { (parts[$0].run, effects[$0].mutation) })
            _ = try await each(voters) { $0.commit($1) }
            // The parts keep their locks until they end, in a later job of the same loops.
            for part in voters { part.run.paxos.loop.execute { part.announceSettlement() } }
        } catch let failure as CoordinationFailure {
            throw failure
        } catch {
            throw CoordinationFailure.writeTimedOut(.simple, request.commit, received: 0, required: 1)
        }
        return .committed
    }

    private func verdict(
        _ votes: [TransactionPart.Vote], of parts: [TransactionPart], _ record: TransactionRecord,
        _ request: TransactionRequest, since: Int64
    ) async throws -> Verdict {
        var (chosenCount, refusals): (Int, [(any Error)?]) = (0, [])
        for vote in votes {
            if case .chosen = vote { chosenCount += 1 }
            if case .refused(let error) = vote { refusals.append(error) }
        }
        if chosenCount == votes.count { return .committed }
        var findings: [IntentFinding] = []
        if refusals.count < votes.count {
            let deadline: UInt64 = request.timeouts.contentionDeadline(host.time)
            do {
                findings = try await resolver.resolve(
                    record, since: since, deadline: deadline, request.timeouts, request.trace)
            } catch {
                // The replicas will resolve it, and log any failure. Only a rejected intent now determines the outcome.
                request.trace?.add("The transaction could not be resolved: \(error)")
            }
        }
        for case let error? in refusals { throw error }
        if !refusals.isEmpty { return .aborted }
        if findings.contains(.recorded) { return .committed }
        if findings.contains(.discarded) { return .aborted }
        // One partition is not enough: a truncation that this node has missed makes it forget a commit.
        guard !findings.isEmpty, findings.allSatisfy({ $0 == .absent(isCertain: true) }),
            let undisturbed = try? await each(parts, { $1(.success($0.isUndisturbed)) }), undisturbed.contains(true)
        else {
            throw unknownOutcome(request)
        }
        return .aborted
    }

    private func unknownOutcome(_ request: TransactionRequest) -> CoordinationFailure {
        .outcomeUnknown(request.serial, received: 0, required: 1)
    }

    private func each<Value: Sendable>(
        _ parts: [TransactionPart],
        _ start: @escaping @Sendable (TransactionPart, @escaping TransactionPart.Completion<Value>) -> Void
    ) async throws -> [Value] {
        try await resolver.gather(parts, by: \.token) { part, _, completion in start(part, completion) }
    }
}
