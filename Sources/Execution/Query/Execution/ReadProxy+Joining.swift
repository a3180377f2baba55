import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Reads adjacent ranges in one request, from the replicas that they have in common.
///
/// That leaves fewer replicas to fall back on, so a failed or slow read is retried range by range.
extension ReadProxy {
    /// - Parameter parts: the parts of a single command.
    func joined(_ parts: [PlacedRead], of table: CompiledTable, _ level: Consistency) throws(CQLError) -> [PlacedRead] {
        guard parts.count > 1 else { return parts }
        var all: [PlacedRead] = []
        var remaining: ArraySlice<PlacedRead> = parts[...]
        while let first = remaining.first {
            let (count, common): (Int, UInt64) = joinablePrefix(of: remaining, level)
            let adjacent: ArraySlice<PlacedRead> = remaining.prefix(count)
            remaining = remaining.dropFirst(count)
            guard count > 1, let last = adjacent.last else {
                all.append(first)
                continue
            }
            var command: ReadCommand = first.command
            command.partitions = .range(start: command.partitions.start, end: last.command.partitions.end)
            let plan: ReplicaPlan = try placements.entry(of: table).plan(of: common, in: first.plan, coordination.view)
            all.append(PlacedRead(command: command, plan: plan, separate: adjacent))
        }
        return all
    }

    /// Returns how many parts can be joined with the first, and a bit mask of their common replicas.
    private func joinablePrefix(of parts: ArraySlice<PlacedRead>, _ level: Consistency) -> (count: Int, common: UInt64)
    {
        guard let plan = parts.first?.plan, plan.set.isSettled else { return (1, 0) }
        let rule: ConsistencyRequirement = plan.readRule(level)
        var (count, common): (Int, UInt64) = (1, coordination.view.preferredReaders(of: plan))
        let localReplicas: UInt64 = plan.positions { plan.set.isLocal[$0] }
        var neededLocalCount: Int = min(rule.needed, (common & localReplicas).nonzeroBitCount)
        for next in parts.dropFirst().lazy.map(\.plan) {
            let shared: UInt64 = common & plan.positions { next.set.containsNatural(plan.set.natural[$0]) }
            neededLocalCount = max(neededLocalCount, min(rule.needed, next.set.local.natural))
            // Joining must not move a read to another datacenter, or off this node.
            guard next.set.isSettled, rule.isMet(by: shared),
                (shared & localReplicas).nonzeroBitCount >= neededLocalCount,
                plan.canReadLocally(at: level) == next.canReadLocally(at: level)
            else { break }
            (count, common) = (count + 1, shared)
        }
        return (count, common)
    }

    /// Runs a request for joined ranges.
    ///
    /// - Throws: `PlacementMoved` if they have to be read separately.
    func attempt<Value: Sendable>(
        joined part: PlacedRead, _ level: Consistency, _ deadline: Deadline,
        _ work: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        do {
            let value: Value? = try await coordination.reads.attempt(
                joined: part.plan, of: part.separate.map(\.plan), level, within: deadline.remaining(host.time), work)
            if let value { return value }
        } catch let error as CQLError where !TombstoneReport.isCause(of: error) {
            // If other replicas cannot answer either, the separate reads report it.
        }
        throw PlacementMoved()
    }
}
