import DataModel
package import Primitives

/// The place of one partition's change in its transaction. It counts events, which are the rows of a feed's result.
///
///     transaction := ID (16) · (first u32 · count u32) in all feeds · (first u32 · count u32) in this one
package struct ChangeTransaction: Hashable, Sendable {
    package struct Place: Hashable, Sendable {
        /// The number of the transaction's events before this one.
        package var index: UInt32
        package let count: UInt32
    }

    package let id: UUID
    package var overall: Place
    package var inTable: Place

    static let byteCount: Int = 32

    /// Returns the place of a later event of the same change.
    package func advanced(by count: Int) -> ChangeTransaction {
        var later: ChangeTransaction = self
        later.overall.index &+= UInt32(clamping: count)
        later.inTable.index &+= UInt32(clamping: count)
        return later
    }

    /// Returns the change with this in its stamp.
    package func attached(to change: [UInt8]) throws(DecodingError) -> [UInt8] {
        var layout: ChangeLayout = try ChangeLayout(change.span.bytes)
        layout.transaction = self
        return layout.bytes(of: change.span.bytes, stamped: ChangeStamp(id: ChangeStamp.noID))
    }

    func write(to writer: inout ByteWriter) {
        writer.writeIdentifier(id)
        for number in [overall.index, overall.count, inTable.index, inTable.count] { writer.write(number) }
    }
}

extension ChangeTransaction {
    /// - Parameter changes: the table and the number of events of each of a transaction's changes.
    package init(id: UUID, of index: Int, among changes: [(table: UUID, eventCount: Int)]) {
        func place(where isCounted: (UUID) -> Bool) -> Place {
            let counts: [Int] = changes.map { isCounted($0.table) ? $0.eventCount : 0 }
            return Place(
                index: UInt32(clamping: counts[..<index].reduce(0, +)), count: UInt32(clamping: counts.reduce(0, +)))
        }
        self.init(id: id, overall: place { _ in true }, inTable: place { $0 == changes[index].table })
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        id = try reader.readIdentifier()
        overall = Place(index: try reader.readUInt32(), count: try reader.readUInt32())
        inTable = Place(index: try reader.readUInt32(), count: try reader.readUInt32())
    }
}
