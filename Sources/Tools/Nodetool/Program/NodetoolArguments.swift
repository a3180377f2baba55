package import AdminProtocol
import Primitives

/// A parsed nodetool command line.
package struct NodetoolArguments: Equatable, Sendable {
    package enum Format: String, CaseIterable, Sendable {
        case table, json, yaml
    }

    package enum Request: Equatable, Sendable {
        case run(NodetoolCommand)
        /// The general help, or the help for one command.
        case help(NodetoolCommand?)
    }

    /// An invalid command line.
    package struct Fault: Error, Equatable, Sendable {
        package let message: String
    }

    package var host = "127.0.0.1"
    package var port: UInt16 = 7_199
    /// Whether the host and the port were given explicitly.
    package private(set) var isHostGiven = false
    package private(set) var isPortGiven = false
    /// The port in `-h HOST:PORT`.
    private var portOfHost: UInt16?
    package var format = Format.table
    /// Whether addresses are shown with their port.
    package var printsPorts = false
    package var user: String?
    package var password: String?
    package var passwordFile: String?
    package var usesTLS = false
    /// The CA certificates that verify the node's certificate; nil for the system's trust store.
    package var trustFile: String?
    /// The files with the client certificate and its key; nil for none.
    package var certificateFile: String?
    package var keyFile: String?
    package var skipsVerification = false
    package var request = Request.help(nil)
    package var operands: [String] = []
    /// Notes about options that have no effect, with the reasons.
    package var warnings: [String] = []
    /// The command's flags that were given, by primary name.
    package var flags: [String] = []
    /// The command's options that were given with a value, by primary name.
    package var values: [HTTPRequest.Parameter] = []

    /// Options may precede or follow the command; `--` ends them.
    package init(_ arguments: [String]) throws(Fault) {
        var rest: ArraySlice<String> = arguments[...]
        var command: NodetoolCommand?
        var isHelp = false
        var endsOptions = false
        while let argument = rest.popFirst() {
            if !endsOptions, argument == "--" {
                endsOptions = true
            } else if !endsOptions, argument.hasPrefix("-"), argument != "-", !isOperand(argument, of: command) {
                if argument == "--help" {
                    isHelp = true
                } else if argument.hasPrefix("-D"), argument.contains("=") {
                    warnings.append("\(argument) is ignored: it is a JVM option.")
                } else {
                    try parseOption(argument, &rest, of: command)
                }
            } else if command == nil, !isHelp, argument == "help" {
                isHelp = true
            } else if command == nil {
                command = try NodetoolArguments.command(argument)
            } else {
                operands.append(argument)
            }
        }
        if isHelp || command == nil {
            request = .help(command)
        } else if let command {
            request = .run(command)
            if !usesTLS, trustFile != nil || skipsVerification {
                throw Fault(message: "--cafile and --insecure-no-verify require --ssl.")
            }
            if !usesTLS, certificateFile != nil || keyFile != nil {
                throw Fault(message: "--cert and --key require --ssl.")
            }
            if trustFile != nil, skipsVerification {
                throw Fault(message: "--cafile and --insecure-no-verify cannot be combined.")
            }
            try checkOperands(of: command)
        }
        if let portOfHost {
            guard !isPortGiven || port == portOfHost else {
                throw Fault(message: "-h specifies port \(portOfHost) and -p specifies \(port); use only one of them.")
            }
            (port, isPortGiven) = (portOfHost, true)
        }
    }

    /// A negative number is an operand if the command has any. The node rejects `setcompactionthroughput -1`.
    private func isOperand(_ argument: String, of command: NodetoolCommand?) -> Bool {
        guard let command, command.operandCounts.upperBound > 0 || !command.isImplemented else { return false }
        if !command.isImplemented {
            // An absent command ignores its arguments. Only global options apply, such as the output format.
            let name = String(argument.prefix { $0 != "=" })
            return !NodetoolArguments.optionsWithValue.contains(name)
                && !NodetoolArguments.switches.contains(name) && name != "--help"
        }
        return Double(argument) != nil && !command.options.contains { $0.names.contains(argument) }
    }

    private mutating func parseOption(
        _ argument: String, _ rest: inout ArraySlice<String>, of command: NodetoolCommand?
    ) throws(Fault) {
        let parts: [Substring] = argument.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let isJoined: Bool = argument.hasPrefix("--") && parts.count == 2
        let name: String = isJoined ? String(parts[0]) : argument
        if let option = command?.options.first(where: { $0.names.contains(name) }), option.value != nil || !isJoined {
            if option.isIgnored { warnings.append("\(name) has no effect: \(option.help)") }
            if option.value == nil { return flags.append(option.names[0]) }
            guard let value = isJoined ? String(parts[1]) : rest.popFirst() else {
                throw Fault(message: "The option \(name) needs a value.")
            }
            return values.append(HTTPRequest.Parameter(option.names[0], value))
        }
        if NodetoolArguments.switches.contains(name), !isJoined {
            switch name {
            case "--ssl": usesTLS = true
            case "--insecure-no-verify": skipsVerification = true
            default: printsPorts = true
            }
            return
        }
        guard NodetoolArguments.optionsWithValue.contains(name) else {
            throw Fault(message: "There is no option \(name)\(command.map { " of \($0.name)" } ?? "").")
        }
        guard let value = isJoined ? String(parts[1]) : rest.popFirst() else {
            throw Fault(message: "The option \(name) needs a value.")
        }
        switch name {
        case "-h", "--host": try parseHost(value)
        case "-p", "--port":
            port = try NodetoolArguments.port(value)
            isPortGiven = true
        case "-F", "--format":
            guard let known = Format(rawValue: value) else {
                throw Fault(message: "The format must be table, json or yaml, not \(value).")
            }
            format = known
        case "-u", "--username": user = value
        case "-pw", "--password": password = value
        case "--cafile": trustFile = value
        case "--cert": certificateFile = value
        case "--key": keyFile = value
        default: passwordFile = value
        }
    }

    /// Parses `HOST`, `HOST:PORT`, `[ADDRESS]:PORT` or an IPv6 address.
    private mutating func parseHost(_ text: String) throws(Fault) {
        (host, portOfHost, isHostGiven) = (text, nil, true)
        var rest = Substring(text)
        if text.hasPrefix("["), let end = text.firstIndex(of: "]") {
            host = String(text[..<end].dropFirst())
            rest = text[end...].dropFirst()
            guard !host.isEmpty, rest.isEmpty || rest.hasPrefix(":") else {
                throw Fault(message: "\(text) is not a host.")
            }
        }
        let parts: [Substring] = rest.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2 else { return }
        if !text.hasPrefix("[") { host = String(parts[0]) }
        guard !host.isEmpty else { throw Fault(message: "\(text) is not a host.") }
        portOfHost = try NodetoolArguments.port(String(parts[1]))
    }

    private static func port(_ text: String) throws(Fault) -> UInt16 {
        guard let number = UInt16(text), number > 0 else { throw Fault(message: "\(text) is not a port.") }
        return number
    }

    private static let optionsWithValue: [String] = [
        "-h", "--host", "-p", "--port", "-F", "--format", "-u", "--username", "-pw", "--password", "-pwf",
        "--password-file", "--cafile", "--cert", "--key",
    ]
    private static let switches: [String] = ["-pp", "--print-port", "--ssl", "--insecure-no-verify"]

    private static func command(_ name: String) throws(Fault) -> NodetoolCommand {
        if let command = NodetoolCommand.named(name) { return command }
        let names: [String] = NodetoolCommand.all.map(\.name)
        guard let nearest = EditDistance.nearest(to: name, among: names),
            EditDistance.between(name, nearest) <= max(2, name.utf8.count / 3)
        else { throw Fault(message: "There is no command \(name).") }
        throw Fault(message: "There is no command \(name). Did you mean \(nearest)?")
    }

    private func checkOperands(of command: NodetoolCommand) throws(Fault) {
        if command.operandCounts.contains(operands.count) { return }
        if command.operands.isEmpty { throw Fault(message: "\(command.name) takes no arguments.") }
        throw Fault(message: "\(command.name) takes the arguments \(command.operands).")
    }
}
