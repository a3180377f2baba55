package import Environment
package import Logging
import Synchronization

/// The node's log, with one line per event.
package struct NodeLog: Sendable {
    private let current: Current
    private let time: any TimeSource
    private let write: @Sendable (String) -> Void
    /// The most recent warnings and errors.
    package let recent = RecentEvents()
    package let addresses: MemberAddresses = MemberAddresses()

    /// - Parameter write: receives each line, including its line feed. May be called from any thread.
    package init(levels: LogLevels, time: any TimeSource, write: @escaping @Sendable (String) -> Void) {
        self.current = Current(levels)
        self.time = time
        self.write = write
    }

    package static func silent(_ time: any TimeSource) -> NodeLog {
        NodeLog(levels: LogLevels(defaultLevel: .critical), time: time) { _ in }
    }

    /// Returns the logger of a component, such as `node` or `sessions`.
    package func logger(_ component: String) -> Logger {
        Logger(label: component) { label in
            LineLogHandler(
                label: label, levels: current, time: time, recent: recent, addresses: addresses, write: write)
        }
    }

    /// The current levels, shared by all loggers.
    final class Current: Sendable {
        private let levels: Mutex<LogLevels>
        private let initialLevels: LogLevels

        init(_ levels: LogLevels) {
            self.levels = Mutex(levels)
            self.initialLevels = levels
        }

        var now: LogLevels { levels.withLock { $0 } }

        func level(of component: String) -> Logger.Level { levels.withLock { $0.level(of: component) } }

        func change(_ body: (inout LogLevels) -> Void) {
            levels.withLock { body(&$0) }
        }

        func reset() {
            levels.withLock { $0 = initialLevels }
        }
    }

    package var levels: LogLevels { current.now }

    /// Sets a component's log level, or the default level if `component` is nil.
    package func setLevel(_ level: Logger.Level, of component: String?) {
        current.change { levels in
            if let component { levels.set(level, of: component) } else { levels.defaultLevel = level }
        }
    }

    /// Restores the levels configured at startup.
    package func resetLevels() {
        current.reset()
    }
}

/// The default log level, and the overrides for individual components.
package struct LogLevels: Sendable, Equatable {
    package var defaultLevel: Logger.Level
    private var byComponent: [String: Logger.Level] = [:]

    package init(defaultLevel: Logger.Level) {
        self.defaultLevel = defaultLevel
    }

    /// - Parameters:
    ///   - defaultLevel: the setting `log_level`.
    ///   - overrides: the setting `log_level_overrides`, as comma-separated `component=level` pairs.
    /// - Throws: an error that names the invalid entry.
    package init(defaultLevel: String, overrides: String) throws(ConfigurationError) {
        self.defaultLevel = try LogLevels.level(named: defaultLevel)
        for entry in overrides.split(separator: ",") {
            let sides = entry.split(separator: "=", omittingEmptySubsequences: false).map { LogLevels.trimmed($0) }
            guard sides.count == 2, !sides[0].isEmpty else {
                throw ConfigurationError(
                    "Invalid entry \"\(entry)\" for setting log_level_overrides: expected component=level.")
            }
            byComponent[sides[0]] = try LogLevels.level(named: sides[1])
        }
    }

    package func level(of component: String) -> Logger.Level { byComponent[component] ?? defaultLevel }

    package mutating func set(_ level: Logger.Level, of component: String) {
        byComponent[component] = level
    }

    /// The names of the components that log.
    package static let components: [String] = [
        "access", "admin", "audit", "backup", "changes", "cluster", "hints", "internode", "node", "schema", "sessions",
        "storage", "views",
    ]

    /// Parses a level name, including those of Java loggers. Returns nil for an unknown name.
    package static func level(ofWord word: String) -> Logger.Level? {
        switch word.lowercased() {
        case "warn": .warning
        case "all": .trace
        case "off": .critical
        default: Logger.Level(rawValue: word.lowercased())
        }
    }

    package static let names: [String] = Logger.Level.allCases.map(\.rawValue)

    private static func level(named name: String) throws(ConfigurationError) -> Logger.Level {
        guard let level = Logger.Level(rawValue: name) else {
            throw ConfigurationError(
                "Unknown log level \"\(name)\": expected one of \(names.joined(separator: ", ")).")
        }
        return level
    }

    private static func trimmed(_ text: Substring) -> String {
        String(text.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
    }
}
