package import CQL
package import DataModel
import Primitives

/// A function argument, as far as it is known before values are bound.
package struct FunctionArgument: Sendable {
    /// How well an argument matches a parameter.
    package enum Fit: Int, Sendable, Comparable {
        case none, weak, exact

        package static func < (left: Fit, right: Fit) -> Bool { left.rawValue < right.rawValue }
    }

    /// The argument's text in error messages.
    package let text: String
    /// The type of a column, a call or a type hint. Nil for an untyped term.
    package let type: CQLType?
    /// The term, if it is untyped.
    package let term: Term?

    package init(text: String, type: CQLType) {
        self.text = text
        self.type = type
        self.term = nil
    }

    package init(_ term: Term) {
        self.text = term.cqlText
        self.type = nil
        self.term = term
    }

    package var isMarker: Bool {
        if case .bindMarker? = term { return true }
        return false
    }

    /// The declared type, or the type inferred from the term alone. Nil for bind markers and null.
    package var inferredType: CQLType? { type ?? term.flatMap(FunctionArgument.inferType) }

    package func fit(to target: CQLType) -> Fit {
        if let type {
            if type.frozen == target.frozen { return .exact }
            return ScalarFunctions.isAssignable(type, to: target) ? .weak : .none
        }
        guard let term else { return .none }
        return FunctionArgument.fit(term, to: target)
    }

    private static func fit(_ term: Term, to target: CQLType) -> Fit {
        switch term {
        case .literal(.null): return target == .counter ? .none : .weak
        case .literal(let literal):
            guard target.accepts(literal.kind) else { return .none }
            return inferType(term) == target ? .exact : .weak
        case .list(let elements):
            switch target {
            case .list(let element, _): return fit(elements, to: element)
            case .vector(let element, let dimension):
                return elements.count == dimension ? fit(elements, to: element) : .none
            default: return .none
            }
        case .set(let elements):
            if case .set(let element, _) = target { return fit(elements, to: element) }
            return target.kind == .map && elements.isEmpty ? .weak : .none
        case .map(let entries):
            guard case .map(let key, let value, _) = target else { return .none }
            return min(fit(entries.map(\.key), to: key), fit(entries.map(\.value), to: value))
        case .tuple(let fields):
            if fields.count == 1, target.kind != .tuple { return fit(fields[0], to: target) }
            guard case .tuple(let types) = target, fields.count <= types.count else { return .none }
            return zip(fields, types).map { fit($0, to: $1) }.min() ?? .none
        case .userType: return target.kind == .userDefined ? .weak : .none
        default: return .weak
        }
    }

    private static func fit(_ terms: [Term], to target: CQLType) -> Fit {
        terms.map { fit($0, to: target) }.min() ?? .weak
    }

    /// Infers the smallest type that fits a constant, or the collection type of a literal.
    private static func inferType(_ term: Term) -> CQLType? {
        switch term {
        case .literal(let literal): return literal.inferredType
        case .list(let elements):
            return commonType(elements).map { .list($0, isMultiCell: false) }
        case .set(let elements):
            return commonType(elements).map { .set($0, isMultiCell: false) }
        case .map(let entries):
            guard let key = commonType(entries.map(\.key)), let value = commonType(entries.map(\.value)) else {
                return nil
            }
            return .map(key, value, isMultiCell: false)
        case .tuple(let fields):
            if fields.count == 1 { return inferType(fields[0]) }
            let types: [CQLType] = fields.compactMap(inferType)
            return types.count == fields.count ? .tuple(types) : nil
        default: return nil
        }
    }

    /// Returns the first of the terms' inferred types that all terms fit.
    private static func commonType(_ terms: [Term]) -> CQLType? {
        var tried: Set<CQLType> = []
        return terms.compactMap(inferType).first { type in
            tried.insert(type).inserted && terms.allSatisfy { fit($0, to: type) != .none }
        }
    }
}

extension Literal {
    /// The lexical kind of the constant.
    package var kind: LiteralKind {
        switch self {
        case .string, .null: .string
        case .integer: .integer
        case .float, .notANumber, .infinity, .negativeInfinity: .float
        case .boolean: .boolean
        case .uuid: .uuid
        case .blob: .hexadecimal
        case .duration: .duration
        }
    }

    /// The constant's default type, or nil for null.
    var inferredType: CQLType? {
        switch self {
        case .null: return nil
        case .string(let text): return text.utf8.allSatisfy { $0 < 0x80 } ? .ascii : .text
        case .integer(let text): return Int32(text) != nil ? .int : Int64(text) != nil ? .bigint : .varint
        case .float(let text):
            guard let double = Double(text), let exact = DecimalValue(text: text),
                let roundTripped = try? DecimalValue(double)
            else { return .decimal }
            return exact.order(roundTripped) == 0 ? .double : .decimal
        case .notANumber, .infinity, .negativeInfinity: return .double
        case .boolean: return .boolean
        case .uuid(let identifier): return identifier.high >> 12 & 15 == 1 ? .timeuuid : .uuid
        case .blob: return .blob
        case .duration: return .duration
        }
    }
}
