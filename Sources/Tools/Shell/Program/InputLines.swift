package import Primitives
import Synchronization

/// Reads lines from standard input while the terminal is not in raw mode.
package final class InputLines: Sendable {
    private struct State {
        var decoder: ExplainingDecoder
        var lines = LineSplitter()
        var fault: UnreadableText?
        var isInsideRows: Bool = false
        var isLastReadTruncated: Bool = false
    }

    /// A terminal drops the rest of a longer line (termios(3), canonical mode).
    static let terminalLineByteLimit: Int = 4_095

    private let terminal: any ShellTerminal
    private let state: Mutex<State>

    package init(_ terminal: any ShellTerminal, encoding: TextEncoding? = nil) {
        self.terminal = terminal
        self.state = Mutex(State(decoder: ExplainingDecoder(encoding)))
    }

    /// The decoding error that ended the input early, if any.
    package var fault: UnreadableText? { state.withLock { $0.fault } }

    /// How the last line ended. Inside a quoted CSV field, that is part of the value.
    package var lineEnd: String { state.withLock { $0.lines.lineEnd } }

    /// Takes a line that has already arrived.
    package func buffered() -> String? {
        state.withLock { $0.lines.next() }
    }

    /// Waits for input. Returns false at its end or on cancellation. The last line may lack a terminator.
    package func wait() -> Bool {
        if fault != nil { return false }
        // A blocking read cannot be interrupted, so poll for cancellation.
        while !terminal.hasInput(withinMilliseconds: 100) {
            if Task.isCancelled { return false }
        }
        let bytes: [UInt8] = terminal.read()
        let isFull: Bool = bytes.firstIndex(of: 0x0A) == InputLines.terminalLineByteLimit && terminal.isInputTerminal
        state.withLock { $0.isLastReadTruncated = isFull }
        return receive(bytes)
    }

    /// Whether the terminal cut the line that was just taken. The start of that line may have come in earlier reads.
    func isTruncated(_ line: String) -> Bool {
        line.utf8.count >= InputLines.terminalLineByteLimit && state.withLock { $0.isLastReadTruncated }
    }

    /// Restarts in UTF-8, with the keys that the line editor has read but not used.
    package func restart(typed: [UInt8]) {
        state.withLock { $0 = State(decoder: ExplainingDecoder()) }
        if !typed.isEmpty { _ = receive(typed) }
    }

    private func receive(_ input: [UInt8]) -> Bool {
        // Enter is a carriage return if it arrived while the terminal was in raw mode.
        let bytes: [UInt8] = terminal.isInputTerminal ? input.map { $0 == 0x0D ? 0x0A : $0 } : input
        return state.withLock { state in
            do throws(UnreadableText) {
                state.lines.append(try state.decoder.decode(bytes, isLast: bytes.isEmpty))
                if bytes.isEmpty { state.lines.finish() }
                return !bytes.isEmpty
            } catch {
                state.fault = error
                return false
            }
        }
    }

    /// Appends text to the buffer, ahead of any input that has not arrived yet.
    package func put(_ text: [UInt8]) {
        state.withLock { $0.lines.append(text) }
    }

    /// Takes the buffered input that has not been read.
    package func takeRest() -> [UInt8] {
        state.withLock { $0.lines.takeRest() }
    }

    /// Whether input is available now or within an imperceptible delay.
    package var hasMoreSoon: Bool { terminal.hasInput(withinMilliseconds: 10) }

    /// Waits for the next line. Returns nil at the end.
    package func next() -> String? {
        while true {
            if let line = buffered() { return line }
            guard wait() else { return buffered() }
        }
    }

    /// Returns the next line without consuming it.
    package func peek() -> String? {
        func peekBuffered() -> String? {
            var copy: LineSplitter = state.withLock { $0.lines }
            return copy.next()
        }
        while peekBuffered() == nil, wait() {}
        return peekBuffered()
    }

    /// Whether the next lines, up to `\.`, are the rows of a COPY.
    package var isInsideRows: Bool {
        get { state.withLock { $0.isInsideRows } }
        set { state.withLock { $0.isInsideRows = newValue } }
    }

    /// The next line of the rows; nil at their end.
    ///
    /// - Parameter waits: false to end the rows with the input that has already arrived.
    func nextRow(waits: Bool = true) -> String? {
        if isInsideRows, let line = waits ? next() : buffered(), line != "\\." { return line }
        isInsideRows = false
        return nil
    }

    func discardRows(waits: Bool) {
        while !(waits && Task.isCancelled), nextRow(waits: waits) != nil {}
    }
}

/// Splits UTF-8 into lines.
package struct LineSplitter {
    private var bytes: [UInt8] = []
    private var start = 0
    private var isFinished = false
    /// How the last line ended.
    package private(set) var lineEnd: String = "\n"

    package init() {}

    package mutating func append(_ more: [UInt8]) {
        if start > 0 {
            bytes.removeSubrange(..<start)
            start = 0
        }
        bytes.append(contentsOf: more)
    }

    /// Marks the end of the input, which completes an unterminated last line.
    package mutating func finish() {
        isFinished = true
    }

    /// Takes all unconsumed bytes.
    mutating func takeRest() -> [UInt8] {
        defer {
            bytes = []
            start = 0
        }
        return Array(bytes[start...])
    }

    /// Takes the next line without its terminator. Returns nil if more bytes are needed.
    package mutating func next() -> String? {
        guard start < bytes.count else { return nil }
        let found: Int? = bytes[start...].firstIndex(of: UInt8(ascii: "\n"))
        guard let end = found ?? (isFinished ? bytes.count : nil) else { return nil }
        var line: ArraySlice<UInt8> = bytes[start..<end]
        if line.last == UInt8(ascii: "\r") { line = line.dropLast() }
        lineEnd = line.endIndex < end ? "\r\n" : "\n"
        start = min(end + 1, bytes.count)
        return String(decoding: line, as: UTF8.self)
    }
}
