/// A library method with its type parameters bound for one call (Java Language Specification, 15.12.2).
struct Overload {
    private enum Phase: CaseIterable { case subtyping, boxing, variableArity }

    let method: Method
    /// One for each argument.
    let parameters: [JavaType]
    let result: JavaType
    /// The element type of the array that the last arguments are packed into.
    let variadicElement: JavaType?

    /// Returns the applicable methods of the first resolution phase that has any.
    static func applicable(_ methods: [Method], on receiver: JavaType, to arguments: [JavaType]) -> [Overload] {
        for phase in Phase.allCases {
            let found: [Overload] = methods.compactMap { Overload($0, on: receiver, arguments, phase) }
            if !found.isEmpty { return found }
        }
        return []
    }

    private init?(_ method: Method, on receiver: JavaType, _ arguments: [JavaType], _ phase: Phase) {
        var (declared, result): ([JavaType], JavaType) = (method.parameters, method.result)
        if method.owner.arity > 0, receiver.arguments.isEmpty, !method.isStatic || method.name == "new" {
            (declared, result) = (declared.map { $0.erased }, result.erased)
        }
        var element: JavaType?
        if phase == .variableArity {
            guard method.isVariadic, let last = declared.popLast()?.element else { return nil }
            while declared.count < arguments.count { declared.append(last) }
            element = last
        }
        guard declared.count == arguments.count else { return nil }
        var bindings: [JavaType] = receiver.arguments
        while bindings.count < 4 { bindings.append(.inferred(.null)) }
        for (parameter, argument) in zip(declared, arguments) {
            Overload.infer(parameter, from: argument.boxed, &bindings)
        }
        let settled: [JavaType] = bindings.map { $0.settled }
        self.method = method
        self.parameters = declared.map { $0.substituting(settled) }
        self.result = result.substituting(bindings).upperBound
        self.variadicElement = element?.substituting(settled)
        for (argument, parameter) in zip(arguments, parameters) {
            guard phase == .subtyping ? argument.isSubtype(of: parameter) : argument.converts(to: parameter) else {
                return nil
            }
        }
    }

    func isAsSpecific(as other: Overload) -> Bool {
        zip(parameters, other.parameters).allSatisfy { $0.isSubtype(of: $1) }
    }

    private static func infer(_ parameter: JavaType, from argument: JavaType, _ bindings: inout [JavaType]) {
        switch parameter {
        case .variable(let index):
            guard case .inferred(let lower) = bindings[index], argument.isReference else { return }
            bindings[index] = .inferred(lower.joined(with: argument))
        case .wildcard(let bound): infer(bound, from: argument, &bindings)
        case .array(let element): infer(element, from: argument.element ?? .null, &bindings)
        default:
            for (inner, given) in zip(parameter.arguments, argument.arguments) where given != .inferred(.null) {
                infer(inner, from: given.upperBound, &bindings)
            }
        }
    }
}
