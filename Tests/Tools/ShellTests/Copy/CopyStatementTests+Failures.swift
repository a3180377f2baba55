import DataModel
import Synchronization
import Testing

/// Imports that refuse rows or end early.
extension CopyStatementTests {
    @Test(arguments: [
        (CQLType.timestamp, "DATETIMEFORMAT = '%d.%m.%Y'", "24.03.24", "24.03.0024"),
        (.double, "THOUSANDSSEP = ','", "0,125", "-1,125"), (.double, "THOUSANDSSEP = ','", "1234,567", "12,34,567"),
        (.double, "DECIMALSEP = ','", "1.234", "12.5"), (.int, "THOUSANDSSEP = ','", "1,2,345", "1,002,345"),
        (.double, "HEADER = false", "1e999", "Infinity"), (.float, "HEADER = false", "-1e39", "1e38"),
    ])
    func aValueInAnotherFormatIsRefused(type: CQLType, option: String, bad: String, good: String) throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH \(option);"], files: ["/a": "\"\(bad)\",a\n\"\(good)\",b\n"], keyType: type)
        #expect(run.errors.contains("Failed to parse \(bad)") && run.output.contains("1 rows imported"))
    }

    @Test(arguments: [
        "MAXROWS = 1;\n1,a\n2,b\n\\.", "MAXROWS = 1;\n1,a\n", "MAXPARSEERRORS = 0;\n1,a\nx,b\n2,b\n\\.",
        "MAXROWS = 1;\n1,a\nuse this,b\n\\.", "-- a comment\nTTL = 5;\n1,a\n\\.",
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

    @Test(arguments: [
        (CQLType.int, "[1,,2]", "is empty"), (.float, "[1e39]", "out of range"), (.text, "[a :), b]", "not matched"),
        (.text, "['a' 'b']", "comma is missing"), (.text, "[it's, Bob's]", "not closed"),
    ])
    func aMalformedCollectionIsRefused(element: CQLType, field: String, cause: String) throws {
        let run = try run(
            ["COPY ks.t FROM '/a';"], files: ["/a": "\"\(field)\",a\n"], keyType: .list(element, isMultiCell: false))
        #expect(run.status == 2 && run.errors.contains(cause))
    }

    @Test func aBlankNumberIsNull() throws {
        #expect(try run(["COPY ks.t FROM '/a';"], files: ["/a": " ,a\n"]).errors.contains("Cannot insert null value"))
    }

    @Test(arguments: [
        ("FROM ''", "name is empty"), ("TO STDOUT WITH DECIMALSEP = ''", "DECIMALSEP"),
        ("TO STDOUT WITH DELIMITER = '\"'", "must differ"),
        ("TO STDOUT WITH DATETIMEFORMAT = '%d %b'", "not supported"),
        ("TO STDOUT WITH DATETIMEFORMAT = 'yyyy'", "not supported"),
    ])
    func aStatementThatWouldLoseValuesIsRefused(rest: String, cause: String) throws {
        let run = try run(["COPY ks.t \(rest);"], keyType: .timestamp)
        #expect(run.status == 2 && run.errors.contains(cause))
    }

    @Test func aHugePrecisionWritesAllDigits() throws {
        let statement: String = "COPY ks.t TO STDOUT WITH FLOATPRECISION = \(Int.max);"
        #expect(try run([statement], rows: [[[0x3F, 0xC0, 0, 0], nil]], keyType: .float).output == "1.5,\n")
    }

    @Test(arguments: ["/d", "/empty"])
    func onlyAnEarlierErrorFileIsRenamed(path: String) throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH ERRFILE = '\(path)';"], files: ["/a": "x,a\n", "/empty": ""],
            stored: FakeFiles([path: ""]))
        #expect(run.status == 2 && run.files.names == [path])
    }

    @Test func anExportNamesTheFilesOfAnEarlierOne() throws {
        let run = try run(
            ["COPY ks.t TO '/a' WITH MAXOUTPUTSIZE = 1;"], files: ["/a.2": "old"], rows: [[[0, 0, 0, 1], nil]])
        #expect(run.errors.contains("'/a.2' and files with higher numbers"))
    }

    @Test func theRowsAfterMaxRowsDoNotGoToTheNextCopy() throws {
        let statements: String = "COPY ks.t FROM STDIN WITH MAXROWS = 1; COPY ks.t FROM STDIN;"
        let ended = try run(["1,a\n2,b\n\\.\n3,c\n"], statements: statements)
        #expect(ended.status == 0 && keysAndTexts(ended.log) == ["1 a", "3 c"])
        #expect(try run(["1,a\n2,b\n"], statements: statements).errors.contains("No input is left"))
    }

    @Test func aLineBreakInAFieldOfStandardInputIsKept() throws {
        let script: String = "COPY ks.t FROM STDIN;\r\n1,\"a\r\nb\nc\"\r\n\\.\r\n"
        #expect(try keysAndTexts(run([script]).log) == ["1 a\r\nb\nc"])
        #expect(try keysAndTexts(run([], statements: script).log) == ["1 a\r\nb\nc"])
    }

    @Test func aDryRunRepeatsTheConsistencyLevel() throws {
        let run = try run(["CONSISTENCY ALL COPY ks.t FROM '/a' WITH DRYRUN = true;"], files: ["/a": "1,a\n"])
        #expect(run.output.hasSuffix("  CONSISTENCY ALL COPY ks.t FROM '/a';\n"))
    }
}
