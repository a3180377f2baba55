import AdminProtocol
import Cluster
import DataModel
import Primitives

/// The JSON encodings of IDs, times and tokens.
extension JSONValue {
    static func id(_ id: UUID?) -> JSONValue { .optional(id?.description) }

    static func nodes(_ nodes: [NodeID]) -> JSONValue { .array(nodes.map { .id($0.uuid) }) }

    static func time(_ microseconds: Int64?) -> JSONValue { .optional(microseconds.map { Int($0) }) }

    /// Tokens are strings, since many JSON tools round 64-bit numbers.
    static func tokens(_ ranges: TokenRanges) -> JSONValue {
        .array(ranges.runs.map { .texts(["\($0.lowerBound.value)", "\($0.upperBound.value)"]) })
    }

    static func options(_ options: [String: String]?) -> JSONValue {
        guard let options else { return .null }
        return .object(options.sorted { $0.key < $1.key }.map { Member(name: $0.key, value: .string($0.value)) })
    }

    static func reports(_ reports: [some Report]) -> JSONValue { .array(reports.map(\.json)) }
}

extension JSONRecord {
    func id(_ name: String) throws(MalformedReport) -> UUID {
        guard let id = UUID(text: try text(name)) else { throw MalformedReport("The field \"\(name)\" is not an ID.") }
        return id
    }

    func nodes(_ name: String) throws(MalformedReport) -> [NodeID] {
        try texts(name).map { (text) throws(MalformedReport) -> NodeID in
            guard let id = UUID(text: text) else {
                throw MalformedReport("The field \"\(name)\" is not a list of IDs.")
            }
            return NodeID(id)
        }
    }

    func optionalID(_ name: String) throws(MalformedReport) -> UUID? { self[name] == nil ? nil : try id(name) }

    /// Reads a time or duration in microseconds, bounded so that sums and differences cannot overflow.
    func time(_ name: String) throws(MalformedReport) -> Int64 {
        let value: Int = try integer(name)
        guard value.magnitude < 1 << 60 else { throw MalformedReport("The field \"\(name)\" is out of range.") }
        return Int64(value)
    }

    func optionalTime(_ name: String) throws(MalformedReport) -> Int64? { self[name] == nil ? nil : try time(name) }

    func tokens(_ name: String) throws(MalformedReport) -> TokenRanges {
        var runs: [ClosedRange<Token>] = []
        for run in try list(name) {
            let ends: [Int64] = run.elements.compactMap { Int64($0.plainText) }
            guard ends.count == 2, ends[0] <= ends[1] else {
                throw MalformedReport("The field \"\(name)\" is not a list of token ranges.")
            }
            runs.append(Token(ends[0])...Token(ends[1]))
        }
        return TokenRanges(runs)
    }

    func report<Value: Report>(_ name: String) throws(MalformedReport) -> Value { try Value(json: self[name] ?? .null) }

    func optionalReport<Value: Report>(_ name: String) throws(MalformedReport) -> Value? {
        guard let json = self[name] else { return nil }
        return try Value(json: json)
    }

    func run(_ name: String) throws(MalformedReport) -> ClosedRange<Token> {
        let runs: [ClosedRange<Token>] = try tokens(name).runs
        guard runs.count == 1 else { throw MalformedReport("The field \"\(name)\" is not one token range.") }
        return runs[0]
    }

    /// Reads the size of an object, bounded so that sums cannot overflow.
    func size(_ name: String) throws(MalformedReport) -> Int {
        let value: Int = try integer(name)
        guard (0..<1 << 43).contains(value) else { throw MalformedReport("The field \"\(name)\" is out of range.") }
        return value
    }

    func url(_ name: String) throws(MalformedReport) -> BackupURL {
        let text: String = try text(name)
        do { return try BackupURL(text) } catch { throw MalformedReport(error.description) }
    }

    func options(_ name: String) -> [String: String]? {
        self[name]?.members.reduce(into: [:]) { $0[$1.name] = $1.value.plainText }
    }

    func choice<Value: RawRepresentable<String>>(_ name: String) throws(MalformedReport) -> Value {
        guard let value = Value(rawValue: try text(name)) else {
            throw MalformedReport("The field \"\(name)\" has an unknown value.")
        }
        return value
    }
}

extension Report {
    var bytes: [UInt8] { Array(json.compactText.utf8) }

    init(bytes: [UInt8]) throws {
        try self.init(json: try JSONValue(parsing: String(decoding: bytes, as: UTF8.self)))
    }
}
