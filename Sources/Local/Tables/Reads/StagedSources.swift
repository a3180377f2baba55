import CommitLog
import DataModel
import Primitives

/// The older SSTables of a single-row read, newest first, and what the newer sources have already determined.
///
/// An SSTable whose maximum timestamp is older than all known parts of the row cannot change the result, so it is not
/// opened. This holds only for single-cell columns, because collections and counters merge data from all sources.
package struct StagedSources {
    /// An SSTable that may have to be read.
    package struct Stage {
        package let maximumTimestamp: Int64
        package let open: () -> any SourceCursor

        package init(maximumTimestamp: Int64, open: @escaping () -> any SourceCursor) {
            self.maximumTimestamp = maximumTimestamp
            self.open = open
        }
    }

    private var stages: ArraySlice<Stage>
    private let columns: [UInt16]
    /// The newest timestamp seen for each selected column, or `.min` if none.
    private var cellTimestamps: [Int64]
    /// The newest marker so far.
    private var marker = RowMarker(timestamp: .min)
    private var deletion: Deletion = .none
    /// The number of sources observed so far.
    var observedCount = 0
    /// Whether no more SSTables are needed.
    var isDone = false

    /// - Parameters:
    ///   - stages: in any order.
    ///   - columns: the IDs of the selected columns, ascending. None may be static, multi-cell or a counter.
    package init(_ stages: [Stage], columns: [UInt16]) {
        self.stages = stages.sorted { $0.maximumTimestamp > $1.maximumTimestamp }[...]
        self.columns = columns
        self.cellTimestamps = [Int64](repeating: .min, count: columns.count)
    }

    var remainingCount: Int { stages.count }

    /// Records the timestamps and tombstones that a source has for the row.
    mutating func observe(_ source: any SourceCursor, hasRow: Bool) throws(StorageError) {
        deletion = deletion.merged(with: source.partitionDeletion)
        guard hasRow else { return }
        for range in source.rangeDeletions where StagedSources.covers(range, source.clustering) {
            deletion = deletion.merged(with: range.deletion)
        }
        do throws(DecodingError) {
            try observe(row: unsafe RawSpan(_unsafeBytes: source.row))
        } catch {
            throw .decoding(error)
        }
    }

    private mutating func observe(row: RawSpan) throws(DecodingError) {
        var reader = try RowReader(row)
        deletion = deletion.merged(with: reader.deletion)
        if let found = reader.marker,
            found.timestamp > marker.timestamp || found.timestamp == marker.timestamp && found.isExpiring
        {
            marker = found
        }
        var index = 0
        while let cell = try reader.next() {
            while index < columns.count, columns[index] < cell.column { index += 1 }
            guard index < columns.count else { return }
            if columns[index] == cell.column { cellTimestamps[index] = max(cellTimestamps[index], cell.timestamp) }
        }
    }

    /// Opens the next SSTable that can still affect the result. Returns nil if none can.
    mutating func next() -> (any SourceCursor)? {
        guard let stage = stages.first, !isDecided(against: stage.maximumTimestamp) else { return nil }
        stages = stages.dropFirst()
        return stage.open()
    }

    /// Whether no write at or before `timestamp` can change the row. A write with an equal timestamp can, because ties
    /// are resolved by cell value.
    private func isDecided(against timestamp: Int64) -> Bool {
        if deletion.timestamp > timestamp { return true }
        // Once a marker has expired, an older cell of any column may keep the row alive.
        guard marker.timestamp > timestamp, !marker.isExpiring else { return false }
        return cellTimestamps.allSatisfy { $0 > timestamp }
    }
}

extension StagedSources {
    private static func covers(_ range: RangeDeletion, _ clustering: UnsafeRawBufferPointer) -> Bool {
        guard range.start.withUnsafeBytes({ ByteOrder.compare($0, clustering) <= 0 }) else { return false }
        return range.end.withUnsafeBytes { ByteOrder.compare(clustering, $0) < 0 }
    }
}
