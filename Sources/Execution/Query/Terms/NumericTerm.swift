import CQL
import DataModel

/// A number or numeric expression of a conditional write or transaction, before its literals and markers have types.
indirect enum NumericTerm {
    /// A reference, type hint, cast or call.
    case typed(Term, CQLType)
    /// A number, with the type that it has in a SELECT.
    case literal(Literal, CQLType)
    /// A marker, null, or a call whose overload depends on its receiver.
    case untyped(Term)
    case negation(NumericTerm)
    case operation(NumericTerm, ArithmeticOperator, NumericTerm)

    /// Returns nil if an operand is not a number.
    init?(_ term: Term, _ binder: TermBinder) throws(CQLError) {
        switch term.withoutParentheses {
        case .operation(let left, let operation, let right):
            guard let first = try NumericTerm(left, binder), let second = try NumericTerm(right, binder) else {
                return nil
            }
            self = .operation(first, operation, second)
        case .negation(let inner):
            guard let operand = try NumericTerm(inner, binder) else { return nil }
            self = .negation(operand)
        case .bindMarker, .literal(.null): self = .untyped(term.withoutParentheses)
        case .literal(let literal):
            guard let type = literal.inferredType, type.isNumber else { return nil }
            self = .literal(literal, type)
        case .call:
            // If no receiver resolves the call either, binding it reports the error.
            let type: CQLType? = try? binder.type(of: term)
            if type?.isNumber == false { return nil }
            self = type.map { .typed(term.withoutParentheses, $0) } ?? .untyped(term.withoutParentheses)
        case let operand:
            guard let type = try binder.type(of: operand), type.isNumber else { return nil }
            self = .typed(operand, type)
        }
    }

    /// The result type of the typed operands, or nil if there is none.
    var declaredType: CQLType? {
        switch self {
        case .typed(_, let type): type
        case .literal, .untyped: nil
        case .negation(let inner): inner.declaredType
        case .operation(let left, _, let right): NumericTerm.resultType([left.declaredType, right.declaredType])
        }
    }

    /// Whether all operands are integers. A quotient of literals is not one, because its receiver decides its type.
    var isIntegral: Bool {
        switch self {
        case .typed(_, let type), .literal(_, let type): !type.isFractional
        case .untyped: false
        case .negation(let inner): inner.isIntegral
        case .operation(let left, let operation, let right):
            right.isIntegral && left.isIntegral && (operation != .divide || declaredType != nil)
        }
    }

    var hasLiteral: Bool { literalType(beyond: nil) != nil }

    /// Returns the type of terms that no column receives, such as the sides of a comparison, or nil if none has a type.
    static func commonType(of terms: [NumericTerm]) -> CQLType? {
        guard let declared = resultType(terms.map(\.declaredType)) else { return nil }
        // A stored float has to equal the expression that was assigned to it.
        let hasReceiver: Bool = terms.contains {
            if case .typed(_, declared) = $0 { declared.isFractional } else { false }
        }
        // Otherwise literals widen arithmetic as in a SELECT, so that a tinyint times 100 does not wrap.
        return resultType(
            [declared] + terms.map { $0.literalType(beyond: hasReceiver || $0.declaredType == nil ? declared : nil) })
    }

    /// Returns the result type of the literals that do not fit `type`, or of all literals if it is nil.
    private func literalType(beyond type: CQLType?) -> CQLType? {
        switch self {
        case .typed, .untyped: nil
        case .literal(let literal, let own): type?.holds(literal) == true ? nil : own
        case .negation(let inner): inner.literalType(beyond: type)
        case .operation(let left, _, let right):
            NumericTerm.resultType([left.literalType(beyond: type), right.literalType(beyond: type)])
        }
    }

    private static func resultType(_ types: [CQLType?]) -> CQLType? {
        let known: [CQLType] = types.compactMap { $0 }
        return known.first.map { known.dropFirst().reduce($0, Arithmetic.resultType) }
    }
}

extension CQLType {
    /// Whether this is a numeric type other than `counter`.
    var isNumber: Bool {
        switch self {
        case .tinyint, .smallint, .int, .bigint, .varint: true
        default: isFractional
        }
    }

    var isFractional: Bool { kind == .float || kind == .double || kind == .decimal }

    /// Whether a numeric literal is a value of this numeric type.
    func holds(_ literal: Literal) -> Bool {
        switch self {
        case .tinyint: Int8(literal.rawText) != nil
        case .smallint: Int16(literal.rawText) != nil
        case .int: Int32(literal.rawText) != nil
        case .bigint: Int64(literal.rawText) != nil
        default: accepts(literal.kind)
        }
    }

    /// Whether every value of another numeric type converts to this one exactly.
    func holdsAllValues(of other: CQLType) -> Bool {
        switch (other, self) {
        case (.int, .float), (.bigint, .double), (.float, .decimal), (.double, .decimal): false
        default: Arithmetic.resultType(other, self) == self
        }
    }
}
