import AdminProtocol
import CQL
import DataModel
import Testing

@testable import AdminService

@Suite struct ConsoleStatementTests {
    @Test(arguments: [
        "CONSISTENCY QUORUM SELECT 1", " consistency\tquorum;\r\nSELECT 1", "-- é\r\nCONSISTENCY/**/QUORUM SELECT 1",
    ])
    func aPrefixOverridesTheSelectedLevel(_ input: String) throws {
        let statement = try ConsoleStatement(input, level: "ALL")
        #expect(statement.consistency == .quorum && statement.text == "SELECT 1")
    }

    @Test func theDefaultLevelIsLocalOne() throws {
        #expect(try ConsoleStatement("SELECT consistency FROM t", level: nil).consistency == .localOne)
    }

    @Test(arguments: ["CONSISTENCY", "CONSISTENCY ALL;", "CONSISTENCY MOST SELECT 1", "CONSISTENCY NODE_LOCAL USE k"])
    func refusesAMalformedPrefix(_ input: String) {
        #expect(throws: AdminFailure.self) { try ConsoleStatement(input, level: nil) }
    }

    @Test(arguments: [
        "/* x */ drop table k.t", "-- x\nTRUNCATE k.t;", "CONSISTENCY ALL DROP KEYSPACE k", "ALTER TABLE k.t DROP v",
        "DROP INDEX k.i", "DROP ROLE r",
    ])
    func recognisesDestructiveStatements(_ input: String) throws {
        #expect(try ConsoleStatement(input, level: nil).destructiveWarning != nil)
    }

    @Test(arguments: ["SELECT * FROM k.t WHERE v = 'DROP TABLE t'", "ALTER TABLE k.t ADD \"drop\" int", "DROP"])
    func doesNotAskAboutOtherStatements(_ input: String) throws {
        #expect(try ConsoleStatement(input, level: nil).destructiveWarning == nil)
    }
}
