import AdminProtocol
package import DataModel

/// A nodetool command: one of Cassandra's, with the same meaning, or a Martlet extension.
package struct NodetoolCommand: Sendable, Equatable {
    /// A flag of one command, or an option with a value.
    package struct Option: Sendable {
        package let names: [String]
        /// The value's placeholder in the help; nil for a flag.
        package let value: String?
        package let help: String
        /// Whether the option is accepted only for compatibility with Cassandra. `help` then says why it has no effect.
        let isIgnored: Bool

        init(_ names: [String], value: String? = nil, _ help: String, isIgnored: Bool = false) {
            self.names = names
            self.value = value
            self.help = help
            self.isIgnored = isIgnored
        }
    }

    /// The implementation of a command.
    typealias Work = @Sendable (NodetoolCall) async throws(AdminClientError) -> NodetoolOutput

    enum Action: Sendable {
        case request(Work)
        /// The command has nothing to do, for the given reason.
        case unnecessary(String)
        /// The command is not supported, for the given reason.
        case unsupported(String)
    }

    package let name: String
    package let aliases: [String]
    /// The one-line description in the help.
    package let summary: String
    /// The operands as the help shows them.
    package let operands: String
    package let operandCounts: ClosedRange<Int>
    package let options: [Option]
    let action: Action

    init(
        _ name: String, aliases: [String] = [], _ summary: String, operands: String = "",
        _ operandCounts: ClosedRange<Int> = 0...0, options: [Option] = [], _ work: @escaping Work
    ) {
        self.name = name
        self.aliases = aliases
        self.summary = summary
        self.operands = operands
        self.operandCounts = operandCounts
        self.options = options
        self.action = .request(work)
    }

    /// Creates a Cassandra command that is unnecessary or unsupported in Martlet.
    init(_ name: String, _ action: Action) {
        self.name = name
        self.aliases = []
        self.operands = ""
        self.operandCounts = 0...1_000
        self.options = []
        self.action = action
        switch action {
        case .unnecessary(let explanation), .unsupported(let explanation): summary = explanation
        case .request: summary = ""
        }
    }

    var isImplemented: Bool { if case .request = action { true } else { false } }

    package static func == (left: NodetoolCommand, right: NodetoolCommand) -> Bool { left.name == right.name }

    /// The command with its operands and options.
    package var usage: String {
        var usage: String = "nodetool [OPTIONS] " + name
        for option in options {
            usage += " [\(option.names.joined(separator: " | "))\(option.value.map { " \($0)" } ?? "")]"
        }
        return operands.isEmpty ? usage : usage + " " + operands
    }

    /// The implemented commands, sorted by name.
    package static let all: [NodetoolCommand] =
        (RingCommands.all + SSTableCommands.all + SnapshotCommands.all + StatisticsCommands.all + SettingCommands.all
        + CIDRGroupCommands.all + SwitchCommands.all + AuditCommands.all + RepairCommands.all + MembershipCommands.all
        + BackupCommands.all + GuardrailCommands.all + ViewCommands.all + EncryptionCommands.all + DoctorCommands.all
        + JobCommands.all)
        .sorted {
            $0.name < $1.name
        }

    /// The Cassandra commands that only print an explanation, sorted by name.
    package static let absent: [NodetoolCommand] = AbsentCommands.all.sorted { $0.name < $1.name }

    package static func named(_ name: String) -> NodetoolCommand? {
        all.first { $0.name == name || $0.aliases.contains(name) } ?? absent.first { $0.name == name }
    }
}

/// The output of a command.
package struct NodetoolOutput: Sendable {
    package var json: JSONValue
    package var text: String
    /// Whether the command ran and found a condition on which it was told to fail.
    var failsCheck: Bool = false

    init(_ json: JSONValue, _ text: String) {
        self.json = json
        self.text = text
    }

    /// The output of a command that succeeds silently.
    static let done = NodetoolOutput(.object([]), "")
}

/// One invocation of a command: its arguments and the client for the node.
struct NodetoolCall: Sendable {
    let client: AdminClient
    let arguments: NodetoolArguments
    /// Prints progress.
    let writeError: @Sendable (String) -> Void
    /// Whether a progress line may overwrite the previous one.
    let canRedraw: Bool

    var operands: [String] { arguments.operands }
    var withPorts: Bool { arguments.printsPorts }

    func has(_ name: String) -> Bool { arguments.flags.contains(name) }
    func value(_ name: String) -> String? { arguments.values.last { $0.name == name }?.value }
    func values(_ name: String) -> [String] { arguments.values.filter { $0.name == name }.map(\.value) }

    /// Returns the raw JSON response.
    func get(_ path: String, _ query: [HTTPRequest.Parameter] = []) async throws(AdminClientError) -> JSONValue {
        try await client.get(path, query, as: Document.self).json
    }

    @discardableResult
    func post(_ path: String, _ query: [HTTPRequest.Parameter] = []) async throws(AdminClientError) -> JSONValue {
        try await client.post(path, query)
    }

    /// Starts a long-running operation on the node and waits for it.
    ///
    /// - Returns: the operation's report.
    func operate(
        _ path: String, _ query: [HTTPRequest.Parameter] = []
    ) async throws(AdminClientError) -> JSONValue {
        if has("--background") {
            let json: JSONValue = try await post(path, query + [HTTPRequest.Parameter("wait", "false")])
            self.writeError(
                "Running in the background as \(json["id"].plainText); 'nodetool operations' shows its progress.\n")
            return json
        }
        let progress: ProgressLine? = has("--progress") ? ProgressLine(writeError) : nil
        let report: OperationReport = try await client.operate(path, query) { report in
            progress?.append(OperationText.line(report))
        }
        guard report.state == .done else {
            throw .failed(report.reason ?? "The operation ended in state \(report.state.rawValue).")
        }
        return report.json
    }

    /// The options of all long-running commands.
    static let operationOptions: [NodetoolCommand.Option] = [
        NodetoolCommand.Option(["--progress"], "Print progress to standard error."),
        NodetoolCommand.Option(["--background"], "Return immediately; 'operations' shows the progress."),
    ]
}

extension [HTTPRequest.Parameter] {
    /// The parameters that have a value.
    static func given(_ pairs: KeyValuePairs<String, String?>) -> [HTTPRequest.Parameter] {
        pairs.compactMap { name, value in value.map { HTTPRequest.Parameter(name, $0) } }
    }

    /// Repeats one parameter for several values.
    static func many(_ name: String, _ values: some Sequence<String>) -> [HTTPRequest.Parameter] {
        values.map { HTTPRequest.Parameter(name, $0) }
    }

    /// Converts the operands `KEYSPACE TABLE…`, which most commands accept.
    static func tables(_ operands: [String]) -> [HTTPRequest.Parameter] {
        .given(["keyspace": operands.first]) + .many("table", operands.dropFirst())
    }
}
