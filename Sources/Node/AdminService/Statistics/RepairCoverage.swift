import Administration
import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import Query

/// Computes how much of each table has been verified as consistent across replicas.
struct RepairCoverage: Sendable {
    private let source: PartsSource<any CoverageParts>

    init(_ lifecycle: NodeLifecycle) {
        self.source = PartsSource(lifecycle) { $0 }
    }

    /// A qualified table name.
    struct TableName: Hashable {
        let keyspace: String
        let table: String
    }

    /// Returns the fraction of this node's ranges of each table that was verified within the repair window. Tables with
    /// a single replica are omitted.
    func repairedShares() throws(AdminFailure) -> [TableName: Double] {
        let parts: any CoverageParts = try source.current().parts
        guard let continuous = parts.repair.current?.continuous else { return [:] }
        let oldest: Int64 = parts.host.time.wallSeconds &- continuous.windowSeconds
        var sums: [TableName: (verified: Double, whole: Double)] = [:]
        for range in continuous.status() {
            let name = TableName(keyspace: range.keyspace, table: range.table)
            let isVerified: Bool = !range.isMissed && range.verifiedAtSeconds.map { $0 >= oldest } ?? false
            let share: Double = range.range.share
            sums[name, default: (0, 0)].whole += share
            if isVerified { sums[name, default: (0, 0)].verified += share }
        }
        return sums.mapValues { $0.whole > 0 ? min(1, $0.verified / $0.whole) : 1 }
    }

    /// The mean over all tables; nil if no table has more than one replica.
    func repairedPercent() -> Double? {
        guard let shares = try? repairedShares(), !shares.isEmpty else { return nil }
        return ReportedNumber.percent(shares.values.reduce(0, +) / Double(shares.count))
    }

}

/// The parts of a node that `RepairCoverage` uses.
protocol CoverageParts: Sendable {
    var host: Host { get }
    var repair: NodeRepair { get }
}

extension Node.Parts: CoverageParts {}
