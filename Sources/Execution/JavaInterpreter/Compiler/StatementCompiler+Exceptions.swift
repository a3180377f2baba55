extension StatementCompiler {
    private struct Handler {
        let types: [JavaClass]
        let slot: Int
        let body: Action
    }

    func throwStatement(_ expression: Expression) throws -> Action {
        let value: Operand = try expressions.compile(expression)
        var types: [JavaClass] = value.type == .null ? [] : [try exceptionClass(value.type)]
        if case .name(let name) = expression.kind, let caught = scope.variable(name)?.caught { types = caught }
        for type in types where type.isChecked { scope.unhandled.append((type, scope.position)) }
        endPath()
        return Action { machine in
            let exception: Value = try value.run(machine)
            _ = try machine.object(exception)
            throw Thrown(exception: exception)
        }
    }

    func tryStatement(_ block: Statement, _ catches: [Statement.Catch], _ finally: Statement?) throws -> Action {
        var entry: Flow = scope.flow
        let (jumpCount, unhandledCount): (Int, Int) = (jumps.count, scope.unhandled.count)
        let assignmentCount: Int = scope.finalAssignments.count
        var action: Action = try compile(block)
        entry.possiblyAssignedFinals.formUnion(scope.finalAssignments[assignmentCount...])
        if !catches.isEmpty { action = try catching(action, catches, entry: entry, unhandledCount: unhandledCount) }
        guard let finally else { return action }
        entry.possiblyAssignedFinals.formUnion(scope.finalAssignments[assignmentCount...])
        let (after, completes): (Flow, Bool) = (scope.flow, isReachable)
        let (crossing, thrown): (Range<Int>, Range<Int>) = (
            jumpCount..<jumps.count, unhandledCount..<scope.unhandled.count
        )
        (scope.flow, isReachable) = (entry, true)
        let cleanup: Action = try compile(finally)
        try scope.visit(count: crossing.count)
        for index in crossing {
            jumps[index].flow.possiblyUnassigned.formIntersection(scope.flow.possiblyUnassigned)
            jumps[index].flow.possiblyAssignedFinals.formUnion(scope.flow.possiblyAssignedFinals)
        }
        if !isReachable {
            jumps.removeSubrange(crossing)
            scope.unhandled.removeSubrange(thrown)
        }
        scope.flow.possiblyUnassigned.formIntersection(after.possiblyUnassigned)
        isReachable = isReachable && completes
        return protecting(action, with: cleanup)
    }

    private func exceptionClass(_ type: JavaType) throws -> JavaClass {
        guard let named = type.javaClass, named.descends(from: .throwable) else {
            throw scope.error("No exception of type \(type) can be thrown")
        }
        return named
    }

    private func catching(_ body: Action, _ catches: [Statement.Catch], entry: Flow, unhandledCount: Int) throws
        -> Action
    {
        var thrown: [(type: JavaClass, position: Position)] = Array(scope.unhandled[unhandledCount...])
        scope.unhandled.removeLast(thrown.count)
        var (handlers, handled): ([Handler], [JavaClass]) = ([], [])
        for clause in catches {
            scope.position = clause.body.position
            let types: [JavaClass] = try clause.types.map(exceptionClass)
            scope.charge(4 * types.count * thrown.count)
            for type in types {
                let isPossible: Bool =
                    !type.isChecked || JavaClass.exception.descends(from: type)
                    || thrown.contains { type.descends(from: $0.type) }
                guard isPossible, !handled.contains(where: type.descends), types.count(where: type.descends) == 1 else {
                    throw scope.error("Unreachable catch block for \(type.simpleName)")
                }
            }
            handled += types
            let variable: Scope.Variable = try scope.declare(
                clause.name, type: clause.types.reduce(.null) { $0.joined(with: $1) })
            variable.isFinal = types.count > 1
            variable.caught = JavaClass.parse.ancestors.filter { type in
                types.contains(where: type.descends) && thrown.contains { $0.type == type }
            }
            thrown.removeAll { types.contains(where: $0.type.descends) }
            let (after, completes): (Flow, Bool) = (scope.flow, isReachable)
            (scope.flow, isReachable) = (entry, true)
            handlers.append(Handler(types: types, slot: variable.slot, body: try compile(clause.body)))
            scope.close(keeping: scope.variables.count - 1)
            merge(after, isReachable: completes)
        }
        scope.unhandled += thrown
        return Action { [handlers] machine in
            do {
                return try body.run(machine)
            } catch {
                let exception: Value = try machine.catchable(error)
                let type: JavaClass = try machine.object(exception).type
                guard let handler = handlers.first(where: { $0.types.contains(where: type.descends) }) else {
                    throw Thrown(exception: exception)
                }
                machine.slots[handler.slot] = exception
                return try handler.body.run(machine)
            }
        }
    }

    private func protecting(_ body: Action, with cleanup: Action) -> Action {
        // Keep the pending result or exception in a slot, where the garbage collector sees it.
        let pending: Int = scope.newSlot()
        return Action { machine in
            var completion: Completion?
            do {
                completion = try body.run(machine)
                machine.slots[pending] = machine.result
            } catch {
                machine.slots[pending] = try machine.catchable(error)
            }
            let override: Completion = try cleanup.run(machine)
            guard override == .normal else { return override }
            guard let completion else { throw Thrown(exception: machine.slots[pending]) }
            machine.result = machine.slots[pending]
            return completion
        }
    }
}
