import DataModel
import Testing

/// The dry run, and files that other programs wrote.
extension CopyStatementTests {
    private static let dryRun: String = "COPY ks.t FROM '/a' WITH DRYRUN = true;"

    @Test(arguments: [
        ("k;v\r\n1;a,b\r\n", "DELIMITER = ';' AND HEADER = true", "1 a,b"),
        ("1;\"a,b\"\n", "DELIMITER = ';'", "1 a,b"),
        ("1\ta\n", "DELIMITER = '\\t'", "1 a"),
        ("sep=|\r\n\r\nv|k\r\na|1", "DELIMITER = '|' AND SKIPLINES = 2 AND HEADER = true", "1 a"),
        ("k,it's,v,,\n1,x,a,,\n", "HEADER = true AND SKIPCOLS = 'it''s'", "1 a"),
        (",k,v\n0,1,a\n", "HEADER = true AND SKIPCOLS = ' '", "1 a"),
        ("1, a\n", "SKIPINITIALSPACE = true", "1 a"),
        ("1, \" a,b\"\n", "SKIPINITIALSPACE = true", "1  a,b"),
        ("1,C:\\temp\n", "ESCAPE = '\"'", "1 C:\\temp"),
        ("1,\"C:\\\"\n", "ESCAPE = '\"'", "1 C:\\"),
        ("\"1,234\",a\n", "THOUSANDSSEP = ','", "1234 a"),
    ])
    func aDryRunPrintsTheStatementThatImportsTheFile(file: String, options: String, row: String) throws {
        let statement: String = "COPY ks.t FROM '/a' WITH \(options);"
        let checked = try run([Self.dryRun], files: ["/a": file])
        #expect(checked.status == 2 && keysAndTexts(checked.log).isEmpty)
        #expect(checked.output.hasSuffix("To import them:\n  \(statement)\n"))
        let imported = try run([statement], files: ["/a": file])
        #expect(imported.errors == "" && keysAndTexts(imported.log) == [row])
    }

    @Test(arguments: [
        (CQLType.double, "1.234,5", "1234.5"), (.boolean, "no", "false"), (.date, "03/24/2024", "2024-03-24"),
        (.date, "4 Mar 2024", "2024-03-04"),
        (.timestamp, "24.03.2024 10:30", "2024-03-24"), (.timestamp, "20240324", "2024-03-24"),
        (.timestamp, "1711276200", "2024-03-24"), (.timestamp, "1711276200000", "2024-03-24"),
    ])
    func aDryRunDetectsTheFormatOfValues(type: CQLType, field: String, shown: String) throws {
        let checked = try run([Self.dryRun], files: ["/a": "\"\(field)\",a\n"], keyType: type)
        #expect(checked.output.filter { $0 != "'" }.contains("k = \(shown)"))
    }

