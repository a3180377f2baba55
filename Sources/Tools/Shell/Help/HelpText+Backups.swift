/// Help on backup and restore.
extension HelpText {
    static let backupStatements: [HelpTopic] = [
        HelpTopic(
            "BACKUP",
            syntax: """
                BACKUP {CLUSTER | KEYSPACE <keyspace> | TABLE <table>} TO '<url>'
                  [WITH {{detached | incremental} = {true | false} |
                  throttle = '<rate>'} [AND …]]
                """,
            """
            Returns when the backup is complete, unless it is detached. Ctrl-C cancels
            it. The setting backup_destinations must allow the URL.

              BACKUP KEYSPACE shop TO 's3://bucket/prefix' WITH throttle = '50MiB/s';
            """),
        HelpTopic(
            "RESTORE",
            syntax: """
                RESTORE {CLUSTER | KEYSPACE <keyspace> | TABLE <table>} FROM '<url>'
                  [AS <name>] [AS OF '<time>']
                  [WITH {{overwrite | detached | dry_run | salvage | successor} =
                  {true | false} | backup = '<id>' |
                  {replication | datacenters} = <map> | throttle = '<rate>'} [AND …]]
                """,
            """
            Restores the latest backup by default. AS OF needs a continuous schedule.
            AS OF 'latest' restores everything that the destination has.
            Existing tables are replaced only with overwrite = true.

              RESTORE TABLE shop.orders FROM 's3://bucket/prefix' AS shop.orders_before
                AS OF '2026-12-01 10:15:00Z';
            """),
        HelpTopic(
            "SHOW BACKUPS", aliases: ["LIST BACKUPS", "SHOW BACKUP", "SHOW BACKUP JOBS", "SHOW BACKUP SCHEDULES"],
            syntax: """
                {SHOW | LIST} BACKUPS IN '<url>'
                {SHOW | LIST} BACKUP {JOBS | SCHEDULES}
                """,
            "Lists the backups in a destination, or the cluster's jobs or schedules."),
        HelpTopic(
            "VERIFY BACKUP",
            syntax: """
                VERIFY BACKUP ['<id>'] IN '<url>'
                  [WITH {detached = {true | false} | throttle = '<rate>'} [AND …]]
                """,
            "Reads a backup, by default the latest, and checks it without restoring it."),
        HelpTopic(
            "DROP BACKUP", aliases: ["DROP BACKUP SCHEDULE"],
            syntax: """
                DROP BACKUP '<id>' IN '<url>' [WITH detached = {true | false}]
                DROP BACKUP SCHEDULE [IF EXISTS] <name>
                """,
            "Deletes a backup or a schedule. Dropping a schedule keeps its backups."),
        HelpTopic(
            "CANCEL BACKUP JOB", syntax: "CANCEL BACKUP JOB '<id>'", "Stops a backup, a restore or a verification."),
        HelpTopic(
            "CREATE BACKUP SCHEDULE", aliases: ["ALTER BACKUP SCHEDULE"],
            syntax: """
                CREATE BACKUP SCHEDULE [IF NOT EXISTS] <name>
                  FOR {CLUSTER | KEYSPACE <keyspace> | TABLE <table>} TO '<url>'
                  WITH {{every | retention | archive_interval} = '<interval>' |
                  {continuous | verify} = {true | false} | time_of_day = '<time>' |
                  throttle = '<rate>'} [AND …]
                """,
            """
            Without a retention, backups never expire. A continuous schedule allows
            point-in-time restore. ALTER BACKUP SCHEDULE takes a name and these options.

              CREATE BACKUP SCHEDULE daily FOR CLUSTER TO 's3://bucket/prefix'
                WITH every = '24h' AND retention = '7d' AND continuous = true;
            """),
    ]
}
