/// What HELP says.
enum HelpText {
    static let overview: String = """

        Documented shell commands:
        ===========================
        """

    static let statementOverview: String = """

        CQL help topics:
        ================
        """

    /// The names of the topics on statements, sorted.
    static var statementTopics: [String] { statements.map(\.name) }

    /// The names of the topics, sorted.
    static var topics: [String] { texts.map(\.name) }

    static func text(_ topic: String) -> String? {
        let wanted: String = topic.uppercased()
        return (texts + statements).first { $0.name == wanted || $0.otherName == wanted }?.text
    }

    private static let texts: [(name: String, otherName: String, text: String)] = [
        (
            "CAPTURE", "",
            """
            CAPTURE '<file>'   appends the results of statements to a file instead of showing them
            CAPTURE OFF        shows results again
            CAPTURE            shows whether results are captured
            """
        ),
        ("CLEAR", "CLS", "CLEAR | CLS        clears the screen"),
        (
            "CONSISTENCY", "",
            """
            CONSISTENCY <level>   sets the consistency level: ANY, ONE, TWO, THREE, QUORUM, ALL, LOCAL_ONE,
                                  LOCAL_QUORUM, EACH_QUORUM, and for reads SERIAL and LOCAL_SERIAL
            CONSISTENCY           shows the level
            """
        ),
        (
            "COPY", "",
            """
            COPY <table> [(<column>, …)] TO '<file>' | STDOUT [WITH <option> = <value> [AND …]]
            COPY <table> [(<column>, …)] FROM '<file>' | STDIN [WITH <option> = <value> [AND …]]

            exports the rows of a table to a CSV file, or imports them from one; on standard
            input, end the rows with a line containing only a backslash and a period.

            for both        DELIMITER ',' · QUOTE '"' · ESCAPE '\\' · HEADER false · NULL '' · DATETIMEFORMAT ·
                            DECIMALSEP '.' · THOUSANDSSEP '' · BOOLSTYLE 'True,False' · REPORTFREQUENCY 0.25 ·
                            ESCAPEFORMULAS false
            TO              PAGESIZE 1000 · BEGINTOKEN · ENDTOKEN · MAXOUTPUTSIZE -1 · FLOATPRECISION ·
                            DOUBLEPRECISION (both exact by default)
            FROM            ENCODING 'UTF-8' · MAXROWS -1 · SKIPROWS 0 · SKIPCOLS '' · TTL · INGESTRATE · MAXATTEMPTS 5 ·
                            MAXBATCHSIZE 10 · MAXPARSEERRORS -1 · MAXINSERTERRORS 1000 ·
                            ERRFILE 'import_<keyspace>_<table>.err'
            """
        ),
        (
            "DESCRIBE", "DESC",
            """
            DESCRIBE CLUSTER                           the cluster's name, partitioner and snitch
            DESCRIBE [FULL] SCHEMA                     CQL that recreates the whole schema
            DESCRIBE KEYSPACES | TABLES | TYPES | FUNCTIONS | AGGREGATES    names
            DESCRIBE KEYSPACE [<name>]                 CQL that recreates a keyspace
            DESCRIBE TABLE | INDEX | MATERIALIZED VIEW | TYPE | FUNCTION | AGGREGATE [<keyspace>.]<name>
            DESCRIBE <name>                            the schema object with that name
            """
        ),
        (
            "ELAPSED", "",
            """
            ELAPSED ON | OFF   enables or disables the elapsed time of each statement
            ELAPSED            shows the setting
            """
        ),
        ("EXIT", "QUIT", "EXIT | QUIT        leaves the shell"),
        (
            "EXPAND", "",
            """
            EXPAND ON | OFF    enables or disables vertical output, one block per row
            EXPAND             shows the setting
            """
        ),
        ("HELP", "?", "HELP [<topic> …]   lists the topics, or shows help on the given ones"),
        ("HISTORY", "", "HISTORY [<n>]      shows the most recent statements"),
        ("LOGIN", "", "LOGIN <user> ['<password>']    logs in as another user; prompts for the password if omitted"),
        (
            "PAGING", "",
            """
            PAGING ON | OFF    fetches results page by page, or all at once
            PAGING <n>         sets the page size in rows
            PAGING             shows the setting
            """
        ),
        (
            "SERIAL", "SERIAL CONSISTENCY",
            "SERIAL CONSISTENCY [SERIAL | LOCAL_SERIAL]    sets or shows the serial consistency level"
        ),
        (
            "SHOW", "",
            """
            SHOW VERSION            versions of the shell, the server, CQL and the native protocol
            SHOW HOST               where the shell is connected
            SHOW CONSISTENCY        the consistency and serial consistency levels
            SHOW SESSION <id>       a tracing session
            SHOW REPLICAS <token> [<keyspace>]    the replicas of a token
            """
        ),
        ("SOURCE", "", "SOURCE '<file>'    executes the statements in a file"),
        (
            "TRACING", "",
            """
            TRACING ON | OFF   enables or disables request tracing
            TRACING            shows the setting
            """
        ),
        ("UNICODE", "", "UNICODE            shows the text encoding, which is always UTF-8"),
    ]
}
