package import Cluster
import Coordination
import DataModel
import Environment
package import Primitives

/// What continuous repair reports about the ranges that this node replicates.
extension ContinuousRepair {
    /// Returns the status of the ranges that this node replicates, by keyspace, table and range.
    package func status(where includes: (RepairTable) -> Bool = { _ in true }) async -> [RangeStatus] {
        guard let topology = services.topology() else { return [] }
        var ranges = LocalRanges(topology) { [services] in $0.replicas.contains(services.local) }
        var all: [RangeStatus] = []
        for table in services.tables() where includes(table) {
            all += status(of: table, in: ranges.like(table))
            // This loop also serves clients.
            await Task.yield()
        }
        return all
    }

    /// Counts the ranges of each table by their status. Tables without such ranges are omitted.
    ///
    /// - Parameter isFirstOnly: whether to count only the ranges of which this node is the first live replica, so that
    ///   the counts of all nodes add up.
    package func summaries(isFirstOnly: Bool = false) async -> [RepairSummary] {
        guard let topology = services.topology() else { return [] }
        var ranges = LocalRanges(topology) { [services] target in
            isFirstOnly
                ? target.replicas.first(where: services.liveness.isAlive) == services.local
                : target.replicas.contains(services.local)
        }
        var summaries: [RepairSummary] = []
        for table in services.tables() {
            let found: [RangeStatus] = status(of: table, in: ranges.like(table))
            if !found.isEmpty { summaries.append(RepairSummary(table, found)) }
            // This loop also serves clients.
            await Task.yield()
        }
        return summaries
    }

    /// Counts for each table the ranges of the whole ring in which this node knows of missed writes. Their repairers
    /// are not told while they cannot repair them.
    package func markedRangeCounts() async -> [(table: RepairTable, count: Int)] {
        guard let topology = services.topology() else { return [] }
        let ring = RingRanges(topology)
        var counts: [(table: RepairTable, count: Int)] = []
        for table in services.tables() {
            guard let marks = services.missed.marks(of: table.id) else { continue }
            let count: Int = ring.plan(of: table).targets.count { target in
                target.range.tokens.map { marks.largest(in: $0) > TokenTimeMap.never } ?? false
            }
            counts.append((table, count))
            await Task.yield()
        }
        return counts
    }

    private func status(of table: RepairTable, in targets: [RepairTarget]) -> [RangeStatus] {
        let now: Int64 = services.host.time.wallSeconds
        let schedule = RepairSchedule(windowSeconds: windowSeconds)
        let (running, marks): (TokenRanges, TokenTimeMap?) = (
            TokenRanges(self.running[table.id] ?? []), services.missed.marks(of: table.id)
        )
        return targets.map { target in
            let watermark: Int64 = services.watermarks.watermark(table: table.id, range: target.range)
            let verified: Int64 = services.watermarks.verifiedAt(table, range: target.range, nowSeconds: now)
            let isMissed: Bool = target.range.tokens.flatMap { marks?.largest(in: $0) } ?? .min > TokenTimeMap.never
            var state: RangeStatus.State = schedule.isDue(verified, now) ? .due : .current
            let createdAtSeconds: Int64 = table.createdAtSeconds ?? startedAtSeconds
            let isOverdue: Bool = schedule.isOverdue(verified, createdAtSeconds: createdAtSeconds, now)
            if isOverdue { state = .overdue }
            if isMissed { state = .missed }
            if target.range.tokens.map(running.intersects) == true { state = .running }
            return RangeStatus(
                keyspace: table.keyspace, table: table.name, range: target.range,
                verifiedAtSeconds: watermark == TokenTimeMap.never ? nil : verified,
                watermarkSeconds: watermark == TokenTimeMap.never ? nil : watermark, isMissed: isMissed,
                isOverdue: isOverdue, state: state, waitsFor: target.replicas.filter { !services.liveness.isAlive($0) })
        }
    }

    /// Returns the fraction of each table that was verified within the window. Tables with a single replica are omitted.
    package func verifiedShares() async throws(CancellationError) -> [UUID: Double] {
        guard let topology = services.topology() else { return [:] }
        var shares: [UUID: Double] = [:]
        var ranges = LocalRanges(topology) { [services] in $0.replicas.contains(services.local) }
        var examinedCount: Int = 0
        for table in services.tables() {
            let targets: [RepairTarget] = ranges.like(table)
            if targets.isEmpty { continue }
            shares[table.id] = 0
            if services.watermarks.snapshot(of: table.id).isEmpty { continue }
            shares[table.id] = verifiedShare(of: table, in: targets.map(\.range))
            examinedCount += targets.count
            guard examinedCount > 1_024 else { continue }
            examinedCount = 0
            // This loop also serves clients.
            try await services.host.time.sleep(for: .milliseconds(1))
        }
        return shares
    }

    private func verifiedShare(of table: RepairTable, in ranges: [RingRange]) -> Double {
        let now: Int64 = services.host.time.wallSeconds
        let oldest: Int64 = now &- windowSeconds
        let verified: [RingRange] = ranges.filter { range in
            if let tokens = range.tokens, services.missed.contains(table.id, tokens) { return false }
            return services.watermarks.verifiedAt(table, range: range, nowSeconds: now) >= oldest
        }
        let whole: Double = ranges.reduce(0) { $0 + $1.share }
        return whole > 0 ? min(1, verified.reduce(0) { $0 + $1.share } / whole) : 1
    }
}

/// The chosen ranges of each placement.
private struct LocalRanges {
    private let ring: RingRanges
    private let isChosen: (RepairTarget) -> Bool
    private var chosen: [ObjectIdentifier: [RepairTarget]] = [:]

    init(_ topology: Topology, _ isChosen: @escaping (RepairTarget) -> Bool) {
        (self.ring, self.isChosen) = (RingRanges(topology), isChosen)
    }

    /// Returns the ranges of some table with the same placement.
    mutating func like(_ table: RepairTable) -> [RepairTarget] {
        let plan: RingRanges.Plan = ring.plan(of: table)
        let targets: [RepairTarget] = chosen[ObjectIdentifier(plan)] ?? plan.targets.filter(isChosen)
        chosen[ObjectIdentifier(plan)] = targets
        return targets
    }
}

/// The repair status of some ranges of one table.
package struct RepairSummary: Sendable {
    package let table: RepairTable
    package let rangeCount: Int
    package let states: [RangeStatus.State: Int]
    /// These two include ranges in any state.
    package let missedCount: Int
    package let overdueCount: Int
    /// When the least recently verified range was verified, or nil if one never was.
    package let verifiedAtSeconds: Int64?
    /// The replicas that are down, and how many ranges wait for them.
    package let waitsFor: Set<NodeID>
    package let waitingCount: Int

    fileprivate init(_ table: RepairTable, _ ranges: [RangeStatus]) {
        (self.table, self.rangeCount) = (table, ranges.count)
        self.states = ranges.reduce(into: [:]) { $0[$1.state, default: 0] += 1 }
        (self.missedCount, self.overdueCount) = (ranges.count(where: \.isMissed), ranges.count(where: \.isOverdue))
        let oldest: Int64? = ranges.lazy.map { $0.verifiedAtSeconds ?? TokenTimeMap.never }.min()
        self.verifiedAtSeconds = oldest == TokenTimeMap.never ? nil : oldest
        self.waitsFor = Set(ranges.lazy.flatMap(\.waitsFor))
        self.waitingCount = ranges.count { !$0.waitsFor.isEmpty }
    }
}
