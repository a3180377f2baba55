import DataModel
package import Primitives
package import Storage

/// An index search request to a replica, and the encoding of its response:
///
///     request  := table UUID · index u64 · row limit u32 · entry limit u32 · flags u8 (1 one partition, 2 after a row,
///                 4 nearest, 8 text, 16 combination, 32 time, 64 rows) · partitions, as in a read · [after: bytes]
///                 · [vector: bytes] · u16 count · terms * · [text] · [combination] · [seconds i64] · [rows]
///                 · [shares u16]
///     terms    := 0 · term | flags u8 (1 range, 2 end, 4 pattern, 8 `IndexPattern.isEnd`) · start · [end] · [pattern]
///     response := 0, too many | 0 · 1, index not ready | 1 or 2, complete · u32 count · row key * · [horizon f32]
///                 | 3 · ranked | 4 · statistics | 5 · u32 count · (sort key · row key) * | 6 · row set
///     terms, bounds, patterns and row keys are bytes, prefixed by a u32 length
package struct IndexSearchRequest: Sendable, Hashable {
    package var table: UUID
    package var command: IndexCommand
    var rows: MatchRead?

    package init(table: UUID, command: IndexCommand) {
        self.table = table
        self.command = command
    }

    package func write(to writer: inout ByteWriter) {
        writer.writeIdentifier(table)
        writer.write(command.index)
        writer.write(UInt32(clamping: command.placeLimit))
        writer.write(UInt32(clamping: command.entryLimit))
        var flags: UInt8 = command.after == nil ? 0 : 2
        if case .one = command.partitions { flags |= 1 }
        if command.nearestTo != nil { flags |= 4 }
        if command.text != nil { flags |= 8 }
        if command.combination != IndexCombination() { flags |= 16 }
        if command.nowSeconds != .min { flags |= 32 }
        if rows != nil { flags |= 64 }
        writer.write(flags)
        PageRequest.write(command.partitions, to: &writer)
        if let after = command.after { IndexSearchRequest.write(after.bytes, to: &writer) }
        if let vector = command.nearestTo { IndexSearchRequest.write(vector, to: &writer) }
        writer.write(UInt16(truncatingIfNeeded: command.terms.count))
        for terms in command.terms { IndexSearchRequest.write(terms, to: &writer) }
        if let text = command.text { IndexSearchRequest.write(text, to: &writer) }
        if flags & 16 != 0 { IndexSearchRequest.write(command.combination, to: &writer) }
        if flags & 32 != 0 { writer.write(command.nowSeconds) }
        if let rows { rows.write(to: &writer) }
        if command.shares < ServiceLevel.fullShares { writer.write(UInt16(clamping: command.shares)) }
    }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.table = try reader.readIdentifier()
        let index = try reader.readUInt64()
        let placeLimit = Int(try reader.readUInt32())
        let entryLimit = Int(try reader.readUInt32())
        let flags = try reader.readUInt8()
        guard flags & ~127 == 0 else { throw .invalid(offset: reader.offset, what: "unknown flags of a search") }
        let partitions = try PageRequest.readPartitions(&reader, isSinglePartition: flags & 1 != 0)
        var after: IndexedRowKey?
        if flags & 2 != 0 {
            let rowKey: [UInt8] = try IndexSearchRequest.readBytes(&reader)
            after = try IndexedRowKey(rowKey.span.bytes)
        }
        let vector: [UInt8]? = flags & 4 == 0 ? nil : try IndexSearchRequest.readBytes(&reader)
        var terms: [IndexTerms] = []
        for _ in 0..<(try reader.readUInt16()) { terms.append(try IndexSearchRequest.readTerms(&reader)) }
        let text: TextSearch? = flags & 8 == 0 ? nil : try IndexSearchRequest.readText(&reader)
        let combination: IndexCombination =
            flags & 16 == 0 ? IndexCombination() : try IndexSearchRequest.readCombination(&reader)
        let nowSeconds: Int64 = flags & 32 == 0 ? .min : try reader.readInt64()
        if flags & 64 != 0 { self.rows = try MatchRead(from: &reader, table: table, partitions: partitions) }
        let shares: Int = reader.isAtEnd ? ServiceLevel.fullShares : Int(try reader.readUInt16())
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after a search") }
        self.rows?.page.shares = shares
        self.command = IndexCommand(
            index: index, terms: terms, partitions: partitions, after: after, placeLimit: placeLimit,
            entryLimit: entryLimit)
        self.command.nearestTo = vector
        self.command.text = text
        self.command.combination = combination
        self.command.shares = shares
        self.command.nowSeconds = nowSeconds
    }

    static func write(_ bytes: [UInt8], to writer: inout ByteWriter) {
        writer.write(UInt32(truncatingIfNeeded: bytes.count))
        writer.write(bytes)
    }

    static func readBytes(_ reader: inout ByteReader) throws(DecodingError) -> [UInt8] {
        try reader.readArray(Int(try reader.readUInt32()))
    }

    static func write(_ terms: IndexTerms, to writer: inout ByteWriter) {
        switch terms {
        case .one(let term):
            writer.write(UInt8(0))
            write(term, to: &writer)
        case .range(let start, let end, let pattern):
            writer.write(UInt8(1 | (end == nil ? 0 : 2) | (pattern == nil ? 0 : 4) | (pattern?.isEnd == true ? 8 : 0)))
            write(start, to: &writer)
            if let end { write(end, to: &writer) }
            if let pattern { write(pattern.bytes, to: &writer) }
        }
    }

    static func readTerms(_ reader: inout ByteReader) throws(DecodingError) -> IndexTerms {
        let kind = try reader.readUInt8()
        if kind == 0 { return .one(try readBytes(&reader)) }
        guard kind & 1 != 0, kind & ~15 == 0 else {
            throw .invalid(offset: reader.offset, what: "an unknown kind of terms")
        }
        let start: [UInt8] = try readBytes(&reader)
        let end: [UInt8]? = kind & 2 == 0 ? nil : try readBytes(&reader)
        guard kind & 4 != 0 else { return .range(start: start, end: end) }
        return .range(start: start, end: end, IndexPattern(bytes: try readBytes(&reader), isEnd: kind & 8 != 0))
    }

    static func write(_ response: IndexResponse, to writer: inout ByteWriter) {
        if case .ranked(let rowKeys) = response { return write(ranked: rowKeys, to: &writer) }
        if case .rows(let rows) = response {
            writer.write(rowsKind)
            return rows.write(to: &writer)
        }
        if case .statistics(let statistics) = response { return write(statistics, to: &writer) }
        guard case .places(let rowKeys, let isComplete, let horizon) = response else {
            writer.write(UInt8(0))
            if response == .notReady { writer.write(UInt8(1)) }
            return
        }
        writer.write(UInt8(isComplete ? 2 : 1))
        writer.write(UInt32(truncatingIfNeeded: rowKeys.count))
        for rowKey in rowKeys { write(rowKey.bytes, to: &writer) }
        if horizon.isFinite { writer.write(horizon.bitPattern) }
    }

    static func readResponse(_ bytes: RawSpan) throws(DecodingError) -> IndexResponse {
        var reader = ByteReader(bytes)
        let kind = try reader.readUInt8()
        if kind == 0 { return reader.isAtEnd ? .tooMany : .notReady }
        if kind == rankedKind || kind == orderedKind {
            return .ranked(try readRanked(&reader, byValue: kind == orderedKind))
        }
        if kind == rowsKind { return .rows(try RowSet(from: &reader)) }
        if kind == statisticsKind { return .statistics(try readStatistics(&reader)) }
        guard kind <= 2 else { throw .invalid(offset: 0, what: "an unknown search response") }
        var rowKeys: [IndexedRowKey] = []
        for _ in 0..<(try reader.readUInt32()) {
            let rowKey: [UInt8] = try readBytes(&reader)
            rowKeys.append(try IndexedRowKey(rowKey.span.bytes))
        }
        let horizon: Float = reader.isAtEnd ? .infinity : Float(bitPattern: try reader.readUInt32())
        guard !horizon.isNaN else { throw .invalid(offset: reader.offset, what: "a horizon that is not a number") }
        return .places(rowKeys, isComplete: kind == 2, horizon: horizon)
    }
}
