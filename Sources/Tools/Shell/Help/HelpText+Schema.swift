/// Help on the statements that change the schema.
extension HelpText {
    static let schemaStatements: [HelpTopic] = [
        HelpTopic(
            "CREATE KEYSPACE",
            syntax: "CREATE KEYSPACE [IF NOT EXISTS] <name> WITH <keyspace_option> [AND …]",
            """
            Creates a keyspace with a replication factor for each datacenter.

              CREATE KEYSPACE shop WITH replication =
                {'class': 'NetworkTopologyStrategy', 'datacenter1': 3};
            """),
        HelpTopic(
            "ALTER KEYSPACE",
            syntax: "ALTER KEYSPACE [IF EXISTS] <keyspace> WITH <keyspace_option> [AND …]",
            "A change of replication streams the data to the new replicas."),
        HelpTopic(
            "DROP KEYSPACE",
            syntax: "DROP KEYSPACE [IF EXISTS] <keyspace>",
            "Removes a keyspace with its tables, types and indexes."),
        HelpTopic(
            "CREATE TABLE", aliases: ["CREATE COLUMNFAMILY", "CHECK"],
            syntax: """
                CREATE TABLE [IF NOT EXISTS] <name>
                  ({<column_definition> [PRIMARY KEY] | <primary_key>} [, …])
                  [WITH {<table_option> | <clustering_order> | COMPACT STORAGE} [AND …]]
                CREATE TABLE [IF NOT EXISTS] <name> LIKE <table>
                  [WITH {<table_option> | INDEXES} [AND …]]
                """,
            """
            The first part of the primary key is the partition key. The others are
            clustering columns, which sort the rows of a partition.

              CREATE TABLE visits (page text, at timestamp, who text,
                PRIMARY KEY (page, at)) WITH CLUSTERING ORDER BY (at DESC);
            """),
        HelpTopic(
            "ALTER TABLE",
            syntax: "ALTER TABLE [IF EXISTS] <table> <change>",
            """
            Only primary key columns can be renamed. A column cannot change its type.

              ALTER TABLE visits ADD referrer text;
            """),
        HelpTopic(
            "DROP TABLE", aliases: ["DROP COLUMNFAMILY"],
            syntax: "DROP TABLE [IF EXISTS] <table>",
            "Removes a table with its data and indexes."),
        HelpTopic(
            "CREATE TYPE",
            syntax: "CREATE TYPE [IF NOT EXISTS] <name> ({<field> <data_type>} [, …])",
            """
            Creates a user-defined type.

              CREATE TYPE address (street text, city text);
            """),
        HelpTopic(
            "ALTER TYPE",
            syntax: """
                ALTER TYPE [IF EXISTS] <type> ADD [IF NOT EXISTS] <field> <data_type>
                ALTER TYPE [IF EXISTS] <type> RENAME [IF EXISTS] {<field> TO <name>} [AND …]
                """,
            "A field cannot be dropped or change its type."),
        HelpTopic(
            "DROP TYPE",
            syntax: "DROP TYPE [IF EXISTS] <type>",
            "Removes a user-defined type that no table or other type uses."),
        HelpTopic(
            "CREATE MATERIALIZED VIEW",
            syntax: """
                CREATE MATERIALIZED VIEW [IF NOT EXISTS] <name> AS
                  SELECT {* | <column> [, …]} FROM <table>
                  WHERE {<column> IS NOT NULL | <relation>} [AND …] <primary_key>
                  [WITH {<table_option> | <clustering_order>} [AND …]]
                """,
            """
            Creates a read-only copy of a table under another primary key, and keeps it
            up to date. The key must include the table's primary key, and at most one
            other column. Existing rows are added in the background.
            """),
        HelpTopic(
            "ALTER MATERIALIZED VIEW",
            syntax: "ALTER MATERIALIZED VIEW [IF EXISTS] <table> WITH <table_option> [AND …]",
            "Changes the options of a materialized view."),
        HelpTopic(
            "DROP MATERIALIZED VIEW",
            syntax: "DROP MATERIALIZED VIEW [IF EXISTS] <table>",
            "Removes a materialized view. Its base table is not affected."),
        HelpTopic(
            "CREATE INDEX", aliases: ["CREATE CUSTOM INDEX", "INDEXES", "SAI"],
            syntax: """
                CREATE [CUSTOM] INDEX [IF NOT EXISTS] [<name>] ON <table>
                  ({<column> | {KEYS | VALUES | ENTRIES | FULL} (<column>)})
                  [USING '<class>'] [WITH OPTIONS = <map>]
                """,
            """
            Builds a secondary index in the background. The class 'sai' also supports
            ranges and vector search.

              CREATE INDEX ON users (name) USING 'sai';
            """),
        HelpTopic("DROP INDEX", syntax: "DROP INDEX [IF EXISTS] <index>", "Removes a secondary index."),
    ]

    /// Statements for user-defined functions, aggregates and triggers. Martlet does not support triggers.
    static let functionAndTriggerStatements: [HelpTopic] = [
        HelpTopic(
            "CREATE FUNCTION",
            syntax: """
                CREATE [OR REPLACE] FUNCTION [IF NOT EXISTS] <name>
                  ([{<name> <data_type>} [, …]]) {CALLED | RETURNS NULL} ON NULL INPUT
                  RETURNS <data_type> LANGUAGE <name> AS '<body>'
                """,
            "Creates a user-defined function in a subset of Java (LANGUAGE java)."),
        HelpTopic(
            "DROP FUNCTION",
            syntax: "DROP FUNCTION [IF EXISTS] <name> [(<data_type> [, …])]",
            "Drops a function that no aggregate or mask uses. The types select an overload."),
        HelpTopic(
            "CREATE AGGREGATE",
            syntax: """
                CREATE [OR REPLACE] AGGREGATE [IF NOT EXISTS] <name> ([<data_type> [, …]])
                  SFUNC <name> STYPE <data_type> [FINALFUNC <name>] [INITCOND <value>]
                """,
            "Creates an aggregate. SFUNC runs for each row, and FINALFUNC at the end."),
        HelpTopic(
            "DROP AGGREGATE",
            syntax: "DROP AGGREGATE [IF EXISTS] <name> [(<data_type> [, …])]",
            "Drops an aggregate and keeps its functions. The types select an overload."),
        HelpTopic(
            "CREATE TRIGGER",
            syntax: "CREATE TRIGGER [IF NOT EXISTS] <name> ON <table> USING '<class>'",
            "Martlet does not support triggers."),
        HelpTopic(
            "DROP TRIGGER",
            syntax: "DROP TRIGGER [IF EXISTS] <name> ON <table>",
            "Martlet does not support triggers."),
    ]

    static let describe: HelpTopic = HelpTopic(
        "DESCRIBE", aliases: ["DESC"],
        syntax: """
            DESCRIBE {CLUSTER | KEYSPACES | TABLES | TYPES | FUNCTIONS | AGGREGATES}
            DESCRIBE {<table> | <name>}
            DESCRIBE {[FULL] SCHEMA | [ONLY] KEYSPACE [<keyspace>] | TABLE <table> |
              TYPE <type> | INDEX <index> | MATERIALIZED VIEW <table> |
              FUNCTION <name> | AGGREGATE <name>} [WITH INTERNALS]
            """,
        """
        Lists names, or shows the CQL that recreates an object. FULL includes the
        system keyspaces, ONLY omits the contents of the keyspace, and WITH INTERNALS
        adds table IDs and dropped columns. DESC is a synonym.
        """)
}
