package import Cluster

/// The differences that a preview repair has found: tables, ranges, nodes and sample keys. A pure value.
///
/// A *row* here is a unit of comparison: a row, or the head of a partition.
package struct RepairFindings: Hashable, Sendable {
    /// How many rows of one replica disagree with the majority. Where there is no majority, all replicas disagree.
    package struct Disagreement: Hashable, Sendable {
        package var absentCount: Int = 0
        package var otherVersionCount: Int = 0
    }

    package struct DifferingRange: Hashable, Sendable {
        package let range: RingRange
        package let replicas: [NodeID]
        package var rowCount: Int = 0
        package var nodes: [NodeID: Disagreement] = [:]
    }

    package struct DifferingTable: Hashable, Sendable {
        package let table: RepairTable
        package var rowCount: Int = 0
        package var nodes: [NodeID: Disagreement] = [:]
        /// The number of ranges that differ, including those that did not fit in `ranges`.
        package var rangeCount: Int = 0
        package var ranges: [DifferingRange] = []
        /// Distinct partition keys.
        package var sampleKeys: [[UInt8]] = []
    }

    /// The number of sample keys per table. Each table may also list this many ranges, regardless of `rangeLimit`.
    package static let sampleLimit: Int = 5
    /// The maximum number of listed ranges across all tables.
    package static let rangeLimit: Int = 1_000

    package private(set) var tables: [DifferingTable] = []
    private var listedRangeCount: Int = 0

    package init() {}

    /// Adds the differences of one page of a range.
    ///
    /// - Parameter isFirst: whether the range had no differences before.
    package mutating func add(_ differences: [RowDifference], in target: RepairTarget, isFirst: Bool) {
        let index: Int = tables.lastIndex { $0.table.id == target.table.id } ?? tables.count
        if index == tables.count { tables.append(DifferingTable(table: target.table)) }
        var table: DifferingTable = tables[index]
        if isFirst {
            table.rangeCount += 1
            if listedRangeCount < RepairFindings.rangeLimit || table.ranges.count < RepairFindings.sampleLimit {
                table.ranges.append(DifferingRange(range: target.range, replicas: target.replicas))
                listedRangeCount += 1
            }
        }
        table.rowCount += differences.count
        RepairFindings.count(differences, target.replicas, into: &table.nodes)
        if let listed = table.ranges.lastIndex(where: { $0.range == target.range }) {
            table.ranges[listed].rowCount += differences.count
            RepairFindings.count(differences, target.replicas, into: &table.ranges[listed].nodes)
        }
        for difference in differences where table.sampleKeys.count < RepairFindings.sampleLimit {
            if !table.sampleKeys.contains(difference.key) { table.sampleKeys.append(difference.key) }
        }
        tables[index] = table
    }

    private static func count(
        _ differences: [RowDifference], _ replicas: [NodeID], into nodes: inout [NodeID: Disagreement]
    ) {
        for difference in differences {
            for (node, hash) in zip(replicas, difference.hashes) {
                let agreeingCount: Int = difference.hashes.count { $0 == hash }
                if agreeingCount > replicas.count / 2 { continue }
                if hash == nil {
                    nodes[node, default: Disagreement()].absentCount += 1
                } else {
                    nodes[node, default: Disagreement()].otherVersionCount += 1
                }
            }
        }
    }
}
