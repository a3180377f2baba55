import CQL
import DataModel
import Shell
import Testing

@testable import DriverTests
@testable import ShellConsole

@Suite struct ScriptControlTests {
    @Test func aLevelBeforeAStatementAppliesToAllItsPagesAndNothingElse() throws {
        let script = "consistency quorum SELECT a\nFROM t;\nCONSISTENCY ALL SELECT bad; USE k;\nCONSISTENCY TWO\nUSE l;"
        let run = try ShellRun(
            FakeTerminal([script]),
            answer: {
                $0.text.hasPrefix("USE")
                    ? .void
                    : .rows([(name: "a", type: .int)], [[int(1)]], pagingState: $0.pagingState == nil ? [1] : nil)
            })
        #expect(run.statements == ["SELECT a\nFROM t", "SELECT a\nFROM t", "SELECT bad", "USE k", "USE l"])
        #expect(run.requests.map(\.parameters.consistency) == [.quorum, .quorum, .all, .one, .two])
    }

    @Test func aBatchAfterLevelsStaysOneStatement() throws {
        let batch = "BEGIN BATCH\nINSERT a -- one\n;\nINSERT ';';\nAPPLY BATCH"
        let run = try ShellRun(FakeTerminal(["CONSISTENCY ALL SERIAL CONSISTENCY LOCAL_SERIAL \(batch); USE k;"]))
        #expect(run.statements == [batch, "USE k"])
        #expect(run.requests.map(\.parameters.serialConsistency) == [.localSerial, .serial])
    }

    @Test(arguments: [
        ("CONSISTENCY QORUM BEGIN BATCH\nINSERT a;\nINSERT b;\nAPPLY BATCH;", "The levels are"),
        ("CONSISTENCY ALL BEGIN BATCH\nINSERT a;\nINSERT b;", "APPLY BATCH"),
        ("SERIAL CONSISTENCY ALL DELETE a;", "LOCAL_SERIAL"), ("INSERT 'a;\nUSE k;", "A quote is not closed"),
        ("\\dt ks", "no argument"),
        ("EDIT", "only at the prompt"), ("\\z", "HELP SHORTCUTS"), ("HELP CREATE INDX", "create index?"),
    ])
    func improperInputSendsNothingAndNamesTheCause(script: String, cause: String) throws {
        let run = try ShellRun(FakeTerminal([script]))
        #expect(run.status == 2 && run.statements == [] && run.errors.contains(cause))
    }

    @Test func noWriteIsSentAfterTheFirstError() throws {
        let writes: [String] = ["a", "bad", "c"].map { "INSERT INTO \($0) (k) VALUES (1)" }
        let files = FakeFiles(["f": writes.map { $0 + ";\n" }.joined()])
        let run = try ShellRun(FakeTerminal(["SOURCE 'f'\nUSE k;"]), files: files, options: { $0.stopsOnError = true })
        #expect(run.status == 2 && run.statements == Array(writes[..<2]))
        #expect(run.errors.contains("f:2:Stopped at the first error"))
    }

    @Test func anErrorThatASourcedFileToleratesStopsNothing() throws {
        let files = FakeFiles(["f": "ON ERROR CONTINUE\nUSE bad;\nON ERROR STOP\n"])
        let run = try ShellRun(FakeTerminal(["SOURCE 'f'\nUSE k;"]), files: files, options: { $0.stopsOnError = true })
        #expect(run.statements == ["USE bad", "USE k"])
    }

    @Test func aPipeWithPromptsStopsAtAnErrorToo() throws {
        let run = try ShellRun(
            FakeTerminal(["ON ERROR STOP\nUSE bad;\nUSE k;\n"]), options: { $0.isTerminalForced = true })
        #expect(run.status == 2 && run.statements == ["USE bad"])
    }

    @Test(
        arguments: [
            "COPY ks.missing FROM STDIN", "COPY ks.t FROM STDIN WITH HEDER = true", "CONSISTENCY AL COPY t FROM STDIN",
        ], [false, true])
    func theRowsOfAFailedCopyAreNotExecuted(copy: String, isPasted: Bool) throws {
        let script: String = "\(copy);\n1,a; TRUNCATE t;\n\\.\nUSE k;\n"
        let run = try ShellRun(
            FakeTerminal([isPasted ? "\u{1B}[200~\(script)\u{1B}[201~" : script], isTerminal: isPasted))
        #expect(run.statements == ["USE k"])
    }

    @Test func aScriptChoosesWhereErrorsStopIt() throws {
        let script = "ON ERROR CONTINUE\nUSE bad;\nON ERROR STOP\nUSE a; USE bad; USE b;"
        let run = try ShellRun(FakeTerminal([script]), options: { $0.stopsOnError = true })
        #expect(run.statements == ["USE bad", "USE a", "USE bad"])
    }

    @Test(arguments: ["\n", "\r\n", "\r"])
    func commandsMayHaveCommentsAndAnyLineEnd(end: String) throws {
        let lines: [String] = ["/* a */ CONSISTENCY ALL -- it's safe", "INSERT 'a\rb';", "USE bad;"]
        let run = try ShellRun(FakeTerminal([lines.joined(separator: end)]))
        #expect(run.statements == ["INSERT 'a\rb'", "USE bad"] && run.requests.first?.parameters.consistency == .all)
        #expect(run.errors.hasPrefix("<stdin>:3:"))
    }

