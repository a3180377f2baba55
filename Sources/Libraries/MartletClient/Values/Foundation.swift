public import CQL
public import DataModel
public import Driver

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// CQL conformances for Foundation's value types. No other file in this module imports Foundation.

extension UUID: CQLValue {
    public func boundValue(as type: CQLType?) throws -> BoundValue {
        switch type {
        case nil, .uuid, .timeuuid: return .bytes(withUnsafeBytes(of: uuid) { [UInt8]($0) })
        case .some(let type): throw ClientError.invalidValue("\(self) is not a value of type \(type.cqlName)")
        }
    }

    public init(cqlBytes: RawSpan, type: CQLType) throws {
        guard type == .uuid || type == .timeuuid, cqlBytes.byteCount == 16 else {
            throw ClientError.invalidValue("a value of type \(type.cqlName) cannot be read as UUID")
        }
        self.init(uuid: cqlBytes.withUnsafeBytes { $0.loadUnaligned(as: uuid_t.self) })
    }
}

/// A `timestamp`, to the millisecond, or a `date`, as midnight UTC.
extension Date: CQLValue {
    private static let secondsPerDay: Double = 86_400
    /// The encoded `date` value of 1970-01-01.
    private static let dayOfEpoch: Int64 = 1 << 31

    public func boundValue(as type: CQLType?) throws -> BoundValue {
        let seconds: Double = timeIntervalSince1970
        let number: Double =
            type == .date ? (seconds / Date.secondsPerDay).rounded(.down) : (seconds * 1_000).rounded()
        guard type == nil || type == .timestamp || type == .date, let whole = Int64(exactly: number) else {
            throw ClientError.invalidValue("\(self) is not a value of type \((type ?? .timestamp).cqlName)")
        }
        if type == .date { return try (whole &+ Date.dayOfEpoch).boundValue(as: .date) }
        return try whole.boundValue(as: .timestamp)
    }

    public init(cqlBytes: RawSpan, type: CQLType) throws {
        guard type == .timestamp || type == .date else {
            throw ClientError.invalidValue("a value of type \(type.cqlName) cannot be read as Date")
        }
        let number = try Int64(cqlBytes: cqlBytes, type: type)
        self.init(
            timeIntervalSince1970: type == .date
                ? Double(number - Date.dayOfEpoch) * Date.secondsPerDay : Double(number) / 1_000)
    }
}

/// The bytes of a blob, or the raw bytes of a value of any other type.
extension Data: CQLValue {
    public func boundValue(as type: CQLType?) throws -> BoundValue { .bytes([UInt8](self)) }

    public init(cqlBytes: RawSpan, type: CQLType) throws {
        self = cqlBytes.withUnsafeBytes { Data($0) }
    }
}

/// Numbers of up to 38 digits. Longer ones are rejected, but can be read as a `String`.
extension Decimal: CQLValue {
    public func boundValue(as type: CQLType?) throws -> BoundValue {
        try description.boundValue(as: type ?? .decimal)
    }

    public init(cqlBytes: RawSpan, type: CQLType) throws {
        let text: String? = type.plainText(of: cqlBytes)
        guard type.isNumber, let text, let number = Decimal(digitsOf: text) else {
            throw ClientError.invalidValue("a value of type \(type.cqlName) cannot be read as Decimal")
        }
        self = number
    }

    /// Parses text such as `-12.5E+3`. Returns nil if it has more digits than a `Decimal` holds.
    private init?(digitsOf text: String) {
        let parts: [Substring] = text.uppercased().split(separator: "E", maxSplits: 1)
        guard let mantissa = parts.first else { return nil }
        let number: [Substring] = mantissa.drop { $0 == "-" || $0 == "+" }.split(
            separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
        let digits: Substring = (number.joined())[...].drop { $0 == "0" }
        let shift: Int? = parts.count == 2 ? Int(parts[1]) : 0
        guard let shift, let magnitude = digits.isEmpty ? 0 : UInt128(digits), digits.count <= 38 else { return nil }
        let exponent: Int = shift - (number.count == 2 ? number[1].count : 0)
        guard -127...127 ~= exponent else { return nil }
        let radix: UInt128 = 10_000_000_000_000_000_000
        let significand: Decimal =
            Decimal(UInt64(magnitude / radix)) * Decimal(UInt64(radix)) + Decimal(UInt64(magnitude % radix))
        self.init(sign: mantissa.hasPrefix("-") ? .minus : .plus, exponent: exponent, significand: significand)
    }
}

extension CQLType {
    fileprivate var isNumber: Bool {
        switch self {
        case .tinyint, .smallint, .int, .bigint, .counter, .varint, .decimal, .float, .double: true
        default: false
        }
    }
}
