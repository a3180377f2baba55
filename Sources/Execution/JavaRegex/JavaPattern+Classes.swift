import CPCRE2

/// Character classes. PCRE2 has neither nested classes nor intersections, so these become lookaheads.
extension JavaPattern {
    /// A set of code points: the union of both parts.
    struct CharacterClass {
        /// Ranges and properties, in the syntax used between brackets.
        var members: String = ""
        /// Patterns that match one code point each.
        var others: [String] = []

        var isEmpty: Bool { members.isEmpty && others.isEmpty }

        var pattern: String {
            let parts: [String] = (members.isEmpty ? [] : ["[\(members)]"]) + others
            return parts.count == 1 ? parts[0] : "(?>\(parts.joined(separator: "|")))"
        }

        var inverted: CharacterClass {
            CharacterClass(others: [others.isEmpty ? "[^\(members)]" : #"(?:(?!\#(pattern))\p{Any})"#])
        }

        mutating func add(_ other: CharacterClass) {
            members += other.members
            others += other.others
        }
    }

    private static let maximumClassDepth: Int = 16

    /// Reads a class after its opening bracket.
    mutating func characterClass(depth: Int) throws(Malformed) -> CharacterClass {
        guard depth < JavaPattern.maximumClassDepth else { throw .syntax() }
        let isInverted: Bool = consume("^")
        var lookaheads: String = ""
        var isSubtracted: Bool = false
        var operand = CharacterClass()
        var isFirst: Bool = true
        while true {
            if isSubset, rest.first == "[" || rest.starts(with: ["&", "&"]) {
                throw .unsupported("A nested or intersected class")
            }
            guard let scalar = nextSignificant() else { throw .syntax("Unexpected end") }
            let isEnd: Bool = scalar == "]" && !isFirst
            let isDifference: Bool = !isSubset && scalar == "-" && !operand.isEmpty && rest.starts(with: ["-", "["])
            isFirst = false
            guard isEnd || isDifference || scalar == "&" && rest.first == "&" else {
                operand.add(try member(scalar, depth: depth))
                continue
            }
            if isEnd, lookaheads.isEmpty { break }
            if !operand.isEmpty { lookaheads += "(?\(isSubtracted ? "!" : "=")\(operand.pattern))" }
            if isEnd {
                operand = CharacterClass(others: [#"(?:\#(lookaheads)\p{Any})"#])
                break
            }
            rest.removeFirst()
            (operand, isSubtracted) = (CharacterClass(), isDifference)
        }
        guard !operand.isEmpty else { throw .syntax() }
        return isInverted ? operand.inverted : operand
    }

    private mutating func member(_ scalar: Unicode.Scalar, depth: Int) throws(Malformed) -> CharacterClass {
        if scalar == "[" {
            if let set = posixClass() { return set }
            return try characterClass(depth: depth + 1)
        }
        if scalar == "\\" { try checkEscape() }
        if scalar == "\\", let set = try predefinedClass() { return set }
        let first: UInt32 = scalar == "\\" ? try escapedCharacter() : codePoint(scalar)
        let isRange: Bool =
            rest.first == "-" && !rest.starts(with: ["-", "]"]) && !rest.starts(with: ["-", "["])
            && (isSubset || !rest.starts(with: ["-", "-", "["])) && consume("-")
        guard isRange else { return CharacterClass(members: range(first, first)) }
        guard let end = nextSignificant() else { throw .syntax("Unexpected end") }
        if end == "\\" { try checkEscape() }
        if end == "\\", try predefinedClass() != nil { throw .syntax("Illegal character range") }
        let last: UInt32 = end == "\\" ? try escapedCharacter() : codePoint(end)
        guard first <= last else { throw .syntax("Illegal character range") }
        return CharacterClass(members: range(first, last))
    }

    /// Formats a range for use between brackets, adding the other case of its ASCII letters if case is ignored.
    func range(_ first: UInt32, _ last: UInt32) -> String {
        var ranges: [(UInt32, UInt32)] = [(first, last)]
        for start: UInt32 in [0x41, 0x61] where flags.ignoresASCIICase && first <= start + 25 && last >= start {
            ranges.append((max(first, start) ^ 0x20, min(last, start + 25) ^ 0x20))
        }
        return ranges.map { JavaPattern.escaped($0) + ($0 == $1 ? "" : "-" + JavaPattern.escaped($1)) }.joined()
    }

    /// Reads `:alpha:]` and the like if it comes next.
    private mutating func posixClass() -> CharacterClass? {
        let start: ArraySlice<Unicode.Scalar> = rest
        if consume(":") {
            let isInverted: Bool = consume("^")
            if let set = posix(consume { ("a"..."z").contains($0) }, isUnicode: flags.hasUnicodeClasses), consume(":]")
            {
                return isInverted ? set.inverted : set
            }
        }
        rest = start
        return nil
    }

    /// Reads `\d`, `\p{…}` and the like, after the backslash, if one of them comes next.
    mutating func predefinedClass() throws(Malformed) -> CharacterClass? {
        guard let letter = rest.first, "dDsSwWhHvVpP".unicodeScalars.contains(letter) else { return nil }
        rest.removeFirst()
        if isSubset, let members = JavaPattern.complements[letter] { return CharacterClass(members: members) }
        let set: CharacterClass?
        switch letter {
        case "d", "D": set = posix("digit", isUnicode: flags.hasUnicodeClasses)
        case "s", "S": set = posix("space", isUnicode: flags.hasUnicodeClasses)
        case "w", "W": set = posix("word", isUnicode: flags.hasUnicodeClasses)
        case "h", "H": set = CharacterClass(members: #"\h"#)
        case "v", "V": set = CharacterClass(members: #"\v"#)
        default: set = property(consume("{") ? try text(until: "}") : rest.popFirst().map { String($0) } ?? "")
        }
        guard let set else { throw .syntax() }
        return letter < "a" ? set.inverted : set
    }

    // MARK: Names

    private func posix(_ name: String, isUnicode: Bool) -> CharacterClass? {
        let isCased: Bool = flags.ignoresCase && (name == "lower" || name == "upper")
        guard let members = JavaPattern.posixClasses[isCased ? "cased" : name] else { return nil }
        return CharacterClass(members: isUnicode ? members.unicode : members.ascii)
    }

    private func property(_ written: String) -> CharacterClass? {
        let parts: [String] = written.utf8.split(separator: UInt8(ascii: "="), omittingEmptySubsequences: false).map {
            String(decoding: $0.filter { !" _-".utf8.contains($0) }, as: UTF8.self).lowercased()
        }
        guard var name = parts.last, parts.count <= 2, JavaPattern.isName(name) else { return nil }
        if parts.count == 2, !["gc", "generalcategory", "sc", "script"].contains(parts[0]) { return nil }
        let hasPrefix: Bool = name.hasPrefix("is")
        if hasPrefix { name.removeFirst(2) }
        name = JavaPattern.synonyms[name] ?? name
        if let set = posix(name, isUnicode: hasPrefix || flags.hasUnicodeClasses) { return set }
        if flags.ignoresCase, ["lu", "ll", "lt"].contains(name) { name = "lc" }
        if flags.ignoresCase, ["lowercase", "uppercase"].contains(name) { name = "cased" }
        if let members = JavaPattern.compositeProperties[name] { return CharacterClass(members: members) }
        // A script's name alone would also match code points that the script only shares with others.
        return CharacterClass(members: JavaPattern.isScript(name) ? "\\p{sc=\(name)}" : "\\p{\(name)}")
    }

    /// Whether PCRE2 knows a script of that name.
    private static func isScript(_ name: String) -> Bool {
        var (failure, offset): (Int32, Int) = (0, 0)
        let pattern = [UInt8]("\\p{sc=\(name)}".utf8)
        guard let code = pcre2_compile_8(pattern, pattern.count, PCRE2_UTF, &failure, &offset, nil) else {
            return false
        }
        pcre2_code_free_8(code)
        return true
    }

    /// As ranges, these keep a class such as `[\s\S]` in one pair of brackets, which PCRE2 repeats without memory.
    private static let complements: [Unicode.Scalar: String] = [
        "D": #"\x00-/\x3a-\x{10ffff}"#, "S": #"\x00-\x08\x0e-\x1f!-\x{10ffff}"#,
        "W": #"\x00-/\x3a-@\x5b-\x5e`\x7b-\x{10ffff}"#,
    ]

    private static let posixClasses: [String: (ascii: String, unicode: String)] = [
        "lower": ("a-z", #"\p{Lowercase}"#), "upper": ("A-Z", #"\p{Uppercase}"#), "cased": ("a-zA-Z", #"\p{Cased}"#),
        "alpha": ("a-zA-Z", #"\p{Alphabetic}"#), "digit": ("0-9", #"\p{Nd}"#),
        "alnum": ("a-zA-Z0-9", #"\p{Alphabetic}\p{Nd}"#), "xdigit": ("0-9a-fA-F", #"\p{Nd}\p{Hex_Digit}"#),
        "word": ("a-zA-Z0-9_", #"\p{Alphabetic}\p{M}\p{Nd}\p{Pc}\p{Join_Control}"#),
        "punct": (#"!-/\x3a-@\x5b-`{-~"#, #"\p{P}"#), "graph": ("!-~", #"\p{L}\p{M}\p{N}\p{P}\p{S}\p{Cf}\p{Co}"#),
        "print": (#"\x20-~"#, #"\p{L}\p{M}\p{N}\p{P}\p{S}\p{Cf}\p{Co}\p{Zs}"#), "blank": (#"\x20\t"#, #"\p{Zs}\t"#),
        "cntrl": (#"\x00-\x1f\x7f"#, #"\p{Cc}"#), "space": (#"\x20\t-\r"#, #"\p{White_Space}"#),
        "ascii": (#"\x00-\x7f"#, #"\x00-\x7f"#),
    ]

    private static let compositeProperties: [String: String] = [
        "all": #"\p{Any}"#, "assigned": #"\P{Cn}"#, "l1": #"\x00-\xff"#, "ld": #"\p{L}\p{Nd}"#,
        "javaletterordigit": #"\p{L}\p{Nd}"#, "javaisocontrol": #"\p{Cc}"#, "javadefined": #"\P{Cn}"#,
        "javawhitespace":
            #"\t-\r\x1c-\x20\x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}"#,
    ]

    /// Java's own names, and the long names of general categories, with the names that PCRE2 has for them.
    private static let synonyms: [String: String] = [
        "javalowercase": "lowercase", "javauppercase": "uppercase", "javatitlecase": "lt", "javadigit": "nd",
        "javaletter": "l", "javaalphabetic": "alphabetic", "javaideographic": "ideographic", "javaspacechar": "z",
        "javamirrored": "bidimirrored", "titlecase": "lt", "letter": "l", "casedletter": "lc",
        "uppercaseletter": "lu", "lowercaseletter": "ll", "titlecaseletter": "lt", "modifierletter": "lm",
        "otherletter": "lo", "mark": "m", "nonspacingmark": "mn", "spacingmark": "mc", "enclosingmark": "me",
        "number": "n", "decimalnumber": "nd", "letternumber": "nl", "othernumber": "no", "punctuation": "p",
        "connectorpunctuation": "pc", "dashpunctuation": "pd", "openpunctuation": "ps", "closepunctuation": "pe",
        "initialpunctuation": "pi", "finalpunctuation": "pf", "otherpunctuation": "po", "symbol": "s",
        "mathsymbol": "sm", "currencysymbol": "sc", "modifiersymbol": "sk", "othersymbol": "so", "separator": "z",
        "spaceseparator": "zs", "lineseparator": "zl", "paragraphseparator": "zp", "other": "c", "control": "cc",
        "format": "cf", "privateuse": "co", "unassigned": "cn",
    ]
}
