import Cluster
import Coordination
import DataModel
import Environment
package import Primitives

/// What continuous repair reports about the ranges that this node replicates.
extension ContinuousRepair {
    /// Returns the status of the ranges that this node replicates, by keyspace, table and range.
    package func status() -> [RangeStatus] {
        guard let topology = services.topology() else { return [] }
        let now: Int64 = services.host.time.wallSeconds
        let running: RepairTarget? = self.running
        let schedule = RepairSchedule(windowSeconds: windowSeconds)
        var found: [RangeStatus] = []
        var byKeyspace: [String: [RepairTarget]] = [:]
        for table in services.tables() {
            for target in localRanges(like: table, topology, cache: &byKeyspace) {
                let watermark: Int64 = services.watermarks.watermark(table: table.id, range: target.range)
                let verified: Int64 = services.watermarks.verifiedAt(table, range: target.range, nowSeconds: now)
                let isMissed: Bool = target.range.tokens.map { services.missed.contains(table.id, $0) } ?? false
                var state: RangeStatus.State = schedule.isDue(verified, now) ? .due : .current
                let createdAtSeconds: Int64 = table.createdAtSeconds ?? startedAtSeconds
                let isOverdue: Bool = schedule.isOverdue(verified, createdAtSeconds: createdAtSeconds, now)
                if isOverdue { state = .overdue }
                if isMissed { state = .missed }
                if running?.table.id == table.id, let part = running?.range,
                    !target.range.intersection(part).isEmpty
                {
                    state = .running
                }
                found.append(
                    RangeStatus(
                        keyspace: table.keyspace, table: table.name, range: target.range,
                        verifiedAtSeconds: watermark == TokenTimeMap.never ? nil : verified,
                        watermarkSeconds: watermark == TokenTimeMap.never ? nil : watermark, isMissed: isMissed,
                        isOverdue: isOverdue, state: state,
                        waitsFor: target.replicas.filter { !services.liveness.isAlive($0) }))
            }
        }
        return found
    }

    /// Returns the fraction of each table that was verified within the window. Tables with a single replica are omitted.
    package func verifiedShares() async throws(CancellationError) -> [UUID: Double] {
        guard let topology = services.topology() else { return [:] }
        var shares: [UUID: Double] = [:]
        var byKeyspace: [String: [RepairTarget]] = [:]
        var examinedCount: Int = 0
        for table in services.tables() {
            let targets: [RepairTarget] = localRanges(like: table, topology, cache: &byKeyspace)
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

    /// Planning visits the whole ring, and the tables of a keyspace have the same ranges and replicas.
    private func localRanges(like table: RepairTable, _ topology: Topology, cache: inout [String: [RepairTarget]])
        -> [RepairTarget]
    {
        if let known = cache[table.keyspace] { return known }
        let targets: [RepairTarget] = ContinuousRepair.ranges(of: table, topology).filter {
            $0.replicas.contains(services.local)
        }
        cache[table.keyspace] = targets
        return targets
    }
}
