import AdminProtocol
import Synchronization

/// Shows the progress of one command, and never repeats a line.
final class ProgressLine: Sendable {
    /// A line that wraps cannot be redrawn, so it must fit a terminal of 80 columns.
    static let width: Int = 79

    private let write: @Sendable (String) -> Void
    private let last: Mutex<String> = Mutex("")

    init(_ write: @escaping @Sendable (String) -> Void) {
        self.write = write
    }

    /// Writes a permanent line.
    func append(_ line: String) {
        erase()
        show(line + "\n")
    }

    /// Overwrites the previously drawn line.
    func draw(_ line: String) {
        show("\r" + TextTable.padded(String(line.prefix(ProgressLine.width)), ProgressLine.width))
    }

    /// Removes the line that was drawn, if there is one.
    func erase() {
        guard last.withLock({ $0.hasPrefix("\r") }) else { return }
        draw("")
        write("\r")
        last.withLock { $0 = "" }
    }

    private func show(_ text: String) {
        let isNew: Bool = last.withLock { last in
            defer { last = text }
            return last != text
        }
        if isNew { write(text) }
    }
}
