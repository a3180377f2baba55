/// How a statement completes, unless it throws. Jumps identify their target by its nesting level.
enum Completion: Equatable {
    case normal, returned
    case broke(UInt8)
    case continued(UInt8)
}

/// A compiled statement.
struct Action {
    let run: @Sendable (Machine) throws -> Completion

    static func sequence(_ actions: [Action]) -> Action {
        actions.count == 1 ? actions[0] : Action { try run(actions, from: 0, on: $0) }
    }

    static func run(_ actions: [Action], from start: Int, on machine: Machine) throws -> Completion {
        for index in start..<actions.count {
            let completion: Completion = try actions[index].run(machine)
            guard case .normal = completion else { return completion }
        }
        return .normal
    }
}

/// Checks statements for reachability and definite assignment, and compiles them to closures (Java Language
/// Specification, chapters 14 and 16).
final class StatementCompiler {
    /// A target of `break` or `continue`.
    enum Target: Equatable {
        case loop, `switch`
        case label(String, isOnLoop: Bool)
    }

    let scope: Scope
    let expressions: ExpressionCompiler
    var isReachable: Bool = true
    var targets: [Target] = []
    /// The jumps whose targets are still being compiled.
    var jumps: [(completion: Completion, flow: Flow)] = []
    private let returnType: JavaType

    init(scope: Scope, returnType: JavaType) {
        self.scope = scope
        self.expressions = ExpressionCompiler(scope: scope)
        self.returnType = returnType
    }

    func body(_ block: Statement) throws -> Action {
        let action: Action = try compile(block)
        if let (type, position) = scope.unhandled.first {
            throw position.error("Unhandled exception type \(type.simpleName)")
        }
        if isReachable { throw block.position.error("This method must return a result of type \(returnType)") }
        return Action { [stepCount = block.stepCount] machine in
            try machine.spend(stepCount)
            return try action.run(machine)
        }
    }

    func compile(_ statement: Statement) throws -> Action {
        scope.position = statement.position
        guard isReachable else { throw scope.error("Unreachable code") }
        try scope.visit()
        var variableCount: Int = scope.variables.count
        defer { scope.close(keeping: variableCount) }
        let stepCount: Int = statement.stepCount
        switch statement.kind {
        case .block(let statements): return .sequence(try statements.map(compile))
        case .declaration(let declarators):
            let actions: [Action] = try declarators.compactMap(declare)
            variableCount = scope.variables.count
            return .sequence(actions)
        case .expression(let expression):
            let value: Code = try expressions.compile(expression).run
            return Action { machine in
                _ = try value(machine)
                return .normal
            }
        case .if(let conditions, let branches, let otherwise): return try ifChain(conditions, branches, otherwise)
        case .loop(let head, let body): return try loop(head, body, stepCount: stepCount)
        case .forEach(let variable, let source, let body):
            return try forEach(variable, source, body, stepCount: stepCount)
        case .switch(let selector, let cases): return try switchStatement(selector, cases)
        case .try(let body, let catches, let finally): return try tryStatement(body, catches, finally)
        case .labeled(let label, let body): return try labeled(label, body)
        case .jump(let label, let isContinue): return try jump(to: label, isContinue: isContinue)
        case .throw(let expression): return try throwStatement(expression)
        case .return(let expression):
            let value: Code = try expressions.compile(expression, as: returnType).run
            endPath()
            return Action { machine in
                machine.result = try value(machine)
                return .returned
            }
        }
    }

    func endPath() { (scope.flow, isReachable) = (Flow(), false) }

    /// Adds another path to the current point.
    func merge(_ flow: Flow, isReachable other: Bool = true) {
        (scope.flow, isReachable) = (scope.flow.merged(with: flow), isReachable || other)
    }

    func open(_ target: Target) -> UInt8 {
        targets.append(target)
        return UInt8(targets.count - 1)
    }

    /// Merges the paths of the jumps that arrive at the current point.
    func mergeJumps(_ completion: Completion) {
        scope.charge(4 * jumps.count)
        for jump in jumps where jump.completion == completion { merge(jump.flow) }
        jumps.removeAll { $0.completion == completion }
    }

    /// Closes the innermost target, whose code is `action`.
    func closeTarget(_ action: Action) -> Action {
        targets.removeLast()
        let exit: Completion = .broke(UInt8(targets.count))
        mergeJumps(exit)
        return Action { machine in
            let completion: Completion = try action.run(machine)
            return completion == exit ? .normal : completion
        }
    }

