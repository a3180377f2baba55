/// BACKUP, RESTORE and related statements.
extension CQLPrinter {
    func backup(_ statement: BackupStatement) -> String {
        action(statement.action) + with(statement.options.map(property))
    }

    private func action(_ action: BackupStatement.Action) -> String {
        switch action {
        case .backup(let source, let url): return "BACKUP \(scope(source)) TO \(string(url))"
        case .restore(let source, let url, let target, let time):
            var text: String = "RESTORE \(scope(source)) FROM \(string(url))"
            if case .keyspace(let keyspace)? = target { text += " AS " + name(keyspace) }
            if case .table(let table)? = target { text += " AS " + qualified(table) }
            if let time { text += " AS OF " + string(time) }
            return text
        case .verify(let id?, let url): return "VERIFY BACKUP \(string(id)) IN \(string(url))"
        case .verify(nil, let url): return "VERIFY BACKUP IN \(string(url))"
        case .drop(let id, let url): return "DROP BACKUP \(string(id)) IN \(string(url))"
        case .list(let url): return "SHOW BACKUPS IN \(string(url))"
        case .listJobs: return "SHOW BACKUP JOBS"
        case .cancelJob(let id): return "CANCEL BACKUP JOB \(string(id))"
        case .createSchedule(let schedule, let source, let url, let isConditional):
            return "CREATE BACKUP SCHEDULE \(ifNotExists(isConditional))\(name(schedule)) "
                + "FOR \(scope(source)) TO \(string(url))"
        case .alterSchedule(let schedule): return "ALTER BACKUP SCHEDULE \(name(schedule))"
        case .dropSchedule(let schedule, let isConditional):
            return "DROP BACKUP SCHEDULE \(ifExists(isConditional))\(name(schedule))"
        case .listSchedules: return "SHOW BACKUP SCHEDULES"
        }
    }

    private func scope(_ scope: BackupStatement.Scope) -> String {
        switch scope {
        case .cluster: "CLUSTER"
        case .keyspace(let keyspace): "KEYSPACE " + name(keyspace)
        case .table(let table): "TABLE " + qualified(table)
        }
    }
}
