/// The named clauses that the syntax of statements refers to.
extension HelpText {
    /// A clause may refer only to those after it.
    static let clauses: [(name: String, syntax: String)] = [
        (
            "<relation>",
            """
            <column> {<operator> | [NOT] IN | [NOT] CONTAINS [KEY] | LIKE} <value>
            <column> BETWEEN <value> AND <value>
            [TOKEN] (<column> [, …]) {<operator> | IN} <value>
            """
        ),
        ("<parameter>", "TTL <seconds> | TIMESTAMP <microseconds> | TIMEOUT <duration>"),
        ("<keyspace_option>", "replication = <map> | durable_writes = {true | false}"),
        (
            "<change>",
            """
            ADD [IF NOT EXISTS] {<column_definition> | (<column_definition> [, …])}
            DROP [IF EXISTS] {<column> | (<column> [, …])}
              [USING TIMESTAMP <microseconds>]
            RENAME [IF EXISTS] {<column> TO <name>} [AND …]
            ALTER [IF EXISTS] <column> {MASKED WITH {DEFAULT | <mask>} |
              CHECK <constraint> [AND …] | DROP {MASKED | CHECK}}
            DROP COMPACT STORAGE
            WITH <table_option> [AND …]
            """
        ),
        (
            "<column_definition>",
            """
            <name> <data_type> [STATIC] [MASKED WITH {DEFAULT | <mask>}]
              [CHECK <constraint> [AND …]]
            """
        ),
        (
            "<constraint>",
            """
            NOT NULL | JSON
            {<name> | {LENGTH | OCTET_LENGTH | REGEXP}()} <operator> <value>
            """
        ),
        ("<primary_key>", "PRIMARY KEY ({<name> | (<name> [, …])} [, <name> [, …]])"),
        ("<clustering_order>", "CLUSTERING ORDER BY ({<name> {ASC | DESC}} [, …])"),
        (
            "<table_option>",
            """
            {compaction | compression | caching | tombstone_gc | extensions} = <map>
            {default_time_to_live | gc_grace_seconds | bloom_filter_fp_chance |
              crc_check_chance | min_index_interval | max_index_interval |
              memtable_flush_period_in_ms} = <number>
            {comment | read_repair | speculative_retry | additional_write_policy |
              memtable | id | transactional_mode} = <value>
            {allow_auto_snapshot | incremental_backups} = {true | false}
            cdc = {true | false | <map>}
            """
        ),
        (
            "<role_option>",
            """
            [HASHED] PASSWORD = '<text>' | GENERATED PASSWORD
            {LOGIN | SUPERUSER} = {true | false}
            ACCESS TO {DATACENTERS <value> | ALL DATACENTERS}
            ACCESS FROM {CIDRS <value> | ALL CIDRS}
            """
        ),
        (
            "<user_options>",
            """
            [WITH {[HASHED] PASSWORD '<text>' | GENERATED PASSWORD}]
              [SUPERUSER | NOSUPERUSER]
            """
        ),
        (
            "<permissions>",
            """
            ALL [PERMISSIONS]
            {{SELECT | MODIFY | CREATE | ALTER | DROP | AUTHORIZE | DESCRIBE | EXECUTE |
              UNMASK | SELECT_MASKED | BACKUP | RESTORE} [PERMISSION]} [, …]
            """
        ),
        (
            "<resource>",
            """
            ALL KEYSPACES | [ALL TABLES IN] KEYSPACE <keyspace> | [TABLE] <table>
            ALL ROLES | ROLE <role> | ALL FUNCTIONS [IN KEYSPACE <keyspace>]
            ALL MBEANS
            """
        ),
    ]
}
