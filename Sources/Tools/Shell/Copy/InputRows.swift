/// Keeps the rows that a COPY FROM STDIN leaves unread from being executed as statements or imported by the next COPY.
package struct InputRows {
    private let inputLines: InputLines

    package init(inputLines: InputLines) {
        self.inputLines = inputLines
    }

    package func begin(in session: isolated any CopySession) {
        if inputLines.isInsideRows {
            inputLines.discardRows(waits: true)
            if inputLines.peek() == nil {
                session.reportError("No input is left after the rows of the previous COPY. End those with a line \\.")
            }
        }
        inputLines.isInsideRows = true
    }

    /// Skips the unread rows. If the COPY did not fail, it stopped at MAXROWS. A statement may then follow without `\.`,
    /// unless `isRow` accepts that line as a row.
    package func end(hasFailed: Bool, in session: isolated any CopySession, isRow: (String) -> Bool = { _ in true }) {
        guard inputLines.isInsideRows else { return }
        if session.terminal.isInputTerminal { return discardTypedRows(hasFailed: hasFailed, in: session) }
        if !session.readsStatementsFromInput
            || hasFailed && session.stopsOnError
        {
            // The input may be endless, so it is skipped only if another COPY needs what follows.
            return
        }
        if !hasFailed, isStatementNext(isRow: isRow), let line = inputLines.peek() {
            if discardRowsIfTerminated() || !isRow(line) { return }
            session.reportError(
                "'\(FieldExcerpt.of(line))' after MAXROWS could be a row or a statement, so it and the following lines "
                    + "were skipped. End the rows with a line \\.")
            inputLines.isInsideRows = true
        } else if !hasFailed {
            return discardRowsAfterLimit(in: session, isRow: isRow)
        }
        inputLines.discardRows(waits: true)
    }

    /// Without `\.`, the skipped lines may include statements, which is reported.
    private func discardRowsAfterLimit(in session: isolated any CopySession, isRow: (String) -> Bool) {
        inputLines.isInsideRows = false
        var count: Int = 0
        var statement: String?
        while !Task.isCancelled, let line = inputLines.next() {
            if line == "\\." {
                count = 0
                // It may end the rows of a later COPY.
                if statement.map(InputRows.readsInput) != true { statement = nil }
                break
            }
            count += 1
            guard line.utf8.contains(UInt8(ascii: ";")) else { continue }
            let isCode: Bool = TextSpans(line).withoutComments.last { !$0.isWhitespace } == ";" && !isRow(line)
            if isCode, statement == nil || InputRows.readsInput(line) { statement = line }
        }
        if let statement {
            session.reportError(
                "'\(FieldExcerpt.of(statement))' was skipped with the rows after MAXROWS. End the rows with a line \\.")
        } else if count > 0 {
            session.printLine("[MAXROWS is reached; lines skipped up to the end of the input: \(count)]")
        }
    }

    private static func readsInput(_ text: String) -> Bool {
        CopyCommand.readsInput(LevelPrefix(text)?.statement ?? text)
    }

    private func discardTypedRows(hasFailed: Bool, in session: isolated any CopySession) {
        if !hasFailed {
            session.printLine("[MAXROWS is reached; lines up to \\. are skipped]")
            inputLines.discardRows(waits: true)
        }
        // A terminal delivers pasted rows one line at a time.
        while !Task.isCancelled, inputLines.isInsideRows, inputLines.hasMoreSoon { _ = inputLines.nextRow() }
        inputLines.discardRows(waits: false)
    }

    /// Lines that look like statements are still rows if `\.` follows before another COPY FROM STDIN.
    private func discardRowsIfTerminated() -> Bool {
        inputLines.isInsideRows = false
        var reader: ScriptReader = ScriptReader()
        var script: [UInt8] = []
        while let line = inputLines.next() {
            if line == "\\." { return true }
            script += (line + inputLines.lineEnd).utf8
            if reader.append(line: line).map(\.text).contains(where: InputRows.readsInput) { break }
        }
        inputLines.put(script + inputLines.takeRest())
        return false
    }

    private func isStatementNext(isRow: (String) -> Bool) -> Bool {
        while inputLines.peek()?.allSatisfy(\.isWhitespace) == true { _ = inputLines.next() }
        guard let line = inputLines.peek() else { return false }
        let code: String = TextSpans(line).withoutComments
        guard let word = code.split(whereSeparator: \.isWhitespace).first else { return true }
        // No space need follow the first word, as in `SELECT* FROM t;`.
        let isCode: Bool = code.last { !$0.isWhitespace } == ";" && !isRow(line)
        let name: String = String(
            isCode ? word.prefix { !";*'\"".contains($0) } : word.dropLast(word.last == ";" ? 1 : 0))
        switch ClientCommand.parse(name) {
        case .unknownShortcut: return false
        case nil: return Vocabulary.statementStarts.contains(name.uppercased())
        default: return true
        }
    }
}

extension LineSplitter {
    /// Takes the lines after a COPY FROM STDIN up to and including `\.`, with their ends; none if the script has no such line.
    package mutating func takeRows(of entry: ScriptReader.Entry) -> [String] {
        guard CopyCommand.readsInput(LevelPrefix(entry.text)?.statement ?? entry.text) else { return [] }
        var (rest, rows): (LineSplitter, [String]) = (self, [])
        while true {
            guard let line = rest.next() else { return [] }
            rows.append(line + rest.lineEnd)
            if line == "\\." { break }
        }
        self = rest
        return rows
    }
}
