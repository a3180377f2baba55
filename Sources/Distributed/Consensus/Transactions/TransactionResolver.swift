import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage
import Synchronization

/// Finishes or aborts a transaction from its record alone. Any number of nodes may do so concurrently, even while its
/// coordinator is still running.
///
///     inspect all ─┬─▶ all chosen, or one recorded ─▶ commit the rest ─┬─▶ announce the settlement
///                  └─▶ one absent ─▶ inspect the chosen again, and discard them
///
/// It takes no locks and never resolves a second transaction recursively, so resolvers cannot deadlock.
final class TransactionResolver: Sendable {
    /// The resolution state of one participant. `Sendable` is unchecked because it is confined to its partition's loop.
    private final class Inspection: @unchecked Sendable {
        let participant: TransactionRecord.Participant
        /// Nil if the table has been dropped.
        var run: PaxosRun?
        var finding: IntentFinding = .absent(isCertain: false)

        init(_ participant: TransactionRecord.Participant) { self.participant = participant }
    }

    /// A transaction, and the request that resolves it.
    private struct ResolutionKey: Hashable {
        let origin: Ballot?
        let since: Int64
    }

    private let running: Mutex<[ResolutionKey: LoopWork<[IntentFinding], any Error>]> = Mutex([:])
    let shards: [PaxosCoordinator]
    let host: Host
    private let slices: ShardSlices

    init(_ shards: [PaxosCoordinator], _ slices: ShardSlices, _ host: Host) {
        (self.shards, self.slices, self.host) = (shards, slices, host)
        for shard in shards { shard.resolver.bind { [weak self] in self } }
    }

    var currentLoop: any Loop { shards.first(where: \.loop.isCurrent)?.loop ?? shards[0].loop }

    func shard(of token: Token) -> PaxosCoordinator { shards[slices.shard(of: token)] }

