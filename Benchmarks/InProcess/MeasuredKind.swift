import Primitives

/// The statements that are measured, over rows of five columns of 34 bytes with keys of 16.
enum MeasuredKind: String, Sendable {
    /// Of one row, prepared.
    case read, write, delete
    /// The same as text, with the values in it.
    case textRead = "text-read"
    case textWrite = "text-write"
    /// A read with the `traceparent` of a trace that is not kept.
    case payloadRead = "payload-read"
    /// Writes a row with a set, a map and a list of three elements each.
    case collections
    /// An unlogged batch of ten rows of one partition.
    case batch
    /// Writes one row of a partition of many, and reads 100 of them.
    case append, page
    /// Reads 5,000 partitions of one row, and counts all of them.
    case scan, count
    /// Holds all of them against a condition that few meet.
    case filter

    /// Rows of a table that stays in the memtable and whose nodes do not all fit the fastest cache.
    static let rowCount = 8_192
    static let columns: [String] = (0..<5).map { "c\($0)" }
    static let batchRowCount = 10
    private static let partitionRowCount = 128

    var isPrepared: Bool { self != .textRead && self != .textWrite }
    var isWrite: Bool { self == .write || self == .textWrite || self == .append || self == .batch }

    var statement: String {
        let list: String = MeasuredKind.columns.joined(separator: ", ")
        return switch self {
        case .read, .textRead, .payloadRead: "SELECT \(list) FROM bench.kv WHERE key = ?"
        case .write, .textWrite: "INSERT INTO bench.kv (key, \(list)) VALUES (?, ?, ?, ?, ?, ?)"
        case .delete: "DELETE FROM bench.kv WHERE key = ?"
        case .collections: "INSERT INTO bench.parts (key, s, m, l) VALUES (?, ?, ?, ?)"
        case .append, .batch: "INSERT INTO bench.wide (key, place, \(list)) VALUES (?, ?, ?, ?, ?, ?, ?)"
        case .page: "SELECT place, \(list) FROM bench.wide WHERE key = ? LIMIT 100"
        case .scan: "SELECT key, \(list) FROM bench.kv LIMIT 5000"
        case .filter: "SELECT key FROM bench.kv WHERE c2 < 0x0040 ALLOW FILTERING"
        case .count: "SELECT count(*) FROM bench.kv"
        }
    }

    /// The values of the request with a number; keys come in an order that is not theirs.
    func values(_ number: Int, _ generator: inout SeededGenerator) -> [[UInt8]] {
        let (partition, place) = number.quotientAndRemainder(dividingBy: MeasuredKind.partitionRowCount)
        let keys: [[UInt8]] =
            switch self {
            case .read, .write, .delete, .textRead, .textWrite, .payloadRead: [MeasuredKind.key(number)]
            case .collections: [MeasuredKind.key(number)] + [1, 2, 1].map(MeasuredKind.collection)
            case .append, .batch:
                [MeasuredKind.key(partition), withUnsafeBytes(of: Int64(place).bigEndian) { [UInt8]($0) }]
            case .page: [MeasuredKind.key(number % (MeasuredKind.rowCount / MeasuredKind.partitionRowCount))]
            case .scan, .count, .filter: []
            }
        return isWrite ? keys + MeasuredKind.columns.map { _ in generator.bytes(34) } : keys
    }

    /// The statement with values in the places of its markers.
    static func text(_ statement: String, _ values: [[UInt8]]) -> String {
        let digits: [UInt8] = Array("0123456789abcdef".utf8)
        var text: [UInt8] = []
        var left: ArraySlice<[UInt8]> = values[...]
        for byte in statement.utf8 {
            guard byte == UInt8(ascii: "?"), let value = left.popFirst() else {
                text.append(byte)
                continue
            }
            text += "0x".utf8
            for byte in value {
                text.append(digits[Int(byte >> 4)])
                text.append(digits[Int(byte & 15)])
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Three elements of so many numbers each, ascending.
    private static func collection(_ width: Int) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Int32(3))
        for number in 0..<(3 * width) {
            writer.write(Int32(8))
            writer.write(Int64(number))
        }
        return writer.array()
    }

    private static func key(_ number: Int) -> [UInt8] {
        var generator = SplitMix64(state: UInt64(number))
        return withUnsafeBytes(of: (generator.next(), UInt64(number).bigEndian)) { [UInt8]($0) }
    }
}
