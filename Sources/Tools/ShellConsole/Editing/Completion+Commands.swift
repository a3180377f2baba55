import Shell

/// Completion for shell commands.
extension Completion {
    /// - Parameter words: the command so far, in lower case, without the word that is being typed.
    /// - Returns: nil when the text is a statement.
    static func commandSubject(_ words: [String]) -> CompletionSubject? {
        let isFirst: Bool = words.count == 1
        switch words[0] {
        case "consistency": return .keywords(isFirst ? Vocabulary.levels : [])
        case "serial": return .keywords(isFirst ? ["CONSISTENCY"] : words.count == 2 ? ["SERIAL", "LOCAL_SERIAL"] : [])
        case "tracing", "paging", "elapsed", "timing": return .keywords(isFirst ? ["ON", "OFF"] : [])
        case "expand": return .keywords(isFirst ? ["ON", "OFF", "AUTO"] : [])
        case "on": return .keywords(isFirst ? ["ERROR"] : words.count == 2 ? ["STOP", "CONTINUE"] : [])
        case "capture": return .keywords(isFirst ? ["OFF"] : [])
        case "show":
            if !isFirst, ["backup", "backups"].contains(words[1]) { return nil }
            if words.count == 3, words[1] == "replicas" { return .keyspaces }
            return .keywords(
                isFirst ? ["VERSION", "HOST", "CONSISTENCY", "SESSION", "REPLICAS", "TABLES", "BACKUP", "BACKUPS"] : [])
        case "describe": return nil
        case "help", "?":
            let typed: [String] = words.dropFirst().map { $0.uppercased() }
            let topics: [[String]] = HelpText.topics.map { CommandWords.split($0) }.filter { $0.starts(with: typed) }
            return .keywords(topics.compactMap { $0.dropFirst(typed.count).first })
        case "\\": return words == ["\\", "c"] ? .keyspaces : .keywords([])
        case let word: return ClientCommand.words.contains(word) ? .keywords([]) : nil
        }
    }
}
