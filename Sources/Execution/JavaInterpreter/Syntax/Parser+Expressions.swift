extension Parser {
    private static let precedences: [String: Int] = [
        "||": 1, "&&": 2, "|": 3, "^": 4, "&": 5, "==": 6, "!=": 6, "<": 7, ">": 7, "<=": 7, ">=": 7, "instanceof": 7,
        "<<": 8, ">>": 8, ">>>": 8, "+": 9, "-": 9, "*": 10, "/": 10, "%": 10,
    ]

    func expression() throws -> Expression {
        try descend()
        defer { ascend() }
        let target: Expression = try conditional()
        let next: Lexeme = peek()
        guard next.kind == .symbol, next.spelling.hasSuffix("=") else { return target }
        advance()
        let operation = Operator(rawValue: String(next.spelling.dropLast()))
        return try Expression(.assign(operation), [target, expression()], at: next.position)
    }

    func parenthesized() throws -> Expression {
        try expect("(")
        let inner: Expression = try expression()
        try expect(")")
        return inner
    }

    /// An expression, or `{…}` for an array.
    func initializer(of type: JavaType?) throws -> Expression {
        let start: Position = position
        guard case .array(let element) = type, consume("{") else { return try expression() }
        try descend()
        defer { ascend() }
        var elements: [Expression] = []
        while !isNext("}") {
            elements.append(try initializer(of: element))
            if !consume(",") { break }
        }
        try expect("}")
        return try Expression(.arrayLiteral(element), elements, at: start)
    }

    private func conditional() throws -> Expression {
        let condition: Expression = try binary(above: 0)
        let start: Position = position
        guard consume("?") else { return condition }
        let first: Expression = try expression()
        try expect(":")
        try descend()
        defer { ascend() }
        return try Expression(.conditional, [condition, first, conditional()], at: start)
    }

    private func binary(above floor: Int) throws -> Expression {
        var left: Expression = try unary()
        while let precedence = Parser.precedences[peek().spelling], precedence > floor {
            let start: Position = position
            if consume("instanceof") {
                left = try Expression(.instanceOf(type()), [left], at: start)
                continue
            }
            let kind: Expression.Kind =
                Operator(rawValue: peek().spelling).map { .binary($0) } ?? (isNext("&&") ? .and : .or)
            advance()
            try descend()
            left = try Expression(kind, [left, binary(above: precedence)], at: start)
            ascend()
        }
        return left
    }

    private func unary() throws -> Expression {
        let start: Position = position
        guard let kind = try prefix() else { return try postfix() }
        if case .minus = kind, peek().kind == .number {
            return try Expression(kind, [number(isNegated: true)], at: start)
        }
        try descend()
        defer { ascend() }
        return try Expression(kind, [unary()], at: start)
    }

    private func prefix() throws -> Expression.Kind? {
        if consume("+") { return .plus }
        if consume("-") { return .minus }
        if consume("!") { return .not }
        if consume("~") { return .complement }
        if consume("++") { return .increment(.add, isPostfix: false) }
        if consume("--") { return .increment(.subtract, isPostfix: false) }
        guard isNext("(") else { return nil }
        var end: Int = 1
        while peek(end).kind == .identifier || isNext(",", at: end) { end += 1 }
        if isNext(")", at: end), isNext("->", at: end + 1) { throw position.unsupported("A lambda expression") }
        guard let end = typeEnd(from: 1), isNext(")", at: end) else { return nil }
        // `(a) - b` is a subtraction, and `(int) - b` is a cast.
        let next: Lexeme = peek(end + 1)
        guard
            peek(1).kind == .symbol || next.kind != .symbol
                || words("( ! ~ new null true false").contains(next.spelling)
        else { return nil }
        advance()
        let target: JavaType = try type()
        try expect(")")
        return .cast(target)
    }

    private func postfix() throws -> Expression {
        var value: Expression = try primary()
        while true {
            let start: Position = position
            if consume(".") {
                value = try member(of: value)
            } else if consume("[") {
                value = try Expression(.index, [value, expression()], at: start)
                try expect("]")
            } else if isNext("++") || isNext("--") {
                value = try Expression(.increment(isNext("++") ? .add : .subtract, isPostfix: true), [value], at: start)
                advance()
            } else {
                return value
            }
        }
    }

    private func member(of target: Expression) throws -> Expression {
        let start: Position = position
        if isNext("<") { throw start.unsupported("An explicit type argument of a method") }
        let name: String = consume("class") ? "class" : try identifier()
        guard isNext("(") else { return try Expression(.field(name), [target], at: start) }
        return try Expression(.call(name), [target] + arguments(), at: start)
    }

    private func arguments() throws -> [Expression] {
        try expect("(")
        var values: [Expression] = []
        if consume(")") { return values }
        repeat { values.append(try expression()) } while consume(",")
        try expect(")")
        return values
    }

    private func primary() throws -> Expression {
        let start: Position = position
        if isNext("(") { return try Expression(.parentheses, [parenthesized()], at: start) }
        return consume("new") ? try creation(at: start) : try atom()
    }

    private func atom() throws -> Expression {
        let next: Lexeme = peek()
        let kind: Expression.Kind
        switch next.kind {
        case .number: return try number(isNegated: false)
        case .string: kind = .string(next.text)
        case .character: kind = .primitive(.char, Value(next.text[0]))
        case .identifier where isNext("(", at: 1): throw position.error("The method \(next.spelling) is undefined")
        case .identifier: kind = .name(next.spelling)
        case .symbol where isNext("null"): kind = .null
        case .symbol where isNext("true") || isNext("false"): kind = .primitive(.boolean, isNext("true").value)
        default: throw unexpected("an expression")
        }
        advance()
        return try Expression(kind, at: next.position)
    }

    private func creation(at start: Position) throws -> Expression {
        var created: JavaType = try type(allowsDiamond: true)
        if case .array = created {
            guard isNext("{") else { throw unexpected("an array initializer") }
            return try initializer(of: created)
        }
        var lengths: [Expression] = []
        while !isNext("]", at: 1), consume("[") {
            try descend()
            lengths.append(try expression())
            try expect("]")
            created = .array(created)
        }
        for _ in lengths { ascend() }
        if !lengths.isEmpty { return try Expression(.newArray(dimensions(of: created)), lengths, at: start) }
        let values: [Expression] = try arguments()
        if isNext("{") { throw start.unsupported("An anonymous class") }
        return try Expression(.new(created), values, at: start)
    }

    private func number(isNegated: Bool) throws -> Expression {
        guard let (type, value) = NumberSyntax.literal(peek().spelling, isNegated: isNegated) else {
            throw position.error("The literal \(peek().spelling) is malformed or out of range")
        }
        defer { advance() }
        return try Expression(.primitive(type, value), at: position)
    }
}
