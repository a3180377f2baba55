import DataModel
import Foundation

/// A statement of a script, what goes with it, and the answers that are right.
struct OracleStatement: Sendable {
    /// Counted from 1, in the script.
    let line: Int
    /// As the script has it, `@ks` and `@x500` included.
    let text: String
    /// How often the script has had this text by now, from 1 on: with the text, the name of the statement.
    let occurrence: Int
    /// What stands before it: `prepared`, `page`, `wait`, `any`, `time`, each with what follows it.
    let marks: [String: String]
    /// Who asks; nil for the user of the whole script.
    let user: OracleUser?
    /// The node that is asked, counted from 1, and the consistency level: `@on` and `@consistency`.
    let route: OracleRoute
    /// What is done to the cluster first, in order.
    let events: [OracleEvent]
    /// Cassandra's answer.
    let cassandra: [String]
    /// Our answer where it is another one on purpose.
    let instead: [String]?

    /// What has to come.
    var expected: [String] { instead ?? cassandra }
    var name: String { "\(occurrence) \(text)" }
}

struct OracleUser: Hashable, Sendable {
    let name: String
    let password: String
}

struct OracleRoute: Sendable {
    var node = 1
    var consistency = Consistency.one
}

/// `@flush`, `@compact`, `@down NODE` or `@up NODE`. Nodes are counted from 1.
enum OracleEvent: Equatable, Sendable {
    case flush
    case compact
    case down(Int)
    case up(Int)
}

struct MalformedDirective: Error, Equatable {
    let line: Int
    let text: String
}

/// The directives that a script has had so far.
private struct OracleDirectives {
    var nodeCount = 1
    var settings: [String: String] = [:]
    var user: OracleUser?
    var route = OracleRoute()
    var marks: [String: String] = [:]
    var events: [OracleEvent] = []

    /// - Returns: whether the directive is known and well formed.
    mutating func apply(_ name: String, _ value: String, isBeforeStatements: Bool) -> Bool {
        let words: [String] = value.split(separator: " ", maxSplits: 1).map { String($0) }
        let node: Int? = Int(value).flatMap { (1...nodeCount).contains($0) ? $0 : nil }
        switch (name, node) {
        case ("nodes", _):
            guard isBeforeStatements, let count = Int(value), (1...7).contains(count) else { return false }
            nodeCount = count
        case ("set", _):
            guard isBeforeStatements, words.count == 2 else { return false }
            settings[words[0]] = words[1]
        case ("consistency", _):
            guard let level = Consistency.allCases.first(where: { $0.name == value }) else { return false }
            route.consistency = level
        case ("user", _): user = words.count == 2 ? OracleUser(name: words[0], password: words[1]) : nil
        case ("on", let node?): route.node = node
        case ("down", let node?): events.append(.down(node))
        case ("up", let node?): events.append(.up(node))
        case ("flush", _) where value.isEmpty: events.append(.flush)
        case ("compact", _) where value.isEmpty: events.append(.compact)
        case ("prepared", _), ("page", _), ("wait", _), ("any", _), ("time", _): marks[name] = value
        default: return false
        }
        return true
    }
}

/// A file of `Tests/Oracle`; docs/TESTING.md has its form.
struct OracleScript: Sendable {
    static let folder: URL = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent()
        .appending(path: "Oracle")

    let name: String
    let statements: [OracleStatement]
    /// How many nodes the cluster has, each of them a replica of the script's keyspace: `@nodes`.
    let nodeCount: Int
    /// Keys of `conf/martlet.yaml`, for all nodes: `@set`.
    let settings: [String: String]

    var path: String { OracleScript.folder.appending(path: name + ".cqltest").path }

    init(reading name: String) throws {
        let url: URL = OracleScript.folder.appending(path: name + ".cqltest")
        try self.init(name: name, text: try String(contentsOf: url, encoding: .utf8))
    }

    init(name: String, text: String) throws {
        self.name = name
        let lines: [Substring] = text.split(separator: "\n", omittingEmptySubsequences: false)
        var statements: [OracleStatement] = []
        var occurrences: [Substring: Int] = [:]
        var directives = OracleDirectives()
        var index = 0

        func answer() -> [String] {
            let start: Int = index
            while index < lines.count, OracleScript.isAnswer(lines[index]) { index += 1 }
            // Martlet's views are not experimental.
            return lines[start..<index].filter { !$0.hasPrefix("warning Materialized views are experimental") }.map {
                String($0)
            }
        }

        while index < lines.count {
            let line: Substring = lines[index]
            index += 1
            if line.hasPrefix("@") {
                let parts: [Substring] = line.dropFirst().split(separator: " ", maxSplits: 1)
                let value: String = parts.count > 1 ? String(parts[1]) : ""
                guard directives.apply(String(parts.first ?? ""), value, isBeforeStatements: statements.isEmpty) else {
                    throw MalformedDirective(line: index, text: String(line))
                }
            }
            guard line.hasPrefix("> ") else { continue }
            let statement: Substring = line.dropFirst(2)
            let number: Int = index
            let cassandra: [String] = answer()
            var instead: [String]?
            if index < lines.count, lines[index].hasPrefix("instead ") {
                index += 1
                instead = answer()
            }
            occurrences[statement, default: 0] += 1
            statements.append(
                OracleStatement(
                    line: number, text: String(statement), occurrence: occurrences[statement, default: 0],
                    marks: directives.marks, user: directives.user, route: directives.route,
                    events: directives.events, cassandra: cassandra, instead: instead))
            directives.marks = [:]
            directives.events = []
        }
        self.nodeCount = directives.nodeCount
        self.settings = directives.settings
        self.statements = statements
    }

    private static func isAnswer(_ line: Substring) -> Bool {
        let word: Substring = line.prefix { $0.isLetter }
        return ["ok", "columns", "row", "error", "warning", "page"].contains(word)
    }
}
