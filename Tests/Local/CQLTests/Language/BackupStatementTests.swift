import CQL
import Testing

@Suite struct BackupStatementTests {
    @Test(arguments: [
        "BACKUP CLUSTER TO 's3://b/env=prod'", "BACKUP KEYSPACE backup TO 'file:///a@b' WITH detached = true",
        "BACKUP TABLE \"K\".passwords TO 'file:///it''s' WITH throttle = '1MiB/s' AND incremental = false",
        "RESTORE TABLE k.t FROM 'u' AS k.as AS OF '2026-12-01 10:15:00Z'", "RESTORE CLUSTER FROM 'u' AS OF '1'",
        "RESTORE KEYSPACE k FROM 'u' AS l WITH replication = {'class': 'SimpleStrategy', 'replication_factor': '1'}",
        "SHOW BACKUPS IN 'u'", "SHOW BACKUP JOBS", "SHOW BACKUP SCHEDULES", "VERIFY BACKUP IN 'u'",
        "VERIFY BACKUP 'i' IN 'u'", "DROP BACKUP 'i' IN 'u'", "CANCEL BACKUP JOB 'i'",
        "CREATE BACKUP SCHEDULE IF NOT EXISTS for FOR TABLE t TO 'u' WITH every = '1d'",
        "DROP BACKUP SCHEDULE IF EXISTS s",
    ])
    func aStatementIsPrintedAndLoggedAsWritten(text: String) throws {
        #expect(try CQLParser.parse(text).statement.cqlText == text)
        #expect(try CQLParser.parse(text.replacing("SHOW", with: "list")).statement.cqlText == text)
        #expect(BackupStatement.begins(" /* a */ -- b\n" + text.lowercased()))
        #expect(!StatementSecrets.containsSecrets(text))
    }

    @Test(arguments: [
        "SELECT backup, restore, show, job FROM backups", "DROP TABLE backup", "GRANT backup TO restore",
        "GRANT BACKUP, RESTORE ON backup TO restore", "LIST BACKUP ON jobs",
    ])
    func itsWordsRemainNames(text: String) throws {
        if case .backup = try CQLParser.parse(text).statement { Issue.record("parsed as a backup statement") }
    }

    @Test(arguments: [
        "BACKUP k TO 'u'", "BACKUP CLUSTER TO ?", "RESTORE CLUSTER FROM 'u' AS k", "DROP BACKUP IN 'u'", "SHOW BACKUP",
    ])
    func aMalformedStatementIsRefused(text: String) {
        #expect(throws: CQLSyntaxError.self) { try CQLParser.parse(text) }
    }

    @Test(
        arguments: [
            "'s3://id:hunter2@b/p'", "'s3://id:a/hunter2@b'", "$$s3://b?key=hunter2$$", "'s3://id:hunter2'",
            "'s3://id:hunter2@b",
            "s3://id:hunter2@b", "\"s3://id:hunter2@b\"", "'s3://id:hunter2@b' oops", "'u' WITH secret = 'hunter2'",
            "'u' WITH secret = hunter2", "'u' WITH s3 = {'key': 'hunter2'} AND AND", "'u' CREDENTIALS 'hunter2'",
            "'u' WITH replication = {'key': 'hunter2'}",
        ], ["BACKUP CLUSTER TO ", "DROP BACKUP 'i' IN ", "CREATE BACKUP SCHEDULE s FOR CLUSTER TO ", "SHOW BACKUPS "])
    func credentialsAreHiddenFromLogsAndSyntaxErrors(ending: String, start: String) {
        let shown: String = StatementSecrets.redacted(start + ending)
        #expect(shown.hasPrefix(start) && !shown.contains("hunter2"))
        do { _ = try CQLParser.parse(start + ending) } catch { #expect(!error.description.contains("hunter2")) }
    }
}
