import DataModel
import Primitives
import Shell
import Testing

/// COPY FROM reads back what COPY TO has written with the same options, for random values of every type.
@Suite struct CopyRoundTripTests {
    private static func options(_ text: String) throws -> CopyOptions {
        try #require(CopyCommand.parse("COPY t TO 'x' WITH \(text)")).get().options
    }

    @Test(arguments: [
        "HEADER = false", "ESCAPE = '\"'", "NULL = 'null' AND DELIMITER = '\\t' AND QUOTE = '\\x27'",
        "DELIMITER = ';' AND DECIMALSEP = ',' AND THOUSANDSSEP = '.' AND BOOLSTYLE = 'ja,nein'",
        "DATETIMEFORMAT = '%s.%f'", "ESCAPEFORMULAS = true AND NULL = '-'", "NULL = 'NaN' AND BOOLSTYLE = 'Y,y'",
    ])
    func everyValueComesBack(optionsText: String) throws {
        let options: CopyOptions = try Self.options(optionsText)
        let values = CopyValues(options)
        for seed in UInt64(1)...300 {
            var source = RandomValues(generator: SeededGenerator(seed: seed))
            let types: [CQLType] = RandomValues.scalars + [source.type(depth: 1), source.type(depth: 2)]
            var row: [[UInt8]?] = []
            for type in types { row.append(try source.valueOrNull(of: type)) }

            var writer = CSVWriter(options.dialect)
            writer.write(fields: zip(row, types).map { values.csvField(of: $0, type: $1) })
            var reader = CSVReader(options.dialect)
            reader.append(writer.take())
            reader.finish()
            let fields: [CSVField] = reader.nextFields() ?? []

            try #require(fields.count == types.count, "seed \(seed)")
            for (index, type) in types.enumerated() {
                let read: [UInt8]? = try values.value(in: fields[index], type: type)
                try #require(read == row[index], "seed \(seed), \(type.cqlName): \(fields[index].text)")
            }
        }
    }

    @Test(arguments: [("=1+1", "'=1+1"), ("@a", "'@a"), ("-1", "'-1"), ("'a", "''a"), ("a=1", "a=1")])
    func formulasAreEscapedOnRequest(text: String, field: String) throws {
        let values = CopyValues(try Self.options("ESCAPEFORMULAS = true"))
        #expect(values.field(of: Array(text.utf8), type: .text) == field)
        #expect(values.field(of: [0xFF], type: .tinyint) == "-1")
        #expect(CopyValues(CopyOptions()).field(of: Array(text.utf8), type: .text) == text)
    }

    @Test func aTupleFieldThatEqualsTheNullMarkerIsAValue() throws {
        let values = CopyValues(try Self.options("NULL = '0'"))
        let read: [UInt8]? = try values.value(of: "(0, '0', 0)", type: .tuple([.tinyint, .text, .text]))
        #expect(read == CollectionValue.tuple([[0], [0x30], nil]))
    }

    @Test func aQuoteBeforeACombiningMarkIsAQuote() throws {
        let command = try #require(CopyCommand.parse("COPY t (\"\u{301}a\") TO '\u{301}''\u{301}'")).get()
        #expect(command.columns == ["\u{301}a"])
        #expect(command.path == "\u{301}'\u{301}")
    }

    @Test func numbersAreRoundedOnlyOnRequest() throws {
        let bytes: [UInt8] = try CQLType.double.valueBytes(ofText: "0.30000000000000004")
        #expect(CopyValues(CopyOptions()).field(of: bytes, type: .double) == "0.30000000000000004")
        #expect(CopyValues(try Self.options("DOUBLEPRECISION = 12")).field(of: bytes, type: .double) == "0.3")
    }
}

/// Seeded types and values.
private struct RandomValues {
    static let scalars: [CQLType] = [
        .text, .ascii, .bigint, .blob, .boolean, .counter, .date, .decimal, .double, .duration, .float, .inet, .int,
        .smallint, .time, .timestamp, .timeuuid, .tinyint, .uuid, .varint,
    ]
    private static let asciiPieces: [String] = [
        "a", " ", ",", ";", ":", "\"", "'", "\\", "\n", "\r", "\t", "[", "}", "(", "null", "=", "-", "0",
    ]
    private static let pieces: [String] = asciiPieces + ["雪", "\u{301}", "\u{600}", "\u{1F3FD}", "\u{FEFF}", "\u{A0}"]

