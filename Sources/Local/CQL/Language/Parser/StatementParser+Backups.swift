/// BACKUP, RESTORE and related statements. Their words are not keywords, so they remain names everywhere else.
extension StatementParser {
    /// Parses a backup statement, if one is next.
    mutating func backupStatement() throws(CQLSyntaxError) -> BackupStatement? {
        guard isAt(.identifier) || isAt(.create) || isAt(.alter) || isAt(.drop) || isAt(.list),
            let action = try backupAction()
        else {
            return nil
        }
        return BackupStatement(action, options: isAt(.with) ? try properties() : [])
    }

    private mutating func backupAction() throws(CQLSyntaxError) -> BackupStatement.Action? {
        if accept(words: "backup") { return .backup(try backupScope(), to: try text(after: .to)) }
        if accept(words: "restore") { return try restoreAction() }
        if accept(words: "verify", "backup") {
            return .verify(id: isAt(.in) ? nil : try backupID(), in: try text(after: .in))
        }
        if accept(words: "cancel", "backup") {
            try expect(word: "job")
            return .cancelJob(id: try backupID())
        }
        if accept(words: "create", "backup") {
            try expect(word: "schedule")
            let (ifNotExists, name): (Bool, String) = (try ifNotExists(), try name())
            try expect(word: "for")
            return .createSchedule(name: name, try backupScope(), to: try text(after: .to), ifNotExists: ifNotExists)
        }
        if accept(words: "alter", "backup") {
            try expect(word: "schedule")
            return .alterSchedule(name: try name())
        }
        if accept(words: "drop", "backup", "schedule") {
            let ifExists: Bool = try ifExists()
            return .dropSchedule(name: try name(), ifExists: ifExists)
        }
        if accept(words: "drop", "backup") { return .drop(id: try backupID(), in: try text(after: .in)) }
        // cqlsh does not send statements that begin with SHOW.
        for verb in ["show", "list"] {
            if accept(words: verb, "backups") { return .list(in: try text(after: .in)) }
            if accept(words: verb, "backup", "jobs") { return .listJobs }
            if accept(words: verb, "backup", "schedules") { return .listSchedules }
        }
        if accept(words: "show", "backup") { throw mismatch(expecting: "JOBS or SCHEDULES") }
        return nil
    }

    private mutating func restoreAction() throws(CQLSyntaxError) -> BackupStatement.Action {
        let source: BackupStatement.Scope = try backupScope()
        let url: String = try text(after: .from)
        var target: BackupStatement.Scope?
        if !isAt(.as, .of), accept(.as) {
            switch source {
            case .cluster: throw invalidStatement("Only a keyspace or a table can be restored under another name")
            case .keyspace: target = .keyspace(try keyspaceName())
            case .table: target = .table(try tableName())
            }
        }
        return .restore(source, from: url, target: target, asOf: accept(.as) ? try text(after: .of) : nil)
    }

    private mutating func backupScope() throws(CQLSyntaxError) -> BackupStatement.Scope {
        if accept(.cluster) { return .cluster }
        if accept(.keyspace) { return .keyspace(try keyspaceName()) }
        if accept(.table) { return .table(try tableName()) }
        throw mismatch(expecting: "CLUSTER, KEYSPACE or TABLE")
    }

    /// Reads an ID with or without quotes.
    private mutating func backupID() throws(CQLSyntaxError) -> String {
        if isAt(Lexeme.Kind.uuid), let literal = acceptLiteral() { return literal.rawText }
        return try text(after: nil)
    }

    private mutating func text(after keyword: Keyword?) throws(CQLSyntaxError) -> String {
        if let keyword { try expect(keyword) }
        if isAtBindMarker { throw invalidStatement("Bind variables cannot be used in backup statements") }
        return try stringText()
    }
}
