public import CQL
import DataModel
public import Driver
import Primitives

/// A value of a CQL tuple. Each of its fields may be null.
///
///     let place = CQLTuple(52.5, 13.4)                     // binds as tuple<double, double>
///     let (latitude, longitude) = place.fields             // both optional
public struct CQLTuple<each Field: CQLValue>: CQLValue {
    /// The fields; nil is null.
    public let fields: (repeat (each Field)?)

    /// Creates a tuple of these fields.
    public init(_ fields: repeat (each Field)?) {
        self.fields = (repeat each fields)
    }

    public func boundValue(as type: CQLType?) throws -> BoundValue {
        var types: [CQLType]?
        if case .tuple(let known) = type { types = known } else if type != nil { throw mismatch(type) }
        var parts: [[UInt8]?] = []
        for field in repeat each fields {
            if let types, parts.count >= types.count { throw mismatch(type) }
            guard let field else {
                parts.append(nil)
                continue
            }
            guard case .bytes(let bytes) = try field.boundValue(as: types?[parts.count]) else { throw mismatch(type) }
            parts.append(bytes)
        }
        if let types, parts.count != types.count { throw mismatch(type) }
        return .bytes(CollectionValue.tuple(parts))
    }

    public init(cqlBytes: RawSpan, type: CQLType) throws {
        var count = 0
        for _ in repeat (each Field).self { count += 1 }
        guard case .tuple(let types) = type, types.count == count else {
            throw ClientError.invalidValue(
                "a value of type \(type.cqlName) cannot be read as a tuple of \(count) fields")
        }
        // The fields are read in declaration order.
        var index = 0
        var rest: [[UInt8]?] = []
        do {
            var reader = TupleReader(cqlBytes)
            for _ in types {
                if let part = try reader.next() { rest.append([UInt8](copying: part)) } else { rest.append(nil) }
            }
        } catch {
            throw ClientError.invalidValue("a value of type \(type.cqlName) that ends early")
        }
        func next<Value: CQLValue>(_ valueType: Value.Type) throws -> Value? {
            defer { index += 1 }
            return try rest[index].map { try Value(cqlBytes: $0.span.bytes, type: types[index]) }
        }
        self.fields = (repeat try next((each Field).self))
    }

    private func mismatch(_ type: CQLType?) -> ClientError {
        .invalidValue("a tuple with different fields is not a value of type \(type?.cqlName ?? "tuple")")
    }
}

/// In other formats, such as JSON, a tuple is an array.
extension CQLTuple: Codable where repeat each Field: Codable {
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.unkeyedContainer()
        for field in repeat each fields { try container.encode(field) }
    }

    public init(from decoder: any Decoder) throws {
        var container = try decoder.unkeyedContainer()
        self.fields = (repeat try container.decode((each Field)?.self))
    }
}

extension CQLTuple: Equatable where repeat each Field: Equatable {
    public static func == (left: CQLTuple, right: CQLTuple) -> Bool {
        for (one, other) in repeat (each left.fields, each right.fields) {
            if one != other { return false }
        }
        return true
    }
}