    /// Runs `body` for all elements concurrently, each on the loop of its token. It waits for all, even if one throws.
    ///
    /// One element of the caller's loop runs in the caller's task.
    func map<Element: Sendable, Value: Sendable>(
        _ elements: [Element], by token: (Element) -> Token,
        _ body: @escaping @Sendable (Element, PaxosCoordinator) async throws -> Value
    ) async throws -> [Value] {
        var mayRunHere: Bool = true
        let tasks: [LoopWork<Value, any Error>?] = elements.map { (element: Element) in
            let paxos: PaxosCoordinator = shard(of: token(element))
            guard mayRunHere, paxos.loop.isCurrent else {
                return LoopWork("part of a transaction", on: paxos.loop, of: host) { try await body(element, paxos) }
            }
            mayRunHere = false
            return nil
        }
        var (values, failure): ([Value?], (any Error)?) = (Array(repeating: nil, count: elements.count), nil)
        for index in tasks.indices where tasks[index] == nil {
            do {
                values[index] = try await body(elements[index], shard(of: token(elements[index])))
            } catch { failure = failure ?? error }
        }
        for index in tasks.indices {
            guard let work = tasks[index] else { continue }
            do { values[index] = try await work.value() } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
        return values.compactMap(\.self)
    }

    /// Like `map`, for work that reports to a completion. It starts no task.
    func gather<Element: Sendable, Value: Sendable>(
        _ elements: [Element], by token: (Element) -> Token,
        _ start: @escaping @Sendable (Element, PaxosCoordinator, @escaping TransactionPart.Completion<Value>) -> Void
    ) async throws -> [Value] {
        if elements.isEmpty { return [] }
        // Each slot has one writer, and the countdown orders the writes before the reads.
        nonisolated(unsafe) let results: UnsafeMutableBufferPointer<Result<Value, any Error>?> = .allocate(
            capacity: elements.count)
        results.initialize(repeating: nil)
        defer { results.deinitialize().deallocate() }
        await withUnsafeContinuation { (waiter: UnsafeContinuation<Void, Never>) in
            let countdown: Countdown = Countdown(from: elements.count, waiter)
            for (index, element) in elements.enumerated() {
                let paxos: PaxosCoordinator = shard(of: token(element))
                let completion: TransactionPart.Completion<Value> = { result in
                    invariant(results[index] == nil, "each part reports once")
                    results[index] = result
                    countdown.decrement()
                }
                if paxos.loop.isCurrent {
                    start(element, paxos, completion)
                } else {
                    paxos.loop.execute { start(element, paxos, completion) }
                }
            }
        }
        return try results.compactMap { try $0?.get() }
    }

    /// Returns what was found in each participant, once no intent of the transaction is still pending.
    ///
    /// - Parameters:
    ///   - since: the start time of the request that needs the resolution, which determines its priority.
    ///   - deadline: on the monotonic clock.
    func resolve(
        _ record: TransactionRecord, since: Int64, deadline: UInt64, _ timeouts: PaxosTimeouts, _ trace: RequestTrace?
    ) async throws -> [IntentFinding] {
        // All parts of one request may meet the same transaction, and their ballots would overtake each other.
        let resolutionKey: ResolutionKey = ResolutionKey(origin: record.participants.first?.origin, since: since)
        let loop: any Loop = currentLoop
        let work: LoopWork<[IntentFinding], any Error> = running.withLock { tasks in
            let work: LoopWork<[IntentFinding], any Error> =
                tasks[resolutionKey]
                ?? LoopWork("resolve a transaction", on: loop, of: host) { [self] in
                    defer { running.withLock { $0[resolutionKey] = nil } }
                    return try await execute(record, since: since, deadline: deadline, timeouts, trace)
                }
            tasks[resolutionKey] = work
            return work
        }
        return try await work.value()
    }

    private func execute(
        _ record: TransactionRecord, since: Int64, deadline: UInt64, _ timeouts: PaxosTimeouts, _ trace: RequestTrace?
    ) async throws -> [IntentFinding] {
        let all: [Inspection] = record.participants.map(Inspection.init)
        try await each(all) { inspection, paxos in
            guard let request = try await Self.request(inspection.participant, record, timeouts, trace, paxos) else {
                return
            }
            let run: PaxosRun = PaxosRun(request, isRead: false, since: since, deadline: deadline, paxos)
            inspection.run = run
            // Without a quorum in one participant, ballots in the others would only write their intents again.
            try paxos.requireQuorum(toResolve: run)
        }
        var failure: (any Error)?
        do { try await finish(all) } catch { failure = error }
        try await each(all) { [isSettled = failure == nil] inspection, paxos in
            guard let run = inspection.run else { return }
            // A settlement record for an abort would overwrite that of the partition's last decision.
            guard isSettled, inspection.finding == .recorded else { return paxos.release(run.highest, run) }
            paxos.announceSettlement(of: inspection.participant.origin, releasing: run.highest, run)
        }
        if let failure { throw failure }
        return all.map(\.finding)
    }

    /// Commits or discards every pending intent.
    private func finish(_ all: [Inspection]) async throws {
        try await each(all) { inspection, paxos in
            guard let run = inspection.run else { return }
            inspection.finding = try await paxos.inspect(inspection.participant.origin, isAborted: false, run)
        }
        let areAllChosen: Bool = all.allSatisfy(\.finding.isChosen)
        if areAllChosen {
            reached(.transactionCompletedByResolver)
            try await recordForBackups(
                all.compactMap { (inspection: Inspection) in
                    guard case .chosen(let intent) = inspection.finding, let run = inspection.run else { return nil }
                    return (run, intent.mutation)
                })
        } else if !all.contains(where: { $0.finding == .recorded }) {
            // An intent is also absent if the transaction was settled meanwhile. The others are then found recorded.
            try await each(all.filter(\.finding.isChosen)) { inspection, paxos in
                guard let run = inspection.run else { return }
                reached(.transactionDiscardedByResolver)
                inspection.finding = try await paxos.inspect(inspection.participant.origin, isAborted: true, run)
            }
        }
        invariant(
            areAllChosen || all.contains { $0.finding == .recorded } || !all.contains(where: \.finding.isChosen),
            "an intent is committed only if all were chosen")
        try await each(all) { inspection, _ in
            guard case .chosen(let intent) = inspection.finding, let run = inspection.run else { return }
            try await run.pursue(.commit(intent))
            inspection.finding = .recorded
        }
    }

    private func each(
        _ inspections: [Inspection], _ body: @escaping @Sendable (Inspection, PaxosCoordinator) async throws -> Void
    ) async throws {
        _ = try await map(inspections, by: \.participant.token, body)
    }

    /// Nil if the participant's table has been dropped.
    private static func request(
        _ participant: TransactionRecord.Participant, _ record: TransactionRecord, _ timeouts: PaxosTimeouts,
        _ trace: RequestTrace?, _ paxos: PaxosCoordinator
    ) async throws -> PaxosRequest? {
        let shard: ReplicaShard = paxos.replica.shard
        try await shard.waitForSchema(record.schemaEpoch)
        guard shard.store.table(participant.table)?.definition.incarnation == participant.incarnation else {
            return nil
        }
        guard let plan = paxos.replica.placement?.plan(of: participant.table, participant.token) else {
            throw ReplicaError.unknownTable(participant.table)
        }
        // No rows are needed, but a page also says which truncations its replica has finished.
        let now: Int64 = shard.trustedSeconds
        let command: ReadCommand = ReadCommand(
            partitions: .one(token: participant.token, key: participant.key), slices: [])
        var request: PaxosRequest = PaxosRequest(
            key: participant.key, plan: plan, serial: record.serial, commit: .any,
            read: PageRequest(table: participant.table, command: command, nowSeconds: now, graceStart: 0, rowLimit: 1),
            timeouts: timeouts, trace: trace)
        request.datacenter = record.datacenter
        return request
    }
}

/// Resumes a task when work on several loops has ended.
private final class Countdown: Sendable {
    private let remaining: Atomic<Int>
    private let waiter: UnsafeContinuation<Void, Never>

    init(from count: Int, _ waiter: UnsafeContinuation<Void, Never>) {
        remaining = Atomic(count)
        self.waiter = waiter
    }

    func decrement() {
        if remaining.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 { waiter.resume() }
    }
}
