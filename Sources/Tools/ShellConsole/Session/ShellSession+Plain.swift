import CQL
import Driver
import Shell

/// Machine-readable results: CSV or JSON, with nothing else on standard output.
extension ShellSession {
    func showPlain(
        _ first: QueryResult, _ statement: String, _ requestOptions: QueryOptions,
        _ displayState: inout ResultDisplayState
    ) async throws {
        var page: QueryResult = first
        var next: QueryOptions = requestOptions
        if options.resultFormat == .csv { show(PlainRows.header(first.rows)) }
        var losses: CopyLosses = CopyLosses(CopyOptions())
        defer { for line in losses.warnings { terminal.writeError(line) } }
        var hasBackslashes: Bool = false
        defer { if hasBackslashes { terminal.writeError(PlainRows.backslashWarning) } }
        while true {
            let text: String =
                options.resultFormat == .csv
                ? PlainRows.csv(page.rows, escapesFormulas: options.escapesFormulas, losses: &losses)
                : PlainRows.json(page.rows)
            show(text)
            if options.resultFormat == .csv, PlainRows.containsBackslash(text) { hasBackslashes = true }
            guard let state = page.pagingState, let client, capturePath != nil || !terminal.isOutputLost else { return }
            next.pagingState = state
            page = try await client.query(statement, options: next)
            displayState.add(page)
        }
    }
}
