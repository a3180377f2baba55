/// BEGIN TRANSACTION. Its words are not keywords, so they remain names everywhere else.
extension StatementParser {
    /// Reads a transaction, if one is next.
    mutating func transactionStatement() throws(CQLSyntaxError) -> TransactionStatement? {
        guard accept(words: "begin", "transaction") else { return nil }
        isInTransaction = true
        var (id, timeout): (Term?, Term?) = (nil, nil)
        if accept(.using) {
            repeat {
                if id == nil, accept(words: "id") {
                    id = try term()
                } else if timeout == nil, let value = try timeoutOption() {
                    timeout = value
                } else {
                    throw mismatch(expecting: "ID or TIMEOUT")
                }
            } while accept(.and)
        }
        _ = accept(.semicolon)
        var variables: [TransactionStatement.Variable] = []
        while accept(words: "let") { variables.append(try variable()) }
        let resultClause: TransactionStatement.ResultClause = try transactionResult()
        let leadingWrites: [Modification] = isAtModification ? try modifications() : []
        let branches: [TransactionStatement.Branch] = try branches()
        let trailingWrites: [Modification] = isAtModification ? try modifications() : []
        if isAt(.if) { throw invalidStatement("A transaction has at most one IF … END IF; use ELSE IF") }
        if isAt(.select) {
            throw invalidStatement("A transaction has one SELECT, after its LET statements and before its writes")
        }
        try expect(word: "commit")
        try expect(word: "transaction")
        return TransactionStatement(
            id: id, timeout: timeout, variables: variables, resultClause: resultClause, leadingWrites: leadingWrites,
            branches: branches, trailingWrites: trailingWrites)
    }

    /// Whether `row.column` starts `distance` lexemes ahead.
    func startsRowReference(_ distance: Int = 0) -> Bool {
        isInTransaction && isName(peek(distance)) && peek(distance + 1).kind == .dot && isName(peek(distance + 2))
            && !startsFunctionCall(distance)
    }

    mutating func rowReference() throws(CQLSyntaxError) -> RowReference {
        let row: String = try name()
        try expect(.dot)
        var reference: RowReference = RowReference(row: row, column: try name())
        while isAt(.dot) || isAt(.leftBracket) {
            if accept(.dot) {
                reference.parts.append(.field(try name()))
            } else {
                advance()
                reference.parts.append(.element(try term()))
                try expect(.rightBracket)
            }
        }
        return reference
    }

    private mutating func variable() throws(CQLSyntaxError) -> TransactionStatement.Variable {
        let name: String = try name()
        try expect(.equal)
        try expect(.leftParenthesis)
        let select: SelectStatement = try selectStatement()
        try expect(.rightParenthesis)
        _ = accept(.semicolon)
        return TransactionStatement.Variable(name: name, select: select)
    }

    private mutating func transactionResult() throws(CQLSyntaxError) -> TransactionStatement.ResultClause {
        guard isAt(.select) else { return .none }
        var distance: Int = 1
        while let lexeme = lookahead(distance), lexeme.kind != .semicolon, ![.from, .delete].contains(lexeme.keyword) {
            distance += 1
        }
        let resultClause: TransactionStatement.ResultClause
        if peek(distance).keyword == .from {
            resultClause = .select(try selectStatement())
        } else {
            advance()
            resultClause = .references(
                try commaSeparated { parser throws(CQLSyntaxError) -> TransactionStatement.Output in
                    .init(value: try parser.outputValue(), alias: parser.accept(.as) ? try parser.name() : nil)
                })
        }
        _ = accept(.semicolon)
        return resultClause
    }

    private mutating func outputValue() throws(CQLSyntaxError) -> TransactionStatement.Output.Value {
        guard peek(1).kind == .leftParenthesis else { return .reference(try rowReference()) }
        let function: TransactionStatement.Function? =
            accept(words: "branch") ? .branch : accept(words: "commit_id") ? .commitID : nil
        guard let function else { return .reference(try rowReference()) }
        advance()
        try expect(.rightParenthesis)
        return .call(function)
    }

