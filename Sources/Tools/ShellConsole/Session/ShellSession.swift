import DataModel
package import Driver
package import Environment
import Primitives
package import Shell

/// The state of a shell session: its connection, its settings and the destination of its output.
///
/// Owned by the program or its interactive loop, which submits one entry at a time.
package actor ShellSession: CopySession {
    /// The outcome of a statement or command.
    package enum Outcome: Equatable, Sendable {
        case succeeded, failed, exit
    }

    /// The settings that shell commands change.
    struct Settings {
        var consistency: Consistency
        var serialConsistency: Consistency
        var isTracing = false
        var isPaging = true
        var pageSize = Settings.defaultPageSize
        var isExpanded = false
        /// Whether rows wider than the screen are fitted to it (EXPAND AUTO).
        var isExpandedWhenWide = true
        var showsElapsed = false
        var stopsOnError: Bool = false

        static let defaultPageSize: Int32 = 100
    }

    /// The server's cluster name and versions.
    struct ServerNames {
        var cluster: String
        var release: String
        var cqlVersion: String
    }

    package nonisolated let options: ShellOptions
    let isInteractive: Bool
    let isColored: Bool
    package nonisolated let terminal: any ShellTerminal
    package nonisolated let files: any ShellFiles
    package nonisolated let host: Host
    /// What Ctrl-C cancels.
    package nonisolated let running: InterruptibleWork = InterruptibleWork()
    var settings: Settings
    var user: String?
    package var client: CQLSession? { didSet { schema = SchemaNames(client) } }
    var schema: SchemaNames = SchemaNames(nil) { didSet { serialTables = nil } }
    /// Fetched at a script's first write.
    var serialTables: SerialTables?
    var capturePath: String?
    var historyEntries: [String] = []
    /// The source and line that prefix an entry's errors; nil for interactive input.
    var errorLocation: String?
    package private(set) var errorCount = 0
    /// The number of errors reported while ON ERROR STOP was in effect.
    package private(set) var stoppingErrorCount: Int = 0
    /// The script statements in flight, oldest first.
    var inFlight: [StatementInFlight] = []
    var inFlightByteCount = 0
    package var timestamps = WriteTimestamps()
    /// Standard input, shared by piped scripts and COPY FROM STDIN.
    package nonisolated let inputLines: InputLines
    private var inputRows: InputRows { InputRows(inputLines: inputLines) }
    /// The nesting depth of SOURCE.
    var sourceDepth = 0
    /// Receives the output while an interactive statement runs.
    var pager: Pager?
    /// Receives the output instead of `pager` if `$PAGER` is set.
    var heldOutput: ExternalPagerBuffer?

    package init(
        options: ShellOptions, isInteractive: Bool, terminal: any ShellTerminal, files: any ShellFiles, host: Host
    ) {
        self.options = options
        self.isInteractive = isInteractive
        let kind: String = terminal.environmentVariable("TERM") ?? ""
        let hasColors: Bool = terminal.isOutputTerminal && !kind.isEmpty && kind != "dumb"
        self.isColored = options.isColored ?? hasColors
        self.terminal = terminal
        self.files = files
        self.inputLines = InputLines(terminal, encoding: options.encoding)
        self.host = host
        self.user = options.login.user
        self.settings = Settings(
            consistency: options.consistency, serialConsistency: options.serialConsistency,
            showsElapsed: options.showsElapsed, stopsOnError: options.stopsOnError)
    }

    /// Connects, and switches to the keyspace of the options.
    ///
    /// Prompts for missing credentials only if the server requires authentication.
    package func connect() async throws {
        do {
            client = try await makeClient(options.login.credentials, keyspace: options.keyspace)
        } catch ClientError.authenticationRequired(let className) {
            guard options.login.credentials == nil, let entered = promptForCredentials() else {
                throw ClientError.authenticationRequired(className: className)
            }
            client = try await makeClient(entered, keyspace: options.keyspace)
            user = entered.user
        }
    }

    /// If a user name was given, prompts for the password even when statements come from a pipe.
    private func promptForCredentials() -> Credentials? {
        var name: String? = options.login.user
        if name == nil, terminal.isInputTerminal { name = terminal.prompt("Username: ", isSecret: false) }
        guard let name, !name.isEmpty else { return nil }
        guard let secret = options.login.password ?? terminal.prompt("Password: ", isSecret: true) else { return nil }
        return Credentials(user: name, password: secret)
    }

    func makeClient(_ credentials: Credentials?, keyspace: String?) async throws -> CQLSession {
        var sessionOptions = SessionOptions()
        sessionOptions.connection.version = options.version
        sessionOptions.connection.credentials = credentials
        if options.usesTLS {
            sessionOptions.connection.security = try await options.security.prepare(
                for: options.hostName, home: terminal.environmentVariable("HOME"), files, host)
        }
        sessionOptions.connection.connectTimeout = options.connectTimeout
        sessionOptions.connection.requestTimeout = options.requestTimeout
        sessionOptions.connection.driverName = "Martlet shell"
        sessionOptions.connection.driverVersion = options.shellVersion
        let newClient = try await CQLSession.connect(
            toHost: options.hostName, port: options.port, options: sessionOptions, host: host)
        do {
            if let keyspace { _ = try await newClient.query("USE \(CQLIdentifier.quoted(keyspace))") }
        } catch {
            newClient.close()
            throw error
        }
        return newClient
    }

    /// Closes the connection.
    package func finish() {
        client?.close()
    }

    package var prompt: String {
        let name: String = user.map { "\($0)@martlet" } ?? "martlet"
        return client?.keyspace.map { "\(name):\($0)> " } ?? "\(name)> "
    }

    /// Sets the entries that HISTORY shows.
    package func setHistory(_ entries: [String]) {
        historyEntries = entries
    }

    // MARK: Entries

    /// Executes a complete script.
    ///
    /// - Parameter isArgument: whether it is the text of `-e`, which is UTF-8 and may lack its last semicolon.
    package func runScript(_ contents: [UInt8], source: String, isArgument: Bool) async -> Outcome {
        var lines = LineSplitter()
        do throws(UnreadableText) {
            lines.append(try ExplainingDecoder.decode(contents, isArgument ? nil : options.encoding))
        } catch {
            reportError(ShellSession.message(error, source) + ". No statements were executed.")
            return .failed
        }
        lines.finish()
        var reader = ScriptReader()
        let before: Int = errorCount
        while let line = lines.next() {
            for entry in reader.append(line: line, end: lines.lineEnd) {
                if await stops(atLine: entry.line, of: source) { return .failed }
                let rows: [String] = lines.takeRows(of: entry)
                guard await submit(entry, rows: rows, source: source) else {
                    return errorCount == before ? .exit : .failed
                }
                reader.skip(lineCount: rows.count)
            }
        }
        let endsInComment: Bool = reader.isInsideComment
        if let rest = reader.takeRemainder() {
            if await stops(atLine: rest.line, of: source) { return .failed }
            if isArgument, !endsInComment {
                _ = await submit(rest, source: source)
            } else {
                await finishStatements()
                reportIncompleteStatement(rest, source: source)
            }
        }
        await finishStatements()
        return errorCount == before ? .succeeded : .failed
    }

    /// Executes an entry of a script. Its rows, if it has any, stand in for standard input.
    private func submit(_ entry: ScriptReader.Entry, rows: [String], source: String) async -> Bool {
        if rows.isEmpty { return await submit(entry, source: source) }
        let (unread, wasInsideRows): ([UInt8], Bool) = (inputLines.takeRest(), inputLines.isInsideRows)
        defer {
            _ = inputLines.takeRest()
            inputLines.put(unread)
            inputLines.isInsideRows = wasInsideRows
        }
        inputLines.isInsideRows = false
        inputLines.put(Array(rows.joined().utf8))
        return await submit(entry, source: source)
    }

    /// Whether the user has interrupted the script. If so, reports the first line that was not executed.
    ///
    /// Waits for the statements in flight, so that everything before that line has completed or reported its error.
    package func stops(atLine line: Int, of source: String) async -> Bool {
        guard Task.isCancelled else { return false }
        await finishStatements()
        errorLocation = "\(source):\(line):"
        reportError("Interrupted: the remaining statements were not executed.")
        return true
    }

    /// Executes a statement or command and shows its outcome.
    ///
    /// - Parameter source: the name of the entry's input; nil for interactive input.
    package func run(_ entry: ScriptReader.Entry, source: String?) async -> Outcome {
        errorLocation = source.map { "\($0):\(entry.line):" }
        let before: Int = errorCount
        startPager(isEnabled: isInteractive && source == nil && settings.isPaging && options.resultFormat == .table)
        let prefix: LevelPrefix? = LevelPrefix(entry.text)
        let readsRows: Bool = CopyCommand.readsInput(prefix?.statement ?? entry.text)
        if readsRows { inputRows.begin(in: self) }
        defer { if readsRows { inputRows.end(hasFailed: errorCount != before, in: self) } }
        if let prefix {
            await run(prefix)
        } else if let command = ClientCommand.parse(entry.text) {
            if command == .exit { return .exit }
            await run(command)
        } else {
            await run(statementOrCopy: entry.text)
        }
        await finishPager()
        if let failure = terminal.takeOutputFailure() { reportError("The output is incomplete: \(failure)") }
        return errorCount == before ? .succeeded : .failed
    }

    private func run(_ prefix: LevelPrefix) async {
        let savedSettings: Settings = settings
        defer { settings = savedSettings }
        for command in prefix.commands {
            switch command {
            case .consistency(let level?): settings.consistency = level
            case .serialConsistency(let level?): settings.serialConsistency = level
            default: return await run(command)
            }
        }
        await run(statementOrCopy: prefix.statement, prefix: prefix)
    }

    private func run(statementOrCopy text: String, prefix: LevelPrefix? = nil) async {
        switch CopyCommand.parse(text, defaults: options.configuration, keyspace: client?.keyspace) {
        case .success(let command):
            await finishPager()
            await copy(command, prefix: prefix)
        case .failure(let fault): reportError(fault.message)
        case nil: await run(statement: text)
        }
    }

    /// Returns the error message for a script that cannot be decoded.
    package static func message(_ fault: UnreadableText, _ source: String) -> String {
        "Can't read '\(source)': \(fault.message { "--encoding \($0.rawValue)" })"
    }

    /// Reports that the rest of standard input cannot be decoded.
    package func reportUnreadableInput(_ fault: UnreadableText, fromLine line: Int) {
        errorLocation = nil
        reportError(ShellSession.message(fault, "<stdin>") + ". Nothing from line \(line) on was executed.")
    }

    package func reportIncompleteStatement(_ entry: ScriptReader.Entry, source: String?) {
        errorLocation = source.map { "\($0):\(entry.line):" }
        reportError("Incomplete statement at end of file")
        terminal.writeError(StatementAdvice.onIncomplete(entry.text) + "\n")
    }

    // MARK: Output

    /// Shows a result, or appends it to the CAPTURE file.
    package func show(_ text: String) {
        guard let capturePath else { return display(text) }
        do {
            try files.append(Array(text.utf8), to: capturePath)
        } catch {
            self.capturePath = nil
            reportError("Could not write to '\(capturePath)': \(error)")
        }
    }

    private func display(_ text: String) {
        if heldOutput?.append(text) != nil { return }
        if pager?.write(text, scrollsSideways: false) == nil { terminal.write(text) }
    }

    /// The width to which results are fitted; nil when they go to a file or a pipe.
    var screenWidth: Int? {
        guard capturePath == nil, terminal.isOutputTerminal, let count = terminal.columnCount, count > 0 else {
            return nil
        }
        return count
    }

    /// Shows information that accompanies a result, such as the elapsed time.
    func showSupplement(_ text: String) {
        if options.resultFormat == .table { show(text) } else { terminal.writeError(text) }
    }

    package func printLine(_ text: String) {
        printText(text + "\n")
    }

    /// Prints information without a newline. With CSV or JSON output, it goes to standard error.
    package func printText(_ text: String) {
        if options.resultFormat == .table { display(text) } else { terminal.writeError(text) }
    }

    package func reportError(_ text: String) {
        releaseHeldOutput()
        errorCount += 1
        if settings.stopsOnError { stoppingErrorCount += 1 }
        let errorText: String = (errorLocation ?? "") + text
        terminal.writeError((isColored ? TextColor.red.around(errorText) : errorText) + "\n")
    }

    var formatter: ValueFormatter {
        var configured = ValueFormatter(isColored: isColored && capturePath == nil)
        configured.timeFormat = options.timeFormat(isAtPrompt: isInteractive && screenWidth != nil)
        configured.floatPrecision = options.floatPrecision
        configured.doublePrecision = options.doublePrecision
        return configured
    }

    package var readsStatementsFromInput: Bool { options.statements == nil && options.file == nil }
    package var stopsOnError: Bool { settings.stopsOnError }
    package var isOutputLost: Bool { capturePath == nil && terminal.isOutputLost }
}
