import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// The ranges that continuous repair takes next, for one topology. Confined to loop 0.
///
/// Tables times ranges are too many to examine for each choice, so it holds only the next ones, and refills itself in
/// steps between which the loop serves clients.
final class RepairQueue {
    /// Both lists hold at most this many ranges.
    static let limit: Int = 1_024
    private static let dueLifetime: Duration = .seconds(60)

    let ring: RingRanges
    /// How many ranges this node keeps verified.
    private(set) var ownCount: Int = 0
    /// How many ranges were examined since this was last reset.
    var examinedCount: Int = 0
    private let services: ContinuousRepair.Services
    private let attempts: RepairAttempts
    private var missed: [RepairTarget] = []
    /// A crash marks many ranges of every table, so the tables take turns to fill `missed`.
    private var nextTableIndex: Int = 0
    /// The least recently verified first.
    private var due: [RepairSchedule.Candidate] = []
    private var dueExpiry: Deadline?
    private var isDueTruncated: Bool = false

    init(_ topology: Topology, _ services: ContinuousRepair.Services, _ attempts: RepairAttempts) {
        (self.ring, self.services, self.attempts) = (RingRanges(topology), services, attempts)
    }

    private func candidate(_ target: RepairTarget) -> RepairSchedule.Candidate {
        examinedCount += 1
        var candidate = RepairSchedule.Candidate(
            target: target,
            verifiedAtSeconds: services.watermarks.verifiedAt(
                target.table, range: target.range, nowSeconds: services.host.time.wallSeconds),
            isPossible: services.isPossible(target))
        attempts.describe(&candidate)
        return candidate
    }

    // MARK: Missed writes

    /// Lets the ranges that were marked meanwhile get their turn.
    func reviewMissed() { missed = [] }

    /// Removes and returns the next subranges in which writes were missed.
    ///
    /// - Parameter isOwn: whether this node repairs the ranges of which a node is the first replica.
    func takeMissed(_ count: Int, isOwn: (NodeID) -> Bool) async -> [RepairTarget] {
        missed.removeAll { !services.isPossible($0) || !services.isMissed($0) }
        if missed.isEmpty, !services.missed.isEmpty { await refillMissed(isOwn) }
        defer { missed.removeFirst(min(count, missed.count)) }
        return Array(missed.prefix(count))
    }

    private func refillMissed(_ isOwn: (NodeID) -> Bool) async {
        let tables: [RepairTable] = services.tables()
        services.missed.spread(over: tables.map(\.id))
        let (seconds, firstIndex): (Int64, Int) = (services.host.time.wallSeconds, nextTableIndex)
        var possibleRanges: [ObjectIdentifier: [RepairTarget]] = [:]
        // Lost hints mark every table, and most ranges may be of system tables. Those wait, as do ranges that have failed.
        var (ready, deferred): ([RepairSchedule.Candidate], [RepairSchedule.Candidate]) = ([], [])
        for offset in tables.indices where ready.count < RepairQueue.limit {
            let index: Int = (firstIndex + offset) % tables.count
            nextTableIndex = index + 1
            let runs: [ClosedRange<Token>] = services.missed.tokens(of: tables[index].id)
            if runs.isEmpty || tables[index].isSystem && deferred.count >= RepairQueue.limit { continue }
            let plan: RingRanges.Plan = ring.plan(of: tables[index])
            let possible: [RepairTarget] =
                possibleRanges[ObjectIdentifier(plan)]
                ?? plan.targets.filter { isOwn($0.replicas[0]) && services.isPossible($0) }
            possibleRanges[ObjectIdentifier(plan)] = possible
            for found in runs.flatMap({ possible.parts(in: $0, of: tables[index]) }).map(candidate)
            where found.notBeforeSeconds <= seconds {
                let isDeferred: Bool = found.target.table.isSystem || found.failedAtSeconds != nil
                if !isDeferred { ready.append(found) }
                if isDeferred, deferred.count < RepairQueue.limit { deferred.append(found) }
            }
            await Task.yield()
        }
        let rank: (RepairSchedule.Candidate) -> Int64 = { max($0.verifiedAtSeconds, $0.failedAtSeconds ?? .min) }
        missed = (ready.isEmpty ? deferred : ready).sorted { rank($0) < rank($1) }.prefix(RepairQueue.limit).map(
            \.target)
    }

    // MARK: The schedule

