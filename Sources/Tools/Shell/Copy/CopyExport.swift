import CQL
import DataModel
import Driver
import Environment

/// COPY TO: writes the rows of a table, page by page.
struct CopyExport: Sendable {
    let client: CQLSession
    let table: CopyTable
    /// Nil for standard output.
    let path: String?
    let options: CopyOptions

    func run(in session: isolated any CopySession) async throws {
        var output: CopyOutput = CopyOutput(path: path, disk: session.host.disk, rowsPerFile: options.rowsPerFile)
        do {
            try await write(to: &output, in: session)
        } catch {
            await output.abandon()
            guard let path, output.fileCount > 0 else { throw error }
            session.reportError(ErrorText.text(error))
            return session.reportError("The export to '\(path)' is incomplete.")
        }
        if let leftover = try await output.leftover() {
            session.terminal.writeError(
                "Warning: '\(leftover)' and files with higher numbers are not part of this export.\n")
        }
    }

    private func checkTimeFormat(for types: [CQLType]) throws(CopyCommand.Fault) {
        func hasTimestamp(_ type: CQLType) -> Bool { type == .timestamp || type.parts.contains(where: hasTimestamp) }
        guard let format = options.timeFormat, !format.isWritable, types.contains(where: hasTimestamp) else { return }
        throw CopyCommand.Fault(
            message: "DATETIMEFORMAT '\(format.pattern)' is not supported; "
                + "use directives such as %Y %m %b %d %a %H %I %p %M %S %f %z or %s")
    }

    private func readPage(_ pageOptions: QueryOptions, _ backoff: RateLimitBackoff) async throws -> QueryResult {
        try await backoff.run { try await client.query(table.selection(options), options: pageOptions) }
    }

    private func write(to output: inout CopyOutput, in session: isolated any CopySession) async throws {
        var progress = CopyProgress(
            options, session.host.time, isShown: path != nil && session.terminal.isOutputTerminal)
        if path != nil {
            session.printLine("\nStarting copy of \(table.shownName) with columns [\(table.shownColumns)].")
        }
        let values = CopyValues(options)
        let backoff: RateLimitBackoff = RateLimitBackoff(session.host.time)
        var pageOptions: QueryOptions = session.queryOptions
        pageOptions.pageSize = options.pageSize
        var page: QueryResult = try await readPage(pageOptions, backoff)
        try checkTimeFormat(for: page.rows.columns.map(\.type))
        var writer = CSVWriter(options.dialect)
        let names: [String] = table.columns.map(\.name)
        if options.hasHeader { writer.write(names) }
        var isInterrupted = false
        var losses: CopyLosses = CopyLosses(options)
        defer { for line in losses.warnings { session.terminal.writeError(line) } }
        while true {
            let pagingState: [UInt8]? = page.pagingState
            pageOptions.pagingState = pagingState
            let nextPageOptions: QueryOptions = pageOptions
            // The server reads the next page while this one is written.
            async let nextPage: QueryResult? = pagingState == nil ? nil : readPage(nextPageOptions, backoff)
            for row in page.rows {
                var fields: [CSVField] = []
                for (index, column) in row.columns.enumerated() {
                    let bytes: [UInt8]? = row.bytes(at: index)
                    fields.append(values.csvField(of: bytes, type: column.type))
                    losses.note(bytes, type: column.type, writtenAs: fields[index])
                }
                writer.write(fields: fields)
                progress.rowCount += 1
                if try await output.countRow(&writer), options.hasHeader { writer.write(names) }
            }
            if path == nil {
                session.show(String(decoding: writer.take(), as: UTF8.self))
            } else {
                try await output.write(writer.take())
            }
            if path == nil, session.isOutputLost { break }
            if let text = progress.report() { session.printText(text) }
            do {
                guard let read = try await nextPage else { break }
                page = read
            } catch is CancellationError {
                isInterrupted = true
                break
            }
        }
        try await output.close()
        if path != nil { session.printText(progress.lastReport()) }
        if isInterrupted {
            session.reportError(
                "Interrupted: \(path.map { "'\($0)'" } ?? "this") contains only the first \(progress.rowCount) rows.")
        }
        guard path != nil else { return }
        session.printLine("\(progress.rowCount) rows exported to \(output.fileCount) files in \(progress.duration).")
    }
}