    private mutating func branches() throws(CQLSyntaxError) -> [TransactionStatement.Branch] {
        guard accept(.if) else { return [] }
        var branches: [TransactionStatement.Branch] = []
        repeat {
            let condition: TransactionCondition = try disjunction()
            try expect(word: "then")
            branches.append(.init(condition: condition, modifications: try modifications()))
        } while accept(words: "else", "if")
        if accept(words: "else") { branches.append(.init(condition: nil, modifications: try modifications())) }
        try expect(word: "end")
        try expect(.if)
        _ = accept(.semicolon)
        return branches
    }

    private var isAtModification: Bool { isAt(.insert) || isAt(.update) || isAt(.delete) }

    private mutating func modifications() throws(CQLSyntaxError) -> [Modification] {
        var statements: [Modification] = []
        repeat {
            statements.append(try modification())
            _ = accept(.semicolon)
        } while isAtModification
        return statements
    }

    private mutating func disjunction() throws(CQLSyntaxError) -> TransactionCondition {
        try descend()
        var alternatives: [TransactionCondition] = []
        repeat {
            let parts: [TransactionCondition] = try andSeparated { parser throws(CQLSyntaxError) in
                try parser.simpleCondition()
            }
            alternatives.append(parts.count == 1 ? parts[0] : .all(parts))
        } while accept(.or)
        leave()
        return alternatives.count == 1 ? alternatives[0] : .any(alternatives)
    }

    private mutating func simpleCondition() throws(CQLSyntaxError) -> TransactionCondition {
        if accept(.not) {
            try descend()
            defer { leave() }
            return .not(try simpleCondition())
        }
        if isAt(.leftParenthesis), enclosesCondition {
            advance()
            let inner: TransactionCondition = try disjunction()
            try expect(.rightParenthesis)
            return inner
        }
        if isName(current), peek(1).keyword == .is {
            let row: String = try name()
            return .isMissing(row: row, try nullTest())
        }
        let left: Term = try term()
        if isAt(.is) { return .isNull(left, try nullTest()) }
        if current.comparison != nil { return .compare(left, try comparison(), try term()) }
        if accept(.not) { return .not(try membership(of: left)) }
        return isAt(.in) || isAt(.contains)
            ? try membership(of: left) : .compare(left, .equal, .literal(.boolean(true)))
    }

    private mutating func membership(of left: Term) throws(CQLSyntaxError) -> TransactionCondition {
        if accept(.contains) {
            let inKeys: Bool = !startsRowReference() && accept(.key)
            return .contains(collection: left, try term(), inKeys: inKeys)
        }
        guard accept(.in) else { throw mismatch(expecting: "IN or CONTAINS") }
        guard accept(.leftParenthesis) else { return .isIn(left, collection: try term()) }
        if accept(.rightParenthesis) { return .isAmong(left, []) }
        let choices: [Term] = try commaSeparated { parser throws(CQLSyntaxError) -> Term in try parser.term() }
        try expect(.rightParenthesis)
        return .isAmong(left, choices)
    }

    /// Whether the parentheses that are next hold a condition. A term has none of its operators, except `<` in a type.
    private var enclosesCondition: Bool {
        var (distance, depth): (Int, Int) = (0, 0)
        repeat {
            guard let lexeme = lookahead(distance) else { return false }
            if lexeme.kind == .leftParenthesis { depth += 1 }
            if lexeme.kind == .rightParenthesis { depth -= 1 }
            if [.is, .in, .not, .and, .or].contains(lexeme.keyword) { return true }
            // CONTAINS can also be the name of a row, a column, a field or a function.
            if lexeme.keyword == .contains, peek(distance + 1).kind != .dot,
                case let previous = peek(distance - 1),
                isName(previous) || [.rightParenthesis, .rightBracket].contains(previous.kind)
            {
                return true
            }
            if lexeme.comparison != nil {
                let isAfterType: Bool = [.list, .set, .map, .tuple, .frozen, .vector].contains(
                    peek(distance - 1).keyword)
                return !isAfterType || peek(distance - 2).kind == .dot
            }
            distance += 1
        } while depth > 0
        return false
    }

    /// Reads `IS NULL`, for which it returns true, or `IS NOT NULL`.
    private mutating func nullTest() throws(CQLSyntaxError) -> Bool {
        try expect(.is)
        let isNegated: Bool = accept(.not)
        try expect(.null)
        return !isNegated
    }
}
