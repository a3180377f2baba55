import Primitives

/// Distinguishes a table that was created `WITH ID` from earlier tables with the same ID.
///
///     extension := schema epoch u64 · creation time in microseconds i64
///
/// It is stored as a table extension that users can neither see nor set. A table with a generated ID has no predecessor
/// and no such extension.
extension TableOptions {
    package static let incarnationName = "martlet_incarnation"

    /// Records that the table is created with an ID that a dropped table may have had.
    package mutating func recordRecreation(epoch: UInt64, atMicroseconds microseconds: Int64) {
        var writer = ByteWriter(capacity: 16)
        writer.write(epoch)
        writer.write(microseconds)
        extensions[TableOptions.incarnationName] = writer.array()
    }
}

extension TableDefinition {
    /// The schema epoch in which the table was created `WITH ID`, or 0. It only increases for a given ID.
    package var incarnation: UInt64 { recreation?.high ?? 0 }

    /// When the table was created `WITH ID`; otherwise `Int64.min`.
    package var recreatedAtMicroseconds: Int64 { recreation.map { Int64(bitPattern: $0.low) } ?? .min }

    private var recreation: (high: UInt64, low: UInt64)? {
        guard let bytes = options.extensions[TableOptions.incarnationName], let halves = UUID(bytes.span.bytes) else {
            return nil
        }
        return (halves.high, halves.low)
    }
}
