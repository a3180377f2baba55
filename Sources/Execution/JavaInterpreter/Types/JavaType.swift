/// The static type of an expression or a variable.
enum JavaType: Equatable, Sendable, CustomStringConvertible {
    case primitive(Primitive)
    case null, void
    /// A generic class without arguments is a raw type.
    indirect case instance(JavaClass, [JavaType])
    indirect case array(JavaType)
    /// A type parameter in a library signature: 0 and 1 belong to the class, 2 and 3 to the method.
    case variable(Int)
    /// `? extends` its bound.
    indirect case wildcard(JavaType)
    /// A type argument that the context may still widen, as in `List<Object> l = Arrays.asList(1)`.
    indirect case inferred(JavaType)

    static let object: JavaType = .instance(.object, [])
    static let string: JavaType = .instance(.string, [])
    static let boolean: JavaType = .primitive(.boolean)
    static let int: JavaType = .primitive(.int)

    var primitive: Primitive? { if case .primitive(let primitive) = self { primitive } else { nil } }
    var javaClass: JavaClass? { if case .instance(let type, _) = self { type } else { nil } }
    var arguments: [JavaType] { if case .instance(_, let arguments) = self { arguments } else { [] } }
    var element: JavaType? { if case .array(let element) = self { element } else { nil } }
    var unboxed: Primitive? { primitive ?? javaClass?.primitive }
    var boxed: JavaType { primitive.map { .instance($0.box, []) } ?? self }

    var isReference: Bool {
        switch self {
        case .primitive, .void: false
        default: true
        }
    }

    var description: String {
        switch self {
        case .primitive(let primitive): primitive.rawValue
        case .null: "null"
        case .void: "void"
        case .instance(let type, let arguments):
            arguments.isEmpty ? type.simpleName : "\(type.simpleName)<\(JavaType.list(arguments))>"
        case .array(let element): "\(element)[]"
        case .variable: "T"
        case .wildcard(let bound): "? extends \(bound)"
        case .inferred: settled.description
        }
    }

    static func list(_ types: [JavaType]) -> String { types.map { $0.description }.joined(separator: ", ") }

    /// The number of names in the written type.
    var size: Int {
        switch self {
        case .array(let inner), .wildcard(let inner), .inferred(let inner): 1 + inner.size
        default: arguments.reduce(1) { $0 + $1.size }
        }
    }

    /// An upper bound on the steps to compare or join it with another type: each level compares those below it again.
    var comparisonStepCount: Int {
        let levelCount: Int = depth
        return size * (8 + levelCount * levelCount)
    }

    private var depth: Int {
        switch self {
        case .array(let inner), .wildcard(let inner), .inferred(let inner): 1 + inner.depth
        default: arguments.reduce(1) { max($0, 1 + $1.depth) }
        }
    }

    var erased: JavaType {
        switch self {
        case .instance(let type, _): .instance(type, [])
        case .array(let element): .array(element.erased)
        case .variable, .wildcard, .inferred: .object
        default: self
        }
    }

    /// The type when no context widens its inferred arguments.
    var settled: JavaType {
        switch self {
        case .inferred(let bound): bound == .null ? .object : bound.settled
        case .instance(let type, let arguments): .instance(type, arguments.map { $0.settled })
        default: self
        }
    }

    /// The type of a value that is read through this type argument.
    var upperBound: JavaType {
        switch self {
        case .wildcard(let bound): bound.upperBound
        case .inferred: settled.upperBound
        default: self
        }
    }

    func substituting(_ bindings: [JavaType]) -> JavaType {
        switch self {
        case .variable(let index): bindings[index]
        case .instance(let type, let arguments): .instance(type, arguments.map { $0.substituting(bindings) })
        case .array(let element): .array(element.substituting(bindings).upperBound)
        case .wildcard(let bound): .wildcard(bound.substituting(bindings))
        default: self
        }
    }

    /// Subtyping, with widening of primitives and unchecked conversion of raw types.
    func isSubtype(of other: JavaType) -> Bool {
        switch (self, other) {
        case (.primitive(let source), .primitive(let target)): source.widens(to: target)
        case (.null, _): other.isReference
        case (.array(let source), .array(let target)):
            source.isReference ? source.isSubtype(of: target) : source == target
        case (.instance(let source, let sourceArguments), .instance(let target, let targetArguments)):
            source.descends(from: target) && zip(targetArguments, sourceArguments).allSatisfy { $0.contains($1) }
        default: isReference && other == .object
        }
    }

    /// Subtyping after boxing or unboxing.
    func converts(to other: JavaType) -> Bool {
        guard let target = other.primitive else { return boxed.isSubtype(of: other) }
        return unboxed?.widens(to: target) ?? false
    }

    /// Whether a cast between two reference types can succeed.
    func isCastable(to other: JavaType) -> Bool {
        guard isReference, other.isReference else { return false }
        if isSubtype(of: other) || other.isSubtype(of: self) { return true }
        guard let first = javaClass, let second = other.javaClass else { return false }
        if first.descends(from: second) || second.descends(from: first) {
            return zip(arguments, other.arguments).allSatisfy { $0.contains($1) || $1.contains($0) }
        }
        return first.isInterface && !second.isFinal || second.isInterface && !first.isFinal
    }

    /// The closest common supertype of two reference types.
    func joined(with other: JavaType) -> JavaType {
        if isSubtype(of: other) { return other }
        if other.isSubtype(of: self) { return self }
        guard let second = other.javaClass, let common = javaClass?.ancestors.first(where: second.descends) else {
            return .object
        }
        let joined: [JavaType] = zip(arguments, other.arguments).map { left, right in
            left.contains(right)
                ? left : right.contains(left) ? right : .wildcard(left.upperBound.joined(with: right.upperBound))
        }
        return .instance(common, common.arity == 0 ? [] : joined)
    }

    private func contains(_ argument: JavaType) -> Bool {
        if self == argument { return true }
        if case .inferred(let lower) = argument { return lower.isSubtype(of: upperBound) }
        if case .wildcard(let bound) = self { return argument.upperBound.isSubtype(of: bound) }
        return false
    }
}
