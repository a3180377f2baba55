import Shell
import ShellConsole
import Testing

@Suite struct CompletionTests {
    @Test func subjectsFollowFromTheWordsBefore() {
        #expect(Completion(text: "SELECT * FROM us").subject == .tables(keyspace: nil))
        #expect(Completion(text: "SELECT * FROM ks.us").subject == .tables(keyspace: "ks"))
        #expect(Completion(text: "SELECT * FROM ks.").prefix == "")
        #expect(Completion(text: "USE ").subject == .keyspaces)
        #expect(Completion(text: "DROP KEYSPACE k").subject == .keyspaces)
        #expect(Completion(text: "SELECT * FROM ks.t WHERE ").subject == .columns(keyspace: "ks", table: "t"))
        #expect(Completion(text: "INSERT INTO t (a, b").subject == .columns(keyspace: nil, table: "t"))
        #expect(Completion(text: "UPDATE t SET a").subject == .columns(keyspace: nil, table: "t"))
        #expect(Completion(text: "SELECT 1; USE k").subject == .keyspaces)
        #expect(Completion(text: "TRACING O").subject == .keywords(["ON", "OFF"]))
    }

    @Test func candidatesKeepTheCaseThatIsTyped() {
        #expect(Completion(text: "sel").matching(["SELECT", "SERIAL"]) == ["select"])
        #expect(Completion(text: "S").matching(["SELECT", "SHOW", "USE"]) == ["SELECT", "SHOW"])
        #expect(Completion(text: "USE sys").matching(["system", "ks", "system_auth"]) == ["system", "system_auth"])
    }

    @Test func whatCanStandThereComesFirst() {
        func first(_ text: String) -> String? {
            let completion = Completion(text: text)
            guard case .keywords(let words) = completion.subject else { return nil }
            return completion.matching(words).first
        }
        #expect(first("CREATE TABLE t (k int PRIMARY KEY) WITH comp") == "compaction")
        #expect(first("COPY t FROM 'x' WITH HEADER = true AND del") == "delimiter")
        #expect(first("SELECT * FROM t ") == "WHERE")
        #expect(first("INSERT INTO t (a) ") == "VALUES")
        #expect(first("CREATE KEYSPACE k WITH ") == "replication")
    }

    /// What Tab offers at the end of a text.
    private func offered(_ text: String) -> [String]? {
        let completion = Completion(text: text)
        guard case .keywords(let words) = completion.subject else { return nil }
        return completion.matching(words)
    }

    @Test func classesAreOfferedInTheOptionsThatNameThem() {
        let keyspace = "CREATE KEYSPACE k WITH replication = {'"
        #expect(offered(keyspace) == ["class"])
        #expect(offered(keyspace + "class': '") == ["NetworkTopologyStrategy", "SimpleStrategy"])
        #expect(offered(keyspace + "class': 'simp") == ["SimpleStrategy"])
        #expect(Completion(text: keyspace + "class': '").isInString)
        let table = "ALTER TABLE t WITH comment = 'a;b' AND "
        #expect(offered(table + "compaction = {'class': 'lev") == ["LeveledCompactionStrategy"])
        #expect(offered(table + "compression = {'class':'L") == ["LZ4Compressor"])
    }

    @Test(arguments: [
        "INSERT INTO t (a) VALUES ('", "SELECT * FROM t WHERE a = 'x ", "SELECT * FROM t WHERE a = ",
        "CREATE KEYSPACE k WITH replication = ", "CREATE KEYSPACE k WITH replication = {", "SELECT sum(",
        "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy' ", "SELECT * -- fr",
        "TRACING ON ", "SHOW VERSION ", "DESCRIBE TABLES ", "EXIT ", "USE k ",
    ])
    func nothingIsOfferedWhereNothingIsKnown(text: String) {
        #expect(offered(text) == [])
    }

    @Test func argumentsOfFunctionsAndCommandsAreOffered() {
        #expect(offered("SELECT count(") == ["*)"])
        #expect(offered("HELP ")?.contains("COPY") == true && offered("HELP ")?.contains("SELECT") == true)
        #expect(offered("HELP ")?.contains("WHERE") == false)
        #expect(offered("COPY t FROM 'x' WITH HEADER = ") == ["true", "false"])
        #expect(offered("-- it's a comment; not a string\nSELECT * FROM t ")?.first == "WHERE")
    }

    @Test func filesAreNamedBehindTheQuotesOfCommandsThatTakeThem() {
        let completion = Completion(text: "COPY t FROM '/etc/pass")
        #expect(completion.subject == .files && completion.prefix == "/etc/pass")
        #expect(completion.matching(["/etc/passwd", "/etc/PASS"]) == ["/etc/passwd"])
        #expect(Completion(text: "SOURCE '").subject == .files)
        #expect(Completion(text: "SELECT * FROM t WHERE a = 'x").subject != .files)
    }

    @Test(arguments: [
        ("EXPLAIN AN", ["ANALYZE"]), ("ALTER TABLE t WITH tomb", ["tombstone_gc"]), ("SELECT to_t", ["to_timestamp"]),
        ("CONSISTENCY QUORUM SE", ["SELECT"]), ("COPY t FROM 'x' WITH DR", ["DRYRUN"]), ("HELP CREATE I", ["INDEX"]),
        ("COPY t FROM 'x' WITH DRYRUN = ", ["true", "false"]), ("ON ERROR S", ["STOP"]),
    ])
    func onlyWhatFitsIsOffered(text: String, words: [String]) {
        #expect(offered(text) == words)
    }

    @Test func namesAreOfferedWhereTheSyntaxHasThem() {
        #expect(Completion(text: "CREATE INDEX ON Blocks (").subject == .columns(keyspace: nil, table: "blocks"))
        #expect(Completion(text: "SELECT a", following: " FROM k.\"T\"").subject == .columns(keyspace: "k", table: "T"))
        #expect(Completion(text: "GRANT SELECT ON ").matching(["t"]) == ["t", "ALL", "KEYSPACE", "TABLE", "ROLE"])
        #expect(Completion(text: "GRANT SELECT ON t TO ").subject == .roles)
        #expect(Completion(text: "DROP INDEX k.").subject == .indexes(keyspace: "k"))
        #expect(Completion(text: "CONSISTENCY ALL SELECT * FROM ").subject == .tables(keyspace: nil))
        #expect(Completion(text: "USE a").matching(["\"AB\""]) == ["\"AB\""])
    }

    @Test func commonStartsAreFound() {
        #expect(Completion.commonPrefix(["system", "system_auth"]) == "system")
        #expect(Completion.commonPrefix(["a", "b"]) == "")
        #expect(Completion.commonPrefix([]) == "")
    }
}
