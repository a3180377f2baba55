import AdminProtocol
import AntiEntropy
import Environment
import NodeCore
import NodeMetrics
import NodeRuntime

/// Computes how much of each table has been verified as consistent across replicas.
struct RepairCoverage: Sendable {
    private let source: ServiceSource<any CoverageServices>

    init(_ lifecycle: NodeLifecycle) {
        self.source = ServiceSource(lifecycle) { $0 }
    }

    /// Returns the fraction of this node's ranges of each table that was verified within the repair window. Tables with
    /// a single replica are omitted.
    func repairedShares() throws(AdminFailure) -> [QualifiedTable: Double] {
        let services: any CoverageServices = try source.current().services
        guard let continuous = services.repair.current?.continuous else { return [:] }
        let oldest: Int64 = services.host.time.wallSeconds &- continuous.windowSeconds
        return QualifiedTable.repairedShares(of: continuous, since: oldest)
    }

    /// Returns the unweighted mean of the tables' repaired fractions, as a percentage; nil if no table has more than
    /// one replica.
    func repairedPercent() -> Double? {
        guard let shares = try? repairedShares(), !shares.isEmpty else { return nil }
        return ReportedNumber.percent(shares.values.reduce(0, +) / Double(shares.count))
    }

}

/// The node services that `RepairCoverage` uses.
protocol CoverageServices: Sendable {
    var host: Host { get }
    var repair: NodeRepair { get }
}

extension Node.Services: CoverageServices {}
