public import CQL
public import DataModel
public import Driver

extension UInt: CQLValue {}
extension UInt16: CQLValue {}
extension UInt32: CQLValue {}
extension UInt64: CQLValue {}
extension Int128: CQLValue {}

extension Substring: CQLEncodable {
    public func boundValue(as type: CQLType?) throws -> BoundValue {
        try String(self).boundValue(as: type)
    }
}

/// A `time`, as the duration since midnight. Use `CQLDuration` for a `duration`, which has months and days.
extension Duration: CQLValue {
    private static let nanosecondsPerDay: Int128 = 86_400_000_000_000

    public func boundValue(as type: CQLType?) throws -> BoundValue {
        let nanoseconds: Int128 = attoseconds / 1_000_000_000
        guard type == nil || type == .time, 0..<Duration.nanosecondsPerDay ~= nanoseconds else {
            throw ClientError.invalidValue("\(self) is not a value of type \((type ?? .time).cqlName)")
        }
        return try Int64(nanoseconds).boundValue(as: .time)
    }

    public init(cqlBytes: RawSpan, type: CQLType) throws {
        guard type == .time else {
            throw ClientError.invalidValue(
                "a value of type \(type.cqlName) cannot be read as a Duration since midnight")
        }
        self = .nanoseconds(try Int64(cqlBytes: cqlBytes, type: type))
    }
}

/// Encoded as text, both in rows and in other formats.
extension InetAddress: Codable {
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        let text = try container.decode(String.self)
        guard let address = InetAddress(text: text) else {
            throw DecodingError.dataCorruptedError(
                in: container, debugDescription: "'\(text)' is not a valid IP address")
        }
        self = address
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}

/// Encoded as text such as `1mo2d3h`, both in rows and in other formats.
extension CQLDuration: Codable {
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        let text = try container.decode(String.self)
        do {
            self = try CQLDuration(text: text)
        } catch {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: "'\(text)' is not a valid duration")
        }
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}
