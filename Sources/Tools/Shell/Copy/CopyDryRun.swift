import CQL
import DataModel
import Driver
import Environment
import Primitives

/// The result of parsing the whole input with one set of options.
private struct CopyCheck {
    let options: CopyOptions
    var counts: CopyCounts
    /// The first valid row, with a line for each column.
    var preview: [String] = []
    var warnings: [String] = []
    var remedies: [CopySetting] = []
    var hasEscapes: Bool = false
    var hasEscapedJSON: Bool = false
    var hasPythonEscapes: Bool = false
    /// Why the input cannot be read to its end.
    var fault: CopyCommand.Fault?

    var validCount: Int { counts.read - counts.skipped - counts.parseErrors }
    var failureCount: Int { fault == nil ? counts.parseErrors : .max }
}

/// COPY FROM with DRYRUN: detects the options that a file needs and parses every row. It writes no row and no file.
struct CopyDryRun {
    let client: CQLSession
    let table: CopyTable
    let header: CopyHeader
    let prefix: LevelPrefix?

    func run(_ given: CopyCommand, in session: isolated any CopySession) async throws {
        var command: CopyCommand = given
        var check: CopyCheck
        session.printLine("\nDry run of the import into \(table.shownName): nothing is written.")
        do {
            // The detected options also help explain an error that ends the dry run.
            defer {
                let added: [CopySetting] = Array(
                    command.options.explicitSettings.dropFirst(given.options.explicitSettings.count))
                if !added.isEmpty { session.printLine("Detected: \(CopySetting.clause(added))") }
            }
            try await detectOptions(&command, in: session)
            check = try await checkRows(command, in: session)
            // Standard input can be read only once.
            if command.path != nil { try await tryRemedies(&check, command, in: session) }
            command.options = check.options
            if check.hasPythonEscapes, command.options.dialect.escape != given.options.dialect.escape {
                throw CopyCommand.Fault(
                    message: "The backslashes in collections are ambiguous. Repeat the dry run with "
                        + "COLLECTIONFORMAT = 'python' if they are escapes, or with COLLECTIONFORMAT = 'cql'.")
            }
        }
        report(check, of: command, isUnchanged: command == given, in: session)
    }

    /// Adds the settings that are detected from the beginning of the first file.
    private func detectOptions(_ command: inout CopyCommand, in session: isolated any CopySession) async throws {
        guard let list = command.path else { return }
        let paths: [String] = try await session.copyPaths(list)
        guard let path = paths.first else { return }
        var sample: CSVSample
        do {
            sample = try await CopyFile.examined(path, session.host.disk, command.options).sample
        } catch let fault as CopyFile.EncodingFault {
            // Among several files, one in UTF-8 would be misread in the encoding of another.
            guard let encoding = fault.text.likelyEncoding, paths.count == 1, !command.options.specifies("encoding")
            else { throw fault }
            command.options = try command.options.adding([CopySetting("encoding", encoding.rawValue)])
            sample = try await CopyFile.examined(path, session.host.disk, command.options).sample
        }
        // The statement may be valid only with the header's columns, so any error is reported below.
        let positional: CopyRows? = try? await session.prepareImport(into: self.table, command.options, client).source
        command.options = try command.options.adding(sample.layout(for: header, command.options, source: positional))
        var rows: [[CSVField]] = sample.rows(command.options, limit: ValueFormats.rowLimit).map(\.fields)
        var table: CopyTable = self.table
        if command.options.hasHeader, !rows.isEmpty {
            let names: [String] = rows.removeFirst().map(\.text)
            table.columns = try header.skipping(command.options).columns(names, of: path)
            rows = rows.map(CopyHeader.Padding(names, columnCount: table.columns.count).removed)
        }
        let source: CopyRows = try await session.prepareImport(into: table, command.options, client).source
        command.options = try command.options.adding(ValueFormats.settings(for: rows, source, command.options))
        if !command.options.hasHeader, !command.options.specifies("header"), command.options.skippedRows == 0,
            rows.count > 1, source.isLikelyHeader(rows[0]), !source.isLikelyHeader(rows[1])
        {
            command.options = try command.options.adding([CopySetting("header", "true")])
        }
    }

