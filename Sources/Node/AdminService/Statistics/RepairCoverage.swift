import AdminProtocol
import AntiEntropy
import NodeCore
import NodeRuntime
import Primitives

/// Computes how much of each table has been verified as consistent across replicas.
struct RepairCoverage: Sendable {
    private let source: ServiceSource<any CoverageServices>

    init(_ lifecycle: NodeLifecycle) {
        self.source = ServiceSource(lifecycle) { $0 }
    }

    /// Returns the fraction of this node's ranges of each table that was verified within the repair window. Tables with
    /// a single replica are omitted.
    func repairedShares() async throws -> [UUID: Double] {
        try await source.current().services.repair.current?.continuous.verifiedShares() ?? [:]
    }

    /// Returns the unweighted mean of the tables' repaired fractions, as a percentage; nil if no table has more than
    /// one replica.
    func repairedPercent() async -> Double? {
        guard let shares = try? await repairedShares(), !shares.isEmpty else { return nil }
        return ReportedNumber.percent(shares.values.reduce(0, +) / Double(shares.count))
    }
}

/// The node services that `RepairCoverage` uses.
protocol CoverageServices: Sendable {
    var repair: NodeRepair { get }
}

extension Node.Services: CoverageServices {}
