import CQL
import DataModel
import Driver
import Environment
import Shell
import ShellConsole
import Synchronization
import Testing

@testable import DriverTests

/// Ctrl-C while the server works on a statement.
@Suite struct InterruptionTests {
    private final class Log: Sendable {
        let texts = Mutex<[String]>([])
    }

    /// A server that has the person press Ctrl-C when it sees a statement that ends with `mark`.
    private func run(
        _ terminal: FakeTerminal, files: [String: String] = [:], at mark: String, answering: Bool = false,
        _ change: @Sendable (inout ShellOptions) -> Void = { _ in }
    ) throws -> (status: Int32, errors: String, texts: [String]) {
        let log = Log()
        let behaviour = FakeBehaviour { request in
            if request.text.contains("system") { return .void }
            log.texts.withLock { $0.append(request.text) }
            guard request.text.hasSuffix(mark) else { return .void }
            terminal.interrupt()
            return answering ? .void : .silence
        }
        let fake = try FakeWorld(behaviour)
        var options = ShellOptions()
        options.hostName = fake.address.hostText
        options.isColored = false
        change(&options)
        let chosen: ShellOptions = options
        let status = try fake.run { host in
            await ShellProgram.run(options: chosen, terminal: terminal, files: FakeFiles(files), host: host)
        }
        return (status, terminal.errors, log.texts.withLock { $0 })
    }

    /// The server never answers the count, and lists it with its progress twice.
    @Test(arguments: [false, true], ["", "/* All rows. */ "])
    func anAggregateIsAwaitedWhileItMakesProgress(hasOwnTimeout: Bool, comment: String) throws {
        let log = Log()
        let fake = try FakeWorld(
            FakeBehaviour { request in
                guard request.text.contains("progress_percent") else {
                    return request.text.contains("count") ? .silence : .void
                }
                let count = log.texts.withLock {
                    $0.append(request.text)
                    return $0.count
                }
                return .rows([("progress_percent", .int)], count < 3 ? [[[0, 0, 0, 9]]] : [])
            })
        var options = ShellOptions()
        (options.hostName, options.statements) = (fake.address.hostText, comment + "SELECT count(*) FROM t;")
        if hasOwnTimeout { options.requestTimeout = .seconds(10) }
        let terminal = FakeTerminal()
        let status = try fake.run { [options] host in
            await ShellProgram.run(options: options, terminal: terminal, files: FakeFiles([:]), host: host)
        }
        #expect(status == 2 && terminal.errors.contains("OperationTimedOut"))
        #expect(log.texts.withLock { $0.count } == (hasOwnTimeout ? 0 : 3))
    }

    private static let script = "SELECT 1;\nSELECT 2;\nSELECT 3;\nINSERT INTO t (k) VALUES (4);\n"

    private func words(_ source: String) -> String {
        "\(source):2:Cancelled: the statement was interrupted; the server may have executed it\n"
            + "\(source):3:Interrupted: the remaining statements were not executed.\n"
    }

    @Test func theRestOfAFileIsNotExecuted() throws {
        let run = try run(FakeTerminal(), files: ["a": Self.script], at: "2") { $0.file = "a" }
        #expect(run.status == 2 && run.texts == ["SELECT 1", "SELECT 2"])
        #expect(run.errors == words("a"))
    }

    @Test func norIsThatOfTheCommandLineAndOfAPipe() throws {
        let given = try run(FakeTerminal(), at: "2") { $0.statements = Self.script }
        #expect(given.texts == ["SELECT 1", "SELECT 2"] && given.errors == words("<stdin>"))
        let piped = try run(FakeTerminal([Self.script]), at: "2")
        #expect(piped.texts == ["SELECT 1", "SELECT 2"] && piped.errors == words("<stdin>"))
    }

    @Test func aFileOfAFileStopsBothAndTheShellGoesOn() throws {
        let terminal = FakeTerminal(["SOURCE 'outer'\r", "SELECT 9;\r", "\u{04}"], isTerminal: true)
        let run = try run(
            terminal, files: ["outer": "SOURCE 'inner'\nINSERT INTO t (k) VALUES (5);\n", "inner": Self.script], at: "2"
        )
        #expect(run.texts == ["SELECT 1", "SELECT 2", "SELECT 9"])
        #expect(run.errors == words("inner") + "outer:2:Interrupted: the remaining statements were not executed.\n")
    }

    @Test func writesThatWereSentAreAwaitedAndTheNextIsNamed() throws {
        let script: String = (1...1_000).map { "INSERT INTO t (k) VALUES (\($0));\n" }.joined()
        let run = try run(FakeTerminal(), files: ["a": script], at: "(200)", answering: true) { $0.file = "a" }
        #expect(run.status == 2 && run.texts.count >= 200 && run.texts.count < 1_000)
        #expect(run.errors == "a:\(run.texts.count + 1):Interrupted: the remaining statements were not executed.\n")
    }

    @Test func whatWasEnteredBehindAStatementIsForgottenWithIt() throws {
        let typed = "SELECT 1; SELECT 2;\r"
        let pasted = "\u{1B}[200~SELECT 1;\nSELECT 2;\n\u{1B}[201~"
        for text in [typed, pasted] {
            let run = try run(FakeTerminal([text, "SELECT 3;\r", "\u{04}"], isTerminal: true), at: "1")
            #expect(run.texts == ["SELECT 1", "SELECT 3"])
            #expect(run.errors.hasSuffix("Interrupted: the input after this statement was not executed.\n"))
        }
    }

    @Test func theSecondRequestEndsAScriptAtOnce() throws {
        let terminal = FakeTerminal()
        let answers = Mutex<[Bool]>([])
        let behaviour = FakeBehaviour { request in
            guard request.text == "SELECT 1" else { return .void }
            answers.withLock { $0 = [terminal.interrupt(), terminal.interrupt()] }
            return .silence
        }
        let fake = try FakeWorld(behaviour)
        var options = ShellOptions()
        options.hostName = fake.address.hostText
        options.statements = "SELECT 1"
        let chosen: ShellOptions = options
        _ = try fake.run { host in
            await ShellProgram.run(options: chosen, terminal: terminal, files: FakeFiles(), host: host)
        }
        #expect(answers.withLock { $0 } == [true, false])
    }
}
