import CQL
import Driver
import Environment
import Synchronization

/// An in-flight request with its rows.
private struct RowsInFlight {
    let rows: [CopyRow]
    let work: any BackgroundWork
    let failedRows: FailedRowsBox
}

extension CopyRows {
    /// Returns the request that must finish before these rows are sent. A serial table has no timestamps to order them.
    fileprivate func predecessor(of rows: [CopyRow], in inFlight: [RowsInFlight]) -> (any BackgroundWork)? {
        isSerial ? inFlight.last { isSamePartition($0.rows[0], rows[0]) }?.work : nil
    }
}

/// Passes the failed rows out of background work.
private final class FailedRowsBox: Sendable {
    let failures = Mutex<[(fields: [CSVField], error: any Error)]>([])
}

/// The user's request to stop an import.
private final class StopRequest: Sendable {
    private let state = Mutex(false)

    var isRequested: Bool { state.withLock { $0 } }

    func request() {
        state.withLock { $0 = true }
    }
}

/// Writes rows, with retries.
private struct CopyRowWriter: Sendable {
    let client: CQLSession
    let statement: PreparedStatement
    let options: QueryOptions
    let isCounter: Bool
    let attemptLimit: Int
    let time: any TimeSource
    let backoff: RateLimitBackoff
    /// After a stop request, in-flight requests are awaited but not retried.
    let stop: StopRequest

    /// Writes the rows as a batch. If that fails, writes them individually, so that only the offending rows fail.
    func write(_ rows: [CopyRow]) async -> [(fields: [CSVField], error: any Error)] {
        if rows.count > 1 {
            let entries: [Driver.BatchStatement] = rows.map {
                Driver.BatchStatement($0.partial?.statement ?? statement, bound: $0.sentValues)
            }
            let error: (any Error)? = await error(writing: rows) {
                _ = try await client.batch(entries, type: isCounter ? .counter : .unlogged, options: options)
            }
            guard let error else { return [] }
            // A counter update that may have been applied must not be repeated.
            if isCounter || stop.isRequested || mayDuplicateElements(of: rows, after: error) {
                return rows.map { (fields: $0.fields, error: error) }
            }
        }
        var failures: [(fields: [CSVField], error: any Error)] = []
        for (index, row) in rows.enumerated() {
            let error: (any Error)? = await error(writing: [row]) {
                _ = try await client.execute(
                    row.partial?.statement ?? statement, values: row.sentValues.map { BoundBytes(value: $0) },
                    options: options)
            }
            guard let error else { continue }
            // Each further row could wait for a whole request timeout.
            if stop.isRequested { return failures + rows[index...].map { (fields: $0.fields, error: error) } }
            failures.append((fields: row.fields, error: error))
        }
        return failures
    }

    /// Retries transient failures. Returns the error of the last attempt, or nil on success.
    private func error(writing rows: [CopyRow], _ attempt: () async throws -> Void) async -> (any Error)? {
        var (count, delays): (Int, Backoff) = (1, Backoff(from: .milliseconds(100), to: .milliseconds(3_200)))
        while true {
            do {
                try await backoff.run(until: { stop.isRequested }, attempt)
                return nil
            } catch {
                guard count < attemptLimit, !stop.isRequested, isRetryable(error) else { return error }
                if mayDuplicateElements(of: rows, after: error) { return error }
                guard await time.tick(delays.next()) else { return error }
                count += 1
            }
        }
    }

    /// Whether the rows have list elements that may have been written despite the error.
    private func mayDuplicateElements(of rows: [CopyRow], after error: any Error) -> Bool {
        switch error {
        // `CopyBatch` keeps such rows to one partition, which these errors reject as a whole.
        case CQLError.invalid, CQLError.unavailable, CQLError.overloaded: false
        default: rows.contains(where: \.hasListElements)
        }
    }

    private func isRetryable(_ error: any Error) -> Bool {
        switch error {
        case CQLError.overloaded: !RateLimitBackoff.isRateLimited(error)
        case CQLError.writeTimeout, CQLError.unavailable, ClientError.timedOut: !isCounter
        default: false
        }
    }
}

/// COPY FROM: writes the rows of a file to a table, with many requests in flight.
extension CopySession {
    private static var copyInFlightLimit: Int { 256 }

