import Primitives
import Storage

/// The part of an index request that combines indexes (format 15):
///
///     combination := goal u8 · filter limit u32 · lookups · (0 | 1 · filter)
///     lookups     := u32 count · (index u64 · u32 count · terms * · (0 | 1 · text)) *
///     filter      := 0 · lookups | 1, all or 2, any · u32 count · filter * | 3 · row set
extension IndexSearchRequest {
    static let orderedKind: UInt8 = 5
    static let rowsKind: UInt8 = 6
    /// Each pair of parentheses in a statement adds two levels.
    private static let filterDepthLimit: Int = 256

    static func write(_ combination: IndexCombination, to writer: inout ByteWriter) {
        writer.write(combination.goal.rawValue)
        writer.write(UInt32(clamping: combination.filterLimit))
        write(lookups: combination.alternatives, to: &writer)
        writer.write(UInt8(combination.filter == nil ? 0 : 1))
        if let filter = combination.filter { write(filter, to: &writer) }
    }

    static func readCombination(_ reader: inout ByteReader) throws(DecodingError) -> IndexCombination {
        guard let goal = IndexCombination.Goal(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: reader.offset, what: "an unknown goal of a search")
        }
        var combination: IndexCombination = IndexCombination()
        (combination.goal, combination.filterLimit) = (goal, Int(try reader.readUInt32()))
        combination.alternatives = try readLookups(&reader)
        if try reader.readUInt8() != 0 { combination.filter = try readFilter(&reader, depth: 0) }
        return combination
    }

    private static func write(_ filter: IndexFilter, to writer: inout ByteWriter) {
        switch filter {
        case .lookups(let lookups):
            writer.write(UInt8(0))
            write(lookups: lookups, to: &writer)
        case .all(let filters), .any(let filters):
            if case .all = filter { writer.write(UInt8(1)) } else { writer.write(UInt8(2)) }
            writer.write(UInt32(filters.count))
            for filter in filters { write(filter, to: &writer) }
        case .rows(let rows):
            writer.write(UInt8(3))
            rows.write(to: &writer)
        }
    }

    private static func readFilter(_ reader: inout ByteReader, depth: Int) throws(DecodingError) -> IndexFilter {
        let kind: UInt8 = try reader.readUInt8()
        guard kind <= 3, depth < filterDepthLimit else {
            throw .invalid(offset: reader.offset, what: "an invalid filter")
        }
        if kind == 0 { return .lookups(try readLookups(&reader)) }
        if kind == 3 { return .rows(try RowSet(from: &reader)) }
        var filters: [IndexFilter] = []
        for _ in 0..<(try reader.readUInt32()) { filters.append(try readFilter(&reader, depth: depth + 1)) }
        return kind == 1 ? .all(filters) : .any(filters)
    }

    private static func write(lookups: [IndexLookup], to writer: inout ByteWriter) {
        writer.write(UInt32(lookups.count))
        for lookup in lookups {
            writer.write(lookup.index)
            writer.write(UInt32(lookup.terms.count))
            for terms in lookup.terms { write(terms, to: &writer) }
            writer.write(UInt8(lookup.clauses == nil ? 0 : 1))
            if let clauses = lookup.clauses { write(TextSearch(.matches, clauses: clauses), to: &writer) }
        }
    }

    private static func readLookups(_ reader: inout ByteReader) throws(DecodingError) -> [IndexLookup] {
        var lookups: [IndexLookup] = []
        for _ in 0..<(try reader.readUInt32()) {
            let index: UInt64 = try reader.readUInt64()
            var terms: [IndexTerms] = []
            for _ in 0..<(try reader.readUInt32()) { terms.append(try readTerms(&reader)) }
            lookups.append(
                IndexLookup(
                    index: index, terms: terms,
                    clauses: try reader.readUInt8() == 0 ? nil : try readText(&reader).clauses))
        }
        return lookups
    }
}
