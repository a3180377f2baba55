package import Cluster
package import Coordination
import DataModel
package import Environment
import Primitives
import Synchronization

/// Repairs all ranges continuously in the background. Each node repairs the ranges of which it is the first live
/// replica, and those in which it knows that writes were missed.
///
///     tick ─▶ candidates ─▶ RepairSchedule ─▶ RepairSession ─▶ watermark raised, missed-write marks cleared
///
/// It repairs one range at a time. Data that is unchanged since the last repair is not read again.
package final class ContinuousRepair: Sendable {
    package struct Options: Sendable, Hashable {
        /// `continuous_repair`.
        package var isEnabled = true
        /// The period within which every range is verified once (`continuous_repair_window`).
        package var window: Duration = .seconds(24 * 3_600)
        /// The interval between checks for work.
        package var tick: Duration = .seconds(5)

        package init() {}
    }

    /// The dependencies of continuous repair.
    package struct Services: Sendable {
        package var host: Host
        package var local: NodeID
        package var messenger: any Messenger
        package var liveness: Liveness
        package var watermarks: RepairWatermarks
        package var missed: MissedWrites
        /// Returns the tables of the current schema that must be verified.
        package var tables: @Sendable () -> [RepairTable]
        /// Returns the current topology, or nil before the node has one.
        package var topology: @Sendable () -> Topology?

        package init(
            host: Host, local: NodeID, messenger: any Messenger, liveness: Liveness, watermarks: RepairWatermarks,
            missed: MissedWrites, tables: @escaping @Sendable () -> [RepairTable],
            topology: @escaping @Sendable () -> Topology?
        ) {
            self.host = host
            self.local = local
            self.messenger = messenger
            self.liveness = liveness
            self.watermarks = watermarks
            self.missed = missed
            self.tables = tables
            self.topology = topology
        }
    }

    /// Totals since startup.
    package struct Counters: Sendable, Hashable {
        package var rangesVerified = 0
        package var rangesFailed = 0
        /// How many ranges were looked at to choose those to verify.
        package var rangesExamined: Int = 0
        package var counts = RepairCounts()
        package var lastFailure: String?

        package init() {}
    }

    private struct Shared {
        var isEnabled: Bool
        var windowSeconds: Int64
        var counters = Counters()
        var running: RepairTarget?
        var cancellation: RepairCancellation?
        /// The earliest time, in seconds, at which each range may be retried.
        var notBefore: [RangeKey: Int64] = [:]
        /// When an attempt last ended without verifying a range, within the last window.
        var failedAtSeconds: [RangeKey: Int64] = [:]
        var work: (any BackgroundWork)?
    }

    private struct RangeKey: Hashable {
        var table: UUID
        var range: RingRange
    }

    /// The retry delay for a range that failed.
    private static let retrySeconds: Int64 = 60
    /// The delay before repairing a range again in which writes were missed during its repair.
    private static let missedRetrySeconds: Int64 = 10

    let services: Services
    let startedAtSeconds: Int64
    private let cuts = RepairFlushTimes()
    private let tick: Duration
    private let shared: Mutex<Shared>

    package init(_ services: Services, _ options: Options = Options()) {
        self.services = services
        self.startedAtSeconds = services.host.time.wallSeconds
        self.tick = options.tick
        self.shared = Mutex(
            Shared(isEnabled: options.isEnabled, windowSeconds: ContinuousRepair.seconds(options.window)))
    }

    private static func seconds(_ duration: Duration) -> Int64 { max(1, duration.components.seconds) }

    // MARK: Lifecycle and settings

    /// Starts the background task. Called once, after the node has loaded its schema.
    package func start() {
        let started: any BackgroundWork = services.host.background.run("continuous repair", on: services.host.loops[0])
        {
            [self] in await run()
        }
        shared.withLock { $0.work = started }
    }

    /// Stops the task without waiting for outstanding requests, because slow peers must not delay the shutdown.
    package func stop() async {
        let running = shared.withLock { shared in
            shared.isEnabled = false
            shared.cancellation?.cancel()
            return shared.work
        }
        running?.cancel()
        await save()
    }

    package func setEnabled(_ isEnabled: Bool) {
        shared.withLock { shared in
            shared.isEnabled = isEnabled
            if !isEnabled { shared.cancellation?.cancel() }
        }
    }

    package var isEnabled: Bool { shared.withLock(\.isEnabled) }
    package var windowSeconds: Int64 { shared.withLock(\.windowSeconds) }
    package var counters: Counters { shared.withLock(\.counters) }
    var running: RepairTarget? { shared.withLock(\.running) }

    private func run() async {
        var lastEndNanoseconds: UInt64?
        // The jitter keeps nodes that started together from repairing at the same time.
        let jitter: Double = Double(services.host.entropy.next() >> 11) * 0x1p-53
        var wait: Duration = tick * (0.5 + jitter)
        var round = Round()
        var plans = Plans()
        var missed = MissedQueue()
        var nextSave = Deadline(.zero, services.host.time)
        var wasMissed: Bool = false
        while true {
            do throws(CancellationError) {
                try await services.host.time.sleep(for: wait)
            } catch { return }
            wait = tick
            if nextSave.hasPassed(services.host.time) {
                nextSave = Deadline(tick, services.host.time)
                for table in services.tables() {
                    services.watermarks.forgetFuture(of: table.id, nowSeconds: services.host.time.wallSeconds)
                }
                await save()
                // Ranges that were marked since the last tick get their turn.
                missed.candidates = []
            }
            // The topology is read even when disabled: that keeps the watermarks in step with the ring.
            guard let topology = services.topology(), isEnabled else { continue }
            if plans.topology !== topology {
                plans = Plans(topology: topology)
                missed.candidates = []
            }
            let now: UInt64 = services.host.time.monotonicNanoseconds
            let seconds: Int64 = services.host.time.wallSeconds
            let schedule = RepairSchedule(windowSeconds: windowSeconds)
            if wasMissed {
                // Missed ranges may never run out, so a scheduled range that is due goes between two of them.
                wasMissed = false
                wait = .milliseconds(50)
            } else if let target = nextMissed(&missed, &plans, schedule) {
                await verify(target, cuts)
                wasMissed = true
                wait = .milliseconds(50)
                continue
            }
            if !round.isFresh(topology, now) {
                do { round = try await makeRound(&plans, schedule) } catch { return }
                guard isEnabled, services.topology() === topology else { continue }
            }
            let gap = UInt64(schedule.gapSeconds(candidateCount: round.candidateCount) * 1e9)
            guard lastEndNanoseconds.map({ now &- $0 >= gap }) ?? true else { continue }
            round.refresh { isPossible($0) }
            guard let index = schedule.next(round.oldest, nowSeconds: seconds, isPaced: true) else { continue }
            await verify(round.oldest.remove(at: index).target)
            lastEndNanoseconds = services.host.time.monotonicNanoseconds
            if gap < 1_000_000_000 { wait = .milliseconds(100) }
        }
    }

    /// Persists the watermarks and missed-write marks.
    private func save() async {
        do throws(MetadataError) {
            try await services.watermarks.save()
            try await services.missed.save()
        } catch {
            // Retry at the next tick. Until then, a restart only means that tombstones are kept longer.
        }
    }

    // MARK: Choosing

    /// The ranges that are due, least recently verified first. They are cached, because many tables make too many
    /// ranges to scan on every tick.
    private struct Round {
        private static let lifetimeNanoseconds: UInt64 = 60_000_000_000
        static let limit = 256

        var topology: Topology?
        var createdAtNanoseconds: UInt64 = 0
        var candidateCount = 0
        var isTruncated = false
        var oldest: [RepairSchedule.Candidate] = []

        func isFresh(_ current: Topology, _ now: UInt64) -> Bool {
            topology === current && now &- createdAtNanoseconds < Round.lifetimeNanoseconds
                && !(oldest.isEmpty && isTruncated)
        }

        /// Whether no further range could displace one of `oldest`.
        func isSettled(_ schedule: RepairSchedule) -> Bool {
            isTruncated && oldest.last.map { $0.isPossible && schedule.rank(of: $0) == TokenTimeMap.never } == true
        }

        mutating func keepOldest(_ schedule: RepairSchedule) {
            // Ranges that wait for a node become the oldest, and must not fill the round.
            oldest.sort { left, right in
                left.isPossible != right.isPossible
                    ? left.isPossible : schedule.rank(of: left) < schedule.rank(of: right)
            }
            guard oldest.count > Round.limit else { return }
            isTruncated = true
            oldest.removeLast(oldest.count - Round.limit)
        }

        mutating func refresh(_ isPossible: (RepairTarget) -> Bool) {
            for index in oldest.indices { oldest[index].isPossible = isPossible(oldest[index].target) }
        }
    }

    private func isPossible(_ target: RepairTarget) -> Bool {
        target.replicas.allSatisfy { services.liveness.isAlive($0) }
    }

    private func makeRound(_ plans: inout Plans, _ schedule: RepairSchedule) async throws(CancellationError) -> Round {
        let seconds: Int64 = services.host.time.wallSeconds
        let tables: [RepairTable] = services.tables()
        let ids: Set<UUID> = Set(tables.map(\.id))
        services.watermarks.keep(only: ids)
        services.missed.keep(only: ids)
        let window: ClosedRange<Int64> = (seconds - schedule.windowSeconds)...seconds
        shared.withLock { shared in shared.failedAtSeconds = shared.failedAtSeconds.filter { window.contains($0.value) }
        }
        var round = Round(topology: plans.topology, createdAtNanoseconds: services.host.time.monotonicNanoseconds)
        var ownRanges: [Plans.Key: [RepairTarget]] = [:]
        var examinedCount: Int = 0
        var isSettled: Bool = false
        for table in tables {
            let key: Plans.Key = plans.key(of: table)
            let own: [RepairTarget] =
                ownRanges[key]
                ?? plans.ranges(like: table).filter {
                    $0.replicas.first(where: services.liveness.isAlive) == services.local
                }
            ownRanges[key] = own
            round.candidateCount += own.count
            if isSettled { continue }
            for target in own {
                let found: RepairSchedule.Candidate = candidate(target.part(target.range, of: table), isMissed: false)
                if schedule.isDue(found.verifiedAtSeconds, seconds) { round.oldest.append(found) }
            }
            examinedCount += own.count
            guard examinedCount > Round.limit else { continue }
            examinedCount = 0
            round.keepOldest(schedule)
            isSettled = round.isSettled(schedule)
            // This loop also serves clients.
            try await services.host.time.sleep(for: .milliseconds(1))
        }
        round.keepOldest(schedule)
        return round
    }

    /// Caches the ranges of a topology. Planning visits the whole ring, and depends only on a table's placement.
    private struct Plans {
        /// Identifies a placement. The replication in the schema does not, because it takes effect after streaming.
        struct Key: Hashable {
            let effectiveStrategy: ReplicationStrategy?
            let replicationChange: UUID?
        }

        var topology: Topology?
        var targets: [Key: [RepairTarget]] = [:]

        func key(of table: RepairTable) -> Key {
            // A keyspace without a valid placement has no ranges.
            let placement: Placement? = try? topology?.placement(
                forKeyspace: table.keyspace, replication: table.replication)
            let change: RingChange? = topology?.changes.first { $0.target?.keyspace == table.keyspace }
            return Key(effectiveStrategy: placement?.strategy, replicationChange: change?.id)
        }

        /// Returns the ranges, in token order, of some table with the same placement.
        mutating func ranges(like table: RepairTable) -> [RepairTarget] {
            let key: Key = key(of: table)
            if let known = targets[key] { return known }
            let planned: [RepairTarget] = topology.map { ContinuousRepair.ranges(of: table, $0) } ?? []
            targets[key] = planned
            return planned
        }
    }

    /// The next ranges with missed writes. A crash marks every range of every table, so the tables take turns to fill it.
    private struct MissedQueue {
        /// No further table is examined once this many ranges are ready.
        static let limit: Int = 256

        var candidates: [RepairSchedule.Candidate] = []
        var nextTableIndex: Int = 0
    }

    /// Returns the next subrange in which this node knows that writes were missed.
    private func nextMissed(_ queue: inout MissedQueue, _ plans: inout Plans, _ schedule: RepairSchedule)
        -> RepairTarget?
    {
        for mustRefill in [false, true] {
            if mustRefill { refill(&queue, &plans, schedule) }
            while let index = schedule.next(
                queue.candidates, nowSeconds: services.host.time.wallSeconds, isPaced: false)
            {
                let target: RepairTarget = queue.candidates.remove(at: index).target
                if isPossible(target), isMissed(target) { return target }
            }
        }
        return nil
    }

    private func isMissed(_ target: RepairTarget) -> Bool {
        target.range.tokens.map { services.missed.contains(target.table.id, $0) } ?? false
    }

    private func refill(_ queue: inout MissedQueue, _ plans: inout Plans, _ schedule: RepairSchedule) {
        queue.candidates = []
        if services.missed.isEmpty { return }
        let tables: [RepairTable] = services.tables()
        services.missed.spread(over: tables.map(\.id))
        let seconds: Int64 = services.host.time.wallSeconds
        let firstIndex: Int = queue.nextTableIndex
        var possibleRanges: [Plans.Key: [RepairTarget]] = [:]
        var deferred: [RepairSchedule.Candidate] = []
        for offset in tables.indices where queue.candidates.count < MissedQueue.limit {
            let index: Int = (firstIndex + offset) % tables.count
            let table: RepairTable = tables[index]
            queue.nextTableIndex = index + 1
            let runs: [ClosedRange<Token>] = services.missed.tokens(of: table.id)
            if runs.isEmpty { continue }
            let key: Plans.Key = plans.key(of: table)
            let possible: [RepairTarget] = possibleRanges[key] ?? plans.ranges(like: table).filter(isPossible)
            possibleRanges[key] = possible
            for target in runs.flatMap({ possible.parts(in: $0, of: table) }) {
                let found: RepairSchedule.Candidate = candidate(target, isMissed: true)
                if found.notBeforeSeconds > seconds { continue }
                if found.isDeferred { deferred.append(found) } else { queue.candidates.append(found) }
            }
        }
        if queue.candidates.isEmpty { queue.candidates = deferred }
        queue.candidates.sort { schedule.rank(of: $0) < schedule.rank(of: $1) }
        queue.candidates.removeLast(max(0, queue.candidates.count - MissedQueue.limit))
    }

    private func candidate(_ target: RepairTarget, isMissed: Bool) -> RepairSchedule.Candidate {
        let verified: Int64 = services.watermarks.verifiedAt(
            target.table, range: target.range, nowSeconds: services.host.time.wallSeconds)
        let key = RangeKey(table: target.table.id, range: target.range)
        var candidate: RepairSchedule.Candidate = RepairSchedule.Candidate(
            target: target, verifiedAtSeconds: verified, isMissed: isMissed,
            isPossible: isPossible(target), notBeforeSeconds: shared.withLock { $0.notBefore[key] } ?? .min)
        candidate.failedAtSeconds = shared.withLock { $0.failedAtSeconds[key] }
        shared.withLock { $0.counters.rangesExamined += 1 }
        return candidate
    }

    /// The ranges of a table that have several replicas.
    static func ranges(of table: RepairTable, _ topology: Topology) -> [RepairTarget] {
        do throws(RepairRefusal) {
            return try RepairPlan(everythingOf: table, topology: topology).targets
        } catch {
            return []
        }
    }

    // MARK: Verifying

    /// - Parameter cuts: lets ranges that are repaired in quick succession share a flush.
    private func verify(_ target: RepairTarget, _ cuts: RepairFlushTimes? = nil) async {
        let cancellation = RepairCancellation()
        shared.withLock { shared in
            shared.running = target
            shared.cancellation = cancellation
        }
        let session = RepairSession(
            target, RepairStrategy(), local: services.local, messenger: services.messenger, host: services.host,
            loop: services.host.loops[0], cuts: cuts, cancellation: cancellation
        ) { [self] counts, _ in shared.withLock { $0.counters.counts.add(counts) } }
        var failure: RepairFailure?
        var cut: Int64?
        do throws(RepairFailure) {
            cut = try await session.run()
            if let cut, let tokens = target.range.tokens {
                services.missed.clear(target.table.id, tokens, cutAtSeconds: cut)
            }
        } catch { failure = error }
        let now: Int64 = services.host.time.wallSeconds
        // A write that was marked a moment ago may have been missed after the cut.
        let isStillMissed: Bool = isMissed(target)
        shared.withLock { shared in
            shared.running = nil
            shared.cancellation = nil
            let key = RangeKey(table: target.table.id, range: target.range)
            shared.notBefore = shared.notBefore.filter { $0.value > now }
            if cut == nil { shared.failedAtSeconds[key] = now }
            if let failure {
                shared.counters.rangesFailed += 1
                shared.counters.lastFailure = failure.description
                shared.notBefore[key] = now + ContinuousRepair.retrySeconds
            } else {
                shared.counters.rangesVerified += 1
                // No cut means that the range's owners are changing, so its watermark is unchanged.
                if cut == nil {
                    shared.notBefore[key] = now + ContinuousRepair.retrySeconds
                } else {
                    shared.notBefore[key] = isStillMissed ? now + ContinuousRepair.missedRetrySeconds : nil
                }
            }
        }
    }
}
