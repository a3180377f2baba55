import Glibc

extension Terminal {
    /// Prompts the user on the controlling terminal, even if standard input is redirected.
    ///
    /// Blocks the thread until the user responds.
    ///
    /// - Parameter isSecret: whether echo is disabled.
    /// - Returns: the entered line, or nil if there is no terminal or the user cancels.
    package static func prompt(_ question: String, isSecret: Bool) -> String? {
        // If both input and errors are redirected, no user is waiting for a prompt.
        guard isTerminal(.input) || isTerminal(.error) else { return nil }
        let terminal: Int32 = retrying { open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC) }
        defer { if terminal >= 0 { close(terminal) } }
        // Standard input may be a terminal that is not the controlling terminal, as in some containers.
        guard terminal >= 0 || isTerminal(.input) else { return nil }
        let (input, output): (Int32, Int32) =
            terminal >= 0 ? (terminal, terminal) : (Stream.input.rawValue, Stream.error.rawValue)
        guard isSecret else {
            write(question, at: output)
            return line(at: input)
        }
        var former = termios()
        guard tcgetattr(input, &former) == 0 else { return nil }
        var withoutEcho: termios = former
        // Read key by key, including Ctrl-C, so that the terminal is restored whatever is typed.
        withoutEcho.c_lflag &= ~tcflag_t(ECHO | ICANON | ISIG)
        guard tcsetattr(input, TCSAFLUSH, &withoutEcho) == 0 else { return nil }
        defer {
            tcsetattr(input, TCSADRAIN, &former)
            write("\n", at: output)
        }
        // Prompt only after disabling echo, because the response may come immediately.
        write(question, at: output)
        var editor = HiddenLineEditor()
        while let byte = byte(at: input) {
            if let end = editor.feed(byte) { return end.text }
        }
        return nil
    }

    /// Reads a line that the terminal echoes and edits.
    private static func line(at descriptor: Int32) -> String? {
        var bytes: [UInt8] = []
        while let byte = byte(at: descriptor) {
            if byte == UInt8(ascii: "\n") { return String(decoding: bytes, as: UTF8.self) }
            if bytes.count < HiddenLineEditor.byteLimit { bytes.append(byte) }
        }
        return nil
    }

    private static func byte(at descriptor: Int32) -> UInt8? {
        var byte: UInt8 = 0
        return retrying { Glibc.read(descriptor, &byte, 1) } == 1 ? byte : nil
    }

    private static func write(_ text: String, at descriptor: Int32) {
        var text: String = text
        // Ignore write errors: a user who cannot see the prompt will not respond.
        text.withUTF8 { buffer in _ = retrying { Glibc.write(descriptor, buffer.baseAddress, buffer.count) } }
    }
}

/// A line editor for input without echo, such as a password.
package struct HiddenLineEditor {
    /// The result. `text` is nil if the user canceled.
    package struct End: Equatable, Sendable {
        package let text: String?
    }

    /// Further input is ignored.
    package static let byteLimit = 4_096

    private var bytes: [UInt8] = []

    package init() {}

    /// Handles a key. Returns nil until the line ends.
    package mutating func feed(_ byte: UInt8) -> End? {
        switch byte {
        case 0x0A, 0x0D: return End(text: String(decoding: bytes, as: UTF8.self))
        // Ctrl-C cancels, as does Ctrl-D on an empty line.
        case 0x03: return End(text: nil)
        case 0x04: return End(text: bytes.isEmpty ? nil : String(decoding: bytes, as: UTF8.self))
        // Backspace removes the last character, including its UTF-8 continuation bytes.
        case 0x08, 0x7F: while let last = bytes.popLast(), last & 0xC0 == 0x80 {}
        // Ctrl-U
        case 0x15: bytes = []
        default: if bytes.count < HiddenLineEditor.byteLimit { bytes.append(byte) }
        }
        return nil
    }
}
