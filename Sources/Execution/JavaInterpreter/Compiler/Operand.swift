typealias Code = @Sendable (Machine) throws -> Value

/// A compiled expression: its static type and the code that evaluates it.
final class Operand: Sendable {
    let type: JavaType
    /// The value of a primitive constant expression.
    let constant: Value?
    /// The value of a string constant expression.
    let text: Text?
    /// The terms of a string concatenation, so that a chain of them builds one string.
    let terms: [Operand]
    let run: Code

    @inline(never)
    init(_ type: JavaType, constant: Value? = nil, text: Text? = nil, terms: [Operand] = [], run: @escaping Code) {
        self.type = type
        self.constant = constant
        self.text = text
        self.terms = terms
        self.run = run
    }

    static func constant(_ value: Value, _ type: Primitive) -> Operand {
        Operand(.primitive(type), constant: value) { _ in value }
    }

    static func slot(_ slot: Int, _ type: JavaType) -> Operand { Operand(type) { $0.slots[slot] } }

    static func array(of element: JavaType, _ values: [Operand]) -> Operand {
        let erased: JavaType = element.erased
        return Operand(.array(element)) { machine in try machine.array(of: erased, values.map { try $0.run(machine) }) }
    }

    var isConstant: Bool { constant != nil || text != nil }

    /// Whether this is an integer constant that `target` can represent, and so needs no cast.
    func fits(_ target: Primitive) -> Bool {
        guard let constant, type.isSubtype(of: .int), target.isIntegral, target.bitCount < 32 else { return false }
        return target.wrap(constant) == constant
    }

    /// Boxes, unboxes, widens or narrows. The caller has checked that Java allows it.
    func converted(to target: JavaType) -> Operand {
        if type == target { return self }
        let run: Code = run
        switch (type.primitive, target.primitive) {
        case (let source?, let result?):
            if let constant { return .constant(source.convert(constant, to: result), result) }
            if result.isIntegral, source.widens(to: result) { return Operand(target, run: run) }
            return Operand(target) { source.convert(try run($0), to: result) }
        case (let source?, nil): return Operand(target) { try $0.box(run($0), source) }
        case (nil, let result?):
            let source: Primitive = type.unboxed ?? result
            return Operand(.primitive(source)) { try $0.unbox(run($0), source) }.converted(to: target)
        case (nil, nil): return Operand(target, run: run)
        }
    }

    /// A reference cast that is checked at run time.
    func checked(as target: JavaType) -> Operand {
        let (run, erased): (Code, JavaType) = (run, target.erased)
        if erased == .object { return Operand(target, run: run) }
        return Operand(target) { try $0.cast(run($0), to: erased) }
    }
}
