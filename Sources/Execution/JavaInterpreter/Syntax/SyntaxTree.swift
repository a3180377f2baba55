/// An expression node of the syntax tree.
final class Expression {
    enum Kind {
        case primitive(Primitive, Value)
        case string(Text)
        case null
        case name(String)
        /// Operands: the target.
        case field(String)
        /// Operands: the target, then the arguments.
        case call(String)
        case new(JavaType)
        /// Operands: the lengths.
        case newArray(JavaType)
        /// Operands: the elements.
        case arrayLiteral(JavaType)
        case index, conditional, and, or, not, plus, minus, complement, parentheses
        case binary(Operator)
        case assign(Operator?)
        case increment(Operator, isPostfix: Bool)
        case cast(JavaType)
        case instanceOf(JavaType)
    }

    let kind: Kind
    let operands: [Expression]
    let position: Position
    private let height: Int

    init(_ kind: Kind, _ operands: [Expression] = [], at position: Position) throws {
        self.kind = kind
        self.operands = operands
        self.position = position
        self.height = operands.reduce(1) { max($0, $1.height + 1) }
        guard height <= JavaLimits.maximumExpressionDepth else {
            throw position.error(
                "The expression is more than \(JavaLimits.maximumExpressionDepth) operations deep; split it")
        }
    }

    /// The parts of `a.b.c`; nil for any other expression.
    var path: [String]? {
        switch kind {
        case .name(let name): [name]
        case .field(let name): operands[0].path.map { $0 + [name] }
        default: nil
        }
    }
}

/// A statement node of the syntax tree.
final class Statement {
    struct Declarator {
        let name: String
        /// Nil for `var`.
        let type: JavaType?
        let isFinal: Bool
        let position: Position
        var value: Expression?
    }

    struct Loop {
        var condition: Expression?
        var initializers: [Statement] = []
        var updates: [Statement] = []
        var testsFirst: Bool = true
    }

    struct Case {
        /// Nil for `default`.
        let label: Expression?
        let statements: [Statement]
    }

    struct Catch {
        let types: [JavaType]
        let name: String
        let body: Statement
    }

    indirect enum Kind {
        case block([Statement])
        case declaration([Declarator])
        case expression(Expression)
        /// A whole `else if` chain, so that its length does not count as nesting depth.
        case `if`([Expression], [Statement], otherwise: Statement?)
        case loop(Loop, Statement)
        case forEach(Declarator, Expression, Statement)
        case `switch`(Expression, [Case])
        case `try`(Statement, [Catch], finally: Statement?)
        case labeled(String, Statement)
        case jump(label: String?, isContinue: Bool)
        case `return`(Expression)
        case `throw`(Expression)
    }

    let kind: Kind
    let position: Position
    /// The steps charged for a body, or for one loop iteration: about one per operator.
    let stepCount: Int

    init(_ kind: Kind, at position: Position, lexemeCount: Int = 0) {
        self.kind = kind
        self.position = position
        self.stepCount = 1 + lexemeCount / 3
    }
}
