import Driver

/// The operation and target of a request, which form the name of its span.
struct RequestSummary: Equatable {
    /// Such as `SELECT`; `BATCH` for several statements.
    let operation: String
    /// The table or other object, as spelled in the statement.
    let target: String?

    init(_ content: SessionRequest.Content) {
        switch content {
        case .text(let text, _): self.init(text)
        case .prepared(let statement, _): self.init(statement.text)
        case .batch: self.init("BATCH")
        }
    }

    /// Extracts the first word of a statement, and the word after FROM, INTO, UPDATE, TABLE, KEYSPACE and so on.
    init(_ text: String) {
        let words: [Substring] = text.split(
            maxSplits: RequestSummary.wordLimit, omittingEmptySubsequences: true
        ) { $0.isWhitespace || $0 == "(" || $0 == ";" }
        self.operation = words.first?.uppercased() ?? ""
        let keywordIndex: Int? = words.firstIndex { RequestSummary.targetKeywords.contains($0.lowercased()) }
        let fillers: Set<String> = ["if", "not", "exists"]
        self.target = keywordIndex.flatMap { words[($0 + 1)...].first { !fillers.contains($0.lowercased()) } }
            .map { String($0.prefix(RequestSummary.targetLimit)) }
    }

    /// The name of a span.
    var name: String { target.map { "\(operation) \($0)" } ?? operation }

    private static let targetKeywords: Set<String> = [
        "from", "into", "update", "table", "keyspace", "truncate", "use", "on",
    ]
    /// Only this many words are searched for the target, which covers any practical select list.
    private static let wordLimit: Int = 200
    private static let targetLimit: Int = 100
}
