package import CQL
import Driver
import Environment
import Primitives
import Shell

/// Sends statements to the server and displays their results.
extension ShellSession {
    func run(statement: String) async {
        guard let client else { return reportError("not connected") }
        let started: UInt64 = host.time.monotonicNanoseconds
        do {
            let isTraced: Bool = settings.isTracing && !readsTraces(statement)
            let requestOptions: QueryOptions = queryOptions
            let result: QueryResult = try await firstPage(of: statement, requestOptions, isTraced: isTraced, client)
            if case .schemaChange = result.outcome { schema = SchemaNames(client) }
            var displayState = ResultDisplayState(result)
            if case .rows(let rows) = result.outcome {
                if options.resultFormat != .table {
                    try await showPlain(result, statement, requestOptions, &displayState)
                } else if ShellSession.isQuery(statement) {
                    try await showPages(result, statement, requestOptions, isTraced: isTraced, &displayState)
                } else {
                    // A conditional statement or a query plan: no count of rows.
                    show("\n")
                    _ = await show(rows, hasHeader: true, firstNumber: 1, &displayState)
                }
            }
            if settings.showsElapsed {
                let elapsed: UInt64 = host.time.monotonicNanoseconds &- started &- displayState.displayNanoseconds
                showSupplement(
                    "(\(ClockText.milliseconds(nanoseconds: elapsed, hasFraction: isInteractive && screenWidth != nil))ms elapsed)\n"
                )
            }
            showWarnings(displayState.warnings)
            for identifier in displayState.tracingIDs where !(isInteractive && Task.isCancelled) {
                guard await showTrace(identifier, isPartial: false) else { break }
            }
        } catch {
            await reportError(error, of: statement)
        }
    }

    /// The warnings, trace IDs and display state that accumulate over the pages of a result.
    struct ResultDisplayState {
        var warnings: [String]
        var tracingIDs: [UUID]
        /// The time spent drawing and waiting for keys, which is not part of the elapsed time.
        var displayNanoseconds: UInt64 = 0
        /// Whether a page was fitted, so that later pages cannot continue under its header.
        var hasFittedPage: Bool = false

        init(_ result: QueryResult) {
            self.warnings = result.warnings
            self.tracingIDs = result.tracingID.map { [$0] } ?? []
        }

        mutating func add(_ result: QueryResult) {
            warnings += result.warnings
            if let identifier = result.tracingID { tracingIDs.append(identifier) }
        }
    }

    /// The options for the next statement, including a strictly increasing timestamp.
    package var queryOptions: QueryOptions {
        var chosen = QueryOptions(consistency: settings.consistency)
        chosen.serialConsistency = settings.serialConsistency
        chosen.pageSize = settings.isPaging ? settings.pageSize : nil
        chosen.timestamp = timestamps.next(wallMicroseconds: host.time.wallMicroseconds)
        return chosen
    }

    private func readsTraces(_ statement: String) -> Bool {
        let lower: String = statement.lowercased()
        return lower.hasPrefix("select")
            && (lower.contains("system_traces.") || client?.keyspace == "system_traces")
    }

    /// Whether the rows of a statement are counted.
    private static func isQuery(_ statement: String) -> Bool {
        let start: String = statement.prefix(6).lowercased()
        return start == "select" || start.hasPrefix("list") || start.hasPrefix("show")
    }

    private func showPages(
        _ first: QueryResult, _ statement: String, _ requestOptions: QueryOptions, isTraced: Bool,
        _ displayState: inout ResultDisplayState
    ) async throws {
        var page: QueryResult = first
        var next: QueryOptions = requestOptions
        var count = 0
        show("\n")
        while true {
            let rows: ResultRows = page.rows
            if !rows.isEmpty || count == 0 && page.pagingState == nil {
                let wantsMore: Bool = await show(
                    rows, hasHeader: count == 0 || isInteractive, firstNumber: count + 1, &displayState)
                count += rows.count
                guard wantsMore else { return show("(stopped after fetching \(count) rows)\n") }
            }
            guard let state = page.pagingState, let client, capturePath != nil || !terminal.isOutputLost else { break }
            if isInteractive, capturePath == nil, await !asksForMore(&displayState) {
                return show("(stopped after fetching \(count) rows)\n")
            }
            next.pagingState = state
            page = try await client.query(statement, options: next, isTraced: isTraced)
            displayState.add(page)
        }
        show((isInteractive ? "" : "\n") + "(\(count) rows)\n")
    }