    /// Removes and returns the ranges that were verified longest ago, among those that are due.
    func takeDue(_ count: Int, _ schedule: RepairSchedule) -> [RepairTarget] {
        for index in due.indices { due[index].isPossible = services.isPossible(due[index].target) }
        let chosen: [Int] = schedule.next(count, of: due, nowSeconds: services.host.time.wallSeconds)
        defer { for index in chosen.sorted(by: >) { due.remove(at: index) } }
        return chosen.map { due[$0].target }
    }

    /// Examines all ranges of which this node is the first live replica, unless it has done so lately.
    func refillDue(_ schedule: RepairSchedule, startedAtSeconds: Int64) async throws(CancellationError) {
        if dueExpiry?.hasPassed(services.host.time) == false, !(due.isEmpty && isDueTruncated) { return }
        let (seconds, tables): (Int64, [RepairTable]) = (services.host.time.wallSeconds, services.tables())
        let ids: Set<UUID> = Set(tables.map(\.id))
        services.watermarks.keep(only: ids)
        services.missed.keep(only: ids)
        attempts.forget(outside: (seconds - schedule.windowSeconds)...seconds)
        (due, isDueTruncated, ownCount) = ([], false, 0)
        dueExpiry = Deadline(min(RepairQueue.dueLifetime, .seconds(schedule.windowSeconds) / 16), services.host.time)
        var ownRanges: [ObjectIdentifier: [RepairTarget]] = [:]
        var (stepCount, isSettled): (Int, Bool) = (0, false)
        for table in tables {
            let plan: RingRanges.Plan = ring.plan(of: table)
            let own: [RepairTarget] =
                ownRanges[ObjectIdentifier(plan)]
                ?? plan.targets.filter { $0.replicas.first(where: services.liveness.isAlive) == services.local }
            ownRanges[ObjectIdentifier(plan)] = own
            ownCount += own.count
            if isSettled { continue }
            let createdAtSeconds: Int64 = table.createdAtSeconds ?? startedAtSeconds
            due += own.map { candidate($0.part($0.range, of: table)) }.filter {
                schedule.mayStart($0.verifiedAtSeconds, createdAtSeconds: createdAtSeconds, seconds)
            }
            stepCount += own.count
            guard stepCount > RepairQueue.limit / 4 else { continue }
            stepCount = 0
            keepOldest(schedule)
            // No further range can displace one that was never verified.
            isSettled =
                isDueTruncated && due.last.map { $0.isPossible && schedule.rank(of: $0) == TokenTimeMap.never } == true
            try await services.host.time.sleep(for: .milliseconds(1))
        }
        keepOldest(schedule)
    }

    private func keepOldest(_ schedule: RepairSchedule) {
        // Ranges that wait for a node become the oldest, and must not fill the list.
        due.sort { $0.isPossible != $1.isPossible ? $0.isPossible : schedule.rank(of: $0) < schedule.rank(of: $1) }
        guard due.count > RepairQueue.limit else { return }
        isDueTruncated = true
        due.removeLast(due.count - RepairQueue.limit)
    }
}

/// The attempts that have not verified their ranges, which delay the next ones. Confined to loop 0.
final class RepairAttempts {
    private struct Key: Hashable {
        let table: UUID
        let range: RingRange
    }

    /// The retry delay for a range that has failed, or whose owners are changing.
    private static let retrySeconds: Int64 = 60
    /// The delay before repairing a range again in which writes were missed during its repair.
    private static let missedRetrySeconds: Int64 = 10

    private var attempts: [Key: (endedAtSeconds: Int64, isVerified: Bool)] = [:]

    func note(_ target: RepairTarget, isVerified: Bool, isStillMissed: Bool, atSeconds now: Int64) {
        attempts[Key(table: target.table.id, range: target.range)] =
            isVerified && !isStillMissed ? nil : (now, isVerified)
    }

    func describe(_ candidate: inout RepairSchedule.Candidate) {
        guard !attempts.isEmpty,
            let last = attempts[Key(table: candidate.target.table.id, range: candidate.target.range)]
        else { return }
        candidate.notBeforeSeconds =
            last.endedAtSeconds + (last.isVerified ? RepairAttempts.missedRetrySeconds : RepairAttempts.retrySeconds)
        candidate.failedAtSeconds = last.isVerified ? nil : last.endedAtSeconds
    }

    func forget(outside seconds: ClosedRange<Int64>) {
        attempts = attempts.filter { seconds.contains($0.value.endedAtSeconds) }
    }
}
