/// Detects hard-to-see characters that editors and web pages introduce into YAML.
package enum YAMLTypo {
    /// Returns the first typo in a range of 1-based lines. Use it only to explain why a text was rejected.
    package static func first(in text: [UInt8], lines lineRange: ClosedRange<Int> = 1...Int.max) -> YAMLSyntaxError? {
        let lines: [Substring] = String(decoding: text, as: UTF8.self)
            .split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (line, content) in zip(1..., lines) where lineRange.contains(line) {
            if let reason = reason(content.prefix { $0 != "#" }) { return YAMLSyntaxError(line: line, reason: reason) }
        }
        return nil
    }

    /// Names a character that is invisible or looks like a space but is text in YAML. Returns nil for other characters.
    package static func name(ofInvisible scalar: Unicode.Scalar) -> String? {
        guard !scalar.isASCII, scalar.properties.isWhitespace || scalar.properties.generalCategory == .format
        else { return nil }
        let digits: String = String(scalar.value, radix: 16, uppercase: true)
        let code: String = String(repeating: "0", count: max(0, 4 - digits.count)) + digits
        return (scalar == "\u{A0}" ? "a no-break space" : "an invisible character") + " (U+\(code))"
    }

    private static func reason(_ line: Substring) -> String? {
        if line.prefix(while: \.isWhitespace).contains("\t") { return "it is indented with a tab; use spaces" }
        if line.hasPrefix("```") { return "it is a Markdown code fence; remove it" }
        // The value may contain anything, so only the key and the character after its colon count.
        let head: Substring = line.prefix(line.prefix { $0 != ":" }.count + 2)
        if let name = head.unicodeScalars.compactMap(name(ofInvisible:)).first {
            return "it contains \(name); retype it with ordinary spaces"
        }
        let entry: Substring = line.drop { $0 == " " }
        guard entry.first?.isLetter == true else { return nil }
        let rest: Substring = entry.drop { $0.isLetter || $0.isNumber || $0 == "_" }.drop { $0 == " " }
        if rest.first == "=" { return "it has an equals sign; write key: value" }
        return rest.first == ":" && rest.dropFirst().first?.isWhitespace == false
            ? "a space must follow the colon" : nil
    }
}
