import DataModel
import Primitives

/// Collects a row's cells and writes them in Martlet's order: by column ID, column tombstone first, then by path.
struct RowAssembly {
    private struct Piece {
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
    private var pieces: [Piece] = []
    /// Whether the row may contain data that its own tombstones shadow.
    private var hasDeletions: Bool

    init(marker: RowMarker?, deletion: Deletion) {
        self.marker = marker
        self.deletion = deletion
        self.hasDeletions = !deletion.isNone
    }

    /// - Throws: `InvalidValue` or `UnsupportedContents`.
    mutating func add(_ cell: CassandraCell, of row: CassandraRow, _ target: ColumnTarget) throws {
        var piece = Piece(
            column: target.id, kind: cell.kind, timestamp: cell.timestamp, ttl: cell.ttl, seconds: cell.seconds,
            value: [])
        let value: RawSpan = row.bytes.span.bytes.extracting(cell.value)
        switch target.kind {
        case .dropped: return
        case .row: return addRowCell(cell)
        case .value(let form):
            piece.value = try ColumnTarget.normalized(value, form) ?? [UInt8](copying: value)
        case .counter:
            if cell.kind == .live {
                let counter = try CassandraCounter(value)
                guard counter.mergesByClock else {
                    throw UnsupportedContents(
                        "a legacy counter shard, which cannot be merged with those of other replicas")
                }
                piece.value = counter.context
                piece.isCounter = true
            }
        case .list, .set, .map, .fields:
            guard let path = cell.path else {
                hasDeletions = true
                break
            }
            let written: RawSpan = row.bytes.span.bytes.extracting(path)
            let element: (path: [UInt8], value: [UInt8]?) = try target.element(written, value)
            piece.path = element.path
            piece.value = element.value ?? [UInt8](copying: value)
            if case .map(let key, _) = target.kind, key.hasDecimals, cell.kind == .live {
                var kept: Piece = piece
                kept.column = HiddenColumn.writtenValues
                kept.path = HiddenColumn.path(of: element.path, in: target.id)
                kept.value = [UInt8](copying: written)
                pieces.append(kept)
            }
        }
        pieces.append(piece)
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
        for piece in pieces where piece.kind == .live { latest = max(piece.timestamp, latest ?? .min) }
        guard let latest else { return }
        for (position, form) in forms.enumerated() where form.hasDecimals {
            guard let value = clustering[position] else { continue }
            pieces.append(
                Piece(
                    column: HiddenColumn.writtenValues, kind: .live, timestamp: latest, ttl: 0, seconds: .max,
                    path: HiddenColumn.path(ofKey: position), value: value))
        }
    }

    /// Returns false and appends nothing if the row is empty.
    mutating func write(to writer: inout ByteWriter) throws(InvalidValue) -> Bool {
        if marker == nil, deletion.isNone, pieces.isEmpty { return false }
        for index in pieces.indices.dropFirst() where RowAssembly.precedes(pieces[index], pieces[index - 1]) {
            pieces.sort(by: RowAssembly.precedes)
            break
        }
        guard hasDeletions else {
            encode(to: &writer)
            return true
        }
        var whole = ByteWriter()
        encode(to: &whole)
        do throws(DecodingError) {
            return try RowMerge.apply(.none, to: whole.span, writer: &writer)
        } catch { throw InvalidValue("a row that cannot be assembled: \(error)") }
    }

    private func encode(to writer: inout ByteWriter) {
        let base: Int64 = pieces.first?.timestamp ?? deletion.timestamp
        var row = RowWriter(marker: marker, baseTimestamp: base, deletion: deletion, to: &writer)
        for piece in pieces {
            switch piece.kind {
            case .columnDeletion:
                row.columnDeletion(
                    column: piece.column, Deletion(timestamp: piece.timestamp, localSeconds: piece.seconds), to: &writer
                )
            case .tombstone:
                row.tombstone(
                    column: piece.column, timestamp: piece.timestamp, deletedSeconds: piece.seconds,
                    path: piece.path?.span.bytes, to: &writer)
            case .live:
                row.live(
                    column: piece.column, timestamp: piece.timestamp, ttl: piece.ttl, expiresSeconds: piece.seconds,
                    path: piece.path?.span.bytes, value: piece.value.span.bytes, isCounter: piece.isCounter, to: &writer
                )
            }
        }
        row.finish(&writer)
    }

    private static func precedes(_ a: Piece, _ b: Piece) -> Bool {
        if a.column != b.column { return a.column < b.column }
        if (a.kind == .columnDeletion) != (b.kind == .columnDeletion) { return a.kind == .columnDeletion }
        return ByteOrder.precedes(a.path ?? [], b.path ?? [])
    }
}
