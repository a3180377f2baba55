import DataModel
import Synchronization
import Testing

/// Imports that refuse rows or end early.
extension CopyStatementTests {
    @Test(arguments: [
        (CQLType.timestamp, "DATETIMEFORMAT = '%d.%m.%Y'", "24.03.24", "24.03.0024"),
        (.double, "THOUSANDSSEP = ','", "0,125", "-1,125"), (.double, "THOUSANDSSEP = ','", "1234,567", "12,34,567"),
    ])
    func aValueInAnotherFormatIsRefused(type: CQLType, option: String, bad: String, good: String) throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH \(option);"], files: ["/a": "\"\(bad)\",a\n\"\(good)\",b\n"], keyType: type)
        #expect(run.errors.contains("Failed to parse \(bad)") && run.output.contains("1 rows imported"))
    }

    @Test(arguments: [
        "MAXROWS = 1;\n1,a\n2,b\n\\.", "MAXROWS = 1;\n1,a\n", "MAXPARSEERRORS = 0;\n1,a\nx,b\n2,b\n\\.",
        "-- a comment\nTTL = 5;\n1,a\n\\.",
    ])
    func theStatementAfterTheRowsIsExecuted(rest: String) throws {
        let run = try run(["COPY ks.t FROM STDIN WITH \(rest)\nCOPY ks.t FROM STDIN;\n3,c\n\\.\n"])
        #expect(keysAndTexts(run.log) == ["1 a", "3 c"])
    }

    @Test func theErrorFileCanBeImportedWithTheSameEncoding() throws {
        let statement: String = "COPY ks.t FROM '/a' WITH ENCODING = 'Windows-1252' AND ERRFILE = 'e';"
        let failed = try run([statement], bytes: ["/a": [0x31, 0x2C, 0xE9]], refusing: { _ in true })
        let repeated = try run([statement], bytes: ["/a": try failed.files.read("e")])
        #expect(keysAndTexts(repeated.log) == ["1 é"])
    }

    @Test func aScriptFileCanContainTheRows() throws {
        let file: String = "COPY ks.t FROM STDIN;\n1,a; b\n\\.\n\\z\nCOPY ks.t FROM STDIN;\n"
        let run = try run(["SOURCE 'f'\n2,c\n\\.\n"], stored: FakeFiles(["f": file]))
        #expect(keysAndTexts(run.log) == ["1 a; b", "2 c"] && run.errors.hasPrefix("f:4:Unknown command"))
    }

    @Test func theRateLimitAppliesFromTheFirstRow() throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH INGESTRATE = 1 AND MAXBATCHSIZE = 1;"], files: ["/a": "1,a\n2,b\n3,c\n"])
        #expect(run.output.contains("3 rows imported from 1 files in 3."))
    }
}
