import DataModel
import Primitives

/// Lets a tuple that omits its last fields find its partition of a view.
///
/// A clustering key does not record that fields were omitted, so `(1, 2)` reaches a view as `(1, 2, null)`. As partition
/// keys, those two have different tokens.
enum ViewKeyPadding {
    /// The affected columns of the view's partition key. Values with decimals are kept as they were written.
    static func positions(in view: TableDefinition, of base: TableDefinition) -> [Int] {
        view.partitionKey.filter { column in
            (column.type.containsKind(.tuple) || column.type.containsKind(.userDefined))
                && !column.type.containsKind(.decimal)
                && base.clustering.contains { $0.name == column.name }
        }.map(\.position)
    }

    /// The value as a clustering key returns it. An invalid value is unchanged, and matches no partition.
    static func padded(_ value: [UInt8], form: ByteComparableEncoding) -> [UInt8] {
        do {
            var writer: ByteWriter = ByteWriter()
            try ComparableEncoder.append(value.span.bytes, form: form, descending: false, to: &writer)
            let encoded: [UInt8] = writer.array()
            var reader: ByteReader = ByteReader(encoded.span.bytes)
            writer.removeAll()
            _ = try ComparableDecoder.decode(&reader, form: form, descending: false, into: &writer)
            return writer.array()
        } catch { return value }
    }
}