    var generator: SeededGenerator

    mutating func type(depth: Int) -> CQLType {
        guard depth > 0 else { return pick(Self.scalars.filter { $0 != .counter }) }
        let (first, second): (CQLType, CQLType) = (type(depth: depth - 1), type(depth: depth - 1))
        let key: CQLType = pick([.text, .int, .time, .timestamp, .inet, .uuid])
        let record = UserDefinedType(
            keyspace: "ks", name: "r", fieldNames: ["a", "it's: b, c"], fieldTypes: [first, second])
        return pick([
            .list(first, isMultiCell: false), .set(key, isMultiCell: false), .map(key, first, isMultiCell: false),
            .tuple([first, second]), .userDefined(record, isMultiCell: false), .vector(.float, dimension: 2),
        ])
    }

    mutating func valueOrNull(of type: CQLType) throws -> [UInt8]? {
        generator.oneIn(8) ? nil : try value(of: type)
    }

    private mutating func value(of type: CQLType) throws -> [UInt8] {
        let count: Int = generator.below(4)
        switch type {
        case .list(let element, _): return CollectionValue.list(try values(count, of: element))
        case .set(let element, _): return CollectionValue.set(try values(count, of: element), of: element)
        case .map(let key, let element, _):
            let (keys, elements): ([[UInt8]], [[UInt8]]) = (try values(count, of: key), try values(count, of: element))
            return CollectionValue.map(zip(keys, elements).map { (key: $0, value: $1) }, keyType: key)
        case .tuple(let types): return CollectionValue.tuple(try types.map { try valueOrNull(of: $0) })
        case .userDefined(let record, _):
            return CollectionValue.tuple(try record.fieldTypes.map { try valueOrNull(of: $0) })
        case .vector(let element, let dimension):
            return try CollectionValue.vector(try values(dimension, of: element), of: element)
        case .blob: return bytes(count)
        case .boolean: return [UInt8(count % 2)]
        case .tinyint: return bytes(1)
        case .smallint: return bytes(2)
        case .int, .date: return bytes(4)
        case .bigint, .counter: return bytes(8)
        case .inet: return bytes(count < 2 ? 4 : 16)
        case .uuid: return bytes(16)
        case .timeuuid: return bytes(6) + [0x11] + bytes(9)
        default: return try type.valueBytes(ofText: text(of: type, count: count))
        }
    }

    private mutating func text(of type: CQLType, count: Int) -> String {
        let number = Int64(bitPattern: generator.next())
        switch type {
        case .text: return (0..<count).map { _ in pick(Self.pieces) }.joined()
        case .ascii: return (0..<count).map { _ in pick(Self.asciiPieces) }.joined()
        case .float:
            let float = Float(bitPattern: UInt32(truncatingIfNeeded: number))
            return float.isFinite && count > 0 ? float.description : pick(["NaN", "-Infinity", "-0.0", "1234.5"])
        case .double:
            let double = Double(bitPattern: UInt64(bitPattern: number))
            return double.isFinite && count > 0 ? double.description : pick(["NaN", "Infinity", "-0.0", "1234.5"])
        case .varint: return "\(number)\(generator.next())"
        case .decimal: return "\(number).\(generator.next())E\(count * 15)"
        case .duration:
            return (number < 0 ? "-" : "") + "\(1 + count)mo\(generator.below(400))d\(number.magnitude >> 8)ns"
        case .time: return String(number.magnitude % 86_400_000_000_000)
        default: return String(count == 0 ? number : number >> 20)
        }
    }

    private mutating func values(_ count: Int, of type: CQLType) throws -> [[UInt8]] {
        try (0..<count).map { _ in try value(of: type) }
    }

    private mutating func bytes(_ count: Int) -> [UInt8] {
        (0..<count).map { _ in UInt8(generator.below(256)) }
    }

    private mutating func pick<Element>(_ choices: [Element]) -> Element {
        choices[generator.below(choices.count)]
    }
}
