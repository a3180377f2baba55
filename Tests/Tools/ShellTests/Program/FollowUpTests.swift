import CQL
import DataModel
import Driver
import Environment
import Shell
import ShellConsole
import Testing

@testable import DriverTests

/// What the shell asks the server after a statement has failed or was interrupted.
@Suite struct FollowUpTests {
    private static let read = "SELECT v FROM t"
    private static let unavailable = CQLError.unavailable(.quorum, required: 2, alive: 1)
    private static let noTable = FakeAnswer.error(.invalid(message: "table does not exist"))

    /// - Parameter answer: the response to `statement`; nil for Ctrl-C.
    private func errors(
        _ statement: String, _ answer: FakeAnswer?, view: FakeAnswer, delete: FakeAnswer = .void
    ) throws -> [String] {
        let terminal = FakeTerminal()
        let behaviour = FakeBehaviour { request in
            if request.text.contains("system_views") { return request.text.hasPrefix("DELETE") ? delete : view }
            guard request.text == statement else { return .void }
            if answer == nil { terminal.interrupt() }
            return answer ?? .silence
        }
        let fake = try FakeWorld(behaviour)
        var options = ShellOptions()
        (options.hostName, options.statements, options.isColored) = (fake.address.hostText, statement, false)
        _ = try fake.run { [options] host in
            await ShellProgram.run(options: options, terminal: terminal, files: FakeFiles(), host: host)
        }
        return terminal.errors.split(separator: "\n").map(String.init)
    }

    private func running(_ text: String) -> FakeAnswer {
        .rows([("id", .uuid), ("statement", .text)], [[Array(repeating: 1, count: 16), Array(text.utf8)]])
    }

    private func availability(_ levels: KeyValuePairs<String, Bool>, isConditional: Bool = false) -> FakeAnswer {
        func list(_ texts: String...) -> [UInt8] {
            [0, 0, 0, UInt8(texts.count)] + texts.flatMap { [0, 0, 0, UInt8($0.utf8.count)] + Array($0.utf8) }
        }
        let texts = CQLType.list(.text, isMultiCell: false)
        let rest: [[UInt8]?] = [
            [isConditional ? 1 : 0], nil, [0, 0, 0, 2], [0, 0, 0, 1], [0, 0, 0, 1], list("a", "b", "c"), list("b"),
            list("c"), list(),
        ]
        return .rows(
            [
                ("consistency", .text), ("available", .boolean), ("conditional", .boolean), ("note", .text),
                ("required", .int), ("usable", .int), ("replica_sets", .int), ("replicas", texts), ("down", texts),
                ("silent", texts), ("read_only", texts),
            ], levels.map { [Array($0.utf8), [$1 ? 1 : 0]] + rest })
    }

    @Test func aReadIsCancelledAfterCtrlCOrTheClientTimeout() throws {
        let stopped = "Cancelled: the statement was stopped on the server"
        #expect(try errors(Self.read, nil, view: running(Self.read)) == ["<stdin>:1:" + stopped])
        #expect(try errors(Self.read, .silence, view: running(Self.read)).last == stopped)
    }

    @Test func nothingIsCalledStoppedWithoutConfirmation() throws {
        let unknown = ["<stdin>:1:" + ErrorText.text(CancellationError())]
        for view in [Self.noTable, .silence, running("SELECT w FROM t")] {
            #expect(try errors(Self.read, nil, view: view) == unknown)
        }
        #expect(try errors(Self.read, nil, view: running(Self.read), delete: Self.noTable) == unknown)
        #expect(try errors("DROP TABLE t", nil, view: running("DROP TABLE t")) == unknown)
    }

    @Test func replicasAndLevelsFollowTheUnchangedError() throws {
        let error = "<stdin>:1:" + ErrorText.text(Self.unavailable)
        let view = availability(["LOCAL_ONE": true, "ONE": true, "QUORUM": false])
        #expect(
            try errors(Self.read, .error(Self.unavailable), view: view) == [
                error, "QUORUM needs 2 replicas, and 1 is available now.", "Replicas: a, b, c", "Down: b",
                "Not responding: c", "Levels that would succeed now: ONE, LOCAL_ONE",
            ])
        for other in [Self.noTable, .silence, .hangUp] {
            #expect(try errors(Self.read, .error(Self.unavailable), view: other) == [error])
        }
    }

    @Test func noLevelIsPromisedThatMayNotHelp() throws {
        let timeout = FakeAnswer.error(.readTimeout(.quorum, received: 1, required: 2, isDataPresent: false))
        let enough = availability(["ONE": true, "QUORUM": true])
        #expect(try errors(Self.read, timeout, view: enough).last?.hasPrefix("Enough replicas") == true)
        #expect(try errors(Self.read, .silence, view: enough).last == "Levels with enough replicas now: ONE, QUORUM")
        let lwt = availability(["ONE": true, "QUORUM": false, "SERIAL": false], isConditional: true)
        #expect(try errors(Self.read, .error(Self.unavailable), view: lwt).last?.hasPrefix("No level") == true)
    }

    @Test func aLongListOfLevelsIsWrapped() throws {
        let view = availability([
            "ANY": true, "ONE": true, "LOCAL_ONE": true, "TWO": true, "THREE": true, "LOCAL_QUORUM": true,
            "EACH_QUORUM": true, "QUORUM": false,
        ])
        let advice = try errors(Self.read, .error(Self.unavailable), view: view).dropFirst()
        #expect(advice.last == "EACH_QUORUM" && advice.allSatisfy { $0.count <= 80 })
    }
}
