import CQL
import DataModel
import Driver
import Environment
import Shell
import ShellConsole
import SimulatedHost
import Synchronization
import Testing

@testable import DriverTests

/// COPY as a whole, against a server that knows one table of an int and a text.
@Suite struct CopyStatementTests {
    final class Log: Sendable {
        let executed = Mutex<[[[UInt8]?]]>([])
    }

    func run(
        _ script: [String], files: [String: String] = [:], bytes: [String: [UInt8]] = [:],
        stored: FakeFiles = FakeFiles(), rows: [[[UInt8]?]] = [], interruptedAt interruption: Int? = nil,
        isTerminal: Bool = false,
        isEndless: Bool = false, keyType: CQLType = .int, statements: String? = nil,
        valueType: CQLType = .text, refusal: CQLError = .invalid(message: "no"),
        refusing: @escaping @Sendable ([[UInt8]?]) -> Bool = { _ in false }
    ) throws -> (status: Int32, output: String, errors: String, files: FakeFiles, log: Log) {
        let log = Log()
        let terminal = FakeTerminal(script, isTerminal: isTerminal, interruptsAtEnd: isEndless)
        var behaviour = FakeBehaviour()
        behaviour.markerTypes = [keyType, valueType, .bigint]
        behaviour.partitionKeyIndexes = [0]
        behaviour.answer = { request in
            if request.text.contains("system_schema.columns") {
                let text: (String) -> [UInt8] = { Array($0.utf8) }
                return .rows(
                    [
                        (name: "column_name", type: .text), (name: "kind", type: .text), (name: "position", type: .int),
                        (name: "type", type: .text),
                    ],
                    [
                        [text("v"), text("regular"), int(-1), text(valueType.cqlName)],
                        [text("k"), text("partition_key"), int(0), text("int")],
                    ])
            }
            if request.text.hasPrefix("SELECT \"k\", \"v\" FROM \"ks\".\"t\"") {
                if request.pagingState != nil {
                    terminal.interrupt()
                    return .silence
                }
                return .rows(
                    [(name: "k", type: keyType), (name: "v", type: .text)], rows, pagingState: isEndless ? [1] : nil)
            }
            guard request.text.hasPrefix("INSERT INTO \"ks\".\"t\"") else { return .void }
            let count: Int = log.executed.withLock { executed in
                executed.append(request.values)
                return executed.count
            }
            if count == interruption { terminal.interrupt() }
            return refusing(request.values) ? .error(refusal) : .void
        }
        let fake = try FakeWorld(behaviour)
        var options = ShellOptions()
        options.hostName = fake.address.hostText
        options.statements = statements
        let chosen: ShellOptions = options
        let status = try fake.run { host in
            try await host.disk.createDirectory("/d")
            for (path, contents) in files.mapValues({ Array($0.utf8) }).merging(bytes, uniquingKeysWith: { $1 }) {
                let file = try await host.disk.open(path, .create)
                try await file.write(contents, at: 0)
                await file.close()
            }
            return await ShellProgram.run(options: chosen, terminal: terminal, files: stored, host: host)
        }
        return (status, terminal.output, terminal.errors, stored, log)
    }

    @Test func rowsGoToStandardOutput() throws {
        let run = try run(
            ["COPY ks.t TO STDOUT WITH HEADER = true;"], rows: [[int(1), Array("a,b".utf8)], [int(2), nil]])
        #expect(run.status == 0)
        #expect(run.output == "k,v\n1,\"a,b\"\n2,\n")
    }

    @Test func emptyTextIsNotNull() throws {
        let written = try run(["COPY ks.t TO STDOUT;"], rows: [[int(1), []], [int(2), nil]])
        #expect(written.output == "1,\"\"\n2,\n")
        let read = try run(["COPY ks.t FROM '/rows.csv';"], files: ["/rows.csv": "1,\"\"\n"])
        let values = try #require(read.log.executed.withLock { $0 }.first)
        #expect(values[1] == [UInt8]())
    }

    @Test func valuesThatBecomeNullAreReported() throws {
        let rows: [[[UInt8]?]] = [[[], []], [int(1), Array("a,b".utf8)], [int(2), nil]]
        let run = try run(["COPY ks.t TO STDOUT WITH NULL = 'a,b';"], rows: rows)
        #expect(run.status == 0)
        #expect(run.errors.contains("were written as null (fields affected: 1)"))
        #expect(run.errors.contains("will be imported as null (fields affected: 1)"))
    }