    private func declare(_ declarator: Statement.Declarator) throws -> Action? {
        scope.position = declarator.position
        let inferred: Operand? = declarator.type == nil ? try declarator.value.map(expressions.compile) : nil
        guard let type = declarator.type ?? inferred?.type.settled, type != .null, type != .void else {
            throw scope.error("Cannot infer the type of \(declarator.name)")
        }
        let variable: Scope.Variable = try scope.declare(declarator.name, type: type)
        let slot: Int = variable.slot
        (variable.isFinal, variable.isBlank) = (declarator.isFinal, declarator.value == nil)
        scope.flow.possiblyUnassigned.insert(slot)
        guard let initializer = declarator.value else { return nil }
        let value: Operand = try inferred ?? expressions.compile(initializer, as: type)
        scope.flow.possiblyUnassigned.remove(slot)
        if variable.isFinal, value.isConstant { variable.constant = value }
        return Action { machine in
            machine.slots[slot] = try value.run(machine)
            return .normal
        }
    }

    private func ifChain(_ conditions: [Expression], _ branches: [Statement], _ otherwise: Statement?) throws -> Action
    {
        var (tests, actions): ([Operand], [Action]) = ([], [])
        var (after, completes): (Flow, Bool) = (Flow(), false)
        for (condition, branch) in zip(conditions, branches) {
            let test: ExpressionCompiler.Branches = try expressions.condition(condition)
            scope.flow = test.whenTrue
            tests.append(test.operand)
            actions.append(try compile(branch))
            (after, completes) = (after.merged(with: scope.flow), completes || isReachable)
            (scope.flow, isReachable) = (test.whenFalse, true)
        }
        let last: Action? = try otherwise.map(compile)
        merge(after, isReachable: completes)
        return Action { [tests, actions] machine in
            for index in tests.indices where try tests[index].run(machine).isTrue {
                return try actions[index].run(machine)
            }
            return try last?.run(machine) ?? .normal
        }
    }

    private func switchStatement(_ expression: Expression, _ cases: [Statement.Case]) throws -> Action {
        let operand: Operand = try expressions.compile(expression)
        let isText: Bool = operand.type == .string
        guard isText || operand.type.converts(to: .int) else {
            throw scope.error("Cannot switch on a value of type \(operand.type)")
        }
        let selector: Operand = isText ? operand : operand.converted(to: .int)
        var entry: Flow = scope.flow
        // Numbers are keyed by their digits, and `default` by nil.
        var (starts, actions): ([Text?: Int], [Action]) = ([:], [])
        let variableCount: Int = scope.variables.count
        _ = open(.switch)
        for group in cases {
            for variable in scope.variables[variableCount...] { entry.possiblyUnassigned.insert(variable.slot) }
            merge(entry)
            let key: Text? = try group.label.map { label in
                let value: Operand = try expressions.compile(label)
                _ = try expressions.assignable(value, to: operand.type)
                guard let key = value.text ?? value.constant.map({ Text(String($0)) }) else {
                    throw label.position.error("Case expressions must be constant expressions")
                }
                return key
            }
            guard starts.updateValue(actions.count, forKey: key) == nil else {
                throw (group.label ?? expression).position.error("Duplicate case")
            }
            actions += try group.statements.map(compile)
        }
        if starts[nil] == nil { merge(entry) }
        return closeTarget(
            Action { [starts, actions] machine in
                let value: Value = try selector.run(machine)
                let key: Text = isText ? try machine.text(value) : try machine.describe(value, as: .int)
                return try Action.run(actions, from: starts[key] ?? starts[nil] ?? actions.count, on: machine)
            })
    }

    private func level(of label: String) -> Int? {
        targets.firstIndex { $0 == .label(label, isOnLoop: true) || $0 == .label(label, isOnLoop: false) }
    }

    private func labeled(_ label: String, _ body: Statement) throws -> Action {
        guard level(of: label) == nil else { throw scope.error("Duplicate label \(label)") }
        switch body.kind {
        case .loop, .forEach: _ = open(.label(label, isOnLoop: true))
        default: _ = open(.label(label, isOnLoop: false))
        }
        return closeTarget(try compile(body))
    }

    private func jump(to label: String?, isContinue: Bool) throws -> Action {
        var targetLevel: Int? = targets.lastIndex { $0 == .loop || $0 == .switch && !isContinue }
        if let label {
            targetLevel =
                isContinue ? targets.firstIndex(of: .label(label, isOnLoop: true)).map { $0 + 1 } : level(of: label)
        }
        guard let targetLevel else { throw scope.error("\(isContinue ? "continue" : "break") has no enclosing target") }
        let completion: Completion = isContinue ? .continued(UInt8(targetLevel)) : .broke(UInt8(targetLevel))
        jumps.append((completion, scope.flow))
        endPath()
        return Action { _ in completion }
    }
}
