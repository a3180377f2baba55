import Primitives

/// Draws schema statements from few names, so that they meet. Many of them are invalid.
struct RandomSchemaChanges {
    var random: SeededGenerator

    /// A word that is a key of this grammar is replaced with one of its alternatives.
    private static let grammar: [Substring: [String]] = [
        "statement": [
            "CREATE TYPE udt ( field scalar )", "CREATE TYPE udt ( x type , y scalar )",
            "ALTER TYPE udt ADD field type", "ALTER TYPE udt ADD field duration",
            "ALTER TYPE udt RENAME field TO field", "DROP TYPE udt",
            "CREATE TABLE table ( k scalar , c key , a type extra , b key , PRIMARY KEY primary ) WITH option",
            "CREATE TABLE table ( k int , c key , a key , PRIMARY KEY ( k , c ) ) WITH CLUSTERING ORDER BY ( c DESC )",
            "CREATE TABLE table ( k int , c key , a counter , PRIMARY KEY ( k , c ) )",
            "CREATE TABLE table LIKE table WITH option", "CREATE TABLE table LIKE table WITH INDEXES",
            "ALTER TABLE table ADD column type extra", "ALTER TABLE table ADD column counter",
            "ALTER TABLE table DROP column", "ALTER TABLE table DROP a USING TIMESTAMP 5",
            "ALTER TABLE table RENAME column TO column", "ALTER TABLE table WITH option",
            "ALTER TABLE table ALTER column mask", "ALTER TABLE table ALTER column check", "DROP TABLE table",
            "CREATE INDEX ON table ( target )", "CREATE INDEX ON table ( target ) USING 'sai'",
            "CREATE MATERIALIZED VIEW view AS SELECT selection FROM table WHERE k IS NOT NULL AND c filter "
                + "AND a IS NOT NULL PRIMARY KEY ( a , k , c )",
            "CREATE MATERIALIZED VIEW view AS SELECT selection FROM table WHERE k IS NOT NULL AND c filter "
                + "PRIMARY KEY ( k , c ) WITH option",
            "ALTER MATERIALIZED VIEW view WITH option", "DROP MATERIALIZED VIEW view",
        ],
        "table": ["t", "u", #""T""#], "view": ["v", "w"], "udt": ["p", "q"], "field": ["x", "y", "z", #""from""#],
        "column": ["k", "c", "a", "b", #""Ä-b""#],
        "primary": ["( k )", "( k , c )", "( ( k , c ) , b )"],
        "scalar": ["int", "int", "text"],
        "key": ["scalar", "scalar", "frozen< udt >", "frozen< udt >", "tuple< key , int >"],
        "type": [
            "key", "key", "udt", "duration", "blob", "list< key >", "frozen<set< key >>", "map< key , type >",
            "vector< float , 2 >",
        ],
        "extra": ["", "", "", "", "STATIC", "mask", "check"],
        "mask": ["MASKED WITH DEFAULT", "MASKED WITH mask_replace( value )", "MASKED WITH mask_inner( 1 , null )"],
        "check": ["CHECK column > 0", "CHECK NOT NULL", "CHECK LENGTH() < 9"],
        "value": ["1", "'it''s'", "{ field : 1 }"],
        "target": ["column", "column", "KEYS( a )", "FULL( a )", "( k ) , column"],
        "selection": ["*", "k , c , a"],
        "filter": ["IS NOT NULL", "IS NOT NULL", "> value", "= value"],
        "option": [
            "default_time_to_live = 5", "default_time_to_live = 5", "gc_grace_seconds = 0", "comment = 'it''s'",
            "cdc = true", "cdc = {'preimage': true}", "transactional_mode = 'full'", "extensions = {'e': 0x01}",
            "compaction = {'class': 'LeveledCompactionStrategy'}", "compression = {'enabled': false}",
            "tombstone_gc = {'mode': 'repair'}",
        ],
    ]

    mutating func next() -> String { expand("statement") }

    private mutating func expand(_ word: Substring) -> String {
        guard let choices = RandomSchemaChanges.grammar[word] else { return String(word) }
        return choices[random.below(choices.count)].split(separator: " ").map { expand($0) }.joined(separator: " ")
    }
}
