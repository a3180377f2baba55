/// A compiled regular expression. It backtracks on a heap-allocated stack, and charges steps for every instruction.
final class PatternObject: JavaObject {
    /// Jump distances are relative, so that code can be copied for a counted repetition.
    enum Instruction {
        case character(CharacterClass)
        /// Continues at the first distance, and at the second if that fails.
        case fork(Int, Int)
        case jump(Int)
        /// Stores the position in a register.
        case save(Int)
        /// Exits a repetition whose iteration has matched nothing since the register was saved.
        case jumpIfEmpty(register: Int, Int)
        /// One of `^`, `$`, `z`, `b` and `B`.
        case anchor(Unicode.Scalar)
    }

    let source: Text
    private let code: [Instruction]
    /// For each group, the first of its two registers.
    private let groupRegisters: [Int]
    private let registerCount: Int

    init(_ source: Text, ignoresCase: Bool = false, on machine: Machine) throws {
        let compiler = PatternCompiler(source, ignoresCase: ignoresCase, machine: machine)
        self.code = try compiler.compile()
        (self.source, groupRegisters, registerCount) = (source, compiler.groupRegisters, compiler.registerCount)
        super.init(.pattern)
    }

    var groupCount: Int { groupRegisters.count - 1 }

    override var byteCount: Int { 64 * source.count + 24 * code.count }
    override func describe(on machine: Machine) -> Text? { source }

    /// The ranges of the groups of the first match at or after `start`.
    func search(_ text: Text, from start: Int, isWhole: Bool, on machine: Machine) throws -> [Range<Int>?]? {
        try machine.spend(10 + registerCount)
        var registers = [Int](repeating: -1, count: registerCount)
        for first in stride(from: start, through: isWhole ? start : text.count, by: 1) {
            // The search does not step into a surrogate pair.
            if first > start, text.codePoint(at: first - 1) > 0xFFFF { continue }
            guard try run(text, at: first, isWhole: isWhole, &registers, on: machine) else { continue }
            return groupRegisters.map {
                registers[$0] >= 0 && registers[$0] <= registers[$0 + 1] ? registers[$0]..<registers[$0 + 1] : nil
            }
        }
        return nil
    }

    private func run(_ text: Text, at start: Int, isWhole: Bool, _ registers: inout [Int], on machine: Machine) throws
        -> Bool
    {
        // An entry is an instruction and a position to resume at, or the complement of a register and its old value.
        var trail: [(Int, Int)] = []
        var (counter, position): (Int, Int) = (0, start)
        while counter < code.count || isWhole && position < text.count {
            try machine.spend(2)
            try machine.expect(byteCount: 16 * trail.count)
            var distance: Int? = 1
            switch counter < code.count ? code[counter] : .anchor("z") {
            case .character(let set):
                try machine.spend(set.ranges.count / 4)
                let point: Int = position < text.count ? text.codePoint(at: position) : -1
                if point >= 0, set.contains(point) { position += point > 0xFFFF ? 2 : 1 } else { distance = nil }
            case .fork(let first, let second):
                trail.append((counter + second, position))
                distance = first
            case .jump(let target): distance = target
            case .save(let register):
                trail.append((~register, registers[register]))
                registers[register] = position
            case .jumpIfEmpty(let register, let target): if registers[register] == position { distance = target }
            case .anchor(let kind): if try !PatternObject.holds(kind, text, position, on: machine) { distance = nil }
            }
            counter = distance.map { counter + $0 } ?? -1
            while counter < 0 {
                guard let entry = trail.popLast() else { return false }
                if entry.0 < 0 { registers[~entry.0] = entry.1 } else { (counter, position) = entry }
            }
        }
        return true
    }

    private static func holds(_ anchor: Unicode.Scalar, _ text: Text, _ position: Int, on machine: Machine) throws
        -> Bool
    {
        switch anchor {
        case "^": return position == 0
        case "z": return position == text.count
        case "$":
            if position == text.count { return true }
            if text.has([13, 10], at: text.count - 2) { return position == text.count - 2 }
            return position == text.count - 1 && !CharacterClass.dot.contains(Int(text[position]))
        default:
            return try (isWord(text, position - 1, on: machine) != isWord(text, position, on: machine))
                == (anchor == "b")
        }
    }

    /// Whether the character at an index is part of a word. A combining mark belongs to the character before it.
    private static func isWord(_ text: Text, _ index: Int, on machine: Machine) throws -> Bool {
        guard text.indices.contains(index), text.scalar(index) != "_" else { return text.scalar(index) == "_" }
        for base in (0...index).reversed() {
            let start: Int = base > 0 && text.codePoint(at: base - 1) > 0xFFFF ? base - 1 : base
            guard let scalar = Unicode.Scalar(UInt32(text.codePoint(at: start))) else { return false }
            let category: Unicode.GeneralCategory = scalar.properties.generalCategory
            guard category == .nonspacingMark else { return category == .decimalNumber || scalar.isLetter }
            try machine.spend(4)
        }
        return false
    }
}

/// A set of code points.
struct CharacterClass {
    static let dot: CharacterClass = CharacterClass(
        ranges: [10...10, 13...13, 0x85...0x85, 0x2028...0x2029], isNegated: true)

    var ranges: [ClosedRange<Int>]
    var isNegated: Bool = false
    /// For ASCII letters only, as in Java.
    var ignoresCase: Bool = false

    func contains(_ point: Int) -> Bool {
        let other: Int = ignoresCase && point | 32 >= 97 && point | 32 <= 122 ? point ^ 32 : point
        return ranges.contains { $0.contains(point) || $0.contains(other) } != isNegated
    }
}