    /// Validates the files of a COPY, and sets the table's columns to their order.
    func copyInput(_ command: CopyCommand, _ header: CopyHeader, _ table: inout CopyTable) async throws -> CopyInput {
        let options: CopyOptions = command.options
        var positionWarning: String?
        guard let path = command.path else {
            if terminal.isInputTerminal { printLine("[Use \\. on a line by itself to end input]") }
            if options.encoding != nil {
                throw CopyCommand.Fault(
                    message: "Standard input uses the same encoding as the statements: set it with --encoding")
            }
            var input = CopyInput(lines: inputLines, disk: host.disk, options: options)
            if options.hasHeader, let names = try await input.next()?.map(\.text) {
                table.columns = try header.columns(names, of: "STDIN")
                input.padding = CopyHeader.Padding(names, columnCount: table.columns.count)
                positionWarning = header.warning(names, of: "STDIN")
            }
            input.headerWarnings = [positionWarning, table.skipWarning(options)].compactMap { $0 }
            return input
        }
        var files: [CopyFile] = []
        for path in try await copyPaths(path) {
            let examined: (file: CopyFile, sample: CSVSample) = try await CopyFile.examined(path, host.disk, options)
            var file: CopyFile = examined.file
            if options.hasHeader, !file.header.isEmpty {
                let columns: [CopyColumn] = try header.columns(of: file, examined.sample, options)
                file.padding = CopyHeader.Padding(file.header, columnCount: columns.count)
                positionWarning = positionWarning ?? header.warning(file.header, of: path)
                if files.contains(where: { !$0.header.isEmpty }) {
                    file.order = try CopyHeader.order(of: columns, as: table.columns, in: path)
                } else {
                    table.columns = columns
                }
            }
            files.append(file)
        }
        var input: CopyInput = CopyInput(files: files, disk: host.disk, options: options)
        input.headerWarnings = [positionWarning, table.skipWarning(options)].compactMap { $0 }
        return input
    }

    /// Expands a list of paths and patterns, each of which may begin with `~`.
    func copyPaths(_ list: String) async throws -> [String] {
        let paths: String = list.split(separator: ",", omittingEmptySubsequences: false)
            .map { String($0.prefix { $0 == " " }) + expandingTilde(String($0.drop { $0 == " " })) }.joined(
                separator: ",")
        return try await PathPattern(disk: host.disk).files(paths)
    }

    /// Prepares the statement that writes a row, which also gives the types of the columns.
    func prepareImport(
        into table: CopyTable, _ options: CopyOptions, _ client: CQLSession
    ) async throws -> (statement: PreparedStatement, source: CopyRows) {
        let columns: [CopyColumn] = table.columns.filter { !options.skippedColumns.contains(where: $0.isNamed) }
            .sorted()
        let statement: PreparedStatement = try await client.prepare(table.insertion(options, columns))
        let partials: [PartialInsertion] = try await PartialInsertion.all(of: table, columns, options, client)
        let source: CopyRows = CopyRows(
            table: table, columns: columns, statement: statement, partials: partials, options: options)
        return (statement, source)
    }

    func copy(
        _ input: inout CopyInput, into table: CopyTable, _ options: CopyOptions, _ client: CQLSession
    ) async throws {
        let names: [String] = table.columns.map(\.name)
        for line in input.headerWarnings { terminal.writeError(line) }
        let (statement, source): (PreparedStatement, CopyRows) = try await prepareImport(into: table, options, client)
        if source.isCounter, options.timeToLive != nil {
            terminal.writeError("Warning: TTL has no effect, because counters cannot expire.\n")
        }
        if source.repeatsStaticCounters {
            terminal.writeError(
                "Warning: a static counter is added once for each row. In a file from COPY TO, leave it empty in all "
                    + "rows of a partition but one.\n")
        }
        printLine("\nStarting copy of \(table.shownName) with columns [\(table.shownColumns)].")
        var progress = CopyProgress(options, host.time, isShown: terminal.isOutputTerminal && !input.isStandardInput)
        var counts = CopyCounts(options, header: options.hasHeader ? names : nil)
        let rowWriter = CopyRowWriter(
            client: client, statement: statement, options: copyQueryOptions, isCounter: source.isCounter,
            attemptLimit: options.attemptLimit, time: host.time, backoff: RateLimitBackoff(host.time),
            stop: StopRequest())
        var errorFile: CopyErrorFile = await CopyErrorFile(
            path: expandingTilde(options.errorPath ?? "import_\(table.keyspace)_\(table.name).err"),
            inputPaths: input.paths,
            disk: host.disk)
        let earlierErrorCount: Int = errorCount
        let readError: (any Error)? = await withTaskCancellationHandler {
            await copyRows(&input, source, rowWriter, options, &counts, &progress, &errorFile)
        } onCancel: {
            rowWriter.stop.request()
        }
        printText(progress.lastReport())
        await reportImport(&counts, progress, table, options, input, &errorFile)
        if let readError { throw readError }
        if input.isStandardInput, errorCount == earlierErrorCount {
            InputRows(inputLines: inputLines).end(hasFailed: false, in: self, isRow: source.isRow)
        }
    }

