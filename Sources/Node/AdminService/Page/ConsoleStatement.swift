import AdminProtocol
import CQL
import DataModel

/// A statement from the dashboard's query box, with its consistency level.
struct ConsoleStatement: Sendable {
    let text: String
    let consistency: Consistency

    /// A prefix such as `CONSISTENCY QUORUM`, with or without a semicolon, takes precedence over `level`.
    init(_ input: String, level: String?) throws(AdminFailure) {
        let chosen: Consistency = try Self.consistency(named: level ?? Consistency.localOne.name)
        let keyword: Substring = Self.firstWord(of: input[...])
        var (rest, prefixed): (Substring, Consistency) = (input[...], chosen)
        if keyword.uppercased() == "CONSISTENCY" {
            let name: Substring = Self.firstWord(of: input[keyword.endIndex...])
            prefixed = try Self.consistency(named: String(name))
            rest = input[name.endIndex...].drop { $0.isWhitespace || $0 == ";" }
        }
        if Self.firstWord(of: rest).uppercased() == "SERIAL" {
            throw .invalid("SERIAL CONSISTENCY cannot be set here: run the statement in martlet cql.")
        }
        (text, consistency) = (String(rest), prefixed)
        if text.isEmpty, !input.isEmpty {
            throw .invalid("CONSISTENCY applies to one statement here: write the statement after the level.")
        }
    }

    /// A warning about what the statement would drop or truncate; nil if it is not destructive.
    var destructiveWarning: String? {
        // Running the statement reports its syntax error.
        guard let parsed: ParsedStatement = try? CQLParser.parse(text) else { return nil }
        switch parsed.statement {
        case .truncate: return "This deletes all rows of the table on every node."
        case .dropKeyspace: return "This drops the keyspace with all its tables and their data."
        case .dropTable: return "This drops the table with all its data."
        case .dropType, .dropIndex, .dropView, .dropFunction, .dropAggregate, .dropTrigger:
            return "This drops part of the schema. Statements that depend on it will fail."
        case .dropRole, .dropUser, .dropIdentity: return "Clients that log in with this role or identity lose access."
        case .backup(let backup):
            switch backup.action {
            case .drop: return "This deletes the backup from its destination."
            case .dropSchedule: return "This stops the schedule's backups and its continuous archiving."
            case .restore where backup.options.contains { $0.name == BackupStatement.Option.overwrite.rawValue }:
                return "With overwrite = true, this replaces existing tables and their data."
            default: return nil
            }
        case .alterTable(let alteration):
            guard case .dropColumns = alteration.change else { return nil }
            return "This drops the columns with their values in all rows."
        default: return nil
        }
    }

    private static func firstWord(of text: Substring) -> Substring {
        // The splitter skips the whitespace and comments before a statement.
        var splitter: StatementSplitter = StatementSplitter()
        splitter.append(String(text))
        let start: Int = (splitter.next() ?? splitter.takeRemainder())?.range.lowerBound ?? 0
        return Substring(text.utf8.dropFirst(start)).prefix { !$0.isWhitespace && !";/-".contains($0) }
    }

    private static func consistency(named name: String) throws(AdminFailure) -> Consistency {
        let levels: [Consistency] = Consistency.allCases.filter { $0 != .nodeLocal }
        if let level: Consistency = Consistency(named: name), levels.contains(level) { return level }
        let names: String = levels.map(\.name).joined(separator: ", ")
        throw .invalid("'\(name.prefix(40))' is not a consistency level: use one of \(names).")
    }
}
