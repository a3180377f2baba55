import Environment
import Shell
import Synchronization
import SystemHost

/// The terminal of the process.
final class SystemTerminal: ShellTerminal {
    private let terminal = Terminal()
    private let output: Mutex<(isClosed: Bool, failure: DiskError?)> = Mutex((false, nil))

    var isInputTerminal: Bool { Terminal.isTerminal(.input) }
    var isOutputTerminal: Bool { Terminal.isTerminal(.output) }
    var columnCount: Int? { Terminal.size?.columns }
    var rowCount: Int? { Terminal.size?.rows }

    func environmentVariable(_ name: String) -> String? {
        ProcessResources.environmentVariable(name)
    }

    func enterRawMode() -> Bool {
        terminal.enterRawMode()
    }

    func leaveRawMode() {
        terminal.leaveRawMode()
    }

    func read() -> [UInt8] {
        Terminal.read(limit: 64 * 1_024)
    }

    func hasInput(withinMilliseconds milliseconds: Int) -> Bool {
        Terminal.hasInput(withinMilliseconds: Int32(clamping: milliseconds))
    }

    func prompt(_ question: String, isSecret: Bool) -> String? {
        Terminal.prompt(question, isSecret: isSecret)
    }

    func edit(_ text: [UInt8], with command: String, on disk: any Disk) async throws -> (status: Int32, text: [UInt8]) {
        let directory: String = try TemporaryDirectory.create()
        let path: String = directory + "/statement.cql"
        let result: Result<(status: Int32, text: [UInt8]), any Error> = Result {
            try SmallFiles.write(text, to: path, isPrivate: true)
            return (try Terminal.run(command, argument: path), try SmallFiles.read(path))
        }
        await TemporaryDirectory.remove(directory, on: disk)
        return try result.get()
    }

    func suspend() {
        Terminal.suspend()
    }

    func write(_ text: String) {
        var text: String = text
        text.withUTF8 { bytes in
            do throws(DiskError) {
                if try Terminal.writeChecked(UnsafeRawBufferPointer(bytes), to: .output) { return }
                output.withLock { $0.isClosed = true }
            } catch {
                output.withLock { $0.failure = error }
            }
        }
    }

    var isOutputLost: Bool { output.withLock { $0.isClosed || $0.failure != nil } }

    func takeOutputFailure() -> DiskError? {
        output.withLock { $0.failure.take() }
    }

    func writeError(_ text: String) {
        Terminal.write(text, to: .error)
    }

    func onInterrupt(_ react: @escaping @Sendable () -> Bool) {
        ProcessSignals.onTermination { [terminal] signal in
            switch signal {
            case .interrupt:
                if react() { return }
                terminal.leaveRawMode()
                ProcessResources.exit(130)
            case .terminate, .hangUp:
                // Disable bracketed paste, which the prompt enables and the next program may not understand.
                if Terminal.isTerminal(.output) { Terminal.write("\u{1B}[?2004l") }
                terminal.leaveRawMode()
                ProcessResources.exit(143)
            }
        }
    }
}

/// Implements `ShellFiles` on the local file system.
struct SystemShellFiles: ShellFiles {
    func read(_ path: String) throws -> [UInt8] {
        try SmallFiles.read(path)
    }

    func write(_ bytes: [UInt8], to path: String, isPrivate: Bool) throws {
        try SmallFiles.write(bytes, to: path, isPrivate: isPrivate)
    }

    func append(_ bytes: [UInt8], to path: String) throws {
        try SmallFiles.append(bytes, to: path)
    }

    func rename(_ path: String, to target: String) throws -> Bool {
        try SmallFiles.rename(path, to: target)
    }

    func isOpenToOthers(_ path: String) -> Bool {
        SmallFiles.isAccessibleToOtherUsers(path)
    }
}