    @Test func aSyntaxErrorShowsOnlyItsSurroundings() throws {
        let long = String(repeating: "(", count: 500)
        let advice = try #require(StatementAdvice.onSyntax("line 1:500 wrong", of: long + "\u{A0}" + long))
        let lines: [[Character]] = advice.split(separator: "\n").map { Array($0) }
        #expect(lines.allSatisfy { $0.count <= 80 } && advice.contains("NO-BREAK SPACE"))
        #expect(lines[0].firstIndex(of: "\u{A0}") == lines[1].firstIndex(of: "^"))
    }

    @Test(arguments: [false, true])
    func anUnclosedCommentFailsTheScript(isArgument: Bool) throws {
        let text = "USE\na; /* note\nUSE b;\n"
        let run = try ShellRun(FakeTerminal([text]), options: { $0.statements = isArgument ? text : nil })
        #expect(run.status == 2 && run.statements == ["USE\na"])
        #expect(run.errors.hasPrefix("<stdin>:2:") && run.errors.contains("A comment is not closed"))
    }

    @Test(arguments: ["LOCAL QUORUM", "LOCAL-QUORUM", "", "ALL EXIT", "ALL /* note */"])
    func aBatchStaysWholeWhateverItsLevel(level: String) throws {
        let batch = "BEGIN BATCH\nINSERT a;\nINSERT b;\nAPPLY BATCH"
        let run = try ShellRun(FakeTerminal(["CONSISTENCY \(level) \(batch);\n"]))
        let isValid: Bool = level.contains("note")
        #expect(run.statements == (isValid ? [batch] : []) && run.status == (isValid ? 0 : 2))
    }

    @Test(arguments: ["/* a\nb */ PAGING OFF", "PAGING OFF /* a\nb */", "HELP EXIT -- a", "CONSISTENCY ALL-- use it"])
    func commentsMaySurroundACommand(command: String) throws {
        let run = try ShellRun(FakeTerminal([command + "\nUSE k;\n"]))
        #expect(run.status == 0 && run.statements == ["USE k"])
    }

    @Test func anEmptyFirstPageHasNoHeaderOfItsOwn() throws {
        let run = try ShellRun(
            FakeTerminal(["SELECT v;\n"]),
            answer: {
                $0.pagingState == nil ? .rows([("v", .text)], [], pagingState: [1]) : .rows([("v", .text)], [[[0x61]]])
            })
        #expect(run.output == "\n v\n---\n a\n\n(1 rows)\n")
    }

    @Test func useLeavesADroppedKeyspaceAfterReconnecting() throws {
        let run = try ShellRun(
            FakeTerminal(["USE a; SELECT 1; USE b;\n"]),
            answer: {
                $0.text == "SELECT 1" ? .hangUp : .keyspace($0.text == "USE a" ? "bad" : "b")
            })
        #expect(run.statements.last == "USE b")
    }

    @Test(arguments: [
        "EXPLAIN BEGIN BATCH", "CONSITENCY ALL BEGIN BATCH", "CONSISTENCY 'ALL' BEGIN BATCH", "BEGIN BACH",
    ])
    func noWriteOfAMistypedBatchIsSentAlone(start: String) throws {
        let run = try ShellRun(FakeTerminal(["\(start)\nINSERT a;\nINSERT b;\nAPPLY BATCH;\nUSE k;"]))
        #expect(!run.statements.contains { $0.hasPrefix("INSERT") } && run.statements.last == "USE k")
    }

    @Test(arguments: [
        "BEGIN TRANSACTION", "BEGIN TRANSACTON", "CONSISTENCY ALL BEGIN TRANSACTION",
        "BEGIN TRANSACTION INSERT z; COMMIT TRANSACTION BEGIN TRANSACTION",
    ])
    func noWriteOfATransactionIsSentAlone(start: String) throws {
        let body = "LET a = (SELECT v);\nINSERT (commit, transaction) 'commit transaction';\nCOMMIT TRANSACTION"
        let run = try ShellRun(FakeTerminal(["\(start)\n\(body);\nUSE k;"]))
        #expect(run.statements.count == 2 && run.statements.first?.hasSuffix(body) == true)
    }

    @Test(arguments: ["START TRANSACTION", "BEGIN;"]) func noWriteOfABranchIsSentAlone(start: String) throws {
        let body = "LET a = (SELECT v);\nIF a.v = 1 THEN INSERT a;\nINSERT (b);\nEND IF COMMIT TRANSACTION;"
        let run = try ShellRun(FakeTerminal(["\(start)\n\(body)\nUSE k;"]))
        #expect(!run.statements.contains { $0.hasPrefix("INSERT") } && run.statements.last == "USE k")
    }

    @Test(arguments: [
        "HELP BEGIN BATCH;", "\\h begin batch;", "BEGIN;", "INSERT 'begin batch';", "SELECT begin_batch;",
    ])
    func theWordsOfABatchAloneDoNotOpenOne(line: String) throws {
        #expect(try ShellRun(FakeTerminal([line + "\nUSE k;"])).statements.last == "USE k")
    }

    @Test(arguments: ["'", "$$"], [false, true])
    func aStringKeepsItsCarriageReturns(quote: String, isFile: Bool) throws {
        let value = "\(quote)\r\na\nb\r\n\(quote)"
        let text = "INSERT\r\n\(value)\r\n; PAGING OFF\r\nUSE k;\r\n"
        let run = try ShellRun(
            FakeTerminal([text]), files: FakeFiles(["f": text]), options: { $0.file = isFile ? "f" : nil })
        #expect(run.statements == ["INSERT\n" + value, "USE k"])
    }
}
