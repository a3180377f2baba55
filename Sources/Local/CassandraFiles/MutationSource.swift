import DataModel
import Primitives

/// Reads the rows of a Cassandra or Martlet SSTable as mutations.
package protocol PieceSource: AnyObject {
    /// Returns the next piece, or nil at the end.
    func next() async throws -> PartitionPiece?
    /// The progress through the file, in bytes.
    var offset: Int { get }
    var byteCount: Int { get }
    func close() async
}

/// Converts a Cassandra SSTable into mutations.
package final class MutationSource: PieceSource {
    private let path: String
    private let reader: CassandraReader
    private let translation: TableTranslation
    /// The timestamp range from the statistics. It is set if no checksum protects the header's base timestamp.
    private let timestamps: (minimum: Int64, maximum: Int64)?
    /// Whether the SSTable is being imported. If not, range tombstones keep their original bounds, as a dump requires.
    private let isImport: Bool
    private var writer: PieceWriter
    /// The range tombstone that is currently open.
    private var openRange: (start: CassandraMarker.Bound, deletion: Deletion)?
    /// The values of the last range tombstone bound.
    private var lastBound: [[UInt8]?] = []

    package init(
        _ table: CassandraSSTable, _ translation: TableTranslation, importedSeconds: Int64? = nil
    ) async throws(CassandraFileError) {
        self.path = table.path
        self.reader = try await table.reader()
        self.translation = translation
        self.timestamps =
            table.header.format.hasStatisticsChecksums
            ? nil : (table.statistics.minimumTimestamp, table.statistics.maximumTimestamp)
        self.isImport = importedSeconds != nil
        self.writer = PieceWriter(table: translation.table.id, importedSeconds: importedSeconds)
    }

    /// The read position, in decompressed bytes.
    package var offset: Int { reader.offset }
    package var byteCount: Int { reader.byteCount }

    package func close() async { await reader.close() }

    package func next() async throws(CassandraFileError) -> PartitionPiece? {
        while true {
            let start: Int = reader.offset
            guard let item = try await reader.next() else { return nil }
            do {
                if let piece = try apply(item) { return piece }
            } catch let error as UnsupportedContents {
                throw .unsupported(path: path, what: "it has \(error.what). \(error.advice)")
            } catch {
                let what: String = (error as? InvalidValue)?.message ?? "\(error)"
                throw .corrupt(path: path, offset: start, part: .contents, what: "there is \(what)")
            }
        }
    }

    /// Rejects a range tombstone that would delete different rows in Martlet than in Cassandra.
    private func checkOrder(_ marker: CassandraMarker) throws(UnsupportedContents) {
        let (start, end): ([[UInt8]?], [[UInt8]?]) = (lastBound, marker.bound.clustering)
        lastBound = end
        guard openRange != nil else { return }
        let equalCount: Int = zip(start, end).prefix { $0 == $1 }.count
        let compared: ArraySlice<ColumnDefinition> =
            translation.table.clustering.prefix(max(start.count, end.count)).dropFirst(equalCount)
        guard let column = compared.first(where: \.type.hasCompositeOrder) else { return }
        throw UnsupportedContents(
            "a range tombstone on \(column.name), a composite type, whose order differs from Cassandra's")
    }

    private func apply(_ item: CassandraItem) throws -> PartitionPiece? {
        switch item {
        case .partition(let key, let deletion): writer.begin(key: try translation.partitionKey(key), deletion)
        case .row(let row): try add(row)
        case .marker(let marker): try add(marker)
        case .partitionEnd:
            guard openRange == nil else { throw InvalidValue("a range tombstone without an end") }
            return writer.end()
        }
        return writer.finishPieceIfFull()
    }

    private func add(_ row: CassandraRow) throws {
        if let (minimum, maximum) = timestamps,
            row.cells.contains(where: { $0.kind == .live && ($0.timestamp < minimum || $0.timestamp > maximum) })
        {
            throw InvalidValue("a timestamp outside the range in Statistics.db, which may be corrupt itself")
        }
        var body = ByteWriter()
        guard try translation.write(row, to: &body) else { return }
        let isRow: Bool = translation.isRow(row)
        let clustering: [UInt8] = isRow && !row.isStatic ? try translation.clustering(row.clustering) : []
        do throws(DecodingError) {
            if isRow {
                try writer.row(clustering: clustering.span.bytes, body.span)
            } else {
                try writer.staticRow(body.span)
            }
        } catch { throw InvalidValue("a row that cannot be imported: \(error)") }
    }

    /// Martlet's ranges are half-open, so adjacent ranges share a bound.
    private func add(_ marker: CassandraMarker) throws {
        try checkOrder(marker)
        guard marker.ending?.timestamp == openRange?.deletion.timestamp else {
            throw InvalidValue("a range tombstone bound that does not match the previous one")
        }
        if let openRange {
            let ranges: [(start: [UInt8], end: [UInt8])] =
                isImport
                ? try translation.ranges(from: openRange.start, to: marker.bound)
                : [(try translation.bound(openRange.start), try translation.bound(marker.bound))]
            for (start, end) in ranges {
                writer.range(RangeDeletion(start: start, end: end, deletion: openRange.deletion))
            }
        }
        openRange = marker.beginning.map { (marker.bound, $0) }
    }
}
