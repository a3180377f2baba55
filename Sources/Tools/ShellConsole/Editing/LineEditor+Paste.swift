import Primitives

/// Pasted text: its line breaks act as Enter, and nothing else in it is interpreted as a key.
extension LineEditor {
    package var hasPasted: Bool { pastedLines.contains { !$0.isEmpty } }

    /// - Parameter bytes: nil if the paste was too long.
    mutating func paste(_ bytes: [UInt8]?) -> Action? {
        guard let bytes else {
            return .rejected("The pasted text is too long and was discarded. Use SOURCE '<file>' for long input.")
        }
        let decoded: [UInt8]
        do throws(UndecodableText) {
            decoded = try TextDecoder.decode(bytes, .utf8)
        } catch {
            return .rejected(
                "The pasted text was discarded: line \(error.line), column \(error.column) has a byte that is not UTF-8."
            )
        }
        let lines: [String] = LineEditor.lines(decoded)
        if lines.count > 1 {
            pastedTail = cutTail()
        }
        pastedLines = lines.reversed()
        return insertNextPastedLine()
    }

    /// Inserts the next pasted line. Returns nil if there is none, or if it is the last, unterminated line.
    package mutating func insertNextPastedLine() -> Action? {
        guard let line = pastedLines.popLast() else { return nil }
        insert(Array(line))
        if !pastedLines.isEmpty { return accept() }
        append(pastedTail)
        pastedTail = []
        return nil
    }

    package mutating func dropPasted() {
        pastedLines = []
        pastedTail = []
    }

    /// Takes the pending pasted text, for a command that reads standard input.
    package mutating func takePastedText() -> [UInt8] {
        defer { pastedLines = [] }
        return Array(pastedLines.reversed().joined(separator: "\n").utf8)
    }

    /// Restores the text that the command did not read.
    package mutating func restore(pasted text: [UInt8]) {
        pastedLines = LineEditor.lines(text).reversed()
    }

    /// Splits at CR, LF or CRLF. Terminals either convert pasted line breaks to CR or leave them unchanged.
    private static func lines(_ bytes: [UInt8]) -> [String] {
        var lines: [String] = []
        var line: [UInt8] = []
        var last: UInt8 = 0
        for byte in bytes {
            let endsCRLF: Bool = last == UInt8(ascii: "\r") && byte == UInt8(ascii: "\n")
            last = byte
            if endsCRLF { continue }
            if byte == UInt8(ascii: "\r") || byte == UInt8(ascii: "\n") {
                lines.append(String(decoding: line, as: UTF8.self))
                line = []
            } else {
                line.append(byte)
            }
        }
        return lines + [String(decoding: line, as: UTF8.self)]
    }
}
