extension StatementCompiler {
    func loop(_ head: Statement.Loop, _ statement: Statement, stepCount: Int) throws -> Action {
        let start: [Action] = try head.initializers.map(compile)
        let (entry, level, testsFirst): (Flow, UInt8, Bool) = (scope.flow, open(.loop), head.testsFirst)
        let leadingTest: ExpressionCompiler.Branches? = testsFirst ? try loopCondition(head.condition) : nil
        isReachable = leadingTest?.operand.constant != 0
        let body: Action = try compile(statement)
        mergeJumps(.continued(level))
        let reachesTest: Bool = testsFirst || isReachable
        isReachable = true
        let update: Action = .sequence(try head.updates.map(compile))
        let test: ExpressionCompiler.Branches = try leadingTest ?? loopCondition(head.condition)
        try checkFinalsBeforeRepeating(since: entry)
        (scope.flow, isReachable) = (test.whenFalse, reachesTest && test.operand.constant != 1)
        let condition: Code = test.operand.run
        let repetition = Action { machine in
            if testsFirst, try !condition(machine).isTrue { return .normal }
            repeat {
                try machine.beginIteration(stepCount: stepCount)
                let completion: Completion = try body.run(machine)
                guard completion == .normal || completion == .continued(level) else { return completion }
                _ = try update.run(machine)
            } while try condition(machine).isTrue
            return .normal
        }
        return closeTarget(.sequence(start + [repetition]))
    }

    func forEach(_ declarator: Statement.Declarator, _ expression: Expression, _ statement: Statement, stepCount: Int)
        throws -> Action
    {
        let source: Operand = try expressions.compile(expression)
        guard source.type.element != nil || source.type.javaClass?.descends(from: .iterable) == true else {
            throw expression.position.error("Can only iterate over an array or an instance of java.lang.Iterable")
        }
        let element: JavaType = source.type.element ?? source.type.arguments.first?.upperBound ?? .object
        scope.position = declarator.position
        let variable: Scope.Variable = try scope.declare(declarator.name, type: declarator.type ?? element)
        variable.isFinal = declarator.isFinal
        let (slot, iteratorSlot): (Int, Int) = (variable.slot, scope.newSlot())
        let converted: Operand = try expressions.assignable(.slot(slot, element), to: variable.type)
        let value: Operand = variable.type.isReference ? converted.checked(as: variable.type) : converted
        let (entry, level): (Flow, UInt8) = (scope.flow, open(.loop))
        let body: Action = try compile(statement)
        mergeJumps(.continued(level))
        try checkFinalsBeforeRepeating(since: entry)
        (scope.flow, isReachable) = (entry, true)
        return closeTarget(
            Action { machine in
                let iterator = try IteratorObject(over: source.run(machine), on: machine)
                machine.slots[iteratorSlot] = try machine.new(iterator)
                while iterator.hasNext {
                    try machine.beginIteration(stepCount: stepCount + 4)
                    machine.slots[slot] = try iterator.next(on: machine)
                    machine.slots[slot] = try value.run(machine)
                    let completion: Completion = try body.run(machine)
                    guard completion == .normal || completion == .continued(level) else { return completion }
                }
                return .normal
            })
    }

    private func loopCondition(_ condition: Expression?) throws -> ExpressionCompiler.Branches {
        let test = try condition.map(expressions.condition) ?? expressions.outcomes(.constant(1, .boolean))
        scope.flow = test.whenTrue
        return test
    }

    private func checkFinalsBeforeRepeating(since entry: Flow) throws {
        let assigned: Set<Int> = scope.flow.possiblyAssignedFinals.subtracting(entry.possiblyAssignedFinals)
        if let variable = scope.variables.first(where: { assigned.contains($0.slot) }) {
            throw scope.error("The final local variable \(variable.name) may be assigned in a loop")
        }
    }
}