    private func checkRows(_ command: CopyCommand, in session: isolated any CopySession) async throws -> CopyCheck {
        let options: CopyOptions = command.options
        var table: CopyTable = self.table
        var input: CopyInput = try await session.copyInput(command, header.skipping(options), &table)
        var check: CopyCheck = CopyCheck(options: options, counts: CopyCounts(options, header: nil))
        var progress: CopyProgress = CopyProgress(
            options, session.host.time, isShown: session.terminal.isOutputTerminal && !input.isStandardInput)
        var hasProgressLine: Bool = false
        defer {
            if hasProgressLine { session.printText(progress.lastReport()) }
            // With -e or -f the input has no statements, and may be endless.
            if session.readsStatementsFromInput { input.discardLines() }
        }
        do {
            let source: CopyRows = try await session.prepareImport(into: table, options, client).source
            while let fields = try await input.nextRow(for: source, &check.counts) {
                if fields.contains(where: \.isEscapedJSON) {
                    check.hasEscapedJSON = true
                }
                do throws(CopyValues.Fault) {
                    let row: CopyRow = try input.row(fields, source, timestamp: 0)
                    try source.checkKey(of: row)
                    if check.preview.isEmpty { check.preview = source.preview(of: row) }
                } catch { check.counts.reject(fields, error, at: input.location) }
                progress.rowCount += 1
                if let text = progress.report() {
                    session.printText(text)
                    hasProgressLine = true
                }
            }
            try Task.checkCancellation()
            if input.isStandardInput, check.counts.parseErrors == 0, !session.terminal.isInputTerminal {
                InputRows(inputLines: session.inputLines).end(hasFailed: false, in: session, isRow: source.isRow)
            }
        } catch let fault as CopyCommand.Fault {
            check.fault = fault
        } catch {
            await input.close()
            throw error
        }
        await input.close()
        check.warnings = input.headerWarnings + input.misreadings.warnings
        check.remedies = input.misreadings.remedies
        check.hasPythonEscapes = input.misreadings.hasPythonEscapes
        check.hasEscapes = input.hasEscapes
        return check
    }

    /// Checks the files again with each remedy, and keeps the remedies that cause no additional failures.
    private func tryRemedies(_ check: inout CopyCheck, _ command: CopyCommand, in session: isolated any CopySession)
        async throws
    {
        let advised: [CopySetting] = check.remedies
        var remedies: [CopySetting] = advised
        // A field that ends in a backslash swallows its closing quote or delimiter.
        if check.hasEscapes, check.failureCount > 0 {
            let escapes: [CopySetting] = [MisreadingCheck.literalBackslashes, CopySetting("escapeunquoted", "false")]
            // JSON with escaped quotes shows that backslashes are escapes inside quotes.
            remedies += check.hasEscapedJSON ? escapes.reversed() : escapes
        }
        for remedy in remedies where !check.options.specifies(remedy.name) {
            guard check.failureCount > 0 || advised.contains(remedy) else { continue }
            var changed: CopyCommand = command
            changed.options = try check.options.adding([remedy])
            let other: CopyCheck = try await checkRows(changed, in: session)
            if other.failureCount < check.failureCount
                || other.failureCount == check.failureCount && advised.contains(remedy)
            {
                check = other
            }
        }
    }

    private func report(
        _ check: CopyCheck, of command: CopyCommand, isUnchanged: Bool, in session: isolated any CopySession
    ) {
        if !check.preview.isEmpty { session.printLine((["First row:"] + check.preview).joined(separator: "\n  ")) }
        for line in check.warnings { session.terminal.writeError(line) }
        for message in check.counts.messages { session.reportError(message) }
        session.printLine(
            "\(check.validCount) rows are valid, \(check.counts.parseErrors) invalid (\(check.counts.skipped) skipped)."
        )
        if let fault = check.fault { return session.reportError(fault.message) }
        if !isUnchanged { session.reportError("The statement needs the detected options.") }
        guard check.validCount > 0 else { return }
        session.printLine(check.failureCount == 0 ? "To import them:" : "After correcting the invalid rows:")
        session.printLine("  " + importStatement(command))
    }

    private func importStatement(_ command: CopyCommand) -> String {
        let name: String = [table.keyspace, table.name].map(Identifier.quotedIfNeeded).joined(separator: ".")
        let columns: String = command.columns.map(Identifier.quotedIfNeeded).joined(separator: ", ")
        let source: String = command.path.map(Identifier.stringLiteral) ?? "STDIN"
        let clause: String = CopySetting.clause(command.options.explicitSettings.filter { $0.name != "dryrun" })
        var level: String = ""
        for case .consistency(let given?) in prefix?.commands ?? [] { level = "CONSISTENCY \(given.name) " }
        return "\(level)COPY \(name)\(columns.isEmpty ? "" : " (\(columns))") FROM \(source)"
            + (clause.isEmpty ? ";" : " WITH \(clause);")
    }
}
