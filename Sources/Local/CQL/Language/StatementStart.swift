/// Classifies a statement by its keywords, without parsing it.
package enum StatementStart {
    /// SELECT, EXPLAIN, a transaction or a conditional write.
    case read
    /// A batch without conditions.
    case batch
    case use
    case other

    /// Returns a hash of the start of a statement that ignores its strings, and its numbers, UUIDs and blobs.
    package static func shape(of text: UnsafeRawBufferPointer) -> UInt64 {
        var (hash, word, isLiteral, isQuoted): (UInt64, UInt64, Bool, Bool) = (0, 0, true, false)
        for byte in text.prefix(512) {
            if byte == UInt8(ascii: "'") { isQuoted.toggle() }
            if isQuoted { continue }
            switch Unicode.Scalar(byte | 0x20) {
            case "0"..."9", "a"..."f", "x": word = word &* 131 &+ UInt64(byte)
            case "g"..."z": (word, isLiteral) = (word &* 131 &+ UInt64(byte), false)
            default: (hash, word, isLiteral) = (isLiteral ? hash : hash &* 0x100_0000_01B3 ^ word, 0, true)
            }
        }
        return isLiteral ? hash : hash ^ word
    }

    private static func has(_ word: StaticString, at index: Int, in text: UnsafeRawBufferPointer) -> Bool {
        let end: Int = index + word.utf8CodeUnitCount
        guard end < text.count, text[end] < UInt8(ascii: "0") else { return false }
        return (index..<end).allSatisfy { text[$0] | 0x20 == word.utf8Start[$0 - index] }
    }

    /// Whether IF or TRANSACTION occurs outside strings. A mistake only puts the statement into another queue.
    private static func isSerial(_ text: UnsafeRawBufferPointer, from start: Int) -> Bool {
        var isQuoted: Bool = false
        for index in start..<text.count where text[index - 1] < UInt8(ascii: "0") {
            if text[index - 1] == UInt8(ascii: "'") { isQuoted.toggle() }
            if !isQuoted, has("if", at: index, in: text) || has("transaction", at: index, in: text) { return true }
        }
        return false
    }

    /// Looks at the first word after white space and comments.
    package static func of(_ text: UnsafeRawBufferPointer) -> StatementStart {
        var index: Int = 0
        func isAt(_ first: Unicode.Scalar, _ second: Unicode.Scalar, ignoring mask: UInt8 = 0) -> Bool {
            index + 1 < text.count && text[index] | mask == UInt8(ascii: first)
                && text[index + 1] | mask == UInt8(ascii: second)
        }
        while index < text.count {
            if isAt("/", "*") {
                index += 2
                while index < text.count, !isAt("*", "/") { index += 1 }
                index += 2
            } else if isAt("-", "-") || isAt("/", "/") {
                while index < text.count, text[index] != UInt8(ascii: "\n"), text[index] != UInt8(ascii: "\r") {
                    index += 1
                }
            } else if (0x21..<0x80).contains(text[index]) {
                if isAt("u", "s", ignoring: 0x20) { return .use }
                if ["insert", "update", "delete", "begin"].contains(where: { has($0, at: index, in: text) }) {
                    return isSerial(text, from: index + 1) ? .read : has("begin", at: index, in: text) ? .batch : .other
                }
                return isAt("s", "e", ignoring: 0x20) || isAt("e", "x", ignoring: 0x20) ? .read : .other
            } else {
                index += 1
            }
        }
        return .other
    }
}
