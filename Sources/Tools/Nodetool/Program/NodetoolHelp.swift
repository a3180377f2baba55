import AdminProtocol

/// The help text of nodetool.
enum NodetoolHelp {
    static let overview: String = {
        var lines: [String] = [
            "usage: nodetool [-h HOST] [-p PORT] [-pp] [-F table|json|yaml] COMMAND [ARGUMENT…]", "", "Commands:",
        ]
        for command in NodetoolCommand.all {
            lines.append("    " + TextTable.padded(command.name, 30) + command.summary)
        }
        lines += ["", "Cassandra commands that do not apply (each prints an explanation):", ""]
        var line = "   "
        for command in NodetoolCommand.absent {
            if line.count + command.name.count > 100 {
                lines.append(line)
                line = "   "
            }
            line += " " + command.name
        }
        lines += [line, "", "Options:"]
        lines += options
        lines += ["", "See 'nodetool help COMMAND' for one command."]
        return lines.joined(separator: "\n") + "\n"
    }()

    static func text(of command: NodetoolCommand) -> String {
        guard command.isImplemented else { return command.summary + "\n" }
        var lines: [String] = ["usage: \(command.usage)", "", command.summary + "."]
        if !command.aliases.isEmpty { lines.append("Aliases: \(command.aliases.joined(separator: ", ")).") }
        if !command.options.isEmpty { lines.append("") }
        for option in command.options {
            let names: String = option.names.joined(separator: ", ") + (option.value.map { " \($0)" } ?? "")
            lines.append("    " + TextTable.padded(names, 34) + " " + option.help)
        }
        lines += ["", "Global options:"]
        return (lines + options).joined(separator: "\n") + "\n"
    }

    private static let options: [String] = [
        "    -h, --host HOST[:PORT]    The node (default: 127.0.0.1).",
        "    -p, --port PORT           Its admin port (default: 7199).",
        "    -pp, --print-port         Show addresses with their ports.",
        "    -F, --format FORMAT       table (the default), json or yaml.",
        "    -u, --username NAME       The username, if the admin port requires one (also: MARTLET_USERNAME).",
        "    -pw, --password WORD      The password, visible to other users in the process list.",
        "    -pwf, --password-file FILE    Read the password from a file with one username and password per line. Without",
        "                              -pw or -pwf, it comes from MARTLET_PASSWORD or a prompt.",
        "    --ssl                     Connect with TLS; the server certificate must be valid for HOST.",
        "    --cafile FILE             With --ssl: trust the CA certificates in this PEM file instead of the system's.",
        "    --cert FILE, --key FILE   With --ssl: the client certificate and private key, in PEM; one file may",
        "                              contain both.",
        "    --insecure-no-verify      With --ssl: skip certificate verification. Insecure: an impostor can get the password.",
        "",
        "Exit status: 0 on success, 1 for an invalid command, 2 if the command failed.",
    ]
}
