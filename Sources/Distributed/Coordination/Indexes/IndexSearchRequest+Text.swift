import DataModel
import Primitives
import Storage

/// The parts of index requests and responses that belong to full-text indexes (format 14):
///
///     text       := u32 count · clause * · goal
///     clause     := terms · (0 | 1 · prefix: bytes)
///     terms      := u32 count · bytes *
///     goal       := 0, matches | 1 · terms · weight f64 * · average length f64 | 2 · terms · u32 count · (first · last u64) *
///     ranked     := u32 count · (score f32 · row key: bytes) *
///     statistics := partial u8 · documents u64 · tokens u64 · u32 count · frequency u64 *
extension IndexSearchRequest {
    static let rankedKind: UInt8 = 3
    static let statisticsKind: UInt8 = 4

    static func write(_ text: TextSearch, to writer: inout ByteWriter) {
        writer.write(UInt32(text.clauses.count))
        for clause in text.clauses {
            write(terms: clause.terms, to: &writer)
            writer.write(UInt8(clause.prefix == nil ? 0 : 1))
            if let prefix = clause.prefix { write(prefix, to: &writer) }
        }
        switch text.goal {
        case .matches: writer.write(UInt8(0))
        case .best(let scoring):
            writer.write(UInt8(1))
            write(terms: scoring.terms, to: &writer)
            for number in scoring.weights + [scoring.averageLength] { writer.write(number.bitPattern) }
        case .statistics(let terms, let tokens):
            writer.write(UInt8(2))
            write(terms: terms, to: &writer)
            writer.write(UInt32(tokens.runs.count))
            for run in tokens.runs {
                writer.write(run.lowerBound.ordinal)
                writer.write(run.upperBound.ordinal)
            }
        }
    }

    static func readText(_ reader: inout ByteReader) throws(DecodingError) -> TextSearch {
        var clauses: [TextClause] = []
        for _ in 0..<(try reader.readUInt32()) {
            let terms: [[UInt8]] = try readTextTerms(&reader)
            clauses.append(TextClause(terms: terms, prefix: try reader.readUInt8() == 0 ? nil : try readBytes(&reader)))
        }
        switch try reader.readUInt8() {
        case 0: return TextSearch(.matches, clauses: clauses)
        case 1:
            let terms: [[UInt8]] = try readTextTerms(&reader)
            var weights: [Double] = []
            for _ in terms { weights.append(try readPositive(&reader)) }
            let scoring: BM25 = BM25(terms: terms, weights: weights, averageLength: try readPositive(&reader))
            return TextSearch(.best(scoring), clauses: clauses)
        case 2:
            let terms: [[UInt8]] = try readTextTerms(&reader)
            var runs: [ClosedRange<Token>] = []
            for _ in 0..<(try reader.readUInt32()) {
                let (first, last): (UInt64, UInt64) = (try reader.readUInt64(), try reader.readUInt64())
                guard first <= last else { throw .invalid(offset: reader.offset, what: "an empty range of tokens") }
                runs.append(Token(ordinal: first)...Token(ordinal: last))
            }
            return TextSearch(.statistics(terms: terms, TokenRanges(runs)), clauses: clauses)
        default: throw .invalid(offset: reader.offset, what: "an unknown goal of a text search")
        }
    }

    static func write(ranked rowKeys: [RankedRowKey], to writer: inout ByteWriter) {
        let byValue: Bool = rowKeys.first?.order.isEmpty == false
        writer.write(byValue ? orderedKind : rankedKind)
        writer.write(UInt32(rowKeys.count))
        for ranked in rowKeys {
            if byValue { write(ranked.order, to: &writer) } else { writer.write(ranked.score.bitPattern) }
            write(ranked.rowKey, to: &writer)
        }
    }

    static func readRanked(_ reader: inout ByteReader, byValue: Bool) throws(DecodingError) -> [RankedRowKey] {
        var rowKeys: [RankedRowKey] = []
        for _ in 0..<(try reader.readUInt32()) {
            let score: Float = byValue ? 0 : Float(bitPattern: try reader.readUInt32())
            guard score >= 0 else { throw .invalid(offset: reader.offset, what: "an invalid score") }
            rowKeys.append(
                RankedRowKey(score: score, order: byValue ? try readBytes(&reader) : [], rowKey: try readBytes(&reader))
            )
        }
        return rowKeys
    }

    static func write(_ statistics: TextStatistics, to writer: inout ByteWriter) {
        writer.write(statisticsKind)
        writer.write(UInt8(statistics.isPartial ? 1 : 0))
        writer.write(Int64(statistics.documentCount))
        writer.write(Int64(statistics.tokenCount))
        writer.write(UInt32(statistics.frequencies.count))
        for frequency in statistics.frequencies { writer.write(Int64(frequency)) }
    }

    static func readStatistics(_ reader: inout ByteReader) throws(DecodingError) -> TextStatistics {
        var statistics: TextStatistics = TextStatistics(termCount: 0)
        statistics.isPartial = try reader.readUInt8() != 0
        statistics.documentCount = try readCount(&reader)
        statistics.tokenCount = try readCount(&reader)
        for _ in 0..<(try reader.readUInt32()) { statistics.frequencies.append(try readCount(&reader)) }
        return statistics
    }

    private static func write(terms: [[UInt8]], to writer: inout ByteWriter) {
        writer.write(UInt32(terms.count))
        for term in terms { write(term, to: &writer) }
    }

    private static func readTextTerms(_ reader: inout ByteReader) throws(DecodingError) -> [[UInt8]] {
        var terms: [[UInt8]] = []
        for _ in 0..<(try reader.readUInt32()) { terms.append(try readBytes(&reader)) }
        return terms
    }

    private static func readPositive(_ reader: inout ByteReader) throws(DecodingError) -> Double {
        let number: Double = Double(bitPattern: try reader.readUInt64())
        guard number > 0, number.isFinite else { throw .invalid(offset: reader.offset, what: "an invalid weight") }
        return number
    }

    private static func readCount(_ reader: inout ByteReader) throws(DecodingError) -> Int {
        let count: Int64 = try reader.readInt64()
        guard count >= 0 else { throw .invalid(offset: reader.offset, what: "a negative count") }
        return Int(count)
    }
}
