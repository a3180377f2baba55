package import Cluster
import DataModel
package import Environment
package import Primitives
import Storage
import Synchronization

/// This node's batchlog. Stores batches for coordinators and replays those that are not removed in time.
///
///     store ─▶ system.batches, durable ─▶ respond ─▶ … ─▶ remove
///                                                     └─▶ not removed: replay ─▶ replicas ─▶ remove
///
/// A batch is stale after twice the write timeout: its coordinator has failed, or a mutation has missed its consistency
/// level. Replay is idempotent on replicas that already have the mutations.
package final class BatchLog: Sendable {
    package struct Options: Sendable {
        /// The interval between checks for stale batches.
        package var period: Duration = .seconds(10)
        /// `write_request_timeout`. A batch is stale at twice this age.
        package var writeTimeout: Duration = .seconds(2)
        /// `batchlog_replay_throttle` in bytes per second, divided by the number of nodes; 0 for no limit.
        package var throttleBytesPerSecond: Int = 1_024 << 10
        package var reportUndecodable: @Sendable (_ batch: UUID, _ reason: String) -> Void = { _, _ in }

        package init() {}
    }

    /// Totals since startup.
    package struct Counters: Hashable, Sendable {
        package var stored = 0
        package var replayed = 0
        /// Replays in which some mutation reached no replica.
        package var failedReplays = 0
        /// Mutations skipped because their table was dropped or truncated, or they are older than `gc_grace_seconds`.
        package var obsoleteMutations = 0
        /// Batches that cannot be decoded. They remain in the table.
        package var unreadable = 0

        package init() {}
    }

    private struct Shared: Sendable {
        /// When each batch was stored, by this node's clock, in microseconds.
        var storedAtMicroseconds: [UUID: Int64] = [:]
        var counters = Counters()
        /// For batches that wait for a replica, the indexes of the mutations that were last replayed.
        var waiting: [UUID: [Int]] = [:]
        var isReplaying = false
        var hasUnreadShards: Bool = true
        var otherNodeCount = 0
        var throttleBytesPerSecond = 0
    }

    private let table: BatchTable
    private let node: NodeReplica
    private let writes: PartitionWrites
    private let clock: HybridClock
    private let host: Host
    private let options: Options
    private let tables: TableLookup
    private let truncatedAt: @Sendable (UUID) -> Int64?
    private let shared = Mutex(Shared())
    private let tasks: TaskSet

    /// - Parameters:
    ///   - tables: looks up tables. It must cover the whole schema by the time `start` is called.
    ///   - truncatedAt: when a table was last truncated on this node, by this node's clock.
    package init(
        table: BatchTable, node: NodeReplica, writes: PartitionWrites, clock: HybridClock, host: Host,
        options: Options = Options(), tables: @escaping TableLookup,
        truncatedAt: @escaping @Sendable (UUID) -> Int64? = { _ in nil }
    ) {
        self.table = table
        self.node = node
        self.writes = writes
        self.clock = clock
        (self.host, self.tasks) = (host, TaskSet(host))
        self.options = options
        self.tables = tables
        self.truncatedAt = truncatedAt
        shared.withLock { $0.throttleBytesPerSecond = options.throttleBytesPerSecond }
    }

    // MARK: Lifecycle

    /// Starts replaying stale batches, including those from before a restart. Call once, after the schema is loaded.
    package func start() {
        tasks.start("batch log") { [self] in
            var unread: [Int] = await findStored(on: Array(node.shards.indices))
            while await host.time.tick(options.period) {
                unread = await findStored(on: unread)
                await replay()
            }
        }
    }

    package func stop() async { await tasks.stop() }

    /// Implements `nodetool setbatchlogreplaythrottle`; 0 means no limit.
    package func setThrottle(bytesPerSecond: Int) {
        shared.withLock { $0.throttleBytesPerSecond = max(0, bytesPerSecond) }
    }

    /// Sets how many other nodes may be replaying. The throttle is divided among all nodes.
    package func setOtherNodeCount(_ count: Int) {
        shared.withLock { $0.otherNodeCount = max(0, count) }
    }

    package var counters: Counters { shared.withLock { $0.counters } }

    var truncations: TruncationTimes? { node.truncations }

    package var batchCount: Int { shared.withLock { $0.storedAtMicroseconds.count } }

    /// Whether `batchCount` may omit batches stored before the last restart.
    package var hasUnreadShards: Bool { shared.withLock { $0.hasUnreadShards } }

    // MARK: Storing

    func shard(of batch: UUID) -> Int { node.slices.shard(of: BatchTable.token(batch)) }

    var currentShard: ReplicaShard? { node.shards.first(where: \.store.loop.isCurrent) }

    /// Stores a batch. The completion runs on `loop` once the batch is durable or has failed, possibly before this returns.
    func store(_ batch: StoredBatch, from loop: any Loop, _ completion: @escaping @Sendable (ReplicaError?) -> Void) {
        // Replay would treat a table that is still unknown here as dropped, and apply only part of the batch.
        if let epoch = batch.schemaEpoch, case let first = node.shards[0], epoch > first.admission.schemaEpoch {
            host.background.run("wait for the schema of a batch", on: first.store.loop) { [self] in
                do throws(ReplicaError) { try await first.waitForSchema(epoch) } catch {
                    return loop.execute { completion(error) }
                }
                loop.execute { [self] in storeWithSchema(batch, from: loop, completion) }
            }
        } else {
            storeWithSchema(batch, from: loop, completion)
        }
    }

    private func storeWithSchema(
        _ batch: StoredBatch, from loop: any Loop, _ completion: @escaping @Sendable (ReplicaError?) -> Void
    ) {
        let now: Int64 = clock.nextCorrected()
        // If a table is recreated after `now`, replay detects that by its creation time.
        var lastTable: UUID?
        for mutation in batch.mutations {
            guard let epoch = batch.schemaEpoch, let id = UUID(mutation.span.bytes),
                exchange(&lastTable, with: id) != id,
                let replication = tables(id)
            else { continue }
            guard replication.incarnation <= epoch else { return completion(.staleSchema) }
            // If a TRUNCATE has overtaken the batch, storing it now would make it appear newer than the TRUNCATE.
            if let knownStamp = batch.truncation, let stamp = node.truncations?.announced(id), stamp > knownStamp {
                return completion(.truncated(stamp))
            }
        }
        let mutation: [UInt8] = table.storing(batch, at: now)
        let shard: ReplicaShard = owner(of: mutation)
        write(mutation, on: shard) { [self] failure in
            if failure == nil {
                shared.withLock { shared in
                    shared.storedAtMicroseconds[batch.id] = now
                    shared.counters.stored += 1
                }
                shard.recordGroup(batch.mutations)
            }
            if loop.isCurrent { completion(failure) } else { loop.execute { completion(failure) } }
        }
    }

    /// Removes a completed batch. If the removal fails, the batch is replayed, which is harmless.
    ///
    /// - Parameter completion: runs on any loop.
    func remove(_ batch: UUID, _ completion: @escaping @Sendable () -> Void) {
        let storedAt: Int64? = shared.withLock { $0.storedAtMicroseconds.removeValue(forKey: batch) }
        let timestamp: Int64 = max(clock.next(), storedAt.map { $0 &+ 1 } ?? .min)
        let mutation: [UInt8] = table.removing(batch, at: timestamp, nowSeconds: host.time.wallSeconds)
        write(mutation, on: owner(of: mutation)) { [self] failure in
            if failure != nil, let storedAt { shared.withLock { $0.storedAtMicroseconds[batch] = storedAt } }
            completion()
        }
    }

    private func owner(of mutation: [UInt8]) -> ReplicaShard {
        node.shards[node.slices.shard(of: Token(ofMutation: mutation.span.bytes) ?? .minimum)]
    }

    /// The completion runs on the shard.
    private func write(
        _ mutation: [UInt8], on shard: ReplicaShard, _ completion: @escaping @Sendable (ReplicaError?) -> Void
    ) {
        if shard.store.loop.isCurrent { return shard.apply(ownRow: mutation, WriteTicket(.batchLog), completion) }
        shard.store.loop.execute { shard.apply(ownRow: mutation, WriteTicket(.batchLog), completion) }
    }

    // MARK: Replaying

    /// Finds the batches stored before the last restart.
    ///
    /// - Returns: The shards that cannot be read yet, as while a corrupt SSTable is rewritten. Storage logs the cause.
    private func findStored(on shards: [Int]) async -> [Int] {
        var unread: [Int] = []
        for shard in shards {
            do {
                let found: [(UUID, Int64)] = try await node.run(on: shard) { [self] in try await stored(on: $0) }
                shared.withLock { shared in
                    for (batch, time) in found where shared.storedAtMicroseconds[batch] == nil {
                        shared.storedAtMicroseconds[batch] = time
                    }
                }
            } catch {
                unread.append(shard)
            }
        }
        shared.withLock { $0.hasUnreadShards = !unread.isEmpty }
        return unread
    }

    private func stored(on shard: ReplicaShard) async throws -> [(UUID, Int64)] {
        var found: [(UUID, Int64)] = []
        try await read(ReadCommand(partitions: .all), on: shard) { batch, row in
            var storedAtMicroseconds: Int64 = 0
            do throws(DecodingError) {
                storedAtMicroseconds = try RowReader(unsafe RawSpan(_unsafeBytes: row)).baseTimestamp
            } catch {
                // Replay counts unreadable batches.
            }
            clock.observe(storedAtMicroseconds)
            found.append((batch, storedAtMicroseconds))
        }
        return found
    }

    private func read(
        _ command: ReadCommand, on shard: ReplicaShard, _ body: (UUID, UnsafeRawBufferPointer) -> Void
    ) async throws {
        guard let store = shard.store.table(table.tableID) else { return }
        let cursor: ReadCursor = store.cursor(command)
        while true {
            switch try cursor.step() {
            case .end: return
            case .blocked: try await cursor.load()
            case .partition: continue
            case .row: if let batch = BatchTable.batch(cursor.key) { body(batch, cursor.row) }
            }
        }
    }

    /// Replays the stale batches (`nodetool replaybatchlog`). Does nothing if a replay is already running.
    package func replay() async {
        let isFirst: Bool = shared.withLock { shared in
            defer { shared.isReplaying = true }
            return !shared.isReplaying
        }
        guard isFirst else { return }
        defer {
            shared.withLock { shared in
                shared.waiting = shared.waiting.filter { shared.storedAtMicroseconds[$0.key] != nil }
                shared.isReplaying = false
            }
        }
        let staleCutoff: Int64 = clock.date &- 2 &* options.writeTimeout.microseconds
        let stale: [UUID] = shared.withLock { shared in
            shared.storedAtMicroseconds.filter { $0.value <= staleCutoff }.sorted {
                ($0.value, $0.key.high, $0.key.low) < ($1.value, $1.key.high, $1.key.low)
            }.map(\.key)
        }
        for batch in stale where !Task.isCancelled {
            do throws(CancellationError) {
                guard try await replay(batch) else {
                    shared.withLock { if $0.storedAtMicroseconds[batch] != nil { $0.counters.failedReplays += 1 } }
                    continue
                }
            } catch { return }
            await withUnsafeContinuation { waiter in remove(batch) { waiter.resume() } }
        }
    }

    private typealias Entry = (mutations: [[UInt8]], storedAtMicroseconds: Int64)

    private struct UndecodableBatch: Error { let reason: String }

    /// Nil if the batch has been removed.
    private func entry(of batch: UUID) async throws -> Entry? {
        let command: ReadCommand = ReadCommand(
            partitions: .one(token: BatchTable.token(batch), key: BatchTable.key(batch)))
        return try await node.run(on: shard(of: batch)) { [self] shard in
            var found: Result<Entry?, any Error>?
            try await read(command, on: shard) { _, row in found = Result { try table.read(row) } }
            switch found {
            case nil: return nil
            case .success(let entry?): return entry
            case .success(nil): throw UndecodableBatch(reason: "its format is unsupported")
            case .failure(let error): throw UndecodableBatch(reason: "\(error)")
            }
        }
    }

    /// Passes the mutations of each batch that may be applied in part to `body`. Returns false if some cannot be read.
    package func forEachStoredBatch(_ body: ([[UInt8]]) async throws -> Void) async throws -> Bool {
        var isComplete: Bool = hasUnreadShards ? await findStored(on: Array(node.shards.indices)).isEmpty : true
        for batch in shared.withLock({
            $0.storedAtMicroseconds.sorted { ($0.value, $0.key.high) < ($1.value, $1.key.high) }
        }) {
            do {
                guard let entry = try await entry(of: batch.key) else { continue }
                try await body(
                    entry.mutations.filter { replication(of: $0, storedAt: entry.storedAtMicroseconds) != nil })
            } catch is UndecodableBatch { isComplete = false }
        }
        return isComplete && counters.unreadable == 0
    }

    /// Replays one batch. Returns false if it must remain in the batchlog.
    private func replay(_ batch: UUID) async throws(CancellationError) -> Bool {
        let entry: Entry
        do {
            guard let first = try await self.entry(of: batch) else {
                shared.withLock { $0.storedAtMicroseconds[batch] = nil }
                return false
            }
            entry = first
        } catch let failure as UndecodableBatch {
            options.reportUndecodable(batch, failure.reason)
            // The batch may be in a newer format. A release that can read it will find it at startup.
            shared.withLock { shared in
                if shared.storedAtMicroseconds.removeValue(forKey: batch) != nil { shared.counters.unreadable += 1 }
            }
            return false
        } catch { return false }
        guard let (reachable, level) = await reachableMutations(of: entry) else { return false }
        let isWhole: Bool = reachable.count == entry.mutations.count
        if !isWhole, shared.withLock({ $0.waiting[batch] }) == reachable { return false }
        let mutations: [[UInt8]] = reachable.map { entry.mutations[$0] }
        try await waitForThrottle(mutations.reduce(0) { $0 + $1.count })
        // Create the ticket before filtering the mutations, so that replicas reject them after any later truncation.
        // Hints inherit the age of the batch.
        let admission: WriteAdmission = node.shards[0].admission
        let ticket = WriteTicket(
            .batchLog, schemaEpoch: admission.schemaEpoch,
            truncation: truncation(before: entry.storedAtMicroseconds, of: entry.mutations),
            madeAt: entry.storedAtMicroseconds)
        guard
            let prepared = await preparedForFeeds(
                replayableWrites(mutations, storedAtMicroseconds: entry.storedAtMicroseconds))
        else {
            return false
        }
        // Filter again, because reading images can take a long time.
        let failures: [CoordinationFailure] = await self.writes.write(
            replayableWrites(prepared.map(\.mutation), storedAtMicroseconds: entry.storedAtMicroseconds),
            level, .batch,
            ticket: ticket,
            timeoutMilliseconds: UInt32(clamping: options.writeTimeout.microseconds / 1_000))
        guard failures.isEmpty else { return false }
        reached(.batchReplayed)
        shared.withLock { if isWhole { $0.counters.replayed += 1 } else { $0.waiting[batch] = reachable } }
        return isWhole
    }

    /// The indexes of the mutations that need not wait for a replica.
    ///
    /// A batch stays until a replica has each mutation, because hints expire and backups do not read them. Only a node that is
    /// leaving settles for hints, which it passes on.
    private func reachableMutations(of entry: Entry) async -> (indexes: [Int], level: Consistency)? {
        try? await node.run(on: 0) { [self] (shard: ReplicaShard) async throws -> ([Int], Consistency) in
            let (view, all): (ClusterView, [Int]) = (shard.admission.view, Array(entry.mutations.indices))
            guard view.topology.member(view.local)?.state.isStaying == true else { return (all, .any) }
            var reachable: [Int] = []
            for (index, mutation) in entry.mutations.enumerated() {
                if let table = replication(of: mutation, storedAt: entry.storedAtMicroseconds),
                    let token = Token(ofMutation: mutation.span.bytes)
                {
                    guard let plan = try? view.plan(for: table, token), plan.set.count > 0 else { return (all, .any) }
                    if plan.writeRule(.one).shortage(alive: plan.writable(view.liveness)) != nil { continue }
                }
                reachable.append(index)
            }
            return (reachable, .one)
        }
    }

    /// Prepares the writes for change feeds (`ChangeReplays`). Returns nil if the batch must wait for the next replay.
    private func preparedForFeeds(_ writes: [PartitionWrite]) async -> [PartitionWrite]? {
        try? await node.run(on: 0) { (shard: ReplicaShard) async throws -> [PartitionWrite] in
            var prepared: [PartitionWrite] = writes
            for (index, write) in writes.enumerated() {
                let mutation: [UInt8] = write.mutation
                guard let id = UUID(mutation.span.bytes), let table = shard.store.table(id),
                    table.writeStages.contains(.feed),
                    let change = try await shard.changes?.replays.prepare(mutation, of: table)
                else { continue }
                prepared[index] = PartitionWrite(mutation: change, replication: write.replication)
            }
            return prepared
        }
    }

    /// Returns the stamp of the last truncation that preceded a batch. This node's newest stamp is not safe to use:
    /// that truncation may be later than the batch, and may finish on the replicas before it starts here.
    private func truncation(before storedAtMicroseconds: Int64, of mutations: [[UInt8]]) -> Int64 {
        var precedingStamp: Int64 = min(truncations?.newest ?? 0, storedAtMicroseconds)
        for mutation in mutations {
            // A stamp from a clock that was ahead can be greater than the time of a later batch.
            guard let id = UUID(mutation.span.bytes), let stamp = truncations?.started(id) else { continue }
            if storedAtMicroseconds > truncatedAt(id) ?? .min { precedingStamp = max(precedingStamp, stamp) }
        }
        return precedingStamp
    }

    /// Returns the mutations that still need replay: their table exists, it was not truncated after the batch was
    /// stored, and tombstones that shadow them cannot have been purged yet.
    private func replayableWrites(_ mutations: [[UInt8]], storedAtMicroseconds: Int64) -> [PartitionWrite] {
        let replayable: [PartitionWrite] = mutations.compactMap { mutation in
            replication(of: mutation, storedAt: storedAtMicroseconds).map {
                PartitionWrite(mutation: mutation, replication: $0)
            }
        }
        shared.withLock { $0.counters.obsoleteMutations += mutations.count - replayable.count }
        return replayable
    }

    /// Nil if the mutation is obsolete.
    private func replication(of mutation: [UInt8], storedAt microseconds: Int64) -> TableReplication? {
        let ageSeconds: Int64 = max(0, clock.date &- microseconds) / 1_000_000
        guard let id = UUID(mutation.span.bytes), let table = tables(id), ageSeconds < Int64(table.graceSeconds),
            microseconds > truncatedAt(id) ?? .min, microseconds >= table.graceFloor
        else { return nil }
        return table
    }

    private func waitForThrottle(_ byteCount: Int) async throws(CancellationError) {
        let (throttle, nodeCount): (Int, Int) = shared.withLock { ($0.throttleBytesPerSecond, $0.otherNodeCount + 1) }
        guard throttle > 0, byteCount > 0 else { return }
        let seconds: Double = Double(byteCount) * Double(nodeCount) / Double(throttle)
        try await host.time.sleep(for: .nanoseconds(Int64(min(seconds, 3_600) * 1e9)))
    }
}

extension Duration {
    /// Whole microseconds. Durations that the configuration allows cannot overflow.
    var microseconds: Int64 {
        let parts: (seconds: Int64, attoseconds: Int64) = components
        return parts.seconds &* 1_000_000 &+ parts.attoseconds / 1_000_000_000_000
    }
}