    /// Reads rows and writes them concurrently until the input ends, an error limit is exceeded or the user interrupts.
    ///
    /// - Returns: the error that stopped reading, if any. The rows before it have been imported.
    private func copyRows(
        _ input: inout CopyInput, _ source: CopyRows, _ rowWriter: CopyRowWriter, _ options: CopyOptions,
        _ counts: inout CopyCounts, _ progress: inout CopyProgress, _ errorFile: inout CopyErrorFile
    ) async -> (any Error)? {
        var inFlight: [RowsInFlight] = []
        var batch = CopyBatch(source, partitionLimit: options.batchLimit)
        var readError: (any Error)?
        do {
            while let fields = try await input.nextRow(for: source, &counts) {
                let timestamp: Int64 = timestamps.next(wallMicroseconds: rowWriter.time.wallMicroseconds)
                do throws(CopyValues.Fault) {
                    let row: CopyRow = try input.row(fields, source, timestamp: timestamp)
                    guard let full = batch.add(row) else { continue }
                    inFlight.append(send(full, rowWriter, after: source.predecessor(of: full, in: inFlight)))
                } catch {
                    counts.reject(fields, error, at: input.location)
                }
                if inFlight.count >= Self.copyInFlightLimit {
                    await finish(inFlight.removeFirst(), &counts, &progress)
                }
                if errorFile.isDue(counts) { await errorFile.write(counts.takeFailedRows(), in: self) }
                counts.isAbandoned = counts.exceedsLimits
                if counts.isAbandoned { break }
                if let text = progress.report() { printText(text) }
                if let limit = options.rateLimit,
                    let delay = progress.throttleDelay(
                        sentCount: counts.read - counts.skipped - counts.parseErrors, limit: limit)
                {
                    try await host.time.sleep(for: delay)
                }
            }
            if input.isStandardInput { try Task.checkCancellation() }
        } catch is CancellationError {
            counts.isInterrupted = true
        } catch {
            readError = error
        }
        let rest: [CopyRow] = batch.take()
        if !rest.isEmpty { inFlight.append(send(rest, rowWriter, after: source.predecessor(of: rest, in: inFlight))) }
        for rows in inFlight { await finish(rows, &counts, &progress) }
        return readError
    }

    private func send(_ rows: [CopyRow], _ rowWriter: CopyRowWriter, after earlier: (any BackgroundWork)?)
        -> RowsInFlight
    {
        let failedRows = FailedRowsBox()
        let work: any BackgroundWork = host.background.run("rows", on: host.loops[0]) {
            await earlier?.wait()
            let failures: [(fields: [CSVField], error: any Error)] = await rowWriter.write(rows)
            failedRows.failures.withLock { $0 = failures }
        }
        return RowsInFlight(rows: rows, work: work, failedRows: failedRows)
    }

    /// Without a timestamp, because each row has its own.
    private var copyQueryOptions: QueryOptions {
        var options: QueryOptions = queryOptions
        options.pageSize = nil
        options.timestamp = nil
        return options
    }

    private func finish(_ sent: RowsInFlight, _ counts: inout CopyCounts, _ progress: inout CopyProgress) async {
        await sent.work.wait()
        let failures: [(fields: [CSVField], error: any Error)] = sent.failedRows.failures.withLock { $0 }
        progress.rowCount += sent.rows.count - failures.count
        for failure in failures {
            counts.insertErrors += 1
            counts.reject(failure.fields, ErrorText.text(failure.error), at: nil)
        }
    }

    private func reportImport(
        _ counts: inout CopyCounts, _ progress: CopyProgress, _ table: CopyTable, _ options: CopyOptions,
        _ input: CopyInput, _ errorFile: inout CopyErrorFile
    ) async {
        for line in input.misreadings.warnings { terminal.writeError(line) }
        for message in counts.messages { reportError(message) }
        let failedCount: Int = counts.parseErrors + counts.insertErrors
        if failedCount > 0 {
            if counts.exceedsLimits {
                let rest: String = counts.isAbandoned ? ", the rest was not read" : ""
                reportError("Exceeded maximum number of errors\(rest).")
            }
            await errorFile.write(counts.takeFailedRows(), in: self)
            let path: String = errorFile.path
            if let error = errorFile.failure {
                reportError("Failed to process \(failedCount) rows, which could not be written to \(path): \(error)")
            } else {
                reportError("Failed to process \(failedCount) rows; failed rows written to \(path)")
            }
        }
        if counts.insertErrors > 0, table.columns.contains(where: \.isCounter) {
            terminal.writeError(
                "Warning: failed counter updates may have been applied. Check them before you import them again.\n")
        }
        if counts.parseErrors > progress.rowCount, !input.isStandardInput {
            printLine("Add DRYRUN = true to detect the options that the file needs.")
        }
        if counts.isInterrupted {
            let resumeAdvice: String =
                input.isStandardInput ? "" : "; use WITH SKIPROWS = \(max(counts.read, options.skippedRows)) to resume"
            reportError("Interrupted: \(progress.rowCount) rows were imported, the rest was not read\(resumeAdvice).")
        }
        printLine(
            "\(progress.rowCount) rows imported from \(input.fileCount) files in \(progress.duration) "
                + "(\(counts.skipped) skipped).")
    }
}
