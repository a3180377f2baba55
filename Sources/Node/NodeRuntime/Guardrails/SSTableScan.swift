package import DataModel
package import Environment
package import Query
package import Storage

/// Reads one SSTable and records the partitions and collections in it that violate a guardrail.
package struct SSTableScan {
    /// Sleeping after each slice of this size limits the scan to 32 MiB/s.
    private static let sliceByteCount: Int = 64 << 10
    private static let pause: Duration = .milliseconds(2)

    private let sstable: SSTable
    private let table: TableDefinition
    private let guardrails: NodeGuardrails
    private let settings: GuardrailSettings
    /// The names of the collections that are checked, by column ID.
    private var collections: [UInt16: String] = [:]
    private var unpausedByteCount: Int = 0

    // The state of the current partition.
    private var key: [UInt8] = []
    private var byteCount: Int = 0
    private var tombstoneCount: Int = 0

    package init(_ sstable: SSTable, of table: TableDefinition, _ guardrails: NodeGuardrails) {
        self.sstable = sstable
        self.table = table
        self.guardrails = guardrails
        self.settings = guardrails.settings
        guard settings.isSet(.collectionSize) || settings.isSet(.itemsPerCollection) else { return }
        for column in table.statics + table.regulars
        where column.type.isMultiCell && CollectionSize.applies(to: column.type) {
            collections[column.id] = column.name
        }
    }

    /// False if the SSTable's statistics rule out a violation.
    package var mayFindViolations: Bool {
        let statistics: SSTableStatistics = sstable.statistics
        let deletionCount: Int =
            statistics.tombstoneCount + statistics.partitionDeletionCount + statistics.rangeDeletionCount
        return !collections.isEmpty || statistics.largestPartitionByteCount > settings.largestAllowed(.partitionSize)
            || deletionCount > settings.largestAllowed(.partitionTombstones)
    }

    package mutating func run(_ time: any TimeSource) async throws {
        let cursor: SSTableCursor = sstable.makeCursor(ReadCommand(partitions: .all), cache: nil)
        var isInPartition: Bool = false
        while true {
            switch isInPartition ? try cursor.nextRow() : try cursor.nextPartition() {
            case .blocked: try await cursor.load()
            case .ready where isInPartition: try add(cursor.row, keyByteCount: cursor.clustering.count)
            case .ready:
                isInPartition = true
                (key, byteCount) = ([UInt8](cursor.key), 0)
                tombstoneCount = cursor.rangeDeletions.count + (cursor.partitionDeletion == .none ? 0 : 1)
                try add(cursor.staticRow, keyByteCount: key.count)
            case .end:
                guard isInPartition else { return }
                isInPartition = false
                check(.partitionSize, byteCount, of: partitionName)
                check(.partitionTombstones, tombstoneCount, of: partitionName)
            }
            if unpausedByteCount < SSTableScan.sliceByteCount { continue }
            try await time.sleep(for: SSTableScan.pause * (unpausedByteCount / SSTableScan.sliceByteCount))
            unpausedByteCount = 0
        }
    }

    private mutating func add(_ row: UnsafeRawBufferPointer, keyByteCount: Int) throws {
        byteCount += keyByteCount + row.count
        unpausedByteCount += keyByteCount + row.count
        if row.isEmpty { return }
        var reader: RowReader = try RowReader(row.bytes)
        if reader.deletion != .none { tombstoneCount += 1 }
        var sizes: [UInt16: CollectionSize] = [:]
        while let cell = try reader.next() {
            if cell.isTombstone || cell.flags.contains(.columnDeletion) {
                tombstoneCount += 1
            } else if collections[cell.column] != nil {
                sizes[cell.column, default: CollectionSize()].addCell(
                    byteCount: cell.pathByteCount + cell.valueByteCount)
            }
        }
        for (column, size) in sizes.sorted(by: { $0.key < $1.key }) {
            check(.collectionSize, size.byteCount, of: collectionName(column))
            check(.itemsPerCollection, size.cellCount, of: collectionName(column))
        }
    }

    private func check(_ guardrail: ThresholdGuardrail, _ value: Int, of subject: @autoclosure () -> String) {
        if let violation = settings.violation(guardrail, value, of: subject()) { guardrails.record(violation) }
    }

    private var keyText: String { PartitionKeyText.logText(of: key, table) }
    private var partitionName: String { "\(table.keyspace).\(table.name):\(keyText) on sstable \(sstable.path)" }

    private func collectionName(_ column: UInt16) -> String {
        "\(collections[column] ?? "") in partition \(keyText) in table \(table.keyspace).\(table.name)"
    }
}