    @Test func namesAreComparedByCodePoints() throws {
        let files: [String: String] = ["/d/\u{E9}1": "1,a\n", "/d/e\u{301}2": "2,b\n", "/h": "k,v,\u{E9}\n1,a,x\n"]
        #expect(keysAndTexts(try run(["COPY ks.t FROM '/d/\u{E9}*';"], files: files).log) == ["1 a"])
        let skipping = try run(["COPY ks.t FROM '/h' WITH HEADER = true AND SKIPCOLS = 'e\u{301}';"], files: files)
        #expect(skipping.errors.contains("which is not a column"))
    }

    @Test func optionsWithoutEffectAreNamed() throws {
        let run = try run(["COPY ks.t TO STDOUT WITH NUMPROCESSES = 2;"])
        #expect(run.status == 0 && run.errors == "Warning: these COPY options have no effect: NUMPROCESSES.\n")
    }

    @Test func aRowOfAFileIsInsertedWithATimestamp() throws {
        let run = try run(["COPY ks.t FROM '/rows.csv';"], files: ["/rows.csv": "7,\"x\ny\"\n"])
        #expect(run.errors.isEmpty && run.status == 0)
        #expect(run.output.contains("1 rows imported from 1 files in "))
        let values = try #require(run.log.executed.withLock { $0 }.first)
        #expect(values.count == 3 && values[0] == int(7) && values[1] == Array("x\ny".utf8))
        #expect(values[2] != nil)
    }

    @Test func rowsOfThePipeEndWithTheirMarkAndStatementsFollow() throws {
        let run = try run(["COPY ks.t (k, v) FROM STDIN;\n1", ",x\n\\.\nSELECT \"k\", \"v\" FROM \"ks\".\"t\";"])
        #expect(run.status == 0)
        #expect(run.output.hasSuffix("(0 rows)\n"))
        #expect(run.log.executed.withLock { $0 }.first?[0] == int(1))
    }

    @Test func rowsThatArePastedWithTheirStatementAreItsOwn() throws {
        let pasted = "COPY ks.t FROM STDIN WITH MAXBATCHSIZE = 1;\r1,a\tb\r2,c\r\\.\rCOPY ks.t FROM STDIN;\r3,d"
        let run = try run(["\u{1B}[200~\(pasted)\u{1B}[201~", "\n\\.\n", "\u{04}"], isTerminal: true)
        #expect(run.errors.isEmpty && keysAndTexts(run.log) == ["1 a\tb", "2 c", "3 d"])
    }

    @Test func rowsThatFailAreToldAndKept() throws {
        let run = try run(
            ["COPY ks.t FROM '/rows.csv' WITH ERRFILE = 'bad';"],
            files: ["/rows.csv": "1,a\nx,b\n3\n,c\n"])
        #expect(run.status == 2)
        #expect(run.files.text("bad") == "x,b\n3\n,c\n")
        #expect(run.errors.contains("Failed to process 3 rows; failed rows written to bad"))
        #expect(run.errors.contains("Invalid row length 1 should be 2"))
        #expect(run.errors.contains("Cannot insert null value for primary key column 'k'"))
        #expect(run.output.contains("1 rows imported from 1 files in "))
    }

    @Test func aRowThatTheServerRefusesIsKeptToo() throws {
        let run = try run(["COPY ks.t FROM '/r' WITH ERRFILE = 'bad';"], files: ["/r": "1,a\n"]) { _ in true }
        #expect(run.status == 2)
        #expect(run.files.text("bad") == "1,a\n")
        #expect(run.errors.contains("InvalidRequest"))
    }

    @Test(arguments: ["COPY ks.t FROM '/absent';", "COPY t TO STDOUT;", "COPY ks.t (nope) TO STDOUT;", "COPY ks.t;"])
    func whatCannotBeCopiedIsAnError(_ statement: String) throws {
        #expect(try run([statement]).status == 2)
    }

    func keysAndTexts(_ log: Log) -> [String] {
        log.executed.withLock { $0 }.map { values in
            let key: Int = (values[0] ?? []).reduce(0) { $0 << 8 | Int($1) }
            return "\(key) \(String(decoding: values[1] ?? [], as: UTF8.self))"
        }.sorted()
    }

