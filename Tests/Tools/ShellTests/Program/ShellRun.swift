import CQL
import DataModel
import Environment
import Shell
import ShellConsole
import Synchronization
import Testing

@testable import DriverTests

/// One run of the shell against a fake server, which rejects every statement that contains `bad`.
struct ShellRun {
    let status: Int32
    let output: String
    let errors: String
    /// What the server received, apart from reads of system tables.
    let requests: [FakeRequest]

    init(
        _ terminal: FakeTerminal, files: FakeFiles = FakeFiles(),
        options change: (inout ShellOptions) -> Void = { _ in },
        answer: @escaping @Sendable (FakeRequest) -> FakeAnswer = { _ in .void }
    ) throws {
        let seen = Seen()
        let fake = try FakeWorld(
            FakeBehaviour { request in
                if request.text.contains("system.") || request.text.contains("system_schema.") { return .void }
                seen.requests.withLock { $0.append(request) }
                return request.text.contains("bad") ? .error(.invalid(message: "bad")) : answer(request)
            })
        var options = ShellOptions()
        options.hostName = fake.address.hostText
        change(&options)
        status = try fake.run { [options] host in
            await ShellProgram.run(options: options, terminal: terminal, files: files, host: host)
        }
        #expect(!terminal.isRaw)
        (output, errors, requests) = (terminal.output, terminal.errors, seen.requests.withLock { $0 })
    }

    var statements: [String] { requests.map(\.text) }
}
