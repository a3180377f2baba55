package import Environment

/// Output that is collected for the user's own pager.
package struct ExternalPagerBuffer {
    /// A longer result is shown in parts, so that a large table is not fetched completely.
    private static let lineLimit: Int = 10_000
    private static let byteLimit: Int = 16 << 20

    package let command: String
    package private(set) var text: String = ""
    package private(set) var lineCount: Int = 0
    /// Whether a table needs sideways scrolling.
    package private(set) var isWide: Bool = false

    package init(command: String) {
        self.command = command
    }

    package var isFull: Bool {
        lineCount >= ExternalPagerBuffer.lineLimit || text.utf8.count >= ExternalPagerBuffer.byteLimit
    }

    /// The text without colors, which many pagers would show as escape sequences.
    private var plainBytes: [UInt8] {
        var isInSequence: Bool = false
        return text.utf8.filter { byte in
            guard isInSequence || byte == 0x1B else { return true }
            isInSequence = byte == 0x1B || "[;0123456789".utf8.contains(byte)
            return false
        }
    }

    package mutating func append(_ more: String) {
        text += more
        lineCount += more.utf8.count { $0 == UInt8(ascii: "\n") }
    }

    package mutating func note(table: String, screenWidth: Int) {
        isWide = isWide || table.split(separator: "\n").contains { TextLayout(String($0)).width > screenWidth }
    }

    /// Runs the pager and waits for it; false if it failed, which is reported.
    package func show(on terminal: any ShellTerminal, _ disk: any Disk) async -> Bool {
        do {
            // The temporary file becomes the standard input, so that the command may be a pipeline.
            let redirected: String = "(\(command)\n) <"
            let status: Int32 = try await terminal.edit(plainBytes, with: redirected, on: disk).status
            if status == 0 || Task.isCancelled { return true }
            terminal.writeError("The pager '\(command)' ($PAGER) exited with status \(status).\n")
        } catch {
            terminal.writeError("Could not run the pager '\(command)' ($PAGER): \(error)\n")
        }
        return false
    }
}
