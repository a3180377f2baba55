import CQL
import Shell

/// The input history, oldest first.
package struct LineHistory: Equatable, Sendable {
    /// The maximum number of entries.
    package static let limit: Int = 1_000
    /// Longer entries are not worth keeping.
    private static let entryByteLimit: Int = 16 * 1_024

    package private(set) var entries: [String] = []
    /// Entries that contain passwords. They can be recalled in this session, but are never listed or saved.
    private var secrets: Set<String> = []

    package init() {}

    /// Parses a history file with one entry per line.
    package init(contents: [UInt8]) {
        let lines = String(decoding: contents, as: UTF8.self).split(separator: "\n")
        self.entries = lines.suffix(LineHistory.limit).map { String($0).replacing("\r", with: "\n") }.filter {
            !LineHistory.hasPassword($0)
        }
    }

    /// The entries without passwords.
    package var shown: [String] { secrets.isEmpty ? entries : entries.filter { !secrets.contains($0) } }

    /// The history file, one entry per line. CR encodes a line feed, so entries with a real CR are omitted.
    package var contents: [UInt8] {
        let shown: [String] = self.shown.filter { !$0.utf8.contains(0x0D) }.map {
            String(decoding: $0.utf8.map { $0 == 0x0A ? 0x0D : $0 }, as: UTF8.self)
        }
        return Array((shown.joined(separator: "\n") + (shown.isEmpty ? "" : "\n")).utf8)
    }

    /// Whether the input has a statement or a LOGIN command that contains a password.
    package static func hasPassword(_ text: String) -> Bool {
        // LOGIN may have been typed into a statement that lacked its semicolon.
        for line in text.split(separator: "\n").dropFirst() where line.contains("'") {
            if case .login(let user, _?) = ClientCommand.parse(String(line)), user != "=" { return true }
        }
        var reader = ScriptReader()
        var entries: [ScriptReader.Entry] = text.split(separator: "\n").flatMap { reader.append(line: String($0)) }
        if let rest = reader.takeRemainder() { entries.append(rest) }
        return entries.contains { entry in
            let words: [String] = CommandWords.split(entry.text)
            return words.count > 2 && words[0].lowercased() == "login"
                || StatementSecrets.containsSecrets(LevelPrefix(entry.text)?.statement ?? entry.text)
        }
    }

    /// Adds an entry unless it is empty or repeats the last one. Its lines are joined, except within quotes.
    ///
    /// - Parameter isSecret: whether it is part of an input that contains a password.
    package mutating func add(_ text: String, isSecret: Bool = false) {
        let entry: String = text.contains("\n") ? LineHistory.joined(text) : text
        guard !entry.allSatisfy({ $0.isWhitespace }), entry != entries.last,
            entry.utf8.count <= LineHistory.entryByteLimit
        else { return }
        if isSecret { secrets.insert(entry) }
        entries.append(entry)
        if entries.count > LineHistory.limit { entries.removeFirst(entries.count - LineHistory.limit) }
    }

    /// The index of the newest entry before `end` that contains `text`.
    func lastIndex(containing text: String, before end: Int) -> Int? {
        if text.isEmpty { return nil }
        return entries[..<min(end, entries.count)].lastIndex { $0.contains(text) }
    }

    private static func joined(_ text: String) -> String {
        TextSpans(text).spans.map { span -> String in
            switch span.kind {
            // A comment at the end of a line would swallow the lines that are joined to it.
            case .comment: " "
            case .code: span.text.replacing("\n", with: " ")
            case .string, .quotedName: span.text
            }
        }.joined()
    }
}
