extension Parser {
    func body() throws -> Statement {
        var statements: [Statement] = []
        while peek().kind != .end { statements.append(try blockStatement()) }
        return Statement(.block(statements), at: position, lexemeCount: index)
    }

    private func block() throws -> Statement {
        let start: Position = position
        try expect("{")
        var statements: [Statement] = []
        while !consume("}") { statements.append(try blockStatement()) }
        return Statement(.block(statements), at: start)
    }

    private var isDeclarationNext: Bool { isNext("final") || typeEnd(from: 0).map { peek($0).kind } == .identifier }

    private func blockStatement() throws -> Statement {
        guard isDeclarationNext else { return try statement() }
        let start: Position = position
        let declared: [Statement.Declarator] = try declarators()
        try expect(";")
        return Statement(.declaration(declared), at: start)
    }

    private func declarators() throws -> [Statement.Declarator] {
        let isFinal: Bool = consume("final")
        let common: JavaType? = consume("var") ? nil : try type()
        var declared: [Statement.Declarator] = []
        repeat {
            let start: Position = position
            var declarator = Statement.Declarator(
                name: try identifier(), type: try common.map(dimensions), isFinal: isFinal, position: start)
            if consume("=") { declarator.value = try initializer(of: declarator.type) }
            declared.append(declarator)
        } while common != nil && consume(",")
        return declared
    }

    private func statement() throws -> Statement {
        try descend()
        defer { ascend() }
        if isNext("{") { return try block() }
        let (start, first): (Position, Int) = (position, index)
        let kind: Statement.Kind = try statementKind()
        return Statement(kind, at: start, lexemeCount: index - first)
    }

    private func statementKind() throws -> Statement.Kind {
        if consume(";") { return .block([]) }
        if consume("if") { return try ifChain() }
        if consume("for") { return try forLoop() }
        if consume("switch") { return try switchStatement() }
        if consume("try") { return try tryStatement() }
        if consume("while") { return .loop(Statement.Loop(condition: try parenthesized()), try statement()) }
        if peek().kind == .identifier, isNext(":", at: 1) {
            let label: String = try identifier()
            advance()
            return .labeled(label, try statement())
        }
        let kind: Statement.Kind
        if consume("do") {
            let body: Statement = try statement()
            try expect("while")
            kind = .loop(Statement.Loop(condition: try parenthesized(), testsFirst: false), body)
        } else if consume("return") {
            kind = .return(try expression())
        } else if consume("throw") {
            kind = .throw(try expression())
        } else if isNext("break") || isNext("continue") {
            let isContinue: Bool = isNext("continue")
            advance()
            kind = .jump(label: isNext(";") ? nil : try identifier(), isContinue: isContinue)
        } else {
            kind = try expressionStatement().kind
        }
        try expect(";")
        return kind
    }

    private func expressionStatement() throws -> Statement {
        let start: Position = position
        let value: Expression = try expression()
        switch value.kind {
        case .assign, .increment, .call, .new: return Statement(.expression(value), at: start)
        default: throw unexpected("an assignment or a call")
        }
    }

    private func expressionStatements(before end: String) throws -> [Statement] {
        var statements: [Statement] = []
        if isNext(end) { return statements }
        repeat { statements.append(try expressionStatement()) } while consume(",")
        return statements
    }

    private func ifChain() throws -> Statement.Kind {
        var (conditions, branches): ([Expression], [Statement]) = ([], [])
        repeat {
            conditions.append(try parenthesized())
            branches.append(try statement())
            guard consume("else") else { return .if(conditions, branches, otherwise: nil) }
        } while consume("if")
        return .if(conditions, branches, otherwise: try statement())
    }

    private func forLoop() throws -> Statement.Kind {
        try expect("(")
        var loop = Statement.Loop()
        if isDeclarationNext {
            let declared: [Statement.Declarator] = try declarators()
            if declared.count == 1, declared[0].value == nil, consume(":") {
                let source: Expression = try expression()
                try expect(")")
                return .forEach(declared[0], source, try statement())
            }
            loop.initializers = [Statement(.declaration(declared), at: position)]
        } else {
            loop.initializers = try expressionStatements(before: ";")
        }
        try expect(";")
        if !isNext(";") { loop.condition = try expression() }
        try expect(";")
        loop.updates = try expressionStatements(before: ")")
        try expect(")")
        return .loop(loop, try statement())
    }

    private func switchStatement() throws -> Statement.Kind {
        let selector: Expression = try parenthesized()
        try expect("{")
        var cases: [Statement.Case] = []
        while !consume("}") {
            var label: Expression?
            if !consume("default") {
                try expect("case")
                label = try expression()
            }
            try expect(":")
            var statements: [Statement] = []
            while !isNext("case"), !isNext("default"), !isNext("}") { statements.append(try blockStatement()) }
            cases.append(Statement.Case(label: label, statements: statements))
        }
        return .switch(selector, cases)
    }

    private func tryStatement() throws -> Statement.Kind {
        if isNext("(") { throw position.unsupported("The try-with-resources statement") }
        let body: Statement = try block()
        var catches: [Statement.Catch] = []
        while consume("catch") {
            try expect("(")
            _ = consume("final")
            var types: [JavaType] = []
            repeat { types.append(try type()) } while consume("|")
            let name: String = try identifier()
            try expect(")")
            catches.append(Statement.Catch(types: types, name: name, body: try block()))
        }
        guard !catches.isEmpty || isNext("finally") else { throw unexpected("catch or finally") }
        return .try(body, catches, finally: consume("finally") ? try block() : nil)
    }
}
