extension ExpressionCompiler {
    func field(_ name: String, of target: Expression) throws -> Operand {
        guard let owner = try namedClass(target) else {
            let array: Operand = try compile(target)
            guard name == "length", array.type.element != nil else {
                throw scope.error("\(name) is not a supported field of \(array.type)")
            }
            return Operand(.int) { try $0.array(array.run($0)).count }
        }
        let key = Text("\(owner.name).\(name)")
        if name == "class" {
            let create: Code = {
                try $0.new(ConstantObject(.class, name: "class \(owner.name)", number: Int(owner.rawValue)))
            }
            return Operand(.instance(.class, [.instance(owner, [])]), run: scope.interned(key, create: create))
        }
        guard let field = try Library.members(name, of: owner).first(where: { $0.isField }) else {
            throw scope.error("\(name) is not a supported field of \(owner.simpleName)")
        }
        let read: Code = { try field.native.body(Call(machine: $0, method: field)) }
        if let primitive = field.result.primitive { return .constant(try read(scope.machine), primitive) }
        return Operand(field.result, run: scope.interned(key, create: read))
    }

    func call(_ name: String, _ operands: [Expression]) throws -> Operand {
        let owner: JavaClass? = try namedClass(operands[0])
        let receiver: Operand? = owner == nil ? try compile(operands[0]) : nil
        return try call(name, owner: owner, receiver: receiver, compile(all: operands.dropFirst()))
    }

    func construct(_ type: JavaType, _ arguments: [Operand]) throws -> Operand {
        let constructors: [Method] = try Library.members("new", of: type.javaClass ?? .math).filter {
            $0.owner == type.javaClass
        }
        let overload: Overload = try choose(constructors, on: type, arguments, called: "constructor \(type)")
        return try invocation(overload, receiver: nil, arguments)
    }

    private func call(_ name: String, owner: JavaClass?, receiver: Operand?, _ arguments: [Operand]) throws -> Operand {
        let type: JavaType = receiver?.type.settled ?? .instance(owner ?? .object, [])
        guard type.isReference, type != .null else {
            throw scope.error("Cannot invoke \(name)() on the primitive type \(type)")
        }
        let methods: [Method] = try Library.members(name, of: type.javaClass ?? .object).filter { !$0.isField }
        let overload: Overload = try choose(methods, on: type, arguments, called: "method \(type).\(name)")
        guard receiver != nil || overload.method.isStatic else {
            throw scope.error("Cannot make a static reference to the non-static method \(name) from the type \(type)")
        }
        return try invocation(overload, receiver: receiver, arguments)
    }

    /// The class that an expression names; nil if it is a value.
    private func namedClass(_ expression: Expression) throws -> JavaClass? {
        guard let path = expression.path, scope.variable(path[0]) == nil, path[0] != "udfContext" else { return nil }
        let name: String = path.joined(separator: ".")
        if let named = JavaClass.named(name) { return named }
        if JavaClass.named(path.dropLast().joined(separator: ".")) != nil { return nil }
        throw expression.position.error(JavaClass.unresolved(name))
    }

    private func choose(_ methods: [Method], on type: JavaType, _ arguments: [Operand], called name: String) throws
        -> Overload
    {
        let types: [JavaType] = arguments.map { $0.type }
        scope.charge(methods.count * types.reduce(100 + type.comparisonStepCount) { $0 + $1.comparisonStepCount })
        try scope.checkSteps()
        let applicable: [Overload] = Overload.applicable(methods, on: type, to: types)
        guard let best = applicable.first(where: { applicable.allSatisfy($0.isAsSpecific) }) else {
            let reason: String = applicable.isEmpty ? "is undefined, or is not supported" : "is ambiguous"
            throw scope.error("The \(name)(\(JavaType.list(types))) \(reason)")
        }
        // Inference can double the size of a type with each `var`.
        guard best.result.size <= JavaLimits.maximumSyntaxDepth else {
            throw scope.error("The type of the result is too complex")
        }
        return best
    }

    private func invocation(_ overload: Overload, receiver: Operand?, _ operands: [Operand]) throws -> Operand {
        let method: Method = overload.method
        try noteEffects(of: method, operands)
        var converted: [Operand] = zip(operands, overload.parameters).map { $0.converted(to: $1) }
        if let element = overload.variadicElement {
            let fixedCount: Int = method.parameters.count - 1
            converted = Array(converted[..<fixedCount]) + [.array(of: element, Array(converted[fixedCount...]))]
        }
        let arguments: [Operand] = converted
        let result = Operand(overload.result) { machine in
            var call = Call(machine: machine, method: method, this: try receiver?.run(machine) ?? .null)
            for index in arguments.indices { call.arguments[index] = try arguments[index].run(machine) }
            return try call.run()
        }
        // A raw type can put anything into a collection.
        if case .variable = method.result { return result.checked(as: result.type) }
        return result
    }

    private func noteEffects(of method: Method, _ arguments: [Operand]) throws {
        if let thrown = method.thrown { scope.unhandled.append((thrown, scope.position)) }
        switch method.native.trait {
        case .plain: break
        case .readsClock: scope.readsClock = true
        case .usesRandomness: scope.usesRandomness = true
        case .interprets(let check):
            guard let index = method.parameters.firstIndex(of: .string), let text = arguments[index].text else {
                return
            }
            do {
                try check(text, scope.machine)
            } catch is Raised {
                // Java reports a malformed pattern when the call runs, and the body may catch that.
            }
        }
    }
}
