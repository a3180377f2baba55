/// A lexical token: its kind and its byte range in the statement.
struct Lexeme {
    let kind: Kind
    /// Set if and only if the kind is `keyword`.
    let keyword: Keyword?
    /// Whether the content differs from the raw bytes because of case folding or a doubled quote.
    let needsRewriting: Bool
    let start: Int32
    let end: Int32

    var range: Range<Int> { Int(start)..<Int(end) }

    enum Kind: UInt8 {
        case identifier, quotedName, emptyQuotedName, keyword
        case string, dollarString, integer, float, boolean, duration, blob, uuid, negativeNaN, negativeInfinity
        case questionMark, colon, comma, dot, range, semicolon
        case leftParenthesis, rightParenthesis, leftBracket, rightBracket, leftBrace, rightBrace
        case equal, notEqual, less, lessOrEqual, greater, greaterOrEqual
        case plus, minus, asterisk, slash, percent, plusEqual, minusEqual
        case end
        /// Bytes that match no rule. Lexing stops here.
        case invalid

        /// The name in error messages. It matches Cassandra's, because tools compare these messages.
        var grammarName: String {
            switch self {
            case .identifier, .keyword: "IDENT"
            case .quotedName: "QUOTED_NAME"
            case .emptyQuotedName: "EMPTY_QUOTED_NAME"
            case .string, .dollarString: "STRING_LITERAL"
            case .integer: "INTEGER"
            case .float: "FLOAT"
            case .boolean: "BOOLEAN"
            case .duration: "DURATION"
            case .blob: "HEXNUMBER"
            case .uuid: "UUID"
            case .negativeNaN: "K_NEGATIVE_NAN"
            case .negativeInfinity: "K_NEGATIVE_INFINITY"
            case .questionMark: "QMARK"
            case .range: "RANGE"
            case .end: "EOF"
            case .invalid: "<invalid>"
            default: "'" + symbol + "'"
            }
        }

        /// The text of a punctuation lexeme. Empty for other kinds.
        private var symbol: String {
            switch self {
            case .colon: ":"
            case .comma: ","
            case .dot: "."
            case .semicolon: ";"
            case .leftParenthesis: "("
            case .rightParenthesis: ")"
            case .leftBracket: "["
            case .rightBracket: "]"
            case .leftBrace: "{"
            case .rightBrace: "}"
            case .equal: "="
            case .notEqual: "!="
            case .less: "<"
            case .lessOrEqual: "<="
            case .greater: ">"
            case .greaterOrEqual: ">="
            case .plus: "+"
            case .minus: "-"
            case .asterisk: "*"
            case .slash: "/"
            case .percent: "%"
            case .plusEqual: "+="
            case .minusEqual: "-="
            default: ""
            }
        }
    }
}
