import Environment
import Shell
import Synchronization

/// A terminal of a test: what is typed is given, what is written is kept.
final class FakeTerminal: ShellTerminal {
    struct Failure: Error {}

    private struct State {
        var input: [[UInt8]]
        var output = ""
        var errors = ""
        var isRaw = false
        var onInterrupt: (@Sendable () -> Bool)?
    }

    /// The user presses Ctrl-C when this appears on the screen.
    static let interruptMark: String = "/* Ctrl-C */"

    let isInputTerminal: Bool
    let isOutputTerminal: Bool
    let columnCount: Int? = 80
    let rowCount: Int?
    private let pager: String?
    /// Turns the text into the exit status of an editor and what it saves.
    private let editor: @Sendable (String) -> (Int32, String)
    private let interruptsAtEnd: Bool
    private let state: Mutex<State>

    /// - Parameter interruptsAtEnd: whether the person presses Ctrl-C when the program waits for more than there is.
    init(
        _ input: [String] = [], isTerminal: Bool = false, interruptsAtEnd: Bool = false, rowCount: Int? = nil,
        pager: String? = nil, editor: @escaping @Sendable (String) -> (Int32, String) = { (0, $0) }
    ) {
        self.rowCount = rowCount
        self.pager = pager
        self.editor = editor
        self.interruptsAtEnd = interruptsAtEnd
        self.isInputTerminal = isTerminal
        self.isOutputTerminal = isTerminal
        self.state = Mutex(State(input: input.map { Array($0.utf8) }))
    }

    var output: String { state.withLock { $0.output } }
    var errors: String { state.withLock { $0.errors } }
    var isRaw: Bool { state.withLock { $0.isRaw } }

    func environmentVariable(_ name: String) -> String? { name == "HOME" ? "/home" : name == "PAGER" ? pager : nil }

    /// The answer is what is typed next.
    func prompt(_ question: String, isSecret: Bool) -> String? {
        state.withLock { state in
            state.errors += question
            guard isInputTerminal, !state.input.isEmpty else { return nil }
            return String(decoding: state.input.removeFirst(), as: UTF8.self)
        }
    }

    func enterRawMode() -> Bool {
        state.withLock { $0.isRaw = isInputTerminal }
        return isInputTerminal
    }

    func leaveRawMode() {
        state.withLock { $0.isRaw = false }
    }

    func read() -> [UInt8] {
        state.withLock { $0.input.isEmpty ? [] : $0.input.removeFirst() }
    }

    func hasInput(withinMilliseconds milliseconds: Int) -> Bool {
        // Who waits in vain presses Ctrl-C in the end.
        if interruptsAtEnd, state.withLock({ $0.input.isEmpty }) { return !interrupt() }
        return true
    }

    func edit(_ text: [UInt8], with command: String, on disk: any Disk) -> (status: Int32, text: [UInt8]) {
        let (status, saved) = editor(String(decoding: text, as: UTF8.self))
        return (status, Array(saved.utf8))
    }

    func suspend() {
        state.withLock { $0.output += $0.isRaw ? "[suspended raw]" : "[suspended]" }
    }

    func write(_ text: String) {
        state.withLock { $0.output += text }
        if text.contains(FakeTerminal.interruptMark) { interrupt() }
    }

    var isOutputLost: Bool { false }

    func takeOutputFailure() -> DiskError? { nil }

    func writeError(_ text: String) {
        state.withLock { $0.errors += text }
    }

    func onInterrupt(_ react: @escaping @Sendable () -> Bool) {
        state.withLock { $0.onInterrupt = react }
    }

    /// Ctrl-C; false when the process would end at once.
    @discardableResult
    func interrupt() -> Bool {
        state.withLock { $0.onInterrupt }?() ?? false
    }
}

/// Files of a test, in memory.
final class FakeFiles: ShellFiles {
    private let contents: Mutex<[String: [UInt8]]>
    /// Files that others may read.
    private let open = Mutex<Set<String>>([])

    init(bytes: [String: [UInt8]]) {
        self.contents = Mutex(bytes)
    }

    init(_ texts: [String: String] = [:]) {
        self.contents = Mutex(texts.mapValues { Array($0.utf8) })
    }

    func text(_ path: String) -> String? {
        contents.withLock { $0[path] }.map { String(decoding: $0, as: UTF8.self) }
    }

    func read(_ path: String) throws -> [UInt8] {
        guard let bytes = contents.withLock({ $0[path] }) else { throw FakeTerminal.Failure() }
        return bytes
    }

    func write(_ bytes: [UInt8], to path: String, isPrivate: Bool) throws {
        contents.withLock { $0[path] = bytes }
        open.withLock { if isPrivate { $0.remove(path) } else { $0.insert(path) } }
    }

    func isOpenToOthers(_ path: String) -> Bool { open.withLock { $0.contains(path) } }

    func append(_ bytes: [UInt8], to path: String) throws {
        contents.withLock { $0[path, default: []] += bytes }
    }

    func rename(_ path: String, to target: String) throws -> Bool {
        try contents.withLock { files in
            guard let bytes = files[path] else { return false }
            if files[target] != nil { throw DiskError.alreadyExists(path: target) }
            files[path] = nil
            files[target] = bytes
            return true
        }
    }

    var names: [String] { contents.withLock { $0.keys.sorted() } }
}
