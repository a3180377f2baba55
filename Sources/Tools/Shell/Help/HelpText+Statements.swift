/// What HELP says of statements of the language.
extension HelpText {
    static let statements: [(name: String, otherName: String, text: String)] = [
        (
            "ALTER", "ALTER TABLE",
            """
            ALTER TABLE <table> ADD [IF NOT EXISTS] <column> <type> [, …] | DROP [IF EXISTS] <column> [, …]
                              | RENAME <column> TO <column> | WITH <option> = <value> [AND …]
            ALTER KEYSPACE <keyspace> WITH replication = {…} [AND durable_writes = true | false]
            ALTER TYPE <type> ADD <field> <type> | RENAME <field> TO <field>
            """
        ),
        (
            "BATCH", "BEGIN",
            """
            BEGIN [UNLOGGED | COUNTER] BATCH [USING TIMESTAMP <microseconds>]
              <insert, update or delete>; …
            APPLY BATCH;
            """
        ),
        (
            "CREATE", "CREATE TABLE",
            """
            CREATE KEYSPACE [IF NOT EXISTS] <keyspace>
              WITH replication = {'class': 'NetworkTopologyStrategy', '<datacenter>': <replication factor>};
            CREATE TABLE [IF NOT EXISTS] <table>
              (<column> <type> [STATIC], …, PRIMARY KEY ((<partition key>), <clustering columns>))
              [WITH CLUSTERING ORDER BY (<column> DESC) AND <option> = <value>];
            CREATE TYPE [IF NOT EXISTS] <type> (<field> <type>, …);

            for example  CREATE TABLE visits (page text, at timestamp, who text, PRIMARY KEY ((page), at));
            """
        ),
        (
            "DELETE", "",
            "DELETE [<column>, …] FROM <table> [USING TIMESTAMP <microseconds>] WHERE <key> = <value> [AND …] [IF EXISTS]"
        ),
        ("DROP", "", "DROP KEYSPACE | TABLE | TYPE [IF EXISTS] <name>"),
        (
            "EXPLAIN", "",
            """
            EXPLAIN SELECT …                shows the query plan and its estimated cost
            EXPLAIN ANALYZE SELECT …        runs the query and shows what it read
            """
        ),
        (
            "INSERT", "",
            """
            INSERT INTO <table> (<column>, …) VALUES (<value>, …) [IF NOT EXISTS] [USING TTL <seconds>]
            INSERT INTO <table> JSON '{"<column>": <value>, …}'

            for example  INSERT INTO users (id, name, tags) VALUES (1, 'Anna', {'new'});
            """
        ),
        (
            "SELECT", "",
            """
            SELECT [DISTINCT] * | <column>, … | count(*) FROM <table>
              [WHERE <column> = <value> AND <clustering column> > <value> …]
              [GROUP BY …] [ORDER BY <clustering column> [DESC]] [PER PARTITION LIMIT <n>] [LIMIT <n>]
              [ALLOW FILTERING]

            Without the full partition key in WHERE, all partitions are scanned.
            """
        ),
        ("TRUNCATE", "", "TRUNCATE [TABLE] <table>        removes all rows"),
        (
            "TYPES", "",
            """
            ascii bigint blob boolean counter date decimal double duration float inet int smallint text time timestamp
            timeuuid tinyint uuid varint; list<…> set<…> map<…, …> tuple<…> frozen<…> vector<float, n>; user-defined types
            """
        ),
        (
            "UPDATE", "",
            """
            UPDATE <table> [USING TTL <seconds>] SET <column> = <value> [, …] WHERE <key> = <value> [AND …]
              [IF EXISTS | IF <column> = <value> …]
            """
        ),
        ("USE", "", "USE <keyspace>                  sets the current keyspace"),
    ]
}
