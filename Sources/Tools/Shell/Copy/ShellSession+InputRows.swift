/// Keeps the rows that a COPY FROM STDIN leaves unread from being executed as statements or imported by the next COPY.
extension ShellSession {
    func beginInputRows() {
        inputLines.discardRows(waits: true)
        inputLines.isInsideRows = true
    }

    /// - Parameter hasFailed: false if only MAXROWS can have ended the import early. Then `\.` may be left out.
    func endInputRows(hasFailed: Bool) {
        guard inputLines.isInsideRows else { return }
        if terminal.isInputTerminal { return inputLines.discardRows(waits: false) }
        if options.statements != nil || options.file != nil || hasFailed && settings.stopsOnError {
            // The input may be endless, so it is skipped only if another COPY needs what follows.
            inputLines.isInsideRows = hasFailed
        } else if !hasFailed, isStatementNext() {
            inputLines.isInsideRows = false
        } else {
            inputLines.discardRows(waits: true)
        }
    }

    private func isStatementNext() -> Bool {
        while inputLines.peek()?.allSatisfy(\.isWhitespace) == true { _ = inputLines.next() }
        guard let line = inputLines.peek() else { return false }
        let code: String = TextSpans(line).withoutComments
        guard let word = code.split(whereSeparator: \.isWhitespace).first else { return true }
        return (Completion.statementStarts + ["DESC"]).contains(word.uppercased())
    }
}