    @Test(arguments: [
        (CQLType.double, "\"1,234\",a", "with DECIMALSEP = ',' or with THOUSANDSSEP = ','"),
        (.date, "01/02/2024,a", "with DATEFORMAT = '%d/%m/%Y' or with DATEFORMAT = '%m/%d/%Y'"),
        (.date, "24/03/2024,a\n24/03/24,b", "its year does not have four digits"),
        (.int, "\"1,000\",a\n\"0,25\",b", "does not separate thousands"),
        (.list(.text, isMultiCell: false), #"['a\nb'],c"#, "with COLLECTIONFORMAT = 'python'"),
        (.list(.int, isMultiCell: false), "[1 2],a", "tolist()"),
        (.int, "N/A,a", "(column k; if it means null, use NULL = 'N/A')"),
        (.int, "1,a\nk,v\n2,b", "in line 2 of '/a'"), (.int, "1,a\n2,\"b\n3,c", "the rest was not checked"),
        (.int, "Number,Name\n1,a", "List the columns"), (.text, "\"\",a", "The partition key is empty"),
        (.int, "PK\u{3}\u{4}", "save it as CSV"), (.text, "Anna;12,5", "DELIMITER = ',' or with DELIMITER = ';'"),
    ])
    func aDryRunNamesWhatItCannotRead(type: CQLType, file: String, cause: String) throws {
        let checked = try run([Self.dryRun], files: ["/a": file], keyType: type)
        #expect(checked.status == 2 && !checked.output.contains("To import them"))
        #expect(checked.errors.contains(cause))
    }

    @Test func aDryRunSucceedsIfTheStatementFits() throws {
        let checked = try run([Self.dryRun], files: ["/a": "1,\"a\\\"\\\\\"\n"])
        #expect(checked.status == 0 && checked.errors == "" && keysAndTexts(checked.log).isEmpty)
    }

    @Test func aDryRunKeepsTheOptionsOfTheStatement() throws {
        let checked = try run(["COPY ks.t FROM '/a' WITH DRYRUN = true AND DELIMITER = ',';"], files: ["/a": "1;a\n"])
        #expect(checked.output.contains("0 rows are valid, 1 invalid"))
    }

    @Test func aDryRunDetectsTheEncoding() throws {
        let checked = try run([Self.dryRun], bytes: ["/a": Array("1,Zo".utf8) + [0xEB, 0x6E, 0x0A]])
        #expect(checked.output.contains("v = 'Zoën'") && checked.output.hasSuffix("ENCODING = 'Windows-1252';\n"))
    }

    @Test func aDryRunChecksRowsBeyondItsSampleAndWritesNoErrorFile() throws {
        let file: String = (1...1_125).map { $0 > 1_100 ? "x\($0),a\n" : "\($0),a\n" }.joined()
        let checked = try run(["COPY ks.t FROM '/a' WITH DRYRUN = true AND MAXPARSEERRORS = 1;"], files: ["/a": file])
        #expect(checked.output.contains("1100 rows are valid, 25 invalid") && checked.files.names.isEmpty)
        #expect(checked.errors.contains("line 1101 of") && checked.errors.contains("5 more rows"))
    }

    @Test(arguments: ["DRYRUN = true AND MAXROWS = 1", "HEADER = true"])
    func unreadRowsOfTheInputAreNotExecuted(options: String) throws {
        let script: String = "COPY ks.t FROM STDIN WITH \(options);\n1,a\n2,b\n\\.\nCOPY ks.t FROM STDIN;\n3,c\n\\.\n"
        #expect(try keysAndTexts(run([script]).log) == ["3 c"])
    }

    @Test(arguments: [
        (CQLType.int, #"1,"a\""b""#, "use ESCAPE = '\"'"), (.int, "1,C:\\temp", "use ESCAPE = '\"'"),
        (.int, "1,a\\", "use ESCAPE = '\"'"),
        (.list(.text, isMultiCell: false), #""[""a\\b""]",c"#, "use ESCAPE = '\"'"),
        (.int, "1,\"Big\" Jim", "Quote the whole field"),
    ])
    func aMisreadRowFailsAndIsKeptAsWritten(type: CQLType, file: String, advice: String) throws {
        let failed = try run(["COPY ks.t FROM '/a';"], files: ["/a": file], keyType: type)
        #expect(failed.status == 2 && failed.errors.contains(advice) && failed.output.contains("0 rows imported"))
        #expect(failed.files.text("import_ks_t.err") == file + "\n")
        #expect(try run([Self.dryRun], files: ["/a": file], keyType: type).status == 2)
    }

    @Test func anEscapedLineFeedContinuesAField() throws {
        let imported = try run(["COPY ks.t FROM '/a';"], files: ["/a": "1,a\\\nb\n"])
        #expect(imported.errors == "" && keysAndTexts(imported.log) == ["1 a\nb"])
    }

    @Test(arguments: ["1,C:\\\n", "1,C:\\\r\n", "1,C:\\\n2,b\n"])
    func aBackslashAtTheEndOfARowFails(file: String) throws {
        let failed = try run(["COPY ks.t FROM '/a';"], files: ["/a": file])
        #expect(failed.errors.contains("A backslash would be dropped") && keysAndTexts(failed.log).isEmpty)
    }

    @Test(arguments: [(#""a""\\b""#, #"a"\b"#), (#""a\,b""#, "a,b"), ("a\\\r\\\nb", "a\r\nb"), ("a\\\n", "a\n")])
    func anEscapeThatSomeWritersUseIsReadWithAWarning(field: String, text: String) throws {
        let imported = try run(["COPY ks.t FROM '/a';"], files: ["/a": "1,\(field)\n"])
        #expect(imported.status == 0 && keysAndTexts(imported.log) == ["1 " + text])
        #expect(imported.errors.contains("line 1 of '/a'. To keep them, use ESCAPE"))
    }

    @Test(arguments: ["1,AAAA\n2,YQ==", "2,YQ==\n1,ABcd\n"])
    func aColumnWithBase64IsNotReadAsHexadecimal(file: String) throws {
        let failed = try run(["COPY ks.t FROM '/a';"], files: ["/a": file], valueType: .blob)
        #expect(failed.status == 2 && keysAndTexts(failed.log) == ["2 a"])
        #expect(
            try run([Self.dryRun], files: ["/a": file], valueType: .blob).output.hasSuffix("BLOBFORMAT = 'base64';\n"))
    }

    @Test(arguments: ["none1234", "6a6a6a6a6a6a6a6g"], ["6a6a", "6A6A6A6A6A6A6A6A", "0x6a6a"])
    func onlyTheMistakesInAHexadecimalColumnFail(mistake: String, digest: String) throws {
        let files: [String: String] = ["/a": "1,\(mistake)\n2,\(digest)\n4,\(mistake)\n"]
        let failed = try run(["COPY ks.t FROM '/a';"], files: files, valueType: .blob)
        #expect(failed.status == 2 && keysAndTexts(failed.log).map { $0.prefix(4) } == ["2 jj"])
        #expect(try !run([Self.dryRun], files: files, valueType: .blob).output.contains("'base64'"))
    }

    @Test func base64BeforeADigestOnStandardInputIsReported() throws {
        let copied = try run(["COPY ks.t FROM STDIN;\n1,YWJj\n2,6a6a6a6a6a6a6a6a\n\\.\n"], valueType: .blob)
        #expect(keysAndTexts(copied.log) == ["1 abc"])
        #expect(copied.errors.contains("were read as Base64, first in"))
    }

    @Test func base64AfterHexadecimalOnStandardInputIsAnError() throws {
        let failed = try run(["COPY ks.t FROM STDIN;\n1,AAAA\n2,YQ==\n\\.\n"], valueType: .blob)
        #expect(failed.errors.contains("is not hexadecimal, unlike others"))
    }

    @Test func aDryRunDetectsEscapesThatApplyOnlyInQuotes() throws {
        let checked = try run([Self.dryRun], files: ["/a": #""[\"a\"]",C:\temp"#], keyType: .text)
        #expect(checked.output.hasSuffix("WITH ESCAPEUNQUOTED = false;\n"))
    }

    @Test(arguments: [
        (CQLType.int, "1, a", "use SKIPINITIALSPACE = true."), (.timestamp, "1711276200000000,a", "set TIMESTAMPUNIT."),
        (.float, "1e-50,a", "use a decimal column."), (.list(.text, isMultiCell: false), "['a';'b'],a", "['a', 'b']."),
        (.text, "k,v", "use HEADER = true."), (.text, "a,b\nk,v", "Remove that line."),
        (.timestamp, "20240304,a", "use DATETIMEFORMAT = '%Y%m%d'."), (.blob, "DEAD,a", "use BLOBFORMAT = 'base64'."),
        (.timestamp, "1711276200,a\n1711276200000,b", "set TIMESTAMPUNIT."),
        (.list(.text, isMultiCell: false), "[nan],a", "use COLLECTIONFORMAT = 'python'."),
    ])
    func aDoubtfulValueIsImportedWithAWarning(type: CQLType, file: String, warning: String) throws {
        let imported = try run(["COPY ks.t FROM '/a' WITH MAXBATCHSIZE = 1;"], files: ["/a": file], keyType: type)
        #expect(imported.status == 0 && imported.errors.hasSuffix(warning + "\n"))
    }

    @Test func aMisspeltHeaderIsNotMatchedByPositionSilently() throws {
        let statement: String = "COPY ks.t (k, v) FROM '/a' WITH HEADER = true;"
        let swapped = try run([statement], files: ["/a": "vv,k\n7,1\n"])
        #expect(keysAndTexts(swapped.log).isEmpty && swapped.errors.contains("'k' is field 2 of the file"))
        let ordered = try run([statement], files: ["/a": "k,vv\n1,7\n"])
        #expect(keysAndTexts(ordered.log) == ["1 7"] && ordered.errors.contains("fields are matched by position"))
    }

    @Test(arguments: [
        ("k;v\n1;a", "DELIMITER = ';'"), ("Title\nk,v\n1,a", "SKIPLINES = 1"), ("k,vv\n1,a", "Did you mean 'v'?"),
        ("k,v,\n1,a,b", "Invalid row length 3"), (",k,v\n0,1,a", "index=False, or skip it with SKIPCOLS = ' '."),
    ])
    func aFileThatDoesNotFitItsHeaderIsRefusedWithTheCause(file: String, cause: String) throws {
        let refused = try run(["COPY ks.t FROM '/a' WITH HEADER = true;"], files: ["/a": file])
        #expect(keysAndTexts(refused.log).isEmpty && refused.errors.contains(cause))
    }

    @Test func skippedLinesCountInMessagesAndInTheErrorFile() throws {
        let failed = try run(["COPY ks.t FROM '/a' WITH SKIPLINES = 1;"], files: ["/a": "\"Title\r\nx,a\r\n"])
        #expect(failed.errors.contains("line 2 of") && failed.files.text("import_ks_t.err") == "\nx,a\n")
    }

    @Test func aHugeFieldIsShortenedInTheMessageButNotInTheErrorFile() throws {
        let file: String = "\u{1B}" + String(repeating: "x", count: 20_000) + ",a\n"
        let failed = try run(["COPY ks.t FROM '/a';"], files: ["/a": file])
        #expect(failed.errors.count < 500 && !failed.errors.contains("\u{1B}"))
        #expect(failed.files.text("import_ks_t.err") == file)
    }
}
