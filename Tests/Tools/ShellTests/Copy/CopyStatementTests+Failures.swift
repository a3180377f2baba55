import CQL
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

    @Test(arguments: [(true, "[7]", 1), (true, "[]", 2), (true, "", 2), (false, "[7]", 2)])
    func aTimeoutIsNotRetriedIfThatCouldDuplicateListElements(isMultiCell: Bool, list: String, attempts: Int) throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH MAXATTEMPTS = 2 AND ERRFILE = 'e';"], files: ["/a": "1,\(list)\n"],
            valueType: .list(.int, isMultiCell: isMultiCell),
            refusal: .writeTimeout(.simple, .all, received: 1, required: 2), refusing: { _ in true })
        #expect(run.log.executed.withLock { $0.count } == attempts)
        #expect(try run.files.read("e") == Array("1,\(list)\n".utf8))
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
        (.text, "['a', ]", "last comma"), (.text, "[:), :(]", "not matched"),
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
        ("TO STDOUT WITH BEGINTOKEN = 5 AND ENDTOKEN = -5", "two parts"),
        ("TO STDOUT WITH DATETIMEFORMAT = '%d %Q'", "not supported"),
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

    @Test(arguments: ["/a", "/a,/e"])
    func failedRowsAreWrittenEarlyUnlessTheErrorFileIsALaterInput(list: String) throws {
        let file: String = "k,v\n" + String(repeating: "x," + String(repeating: "a", count: 40_000) + "\n", count: 3)
        let stored: FakeFiles = FakeFiles()
        let run = try run(
            ["COPY ks.t FROM '\(list)' WITH HEADER = true AND ERRFILE = '/e';"],
            files: ["/a": file + "1,a\n", "/e": "k,v\n"], stored: stored,
            refusing: { _ in stored.names.isEmpty == (list == "/a") })
        let isComplete: Bool = stored.text("/e") == file
        #expect(isComplete && run.output.contains("1 rows imported"))
    }

    @Test func aValidRowAfterMaxRowsIsNeverExecuted() throws {
        let script: String = "COPY ks.t (v, k) FROM STDIN WITH MAXROWS = 1;\na,1\nCOPY ks.t FROM '/a'; --,2\n"
        let open = try run([script], files: ["/a": "9,z\n"])
        #expect(open.status == 2 && keysAndTexts(open.log) == ["1 a"])
        #expect(try run([script + "\\.\n"]).status == 0)
    }

    @Test func aCommandOfOneWordCanFollowMaxRows() throws {
        #expect(try run(["COPY ks.t FROM STDIN WITH MAXROWS = 1;\n1,a\nCONSISTENCY;\n"]).output.contains("ONE"))
    }

    @Test func anImportThatReadAllRowsReportsNoUnreadOnes() throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH MAXINSERTERRORS = 0;"], files: ["/a": "1,a\n"], refusing: { _ in true })
        #expect(run.errors.contains("Exceeded maximum number of errors.\n"))
    }

    @Test func aLineThatTheTerminalTruncatedIsRefused() throws {
        let line: String = "1," + String(repeating: "a", count: 4_093) + "\n\\.\n"
        #expect(try run([line], isTerminal: true, statements: "COPY ks.t FROM STDIN").errors.contains("truncates"))
        #expect(try run([line], statements: "COPY ks.t FROM STDIN").status == 0)
    }

    @Test func aTruncatedLineIsRefusedIfItsStartWasTypedAhead() throws {
        let keys: [String] = ["COPY ks.t FROM STDIN;\r1,a", String(repeating: "a", count: 4_095) + "\n", "\\.\n"]
        let run = try run(keys, isTerminal: true)
        #expect(run.errors.contains("truncates") && keysAndTexts(run.log).isEmpty)
    }

    @Test func theLineLimitOfTheTerminalDoesNotApplyToRowsInAScript() throws {
        let script: String = "COPY ks.t FROM STDIN;\n1," + String(repeating: "a", count: 4_093) + "\n\\.\n"
        #expect(try run([], isTerminal: true, statements: script).status == 0)
    }

    @Test(arguments: ["", "2,b\n\\.\n"])
    func aStatementCanFollowTheMaxRowsOfADryRun(rest: String) throws {
        let run = try run(["COPY ks.t FROM STDIN WITH DRYRUN = true AND MAXROWS = 1;\n1,a\n\(rest)CONSISTENCY;\n"])
        #expect(run.status == 0 && run.output.contains("level is ONE"))
    }

    @Test(arguments: ["\\x", "\\x;", "\\x on"])
    func aShortcutCanFollowMaxRows(line: String) throws {
        #expect(try run(["COPY ks.t FROM STDIN WITH MAXROWS = 1;\n1,a\n\(line)\n"]).output.contains("Expanded"))
    }

    @Test(arguments: ["TRACING;", "SELECT* FROM ks.t;\n"])
    func aStatementAfterMaxRowsNeedsNoSpaceAfterItsFirstWord(start: String) throws {
        let run = try run(["COPY ks.t FROM STDIN WITH MAXROWS = 1;\n1,a\n\(start)CONSISTENCY;\n"])
        #expect(run.output.contains("level is ONE"))
    }

    @Test(arguments: ["2,b\nCONSISTENCY;\n", "SELECT*\nFROM ks.t;\n", "2,b\nCOPY ks.t FROM STDIN;\n3,c\n\\.\n"])
    func aStatementThatIsSkippedAfterMaxRowsIsAnError(rest: String) throws {
        let run = try run(["COPY ks.t FROM STDIN WITH MAXROWS = 1;\n1,a\n\(rest)"])
        #expect(run.status == 2 && run.errors.contains("was skipped"))
    }

    @Test func rowsThatAreSkippedAfterMaxRowsAreCounted() throws {
        let run = try run(["COPY ks.t FROM STDIN WITH MAXROWS = 1;\n1,a\n2,b;\n3,c\n"])
        #expect(run.status == 0 && run.output.contains("end of the input: 2"))
    }

    @Test func aRefusedPartitionNeitherFailsNorRepeatsTheListsOfOthers() throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH MAXATTEMPTS = 2 AND ERRFILE = 'e';"], files: ["/a": "1,[7]\n2,[7]\n3,[7]\n"],
            valueType: .list(.int, isMultiCell: true), refusal: .overloaded(message: "busy"),
            refusing: { $0[0] == [0, 0, 0, 2] })
        #expect(run.log.executed.withLock { $0.compactMap { $0[0]?.last }.sorted() } == [1, 2, 2, 3])
        #expect(try run.files.read("e") == Array("2,[7]\n".utf8))
    }

    @Test(arguments: [(20, 1), (Int.max, 0)])
    func aRateLimitIsAwaitedUnlessItAdmitsNothing(refusalCount: Int, importedCount: Int) throws {
        let count: Atomic<Int> = Atomic(0)
        let run = try run(
            ["COPY ks.t FROM '/a' WITH MAXATTEMPTS = 1;"], files: ["/a": "1,a\n"],
            refusal: .overloaded(message: "Rate limit role_requests_per_second exceeded"),
            refusing: { _ in count.add(1, ordering: .relaxed).oldValue < refusalCount })
        #expect(run.output.contains("\(importedCount) rows imported"))
    }

    @Test func anInterruptionEndsTheWaitForARateLimit() throws {
        let run = try run(
            ["COPY ks.t FROM '/a' WITH ERRFILE = 'e';"], files: ["/a": "1,a\n"], interruptedAt: 8,
            refusal: .overloaded(message: "Rate limit role_requests_per_second exceeded"), refusing: { _ in true })
        #expect(run.log.executed.withLock { $0.count } == 8)
        #expect(try run.files.read("e") == Array("1,a\n".utf8))
    }

    @Test func thePathOfStandardOutputGetsOnlyRows() throws {
        #expect(try run(["COPY ks.t TO '/dev/stdout';"], rows: [[[0, 0, 0, 1], nil]]).output == "1,\n")
    }

    @Test func aFileNameCanContainACommaAndASpace() throws {
        #expect(try keysAndTexts(run(["COPY ks.t FROM '/a, b';"], files: ["/a, b": "1,a\n"]).log) == ["1 a"])
    }

    @Test(arguments: [(" AND SKIPROWS = 1", "k,v\n1,a\n"), ("", "1,a;b\n"), ("", "NULL,a\n1,b\n")])
    func aDryRunAddsNoOptionThatMisreadsRows(option: String, file: String) throws {
        let run = try run(["COPY ks.t (k, v) FROM '/a' WITH DRYRUN = true\(option);"], files: ["/a": file])
        #expect(!run.output.contains("Detected") && run.output.contains("1 rows are valid"))
    }

    @Test func aDryRunWithMaxRowsDoesNotAwaitTheEndOfItsInput() throws {
        let statements: String = "COPY ks.t FROM STDIN WITH DRYRUN = true AND MAXROWS = 1; CONSISTENCY;"
        #expect(try run(["1,a\n2,b\n"], isEndless: true, statements: statements).status == 0)
    }
}