    /// Waits for the user to request the next page. Returns false if the user quits.
    private func asksForMore(_ displayState: inout ResultDisplayState) async -> Bool {
        if heldOutput?.isFull == false { return true }
        if heldOutput == nil, let height = pager?.height {
            if settings.pageSize < height { pager?.pause() }
            return true
        }
        let started: UInt64 = host.time.monotonicNanoseconds
        defer { displayState.displayNanoseconds += host.time.monotonicNanoseconds &- started }
        await showHeldOutput()
        if Task.isCancelled { return false }
        terminal.write("---MORE---")
        guard terminal.enterRawMode() else {
            // Any other line is the next statement of a pipe.
            if inputLines.peek()?.isEmpty == true { _ = inputLines.next() }
            return true
        }
        let keys: [UInt8] = terminal.read()
        terminal.leaveRawMode()
        terminal.write("\n")
        if keys.first == 0x03 { _ = running.interrupt() }
        let quitKeys: [UInt8] = [UInt8(ascii: "q"), UInt8(ascii: "Q"), 0x03, 0x04]
        return keys.first.map { !quitKeys.contains($0) } ?? false
    }

    func table(of rows: ResultRows) async -> ResultTable {
        let formatter: ValueFormatter = self.formatter
        let kinds: [String: String] = formatter.isColored ? await columnKinds(rows.columns) : [:]
        return ResultTable(rows, kinds: kinds, formatter: formatter)
    }

    /// Shows one page of a result; false if the user quit the pager.
    private func show(_ rows: ResultRows, hasHeader: Bool, firstNumber: Int, _ displayState: inout ResultDisplayState)
        async
        -> Bool
    {
        let started: UInt64 = host.time.monotonicNanoseconds
        defer { displayState.displayNanoseconds += host.time.monotonicNanoseconds &- started }
        let text: String = draw(await table(of: rows), hasHeader: hasHeader, firstNumber: firstNumber, &displayState)
        return show(table: text, isFitted: settings.isExpanded || settings.isExpandedWhenWide)
    }

    /// Shows a table, which scrolls sideways unless it is fitted; false if the user quit the pager.
    func show(table text: String, isFitted: Bool) -> Bool {
        if !isFitted, let width = screenWidth { heldOutput?.note(table: text, screenWidth: width) }
        if capturePath == nil, heldOutput == nil, let wantsMore = pager?.write(text, scrollsSideways: !isFitted) {
            return wantsMore
        }
        showSupplement(text)
        return true
    }

    private func draw(_ table: ResultTable, hasHeader: Bool, firstNumber: Int, _ displayState: inout ResultDisplayState)
        -> String
    {
        if settings.isExpanded, !table.rows.isEmpty {
            return table.drawnExpanded(firstNumber: firstNumber, screenWidth: screenWidth ?? .max)
        }
        if settings.isExpandedWhenWide, let width = screenWidth, table.width > width {
            if let plan = PlanTree(table) { return plan.drawn(fitting: width) }
            // Scripts parse the rows of -e and -f even on a terminal, for example through `docker exec -t`.
            if isInteractive {
                displayState.hasFittedPage = true
                return table.drawn(fitting: width, firstNumber: firstNumber)
            }
        }
        return table.drawn(hasHeader: hasHeader || displayState.hasFittedPage, hasLastBlank: isInteractive)
    }

    /// Returns the kind of each column, which determines the color of its name.
    private func columnKinds(_ columns: [ColumnSpecification]) async -> [String: String] {
        guard let first = columns.first, !first.table.isEmpty,
            columns.allSatisfy({ $0.table == first.table && $0.keyspace == first.keyspace })
        else { return [:] }
        return await schema.columnKinds(keyspace: first.keyspace, table: first.table)
    }

    func showWarnings(_ warnings: [String]) {
        if warnings.isEmpty { return }
        showSupplement("\nWarnings :\n" + warnings.map { $0 + "\n\n" }.joined())
    }
}
