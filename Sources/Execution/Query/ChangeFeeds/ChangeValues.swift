import DataModel
import Primitives

/// Converts keys and values to JSON for one reader. All feed values pass through it, so it also applies column masks.
struct ChangeValues {
    let table: CompiledTable
    let showsMasks: Bool
    let bindings: Bindings

    static func object(_ members: [(name: String, value: String)]) -> String {
        var writer: JSONObjectWriter = JSONObjectWriter()
        writer.add(members)
        return writer.finish()
    }

    static func json(_ bytes: [UInt8]?, as type: CQLType) -> String {
        guard let bytes else { return "null" }
        // `toJson` prints an IPv4-mapped address like the IPv4 address, which is a different key.
        if case .inet = type, bytes.count == 16, bytes.starts(with: [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF]) {
            return "\"::ffff:\(bytes[12]).\(bytes[13]).\(bytes[14]).\(bytes[15])\""
        }
        // An error would stop every reader at this change.
        let isWithinLimits: Bool = bytes.count <= type.jsonByteLimit && WorkMeter.canPrint(bytes.span.bytes, as: type)
        return (isWithinLimits ? type : CQLType.blob).json(of: bytes.span.bytes, isLossless: true)
    }

    func isHidden(_ column: CompiledColumn) -> Bool { table.isCompact && table.column(column.name) == nil }

    func isMasked(_ column: CompiledColumn) -> Bool { showsMasks && column.mask != nil }

    func json(_ bytes: [UInt8]?, of column: CompiledColumn) throws -> String {
        guard showsMasks, let mask = column.mask else {
            return ChangeValues.exponential(bytes, of: column) ?? ChangeValues.json(bytes, as: column.type)
        }
        bindings.meter.reset()
        return ChangeValues.json(try mask.call([bytes], bindings), as: column.type)
    }

    /// Returns nil except for a decimal partition key with a negative scale: 1E+2 and 100 are different partitions.
    private static func exponential(_ bytes: [UInt8]?, of column: CompiledColumn) -> String? {
        guard case .decimal = column.type, column.definition.kind == .partitionKey, let bytes, bytes.count > 4 else {
            return nil
        }
        let scale: Int32 = bytes[..<4].reduce(0) { $0 << 8 | Int32($1) }
        guard scale < 0 else { return nil }
        let digits: String = json([UInt8](bytes[4...]), as: .varint)
        return digits.hasPrefix("\"") ? nil : "\(digits)E+\(scale.magnitude)"
    }

    /// Decodes a row, or for a nil clustering key the static row. Cells that have expired at `now` are null.
    func decoded(_ row: [UInt8], key: [UInt8], clustering: [UInt8]?, now: Int64) throws -> CurrentPosition {
        let position: CurrentPosition = CurrentPosition(table)
        try position.keep(
            key: key, staticRow: clustering == nil ? row : [], clustering: clustering,
            row: clustering == nil ? [] : row,
            now: now)
        return position
    }

    func object(_ columns: [CompiledColumn], in row: CurrentPosition) throws -> String {
        var writer: JSONObjectWriter = JSONObjectWriter()
        for column in columns where !isHidden(column) {
            writer.add(column.name, try json(row.array(column), of: column))
        }
        return writer.finish()
    }

    /// Formats the primary key identically for every change of a row. Deletions do not record the scale of decimals.
    func key(_ key: [UInt8], _ clustering: [UInt8]?) throws -> String {
        try object(keyColumns(hasRow: clustering != nil), in: decoded([], key: key, clustering: clustering, now: 0))
    }

    func keyColumns(hasRow: Bool) -> [CompiledColumn] {
        hasRow ? table.partitionKey + table.clustering : table.partitionKey
    }

    /// One end of a range of rows, in clustering order; `null` if it is open.
    func bound(_ bytes: [UInt8], isStart: Bool) throws -> String {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        var members: [(name: String, value: String)] = []
        for column in table.clustering {
            if reader.isAtEnd || bytes[reader.offset] == ClusteringBound.afterEverything[0] { break }
            var value: ByteWriter = ByteWriter()
            let isValue: Bool = try ComparableDecoder.decode(
                &reader, form: column.form, descending: column.definition.isDescending, into: &value)
            members.append((column.name, try json(isValue ? value.array() : nil, of: column)))
        }
        if members.isEmpty { return "null" }
        // Any further byte puts the bound after the rows with this prefix.
        return ChangeValues.object([
            ("key", ChangeValues.object(members)), ("inclusive", "\(reader.isAtEnd == isStart)"),
        ])
    }
}
