import DataModel
import Environment
import Primitives
import Storage

/// Migrates rows that an earlier release stored under non-normalized keys, whose sets and maps are in the order in
/// which the client sent them.
///
///     this shard's data ─▶ row under a non-normalized key ─▶ written under the normalized key ─▶ old row deleted
///
/// Each node migrates its own data, and the migration is idempotent. Cells keep their timestamps, so the newer values
/// win when two rows merge. Deleted data is not moved.
extension ShardGroup {
    /// - Returns: the number of rows moved.
    /// - Throws: if replicas are unavailable. Rows that were not moved stay in place and can be moved later.
    package func migrateLegacyKeys() async throws -> Int {
        var count = 0
        for index in executors.indices {
            count += try await run(on: index) { executor in try await executor.migrateLegacyKeys() }
        }
        return count
    }
}

extension ShardExecutor {
    fileprivate func migrateLegacyKeys() async throws -> Int {
        var count = 0
        for keyspace in catalog.schema.sortedKeyspaces {
            for definition in keyspace.sortedTables {
                guard let table = catalog.table(keyspace.name, definition.name), table.hasUnorderedKeys,
                    !table.isComputed, !table.isCounter, let stored = store.table(definition.id)
                else { continue }
                count += try await TableKeyMigration(table, writer).run(over: stored)
            }
        }
        return count
    }
}

extension CompiledTable {
    /// Whether primary keys or cell paths contain sets or maps.
    var hasUnorderedKeys: Bool {
        (partitionKey + clustering).contains { $0.form.hasUnorderedParts }
            || (statics + regulars).contains(where: \.hasUnorderedPaths)
    }
}

extension CompiledColumn {
    fileprivate var hasUnorderedPaths: Bool {
        isMultiCell && (type.kind == .set || type.kind == .map) && elementForm.hasUnorderedParts
    }
}

/// Migrates the keys of one table on one shard.
private final class TableKeyMigration {
    private let table: CompiledTable
    private let writer: ShardWriter
    private let now: Int64
    private let columns: [UInt16: CompiledColumn]
    private var count = 0

    private static let rowsPerWrite = 500
    /// The number of cursor steps between yields to the event loop.
    private static let stepsPerYield = 1_000

    // The current partition.
    private var key: [UInt8] = []
    private var normalizedKey: [UInt8] = []
    private var update: PartitionUpdate
    private var pendingCount = 0
    private var latestTimestamp: Int64 = .min

    init(_ table: CompiledTable, _ writer: ShardWriter) {
        self.table = table
        self.writer = writer
        self.now = writer.host.time.wallSeconds
        self.columns = Dictionary(
            uniqueKeysWithValues: (table.statics + table.regulars).map { ($0.definition.id, $0) })
        self.update = PartitionUpdate(table: table, key: [])
    }

    /// Returns the number of rows moved.
    func run(over stored: TableStore) async throws -> Int {
        let cursor: ReadCursor = stored.cursor(ReadCommand(partitions: .all))
        var stepCount = 0
        while true {
            stepCount += 1
            if stepCount % TableKeyMigration.stepsPerYield == 0 { await Task.yield() }
            switch try cursor.step() {
            case .blocked: try await cursor.load()
            case .end:
                try await leavePartition()
                return count
            case .partition:
                // Copy first: the cursor's bytes are valid only until its next step, and `leavePartition` suspends.
                let (nextKey, staticRow): ([UInt8], [UInt8]) = ([UInt8](cursor.key), [UInt8](cursor.staticRow))
                try await leavePartition()
                try enterPartition(nextKey, staticRow)
            case .row:
                try moveRow([UInt8](cursor.clustering), [UInt8](cursor.row))
                if pendingCount >= TableKeyMigration.rowsPerWrite { try await flush() }
            }
        }
    }

    private var isMoving: Bool { normalizedKey != key }

    private func enterPartition(_ key: [UInt8], _ staticRow: [UInt8]) throws {
        self.key = key
        let parts: [[UInt8]] = try PartitionKey.components(of: key.span.bytes, count: table.partitionKey.count)
        var normalizedParts: [[UInt8]] = []
        for (part, column) in zip(parts, table.partitionKey) {
            normalizedParts.append(try column.form.normal(part.span.bytes))
        }
        normalizedKey = try Restrictions.partitionKey(normalizedParts, table)
        update = PartitionUpdate(table: table, key: normalizedKey)
        latestTimestamp = .min
        guard !staticRow.isEmpty, let row = try StoredCells(staticRow, self.columns, now: now, isMoving: isMoving)
        else { return }
        guard isMoving || row.hasMovedElements else { return }
        update.changeStatic(row.cells, timestamp: row.latestTimestamp)
        latestTimestamp = row.latestTimestamp
        pendingCount += 1
    }

    private func moveRow(_ clustering: [UInt8], _ body: [UInt8]) throws {
        let normalized: [UInt8] = try normalizedClustering(clustering)
        let hasNewKey: Bool = isMoving || normalized != clustering
        guard let row = try StoredCells(body, columns, now: now, isMoving: hasNewKey),
            hasNewKey || row.hasMovedElements
        else { return }
        update.changeRow(clustering: normalized, marker: row.marker, row.cells, timestamp: row.latestTimestamp)
        latestTimestamp = max(latestTimestamp, row.latestTimestamp)
        pendingCount += 1
        guard normalized != clustering, !isMoving else { return }
        // The deletion shares a mutation with the new row, so that the row is never missing.
        update.changeRow(
            clustering: clustering, marker: nil, deletion: Deletion(timestamp: row.latestTimestamp, localSeconds: now),
            [],
            timestamp: row.latestTimestamp)
    }

