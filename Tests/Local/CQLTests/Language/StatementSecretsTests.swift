import CQL
import Testing

@Suite struct StatementSecretsTests {
    @Test(arguments: [
        (
            "CREATE ROLE bob WITH PASSWORD = 'secret' AND LOGIN = true",
            "CREATE ROLE bob WITH PASSWORD = '*******' AND LOGIN = true"
        ),
        (
            "alter role Bob with login = true and password='it''s';",
            "alter role Bob with login = true and password='*******';"
        ),
        ("ALTER ROLE bob WITH HASHED PASSWORD = '$2a$10$x'", "ALTER ROLE bob WITH HASHED PASSWORD = '*******'"),
        ("CREATE USER 'bob' WITH PASSWORD 'secret' SUPERUSER", "CREATE USER 'bob' WITH PASSWORD '*******' SUPERUSER"),
        (
            "CREATE USER IF NOT EXISTS bob WITH PaSsWoRd $$se'cret$$",
            "CREATE USER IF NOT EXISTS bob WITH PaSsWoRd '*******'"
        ),
        (
            "-- secret\nCREATE /* secret */ ROLE bob WITH PASSWORD/**/=/*'*/'secret' -- secret",
            "CREATE ROLE bob WITH PASSWORD = '*******'"
        ),
        (
            "CREATE ROLE bob WITH OPTIONS = {'token': 'secret'} AND ACCESS TO DATACENTERS {'dc1'}",
            "CREATE ROLE bob WITH OPTIONS = {'token': '*******'} AND ACCESS TO DATACENTERS {'dc1'}"
        ),
        ("CREATE ROLE password WITH PASSWORD = 'secret'", "CREATE ROLE password WITH PASSWORD = '*******'"),
    ])
    func passwordsOfRolesAreHidden(text: String, shown: String) {
        #expect(StatementSecrets.redacted(text) == shown)
        #expect(StatementSecrets.containsSecrets(text))
    }

    @Test(arguments: [
        ("CREATE ROLE bob WITH PASSWORD = 'secret", "CREATE ROLE bob *******"),
        ("CRAETE ROLE bob WITH PASSWORD = 'secret'", "CRAETE ROLE bob *******"),
        ("GIVE bob A Password = secret", "GIVE bob A Password *******"),
        ("CREATE ROLE bob WITH PASWORD = 'secret'", "CREATE ROLE bob *******"),
        ("CREATE USR bob WITH PASWORD 'secret'", "CREATE USR bob *******"),
        ("ALTER USER IF EXISTS bob 'secret'", "ALTER USER IF EXISTS bob *******"),
        ("CREATE ROLE bob /* secret", "CREATE ROLE bob *******"),
        ("SELECT 1; CREATE ROLE bob WITH PASSWORD = 'secret'", "SELECT 1; CREATE ROLE bob WITH PASSWORD *******"),
        ("INSERT INTO users (id, password) VALUE (1, 'secret')", "INSERT INTO users (id, password *******"),
    ])
    func ofWhatIsNoStatementTheRestIsHidden(text: String, shown: String) {
        #expect(StatementSecrets.redacted(text) == shown)
    }

    @Test(arguments: [
        "SELECT * FROM k.t WHERE id = 1", "INSERT INTO users (id, password) VALUES (1, 'x')", "", "FOO 'bar'", "CREATE",
        "CREATE TABLE k.t (id int PRIMARY KEY, password text) WITH comment = 'x'", "CREATE ROLE bob WITH LOGIN = true",
        "CREATE TABEL", "GRANT SELECT ON ks.passwords TO bob", "/* open", "-- only a comment",
    ])
    func allElseIsShownAsItIs(text: String) {
        #expect(StatementSecrets.redacted(text) == text)
        #expect(!StatementSecrets.containsSecrets(text))
    }

    @Test func aPasswordAmongSeveralStatementsIsFound() {
        #expect(StatementSecrets.containsSecrets(script: "USE k; CREATE USER a WITH PASSWORD 'b'; SELECT 1"))
        #expect(StatementSecrets.containsSecrets(script: "USE k; CREATE USER a WITH PASSWORD 'b'"))
        #expect(!StatementSecrets.containsSecrets(script: "USE k; INSERT INTO t (password) VALUES ('b'); USE l"))
    }

    /// What clients get they write into logs of their own.
    @Test(arguments: [
        (
            "CREATE ROLE bob WITH PASSWORD = 'secret' ADN LOGIN = true",
            "line 1:41 mismatched input '*******' expecting EOF (...bob WITH PASSWORD *******)"
        ),
        (
            "CREATE ROLE bob WITH PASSWORD 'secret'",
            "line 1:30 mismatched input '*******' expecting '=' (CREATE ROLE bob WITH PASSWORD *******)"
        ),
        (
            "CREATE ROLE bob WITH PASSWORD = \"secret\"",
            "line 1:32 mismatched input '*******' expecting STRING_LITERAL (...ROLE bob WITH PASSWORD *******)"
        ),
        (
            "ALTER USER bob WITH PASSWORD 'secret' AND SUPERUSER",
            "line 1:38 mismatched input 'AND' expecting EOF (...USER bob WITH PASSWORD *******)"
        ),
        ("ALTER USER bob 'secret'", "line 1:15 mismatched input '*******' expecting EOF (ALTER USER bob *******)"),
        ("ALTER USER bob WITH PASSWORD étoile", "line 1:29 no viable alternative at character '*******'"),
        (
            "CREATE ROLE bob WITH LOGIN = yes",
            "line 1:29 mismatched input 'yes' expecting BOOLEAN (...ROLE bob WITH LOGIN = [yes])"
        ),
    ])
    func syntaxErrorsHaveNoPasswords(text: String, message: String) {
        let error = #expect(throws: CQLSyntaxError.self) { try CQLParser.parse(text) }
        #expect(error?.message == message)
    }
}
