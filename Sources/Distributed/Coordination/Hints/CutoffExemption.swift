import Primitives

/// Exempts a hint received from another node from this node's last truncation time (the cutoff) for its table.
///
///     stored mutation := marker (16) · that time i64 · mutation
///
/// A node that was down or has joined since learns of a `CREATE TABLE … WITH ID` late, so hints for the new table can be
/// older than its cutoff. The exemption names one cutoff, and the next truncation ends it. Only hints that would otherwise
/// be discarded have one; an earlier release discards them as hints for an unknown table.
enum CutoffExemption {
    /// `MLHT cutoff time`, in place of a table ID. No generated UUID has these variant bits.
    private static let marker: UUID = UUID(high: 0x4D4C_4854_2063_7574, low: 0x6F66_6620_7469_6D65)

    /// Returns the bytes to store for a hint received from another node.
    ///
    /// - Parameter known: the last truncation of the table that the sender had started; it omitted older hints.
    static func stored(_ mutation: RawSpan, madeAt: Int64, known: Int64?, _ times: TruncationTimes?) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 24 + mutation.byteCount)
        // The time is read before the stamp, so that a truncation in between is not exempted.
        if let times, let known, known > 0, let table = UUID(mutation), let cutoff = times.time(of: table),
            madeAt <= cutoff, known >= times.started(table)
        {
            writer.writeIdentifier(marker)
            writer.write(cutoff)
        }
        writer.write(mutation)
        return writer.array()
    }

    /// Reads the exemption at the front of a stored mutation, if there is one.
    static func read(from reader: inout ByteReader) throws(DecodingError) -> Int64? {
        guard UUID(reader.rest) == marker else { return nil }
        try reader.skip(16)
        return try reader.readInt64()
    }
}
