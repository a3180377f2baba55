/// Compiles the commonly used subset of Java's regular expressions, and rejects the rest as unsupported.
final class PatternCompiler {
    private typealias Program = [PatternObject.Instruction]

    private(set) var groupRegisters: [Int] = []
    private(set) var registerCount: Int = 0
    private let source: Text
    private let machine: Machine
    private let ignoresCase: Bool
    private var index: Int

    init(_ source: Text, ignoresCase: Bool, machine: Machine) {
        let hasFlag: Bool = source.has(Text("(?i)"), at: 0)
        (self.source, self.machine, self.ignoresCase, index) = (
            source, machine, ignoresCase || hasFlag, hasFlag ? 4 : 0
        )
    }

    func compile() throws -> [PatternObject.Instruction] {
        try machine.spend(30 + 20 * source.count)
        let code: Program = try capture()
        guard index == source.count else { throw malformed("Unmatched closing ')'") }
        return code
    }

    private var current: Unicode.Scalar { source.scalar(index) }

    private func take(_ scalar: Unicode.Scalar) -> Bool {
        guard current == scalar else { return false }
        index += 1
        return true
    }

    private func malformed(_ reason: String) -> Raised { Raised(.patternSyntax, "\(reason) near index \(index)") }

    private func unsupported(_ construct: String) -> Unsupported { Unsupported("\(construct) in a regular expression") }

    private func capture() throws -> Program {
        let register: Int = registerCount
        groupRegisters.append(register)
        registerCount += 2
        var code: Program = [.save(register)]
        code += try alternatives()
        code.append(.save(register + 1))
        return code
    }

    private func alternatives() throws -> Program {
        try machine.descend()
        defer { machine.ascend() }
        var (code, exits): (Program, [Int]) = ([], [])
        while true {
            var branch: Program = []
            while index < source.count, !current.isAny(of: "|)") { branch += try repetition(of: atom()) }
            try machine.spend(2 * branch.count)
            let isLast: Bool = !take("|")
            if !isLast { code.append(.fork(1, branch.count + 2)) }
            code += branch
            if isLast { break }
            exits.append(code.count)
            code.append(.jump(0))
        }
        for exit in exits { code[exit] = .jump(code.count - exit) }
        return code
    }

    private func repetition(of body: Program) throws -> Program {
        var (least, most): (Int, Int?) = ((current == "+").value, current == "?" ? 1 : nil)
        if take("{") {
            guard let first = source.number(at: &index) else { throw malformed("Illegal repetition") }
            (least, most) = (first, take(",") ? source.number(at: &index) : first)
            guard current == "}", most ?? least >= least else { throw malformed("Illegal repetition") }
        } else if !current.isAny(of: "*+?") {
            return body
        }
        index += 1
        let isLazy: Bool = take("?")
        if current.isAny(of: "+{") { throw unsupported("A possessive or repeated quantifier") }
        try machine.spend(8 * (body.count + 1) * (most ?? least + 1))
        var code: Program = []
        func skip(_ distance: Int) { code.append(isLazy ? .fork(distance, 1) : .fork(1, distance)) }
        // Java ends a repetition at an iteration that matches nothing, even a required one. Only a fork reveals that.
        let checksRounds: Bool = most != 1 && body.contains { if case .fork = $0 { true } else { false } }
        let roundLength: Int = body.count + (checksRounds ? 2 : 0)
        let optionalLength: Int = most.map { ($0 - least) * (roundLength + 1) } ?? body.count + 4
        let end: Int = least * roundLength + optionalLength
        for round in 0..<(most ?? least) {
            if round >= least { skip(end - code.count) }
            if checksRounds { code.append(.save(registerCount)) }
            code += body
            if checksRounds { code.append(.jumpIfEmpty(register: registerCount, end - code.count)) }
        }
        if checksRounds { registerCount += 1 }
        guard most == nil else { return code }
        skip(body.count + 4)
        code.append(.save(registerCount))
        code += body
        code.append(.jumpIfEmpty(register: registerCount, 2))
        code.append(.jump(-3 - body.count))
        registerCount += 1
        return code
    }

    private func atom() throws -> Program {
        if current.isAny(of: "*+?{") { throw malformed("Dangling meta character '\(current)'") }
        if take(".") { return [.character(.dot)] }
        if take("^") { return [.anchor("^")] }
        if take("$") { return [.anchor("$")] }
        if take("[") { return [.character(try bracketedClass())] }
        if take("(") {
            let isPlain: Bool = take("?")
            if isPlain, !take(":") { throw unsupported("The group (?\(current)") }
            let code: Program = try isPlain ? alternatives() : capture()
            guard take(")") else { throw malformed("Unclosed group") }
            return code
        }
        if current == "\\", case let kind = source.scalar(index + 1), kind.isAny(of: "AZzbB") {
            index += 2
            return [.anchor(kind == "A" ? "^" : kind == "Z" ? "$" : kind)]
        }
        return [.character(CharacterClass(ranges: try member(), ignoresCase: ignoresCase))]
    }

    private func bracketedClass() throws -> CharacterClass {
        var set = CharacterClass(ranges: [], isNegated: take("^"), ignoresCase: ignoresCase)
        repeat {
            if current == "[" || source.has(Text("&&"), at: index) {
                throw unsupported("A nested or intersected class")
            }
            let first: [ClosedRange<Int>] = try member()
            if first[0].count == 1, !source.scalar(index + 1).isAny(of: "[]"), take("-") {
                let last: ClosedRange<Int> = try member()[0]
                guard last.count == 1, first[0].lowerBound <= last.upperBound else {
                    throw malformed("Illegal character range")
                }
                set.ranges.append(first[0].lowerBound...last.upperBound)
            } else {
                set.ranges += first
            }
        } while !take("]")
        return set
    }

    /// Parses a character, or an escape such as `\d`.
    private func member() throws -> [ClosedRange<Int>] {
        let isEscaped: Bool = take("\\")
        guard index < source.count else { throw malformed("Unexpected end") }
        let letter: Unicode.Scalar = current
        var point: Int = source.codePoint(at: index)
        index += point > 0xFFFF ? 2 : 1
        guard isEscaped, letter.isASCII, letter.isLetter || letter.isDigit else { return [point...point] }
        switch letter {
        case "d": return [48...57]
        case "D": return [0...47, 58...0x10FFFF]
        case "s": return [9...13, 32...32]
        case "S": return [0...8, 14...31, 33...0x10FFFF]
        case "w": return [48...57, 65...90, 95...95, 97...122]
        case "W": return [0...47, 58...64, 91...94, 96...96, 123...0x10FFFF]
        case "t": point = 9
        case "n": point = 10
        case "f": point = 12
        case "r": point = 13
        default:
            let length: Int = letter == "x" ? 2 : 4
            guard letter.isAny(of: "xu"), let code = source.hexadecimal(at: index, count: length),
                !UTF16.isSurrogate(code.char)
            else { throw unsupported("The escape \\\(letter)") }
            (point, index) = (code, index + length)
        }
        return [point...point]
    }
}
