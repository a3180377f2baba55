import DataModel
package import Primitives

/// Tracks a shard's most frequently read and written partitions while `nodetool toppartitions` runs.
///
/// Every request is counted in a bounded table. When it is full, the less frequent half is evicted, so the count of a
/// partition that returns later may be too low by up to `error`.
///
/// `Sendable` is unchecked because it is only used on the shard's event loop, and is handed out only after sampling
/// ends.
package final class PartitionSampler: @unchecked Sendable {
    package enum Kind: Int, Sendable, CaseIterable {
        case reads, writes
        /// Counts mutation bytes rather than mutations.
        case writtenBytes
    }

    package struct Partition: Hashable, Sendable {
        package let table: UUID
        package let key: [UInt8]
    }

    package struct Entry: Sendable, Hashable {
        package var partition: Partition
        package var count: Int
    }

    /// The counts for one `Kind`.
    package struct Counts: Sendable {
        package fileprivate(set) var byPartition: [Partition: Int] = [:]
        /// The maximum amount by which a count may be too low.
        package fileprivate(set) var error = 0
        package fileprivate(set) var total = 0

        package mutating func add(_ other: Counts) {
            byPartition.merge(other.byPartition, uniquingKeysWith: +)
            error = max(error, other.error)
            total += other.total
        }

        package init() {}

        /// Returns the partitions with the highest counts, in descending order.
        package func top(_ count: Int) -> [Entry] {
            let all: [Entry] = byPartition.map { Entry(partition: $0.key, count: $0.value) }
            let sorted: [Entry] = all.sorted { left, right in
                left.count != right.count
                    ? left.count > right.count
                    : left.partition.key.lexicographicallyPrecedes(right.partition.key)
            }
            return Array(sorted.prefix(count))
        }
    }

    /// The tables to sample, or empty for all.
    private let tables: Set<UUID>
    private let capacity: Int
    package private(set) var counts: [Counts] = Kind.allCases.map { _ in Counts() }

    package init(tables: Set<UUID>, capacity: Int) {
        self.tables = tables
        self.capacity = max(16, capacity)
    }

    package subscript(kind: Kind) -> Counts { counts[kind.rawValue] }

    func recordRead(_ table: UUID, _ key: UnsafeRawBufferPointer) {
        guard tables.isEmpty || tables.contains(table) else { return }
        count(.reads, Partition(table: table, key: [UInt8](key)), 1)
    }

    func recordWrite(_ table: UUID, _ mutation: RawSpan) {
        guard tables.isEmpty || tables.contains(table) else { return }
        guard let reader = try? MutationReader(mutation) else { return }
        let partition = Partition(table: table, key: [UInt8](copying: reader.key))
        count(.writes, partition, 1)
        count(.writtenBytes, partition, mutation.byteCount)
    }

    private func count(_ kind: Kind, _ partition: Partition, _ weight: Int) {
        let kindIndex: Int = kind.rawValue
        counts[kindIndex].byPartition[partition, default: 0] += weight
        counts[kindIndex].total += weight
        if counts[kindIndex].byPartition.count > capacity { evictLessFrequent(kindIndex) }
    }

    private func evictLessFrequent(_ kindIndex: Int) {
        let sorted: [Int] = counts[kindIndex].byPartition.values.sorted(by: >)
        let limit: Int = sorted[capacity / 2]
        counts[kindIndex].error += limit
        counts[kindIndex].byPartition = counts[kindIndex].byPartition.filter { $0.value > limit }
    }
}