    @Test func filesAreReadInTheEncodingThatTheyHave() throws {
        let marked: [UInt8] = "\u{FEFF}1,Zoë\r\n".utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        #expect(try keysAndTexts(run(["COPY ks.t FROM '/a';"], bytes: ["/a": marked]).log) == ["1 Zoë"])
        let legacy: [UInt8] = Array("1,Zo".utf8) + [0xEB, 0x0A]
        let named = try run(["COPY ks.t FROM '/a' WITH ENCODING = 'cp1252';"], bytes: ["/a": legacy])
        #expect(keysAndTexts(named.log) == ["1 Zoë"])
    }

    @Test func nothingIsStoredOfAFileThatIsNoTextToItsEnd() throws {
        let run = try run(["COPY ks.t FROM '/a';"], bytes: ["/a": Array("1,Anna\n2,Zo".utf8) + [0xEB, 0x6E, 0x0A]])
        #expect(run.status == 2 && keysAndTexts(run.log).isEmpty)
        #expect(
            run.errors.contains(
                "Can't read '/a': line 2, column 5: the byte 0xEB is not UTF-8; the text is probably Windows-1252; use WITH "
                    + "ENCODING = 'Windows-1252'. Nothing was imported."))
    }

    @Test func aHeaderSaysWhichColumnAFieldBelongsTo() throws {
        let run = try run(["COPY ks.t FROM '/a' WITH HEADER = true;"], files: ["/a": "V, k\nAnna,1\n"])
        #expect(run.errors.isEmpty)
        #expect(keysAndTexts(run.log) == ["1 Anna"])
    }

    @Test func aHeaderWithOtherNamesNeedsColumnsInTheStatement() throws {
        let files: [String: String] = ["/a": "Name,Number\nAnna,1\n"]
        let refused = try run(["COPY ks.t FROM '/a' WITH HEADER = true;"], files: files)
        #expect(refused.status == 2 && keysAndTexts(refused.log).isEmpty)
        #expect(refused.errors.contains("names 'Name', which is not a column of ks.t (k, v)"))
        let listed = try run(["COPY ks.t (v, k) FROM '/a' WITH HEADER = true;"], files: files)
        #expect(keysAndTexts(listed.log) == ["1 Anna"])
    }

    @Test func severalFilesAndPatternsAreOneImport() throws {
        let files: [String: String] = [
            "/d/a1.csv": "k,v\n1,a\n", "/d/a2.csv": "v,k\nb,2\nc,3\n", "/d/b.csv": "k,v\n4,d\n", "/d/a.txt": "x",
        ]
        let run = try run(
            ["COPY ks.t FROM '/d/a?.csv, /d/b.csv' WITH HEADER = true AND MAXBATCHSIZE = 1;"], files: files)
        #expect(keysAndTexts(run.log) == ["1 a", "2 b", "3 c", "4 d"])
        #expect(run.output.contains("4 rows imported from 3 files in "))
        #expect(try self.run(["COPY ks.t FROM '/d/z*.csv';"], files: files).errors.contains("no matching file found"))
    }

    @Test func rowsWithoutAnythingAreNone() throws {
        let run = try run(["COPY ks.t FROM '/a' WITH MAXBATCHSIZE = 1;"], files: ["/a": "1,a\n  \n,\n2,b\n , \n"])
        #expect(run.status == 0 && keysAndTexts(run.log) == ["1 a", "2 b"])
    }

    @Test func blanksAreAKeyOfTypeText() throws {
        let run = try run(["COPY ks.t FROM '/a' WITH MAXBATCHSIZE = 1;"], files: ["/a": " ,\n,\n  \n"], keyType: .text)
        #expect(run.status == 0 && run.log.executed.withLock { $0 }.map { $0[0] } == [[0x20]])
    }

    @Test(arguments: ["4,\"c\n5,d\n", "4,\"c\n5,\"d\"\n6,e\n", "4,\"c\\"])
    func anUnclosedQuoteIsAnErrorWithItsLine(rest: String) throws {
        let run = try run(["COPY ks.t FROM '/a' WITH MAXBATCHSIZE = 1;"], files: ["/a": "1,\"a\r\nb\"\r\n" + rest])
        #expect(run.status == 2 && keysAndTexts(run.log) == ["1 a\r\nb"])
        #expect(run.errors.contains("The quote in line 3 of '/a' is not closed; the rest was not imported."))
    }

    @Test func skippedRowsCountAsReadOverAllFiles() throws {
        let files: [String: String] = ["/a": "1,a\n2,b\n", "/b": "3,c\n4,d\n5,e\n"]
        let statement = "COPY ks.t FROM '/a,/b' WITH SKIPROWS = 1 AND MAXROWS = 4 AND MAXBATCHSIZE = 1;"
        let run = try run([statement], files: files)
        #expect(keysAndTexts(run.log) == ["2 b", "3 c", "4 d"])
        #expect(run.output.contains("(1 skipped)"))
    }

    @Test func rowsOfAnEarlierRunAreKeptUnderAnotherName() throws {
        let run = try run(
            ["COPY ks.t FROM '/a';"], files: ["/a": "x,b\n"], stored: FakeFiles(["import_ks_t.err": "old"]))
        #expect(run.files.text("import_ks_t.err") == "x,b\n")
        let renamed: String? = run.files.names.first { $0.hasPrefix("import_ks_t.err.") }
        #expect(renamed.flatMap { run.files.text($0) } == "old")
    }

    @Test func importsThatFailInOneSecondKeepAllTheirRows() throws {
        let copies: [String] = ["/a", "/b", "/c", "/e"].map { "COPY ks.t FROM '\($0)';\n" }
        let run = try run(copies, files: ["/a": "x,a\n", "/b": "x,b\n", "/c": "x,c\n", "/e": "x,d\n"])
        #expect(run.files.names.count == 4 && run.files.text("import_ks_t.err") == "x,d\n")
        #expect(Set(run.files.names.compactMap { run.files.text($0) }) == ["x,a\n", "x,b\n", "x,c\n", "x,d\n"])
        #expect(!run.errors.contains("exists already"))
    }

    @Test func anImportThatIsInterruptedSaysHowFarItCame() throws {
        let file: String = (1...2_000).map { "\($0),x\n" }.joined()
        let script = ["COPY ks.t FROM '/a' WITH MAXBATCHSIZE = 1;\nCOPY ks.t FROM '/a';"]
        let run = try run(script, files: ["/a": file], interruptedAt: 10)
        let count: Int = run.log.executed.withLock { $0.count }
        #expect(run.status == 2 && count >= 10 && count < 2_000)
        #expect(
            run.errors == "<stdin>:1:Interrupted: \(count) rows were imported, the rest was not read; "
                + "use WITH SKIPROWS = \(count) to resume.\n"
                + "<stdin>:2:Interrupted: the remaining statements were not executed.\n"
        )
        #expect(run.output.contains("\(count) rows imported from 1 files in "))
    }

    @Test func anExportThatIsInterruptedSaysHowMuchItHas() throws {
        let run = try run(["COPY ks.t TO '/out';\n"], rows: [[int(1), nil], [int(2), nil]], isEndless: true)
        #expect(
            run.status == 2 && run.errors.hasPrefix("<stdin>:1:Interrupted: '/out' contains only the first 2 rows.\n"))
    }

    @Test func halfARowOfAnInputThatIsInterruptedIsNotStored() throws {
        let run = try run(["COPY ks.t FROM STDIN WITH MAXBATCHSIZE = 1;\n1,a\n2,\"b\n"], isEndless: true)
        #expect(run.status == 2 && keysAndTexts(run.log) == ["1 a"])
        #expect(run.errors.hasPrefix("<stdin>:1:Interrupted: 1 rows were imported, the rest was not read.\n"))
    }

    @Test func aReasonThatComesOftenIsToldOnceWithItsCount() throws {
        let run = try run(["COPY ks.t FROM '/a' WITH HEADER = true;"], files: ["/a": "k,v\n1,a\nx,b\nx,c\n"])
        #expect(run.errors.contains("Failed to import 2 rows: ParseError - Failed to parse x : "))
        #expect(run.errors.contains(", first in line 3 of '/a'"))
        #expect(run.files.text("import_ks_t.err") == "k,v\nx,b\nx,c\n")
    }
}
