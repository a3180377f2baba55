import AntiEntropy
import NodeMetrics

extension MetricsRoutes {
    func writeRepair(_ writer: inout MetricsWriter, _ repair: ContinuousRepair?) async {
        let tables: [(MetricsWriter.Labels, RepairSummary)] = (await repair?.summaries() ?? []).map {
            (MetricsWriter.Labels(["keyspace": $0.table.keyspace, "table": $0.table.name]), $0)
        }
        writer.family("martlet_repair_ranges", .gauge, "Token ranges that this node shares with other replicas.")
        for (labels, summary) in tables { writer.sample(labels, summary.rangeCount) }
        writer.family("martlet_repair_overdue_ranges", .gauge, "Ranges not verified within the repair window.")
        for (labels, summary) in tables { writer.sample(labels, summary.overdueCount) }
        writer.family("martlet_repair_missed_ranges", .gauge, "Ranges in which a replica has missed writes.")
        for (labels, summary) in tables { writer.sample(labels, summary.missedCount) }
        writer.family(
            "martlet_repair_failures_total", .counter, "Failed attempts of continuous repair to verify a range.")
        writer.sample(.none, repair?.counters.rangesFailed ?? 0)
    }
}
