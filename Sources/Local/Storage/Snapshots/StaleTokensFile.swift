package import DataModel

/// Lists the tokens in which a snapshot's SSTable has rows of an earlier ownership. They have missed deletions.
///
/// The file is named after the SSTable, and each line has the first and the last token of a range. The last line is `end`.
package enum StaleTokensFile {
    package static let suffix: String = ".stale"

    static func text(of tokens: TokenRanges) -> String {
        tokens.runs.map { "\($0.lowerBound.value) \($0.upperBound.value)\n" }.joined() + "end\n"
    }

    /// Returns nil if the text is malformed or cut off.
    package static func tokens(in text: String) -> TokenRanges? {
        let lines: [Substring] = text.split(whereSeparator: \.isNewline).filter { !$0.allSatisfy(\.isWhitespace) }
        guard lines.last == "end" else { return nil }
        var runs: [ClosedRange<Token>] = []
        for line in lines.dropLast() {
            let words: [Substring] = line.split(separator: " ")
            guard words.count == 2, let first = Int64(words[0]), let last = Int64(words[1]), first <= last else {
                return nil
            }
            runs.append(Token(first)...Token(last))
        }
        return runs.isEmpty ? nil : TokenRanges(runs)
    }
}