    private func normalizedClustering(_ clustering: [UInt8]) throws -> [UInt8] {
        var reader = ByteReader(clustering.span.bytes)
        var writer = ByteWriter(capacity: clustering.count)
        for column in table.clustering {
            let start: Int = reader.offset
            var value = ByteWriter(capacity: 64)
            let isDescending: Bool = column.definition.isDescending
            let isValue: Bool = try ComparableDecoder.decode(
                &reader, form: column.form, descending: isDescending, into: &value)
            if isValue, !column.form.isNormal(value.span) {
                let normal: [UInt8] = try column.form.normal(value.span)
                try ComparableEncoder.append(
                    normal.span.bytes, form: column.form, descending: isDescending, to: &writer)
            } else {
                writer.write(Array(clustering[start..<reader.offset]))
            }
        }
        return writer.array()
    }

    private func flush() async throws {
        let pendingUpdate: PartitionUpdate = update
        update = PartitionUpdate(table: table, key: normalizedKey)
        count += pendingCount
        pendingCount = 0
        try await write(pendingUpdate)
    }

    /// Writes moved data at QUORUM.
    private func write(_ update: PartitionUpdate) async throws {
        if update.isEmpty { return }
        var bytes = ByteWriter()
        try update.write(to: &bytes)
        let work: PartitionWork = PartitionWork(
            table: update.table, key: update.key, token: update.token, mutation: bytes.array())
        try await writer.write([work], nil, RequestContext(consistency: .quorum))
    }

    /// Deletes the old partition once all of it has been written to the new one.
    private func leavePartition() async throws {
        if pendingCount > 0 { try await flush() }
        guard isMoving, latestTimestamp != .min else { return }
        var old = PartitionUpdate(table: table, key: key)
        old.delete(Deletion(timestamp: latestTimestamp, localSeconds: now))
        try await write(old)
    }
}

/// The cells of a stored row, with each set or map element under its normalized path.
private struct StoredCells {
    private(set) var cells: [PendingCell] = []
    private(set) var marker: RowMarker?
    /// The newest timestamp in the row.
    private(set) var latestTimestamp: Int64 = .min
    private(set) var hasMovedElements = false

    /// Returns nil if the row has no live data.
    ///
    /// - Parameter isMoving: whether the whole row moves, so that its old cells need no tombstones.
    init?(_ row: [UInt8], _ columns: [UInt16: CompiledColumn], now: Int64, isMoving: Bool) throws {
        var reader = try RowReader(row.span.bytes)
        marker = reader.marker
        var isLive: Bool = marker?.isLive(at: now) ?? false
        if let marker { latestTimestamp = marker.timestamp }
        while let cell = try reader.next() {
            latestTimestamp = max(latestTimestamp, cell.timestamp)
            if cell.isLive(at: now) { isLive = true }
            var pending = PendingCell(cell, of: row)
            if let path = pending.path, let column = columns[cell.column], column.hasUnorderedPaths {
                let normalized: [UInt8] = try StoredCells.normalizedPath(path, column)
                // A tombstone under a non-normalized path must not delete the element under the normalized path.
                if normalized != path, cell.isTombstone {
                    if !isMoving { cells.append(pending) }
                    continue
                }
                if normalized != path {
                    hasMovedElements = true
                    if !isMoving {
                        cells.append(
                            PendingCell(
                                column: cell.column, timestamp: cell.timestamp, seconds: now, path: path, value: nil))
                    }
                    pending.path = normalized
                }
            }
            cells.append(pending)
        }
        if !isLive { return nil }
    }

    private static func normalizedPath(_ path: [UInt8], _ column: CompiledColumn) throws -> [UInt8] {
        var reader = ByteReader(path.span.bytes)
        var value = ByteWriter(capacity: path.count)
        guard try ComparableDecoder.decode(&reader, form: column.elementForm, descending: false, into: &value),
            !column.elementForm.isNormal(value.span)
        else { return path }
        let normal: [UInt8] = try column.elementForm.normal(value.span)
        var writer = ByteWriter(capacity: path.count)
        try ComparableEncoder.append(normal.span.bytes, form: column.elementForm, descending: false, to: &writer)
        return writer.array()
    }
}

extension PendingCell {
    fileprivate init(_ cell: Cell, of row: [UInt8]) {
        let hasPath: Bool = cell.flags.contains(.path)
        self.init(
            column: cell.column, timestamp: cell.timestamp, timeToLive: cell.ttl, seconds: cell.seconds,
            path: hasPath ? Array(row[cell.pathOffset..<(cell.pathOffset + cell.pathByteCount)]) : nil,
            value: cell.isTombstone
                ? nil : Array(row[cell.valueOffset..<(cell.valueOffset + cell.valueByteCount)]),
            isColumnDeletion: cell.flags.contains(.columnDeletion), isCounter: cell.flags.contains(.counter))
    }
}
