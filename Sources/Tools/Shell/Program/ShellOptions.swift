package import CQL
package import DataModel
package import Primitives

/// How rows are shown: for people, or for programs.
package enum ResultForm: Sendable {
    case table
    /// Comma-separated values with a header; text and nothing are told apart by quotes.
    case csv
    /// An object for each row, one a line.
    case json
}

/// What was asked for on the command line.
package struct ShellOptions: Sendable {
    package var hostName = "127.0.0.1"
    package var port: UInt16 = 9_042
    /// Statements to execute instead of reading any (`-e`).
    package var statements: String?
    /// A file of statements (`-f`).
    package var file: String?
    /// How files of statements and the input are written; nil for UTF-8, or what they say of themselves.
    package var encoding: TextEncoding?
    package var keyspace: String?
    /// Who logs in, where the server wants to know.
    package var login = Login()
    package var consistency: Consistency = .one
    package var serialConsistency: Consistency = .serial
    /// Nil for the newest that the server speaks.
    package var version: ProtocolVersion?
    /// Whether to speak TLS (`--ssl`), and how then.
    package var usesTLS = false
    package var security = ShellSecurity()
    package var connectTimeout: Duration = .seconds(5)
    package var requestTimeout: Duration = .seconds(10)
    /// How rows are shown.
    package var form: ResultForm = .table
    /// Whether CSV output has an apostrophe before text that a spreadsheet would evaluate.
    package var escapesFormulas: Bool = false
    /// The cqlshrc file, which has the defaults of COPY.
    package var configuration: ShellConfiguration = ShellConfiguration("")
    /// Sentences about options and settings that have no effect, shown once at the start.
    package var warnings: [String] = []
    /// Whether a script ends at its first error.
    package var stopsOnError: Bool = false
    /// Whether the elapsed time of each statement is shown.
    package var tellsElapsed: Bool = false
    /// Whether what is typed is kept for later sessions.
    package var keepsHistory = true
    /// Whether to behave as on a terminal whatever the input is.
    package var isTerminalForced = false
    /// Nil to use colours when the output is a terminal that has them.
    package var isColored: Bool?
    /// How timestamps are shown; nil for ISO dates.
    package var timeFormat: TimeFormat?
    /// The machine's time zone, which the prompt uses unless `timeFormat` has one.
    package var localZone: DisplayZone.Offset?
    package var floatPrecision = 5
    package var doublePrecision = 12
    /// How long a trace may take to become complete.
    package var traceWaitLimit: Duration = .seconds(10)
    /// The version that the banner shows.
    package var shellVersion = Release.name

    package init() {}

    /// Reads `host`, `host:port`, `[address]:port` or an IPv6 address; false when it is none of them.
    package mutating func readHost(_ text: String) -> Bool {
        if text.hasPrefix("[") {
            guard let end = text.firstIndex(of: "]") else { return false }
            hostName = String(text[text.index(after: text.startIndex)..<end])
            let rest: Substring = text[text.index(after: end)...]
            return rest.isEmpty || rest.hasPrefix(":") && readPort(rest.dropFirst())
        }
        let parts: [Substring] = text.split(separator: ":", omittingEmptySubsequences: false)
        hostName = parts.count == 2 ? String(parts[0]) : text
        return !hostName.isEmpty && (parts.count != 2 || readPort(parts[1]))
    }

    /// Reads the name of a consistency level; false when there is none of that name.
    package mutating func readConsistency(_ name: String) -> Bool {
        guard let level = Consistency(named: name) else { return false }
        consistency = level
        return true
    }

    /// Reads the name of a level of conditional statements; false for any other.
    package mutating func readSerialConsistency(_ name: String) -> Bool {
        guard let level = Consistency(named: name), level.isSerial else { return false }
        serialConsistency = level
        return true
    }

    /// Takes the number of a protocol version; false when we do not speak it.
    package mutating func readVersion(_ number: UInt8) -> Bool {
        guard let known = ProtocolVersion(rawValue: number), !known.isBeta else { return false }
        version = known
        return true
    }

    /// Shows timestamps in a named zone, or in `local`; false when there is no such zone.
    package mutating func readZone(_ name: String, findZone: (String) -> DisplayZone.Offset?) -> Bool {
        let offset: DisplayZone.Offset?
        switch name.lowercased() {
        case "local": offset = localZone
        case "utc": offset = { _ in 0 }
        default: offset = findZone(name)
        }
        guard let offset else { return false }
        timeFormat = timeFormat(in: DisplayZone(name: name, secondsAheadOfUTC: offset))
        return true
    }

    /// The format of timestamps. The prompt defaults to local time, unless the format would not show the offset.
    func timeFormat(isAtPrompt: Bool) -> TimeFormat? {
        guard isAtPrompt, let localZone, timeFormat?.timeZone == nil,
            timeFormat?.pattern.lowercased().contains("%z") ?? true
        else { return timeFormat }
        return timeFormat(in: DisplayZone(name: "local", secondsAheadOfUTC: localZone))
    }

    private func timeFormat(in zone: DisplayZone) -> TimeFormat {
        var format: TimeFormat = timeFormat ?? TimeFormat("%Y-%m-%d %H:%M:%S.%f%z", fractionDigits: 6)
        format.timeZone = zone
        return format
    }

    private mutating func readPort(_ text: Substring) -> Bool {
        guard let number = UInt16(text), number > 0 else { return false }
        port = number
        return true
    }
}
