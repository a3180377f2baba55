import CSystemCalls
package import Environment
import Glibc
import Synchronization

/// The user's terminal: standard input and output, with an optional raw mode.
package final class Terminal: Sendable {
    package enum Stream: Int32, Sendable {
        case input = 0
        case output = 1
        case error = 2
    }

    /// The settings to restore. Nil unless the terminal is in raw mode.
    private let settings = Mutex<termios?>(nil)

    package init() {}

    deinit {
        leaveRawMode()
    }

    /// Whether a stream is a terminal and not a file or a pipe.
    package static func isTerminal(_ stream: Stream) -> Bool {
        isatty(stream.rawValue) == 1
    }

    /// Columns and rows; nil when the output is not a terminal.
    package static var size: (columns: Int, rows: Int)? {
        let size: UInt32 = martlet_window_size(Stream.output.rawValue)
        return size == 0 ? nil : (columns: Int(size >> 16), rows: Int(size & 0xFFFF))
    }

    /// Delivers each key immediately and without echo. Returns false if the input is not a terminal.
    @discardableResult
    package func enterRawMode() -> Bool {
        settings.withLock { saved in
            if saved != nil { return true }
            var current = termios()
            guard tcgetattr(0, &current) == 0 else { return false }
            var raw: termios = current
            cfmakeraw(&raw)
            // Keep output processing, so that a line feed also returns to the first column.
            raw.c_oflag |= tcflag_t(OPOST)
            guard tcsetattr(0, TCSADRAIN, &raw) == 0 else { return false }
            saved = current
            return true
        }
    }

    /// Restores the previous terminal settings.
    package func leaveRawMode() {
        settings.withLock { saved in
            guard var former = saved else { return }
            tcsetattr(0, TCSADRAIN, &former)
            saved = nil
        }
    }

    /// Blocks the thread until input is available, and returns at most `limit` bytes. Empty at the end of input.
    package static func read(limit: Int = 4_096) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: max(1, limit))
        let count: Int = blocking(.input, POLLIN) { Glibc.read(Stream.input.rawValue, &bytes, bytes.count) }
        return count > 0 ? [UInt8](bytes[..<count]) : []
    }

    /// Whether input arrives within `milliseconds`. Distinguishes the Escape key from the start of an escape sequence.
    package static func hasInput(withinMilliseconds milliseconds: Int32) -> Bool {
        var pollRequest = pollfd(fd: Stream.input.rawValue, events: Int16(POLLIN), revents: 0)
        return poll(&pollRequest, 1, milliseconds) > 0
    }

    /// Writes all of `text`. Returns false on failure, such as a closed pipe.
    @discardableResult
    package static func write(_ text: String, to stream: Stream = .output) -> Bool {
        var text = text
        return text.withUTF8 { write(UnsafeRawBufferPointer($0), to: stream) }
    }

    /// Writes all of `bytes`. Returns false on failure.
    @discardableResult
    package static func write(_ bytes: UnsafeRawBufferPointer, to stream: Stream = .output) -> Bool {
        (try? writeChecked(bytes, to: stream)) == true
    }

    /// Writes all of `bytes`; false for a closed pipe. Other failures, such as a full disk, are thrown.
    package static func writeChecked(_ bytes: UnsafeRawBufferPointer, to stream: Stream) throws(DiskError) -> Bool {
        var done = 0
        while done < bytes.count {
            let part = UnsafeRawBufferPointer(rebasing: bytes[done...])
            let count: Int = blocking(stream, POLLOUT) { Glibc.write(stream.rawValue, part.baseAddress, part.count) }
            if count < 0, errno == EPIPE { return false }
            if count <= 0 { throw .last(stream == .error ? "<stderr>" : "<stdout>") }
            done += count
        }
        return true
    }

    /// Waits even if another process that shares the stream has made it non-blocking.
    private static func blocking(_ stream: Stream, _ event: Int32, _ call: () -> Int) -> Int {
        while true {
            let count: Int = retrying(call)
            guard count < 0, errno == EAGAIN else { return count }
            var pollRequest: pollfd = pollfd(fd: stream.rawValue, events: Int16(event), revents: 0)
            _ = poll(&pollRequest, 1, -1)
        }
    }
}
