/// Classifies a statement by its first word, without parsing it.
package enum StatementStart {
    /// SELECT or EXPLAIN.
    case read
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
                return isAt("s", "e", ignoring: 0x20) || isAt("e", "x", ignoring: 0x20) ? .read : .other
            } else {
                index += 1
            }
        }
        return .other
    }
}
