import Environment
import Primitives

/// What a coordinator needs of a page, so that the replica can leave out the rest (docs/decisions/reads.md).
///
/// It changes neither the digest nor the end of a page, and a replica may ignore it.
///
///     pushdown := column count u16 (all ones: all columns) · column u16 * · statement
package struct Pushdown: Sendable, Hashable {
    /// The IDs of the columns whose values are needed, ascending, or nil for all.
    package let columns: [UInt16]?
    /// The filters and aggregates, which only a `PageReduction` can decode. Empty if there are none.
    package let statement: [UInt8]

    /// Returns nil if everything is needed.
    package init?(columns: [UInt16]?, statement: [UInt8] = []) {
        if columns == nil, statement.isEmpty { return nil }
        (self.columns, self.statement) = (columns, statement)
    }

    /// A row up to this size is not worth rewriting, because the statement may remove it.
    var unprojectedByteLimit: Int { columns == nil ? .max : statement.isEmpty ? 0 : internalLimit(256, small: 20) }

    /// Reads to the end of the message.
    init(from reader: inout ByteReader) throws(DecodingError) {
        let count: UInt16 = try reader.readUInt16()
        var ids: [UInt16] = []
        for _ in 0..<(count == .max ? 0 : count) {
            let id: UInt16 = try reader.readUInt16()
            guard ids.last.map({ $0 < id }) ?? true else {
                throw .invalid(offset: reader.offset, what: "columns of a read that are not in order")
            }
            ids.append(id)
        }
        self.columns = count == .max ? nil : ids
        self.statement = try reader.readArray(reader.remaining)
    }

    func write(to writer: inout ByteWriter) {
        writer.write(columns.map { UInt16(truncatingIfNeeded: $0.count) } ?? UInt16.max)
        for column in columns ?? [] { writer.write(column) }
        writer.write(statement)
    }
}
