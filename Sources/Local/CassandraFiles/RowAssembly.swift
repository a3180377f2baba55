import DataModel
import Primitives

/// Collects a row's cells and writes them in Martlet's order: by column ID, column tombstone first, then by path.
struct RowAssembly {
    private struct TranslatedCell {
        var column: UInt16
        var kind: CassandraCell.Kind
        var timestamp: Int64
        var ttl: UInt32
        var seconds: Int64
        var path: [UInt8]?
        var value: [UInt8]
        var isCounter = false
    }

    private var marker: RowMarker?
    private var deletion: Deletion
    private var cells: [TranslatedCell] = []
    /// Whether the row may contain data that its own tombstones shadow.
    private var hasDeletions: Bool

    init(marker: RowMarker?, deletion: Deletion) {
        self.marker = marker
        self.deletion = deletion
        self.hasDeletions = !deletion.isNone
    }

    /// - Throws: `InvalidValue` or `UnsupportedContents`.
    mutating func add(_ cell: CassandraCell, of row: CassandraRow, _ target: ColumnTarget) throws {
        var translated = TranslatedCell(
            column: target.id, kind: cell.kind, timestamp: cell.timestamp, ttl: cell.ttl, seconds: cell.seconds,
            value: [])
        let value: RawSpan = row.bytes.span.bytes.extracting(cell.value)
        switch target.kind {
        case .dropped: return
        case .row: return addRowCell(cell)
        case .value(let form):
            translated.value = try ColumnTarget.normalized(value, form) ?? [UInt8](copying: value)
        case .counter:
            if cell.kind == .live {
                let counter = try CassandraCounter(value)
                guard counter.mergesByClock else {
                    throw UnsupportedContents(
                        "a legacy counter shard, which cannot be merged with those of other replicas")
                }
                translated.value = counter.context
                translated.isCounter = true
            }
        case .list, .set, .map, .fields:
            guard let path = cell.path else {
                hasDeletions = true
                break
            }
            let sourcePath: RawSpan = row.bytes.span.bytes.extracting(path)
            let element: (path: [UInt8], value: [UInt8]?) = try target.element(sourcePath, value)
            translated.path = element.path
            translated.value = element.value ?? [UInt8](copying: value)
            if case .map(let key, _) = target.kind, key.hasDecimals, cell.kind == .live {
                var hiddenCell: TranslatedCell = translated
                hiddenCell.column = HiddenColumn.writtenValues
                hiddenCell.path = HiddenColumn.path(of: element.path, in: target.id)
                hiddenCell.value = [UInt8](copying: sourcePath)
                cells.append(hiddenCell)
            }
        }
        cells.append(translated)
    }

    /// Adds the cell of a compact table's placeholder column, which stands for the row itself.
    private mutating func addRowCell(_ cell: CassandraCell) {
        if cell.kind == .live {
            marker = RowMarker(timestamp: cell.timestamp, ttl: cell.ttl, expiresSeconds: cell.seconds)
        } else {
            deletion = deletion.merged(with: Deletion(timestamp: cell.timestamp, localSeconds: cell.seconds))
            hasDeletions = true
        }
    }

    /// Preserves the original decimals of a row's clustering key, because the encoded key loses their scale.
    mutating func keepDecimals(of clustering: [[UInt8]?], _ forms: [ByteComparableEncoding]) {
        guard forms.contains(where: \.hasDecimals) else { return }
        // The hidden cell must live as long as any part of the row.
        var latest: Int64? = marker?.timestamp
        for translated in cells where translated.kind == .live { latest = max(translated.timestamp, latest ?? .min) }
        guard let latest else { return }
        for (position, form) in forms.enumerated() where form.hasDecimals {
            guard let value = clustering[position] else { continue }
            cells.append(
                TranslatedCell(
                    column: HiddenColumn.writtenValues, kind: .live, timestamp: latest, ttl: 0, seconds: .max,
                    path: HiddenColumn.path(ofKey: position), value: value))
        }
    }

    /// Returns false and appends nothing if the row is empty.
    mutating func write(to writer: inout ByteWriter) throws(InvalidValue) -> Bool {
        if marker == nil, deletion.isNone, cells.isEmpty { return false }
        for index in cells.indices.dropFirst() where RowAssembly.precedes(cells[index], cells[index - 1]) {
            cells.sort(by: RowAssembly.precedes)
            break
        }
        guard hasDeletions else {
            encode(to: &writer)
            return true
        }
        var encodedRow = ByteWriter()
        encode(to: &encodedRow)
        do throws(DecodingError) {
            return try RowMerge.apply(.none, to: encodedRow.span, writer: &writer)
        } catch { throw InvalidValue("a row that cannot be assembled: \(error)") }
    }

    private func encode(to writer: inout ByteWriter) {
        let base: Int64 = cells.first?.timestamp ?? deletion.timestamp
        var row = RowWriter(marker: marker, baseTimestamp: base, deletion: deletion, to: &writer)
        for translated in cells {
            switch translated.kind {
            case .columnDeletion:
                row.columnDeletion(
                    column: translated.column,
                    Deletion(timestamp: translated.timestamp, localSeconds: translated.seconds), to: &writer
                )
            case .tombstone:
                row.tombstone(
                    column: translated.column, timestamp: translated.timestamp, deletedSeconds: translated.seconds,
                    path: translated.path?.span.bytes, to: &writer)
            case .live:
                row.live(
                    column: translated.column, timestamp: translated.timestamp, ttl: translated.ttl,
                    expiresSeconds: translated.seconds,
                    path: translated.path?.span.bytes, value: translated.value.span.bytes,
                    isCounter: translated.isCounter, to: &writer
                )
            }
        }
        row.finish(&writer)
    }

    private static func precedes(_ a: TranslatedCell, _ b: TranslatedCell) -> Bool {
        if a.column != b.column { return a.column < b.column }
        if (a.kind == .columnDeletion) != (b.kind == .columnDeletion) { return a.kind == .columnDeletion }
        return ByteOrder.precedes(a.path ?? [], b.path ?? [])
    }
}
