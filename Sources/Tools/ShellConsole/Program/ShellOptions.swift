package import CQL
package import DataModel
package import Primitives
package import Shell

/// The output format of results.
package enum ResultFormat: Sendable {
    case table
    /// CSV with a header. Quotes distinguish empty text from null.
    case csv
    /// One JSON object per row and line.
    case json
}

/// The shell's command-line options.
package struct ShellOptions: Sendable {
    package var hostName = "127.0.0.1"
    package var port: UInt16 = 9_042
    /// Statements to execute instead of reading any (`-e`).
    package var statements: String?
    /// A file of statements (`-f`).
    package var file: String?
    /// The encoding of scripts and standard input; nil for UTF-8 or for the encoding of a byte order mark.
    package var encoding: TextEncoding?
    package var keyspace: String?
    /// The credentials, in case the server requires authentication.
    package var login = Login()
    package var consistency: Consistency = .one
    package var serialConsistency: Consistency = .serial
    /// Nil for the newest version that the server supports.
    package var version: ProtocolVersion?
    /// Whether to use TLS (`--ssl`). `security` has its settings.
    package var usesTLS = false
    package var security = ShellSecurity()
    package var connectTimeout: Duration = .seconds(5)
    package var requestTimeout: Duration = .seconds(10) {
        didSet { waitsForAggregates = false }
    }
    /// Whether an aggregate may outlast the timeout while the server shows progress. Not if the user has set one.
    package private(set) var waitsForAggregates: Bool = true
    package var resultFormat: ResultFormat = .table
    /// Whether CSV output prefixes an apostrophe to text that a spreadsheet would evaluate.
    package var escapesFormulas: Bool = false
    /// The cqlshrc file, which has the defaults of COPY.
    package var configuration: ShellConfiguration = ShellConfiguration("")
    /// Warnings about options and settings that have no effect, shown once at startup.
    package var warnings: [String] = []
    /// Whether a script ends at its first error.
    package var stopsOnError: Bool = false
    package var showsElapsed: Bool = false
    /// Whether the input history is saved for later sessions.
    package var keepsHistory = true
    /// Whether to behave interactively even if the input is not a terminal.
    package var isTerminalForced = false
    /// Nil to use colors if the output is a terminal that supports them.
    package var isColored: Bool?
    /// The format of timestamps; nil for ISO 8601.
    package var timeFormat: TimeFormat?
    /// The machine's time zone, which the prompt uses unless `timeFormat` has one.
    package var localZone: DisplayZone.Offset?
    package var floatPrecision = 5
    package var doublePrecision = 12
    /// How long to wait for a trace to complete.
    package var traceWaitLimit: Duration = .seconds(10)
    /// The version that the banner shows.
    package var shellVersion = Release.name

    package init() {}

    /// Parses `host`, `host:port`, `[address]:port` or an IPv6 address. Returns false for anything else.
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

    /// Parses a consistency level. Returns false for an unknown name.
    package mutating func readConsistency(_ name: String) -> Bool {
        guard let level = Consistency(named: name) else { return false }
        consistency = level
        return true
    }

    /// Parses a serial consistency level. Returns false for any other name.
    package mutating func readSerialConsistency(_ name: String) -> Bool {
        guard let level = Consistency(named: name), level.isSerial else { return false }
        serialConsistency = level
        return true
    }

    /// Sets the protocol version. Returns false if it is not supported.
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
