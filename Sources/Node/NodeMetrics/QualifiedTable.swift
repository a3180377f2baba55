package import AntiEntropy
import Cluster

/// The name of a table with its keyspace.
package struct QualifiedTable: Hashable, Sendable {
    private let keyspace: String
    private let table: String

    package init(keyspace: String, table: String) {
        self.keyspace = keyspace
        self.table = table
    }

    /// Returns the fraction of this node's ranges of each table that was verified at `oldest` (in seconds) or later.
    package static func repairedShares(of continuous: ContinuousRepair, since oldest: Int64) -> [QualifiedTable: Double]
    {
        var sums: [QualifiedTable: (verified: Double, whole: Double)] = [:]
        for range in continuous.status() {
            let name = QualifiedTable(keyspace: range.keyspace, table: range.table)
            let isVerified: Bool = !range.isMissed && range.verifiedAtSeconds.map { $0 >= oldest } ?? false
            let share: Double = range.range.share
            sums[name, default: (0, 0)].whole += share
            if isVerified { sums[name, default: (0, 0)].verified += share }
        }
        return sums.mapValues { $0.whole > 0 ? min(1, $0.verified / $0.whole) : 1 }
    }
}
