import ArgumentParser
import Primitives
import ShellConsole
import SystemHost

/// `martlet cql`: the query shell.
struct ShellCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cql", abstract: "Execute CQL statements, from the command line, a file, a pipe or a prompt.",
        discussion: "The exit status is 0 if all statements succeeded, 1 if the connection failed, and 2 otherwise.",
        version: versionText)

    private static let versionText: String = "martlet \(ShellOptions().shellVersion)"

    @Argument(help: "Where to connect: HOST, HOST:PORT or [ADDRESS]:PORT (default: 127.0.0.1:9042).")
    var host: String?

    @Argument(help: "The port, if it is not given with the host.")
    var port: UInt16?

    @Option(name: [.short, .long], help: "Execute these statements and exit.")
    var execute: [String] = []

    @Option(name: [.short, .long], help: "Execute the statements of this file and exit.")
    var file: [String] = []

    @Option(name: [.short, .long], help: "The keyspace to start in.")
    var keyspace: String?

    @OptionGroup var connection: ConnectionArguments

    @Option(name: .long, help: "The consistency level (default: ONE).")
    var consistency: String?

    @Option(name: .long, help: "The serial consistency level: SERIAL or LOCAL_SERIAL.")
    var serialConsistency: String?

    @Flag(name: [.short, .long], help: "Show prompts and page results even if the input is not a terminal.")
    var tty = false

    @Flag(name: .customLong("color"), inversion: .prefixedNo, help: "Whether to use color.")
    var color: Bool?

    @Option(
        name: .long, help: "The encoding of files and piped input (default: UTF-8, or UTF-16 with a byte order mark).")
    var encoding: String?

    @Flag(help: "Stop a script at its first error.")
    var stopOnError: Bool = false

    @Flag(help: "Show the elapsed time of each statement.")
    var timing: Bool = false

    @Option(help: "The time zone of timestamps, such as Europe/Paris (default: local at the prompt, UTC in scripts).")
    var timezone: String?

    @Flag(help: "Print only the rows, as CSV with a header.")
    var csv = false

    @Flag(help: "With --csv: put an apostrophe before text that a spreadsheet would evaluate, such as =1+1.")
    var escapeFormulas: Bool = false

    @Flag(help: "Print only the rows, one JSON object per line.")
    var json = false

    @Flag(help: "Do not save the command history.")
    var disableHistory = false

    @Flag(name: .customShort("C"), help: ArgumentHelp("The same as --color.", visibility: .hidden))
    var alwaysColored = false

    @Flag(name: .customShort("v"), help: ArgumentHelp("The same as --version.", visibility: .hidden))
    var showsVersion = false

    @Flag(help: ArgumentHelp("Accepted.", visibility: .hidden))
    var noCompact = false

    @Flag(help: ArgumentHelp("Ignored; there is no such warning.", visibility: .hidden))
    var insecurePasswordWithoutWarning = false

    @Option(name: .long, help: ArgumentHelp("Ignored; the server supports one CQL version.", visibility: .hidden))
    var cqlversion: String?

    @Flag(name: .long, help: ArgumentHelp("Accepted.", visibility: .hidden))
    var debug = false

    func run() async throws {
        if showsVersion {
            Terminal.write(ShellCommand.versionText + "\n")
            return
        }
        var options: ShellOptions = try shellOptions()
        // One event loop for connections, and one for work that blocks on user input.
        let system = OperatingSystem(loopCount: 2, diskThreadCount: 1, securing: TLSSupport.securing)
        try await ConnectionArguments.locate(&options, host: host, port: port, system)
        let terminal = SystemTerminal()
        let status: Int32 = await ShellProgram.run(
            options: options, terminal: terminal, files: SystemShellFiles(), host: system.host)
        terminal.leaveRawMode()
        // Exit without waiting for the event loops to stop. The connections close with the process.
        ProcessResources.exit(status)
    }

    func shellOptions() throws -> ShellOptions {
        // With --timezone, do not apply the time zone in cqlshrc. It would change the process's zone, which `--timezone
        // local` refers to.
        var options: ShellOptions = try connection.shellOptions {
            timezone == nil ? ProcessZone.select($0) : ProcessZone.current
        }
        if let timezone, !options.readZone(timezone, findZone: ProcessZone.select) {
            throw ValidationError("'\(timezone)' is not a time zone; use local, UTC or a name in /usr/share/zoneinfo")
        }
        if let encoding {
            guard let known = TextEncoding(named: encoding) else {
                throw ValidationError("'\(encoding)' is not a supported encoding; use one of \(TextEncoding.names)")
            }
            options.encoding = known == .utf8 ? nil : known
        }
        if execute.count + file.count > 1 {
            throw ValidationError("Pass only one -e or -f. To run several files, use -e \"SOURCE 'a'; SOURCE 'b'\".")
        }
        options.statements = execute.first
        options.stopsOnError = stopOnError
        options.showsElapsed = timing
        options.file = file.first
        if let keyspace { options.keyspace = keyspace }
        options.isTerminalForced = tty
        if let color = color ?? (alwaysColored ? true : nil) { options.isColored = color }
        if csv, json { throw ValidationError("--csv and --json cannot be combined.") }
        options.resultFormat = csv ? .csv : json ? .json : .table
        if escapeFormulas, !csv { throw ValidationError("--escape-formulas requires --csv") }
        options.escapesFormulas = escapeFormulas
        options.warnings += warnings
        options.keepsHistory = !disableHistory
        if let consistency, !options.readConsistency(consistency) {
            throw ValidationError("'\(consistency)' is not a consistency level")
        }
        if let serialConsistency, !options.readSerialConsistency(serialConsistency) {
            throw ValidationError("'\(serialConsistency)' is neither SERIAL nor LOCAL_SERIAL")
        }
        return options
    }

    /// Names the options and variables that have no effect.
    private var warnings: [String] {
        let flags: [(name: String, isGiven: Bool)] = [
            ("--no-compact", noCompact), ("--cqlversion", cqlversion != nil), ("--debug", debug),
        ]
        var warnings: [String] = flags.filter(\.isGiven).map { "\($0.name) has no effect." }
        if let text = ProcessResources.environmentVariable("CQLSH_PORT"), !text.isEmpty, UInt16(text) == nil {
            warnings.append("CQLSH_PORT has no effect, because '\(text)' is not a port.")
        }
        return warnings
    }

}
