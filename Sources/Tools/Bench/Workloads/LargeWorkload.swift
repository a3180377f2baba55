import CQL
import DataModel
import Driver
import Environment
import LoadGeneration

/// Sizes the table of the `large` workload, so that each node stores ten times its memory budget.
enum LargeWorkload {
    static func rowCount(for plan: BenchPlan, on host: Host) async throws -> Int {
        let control: CQLConnection = try await ClusterSurvey.connect(plan, on: host).control
        defer { control.close() }
        let budget: String? = try await ClusterSurvey.value(
            "SELECT value FROM system_views.settings WHERE name = 'memory_budget'", control)
        let shifts: [Substring: Int] = ["B": 0, "KiB": 10, "MiB": 20, "GiB": 30, "TiB": 40]
        guard let budget, let number = Int(budget.prefix(while: \.isNumber)),
            let shift = shifts[budget.drop(while: \.isNumber)],
            number < 1 << (44 - shift)
        else {
            throw BenchError("The server does not report its memory_budget to this role. Give the size with --rows.")
        }
        let nodeCount: Int = max(1, try await ClusterTopology.read(over: control).nodes.count)
        let replicaCount: Int = min(nodeCount, plan.replicationFactor ?? (plan.levels.count > 1 ? 3 : 1))
        return max(1, 10 * (number << shift) / (16 + plan.columnCount * plan.valueSize) * nodeCount / replicaCount)
    }
}
