import Foundation

/// Searches in UTF-8 text that has no zero byte.
///
/// The tests are not optimised, so a pass over the characters of the whole tree takes seconds. These functions leave
/// the passes to the C library.
enum TextSearch {
    static func lines(of text: String) -> [Substring] {
        var lines: [Substring] = []
        let bytes: String.UTF8View = text.utf8
        text.withCString { base in
            var start: String.Index = bytes.startIndex
            var next: UnsafePointer<CChar> = base
            while let newline = strchr(next, 0x0A) {
                let end: String.Index = bytes.index(start, offsetBy: UnsafePointer(newline) - next)
                lines.append(Substring(bytes[start..<end]))
                start = bytes.index(after: end)
                next = UnsafePointer(newline) + 1
            }
            lines.append(Substring(bytes[start...]))
        }
        return lines
    }

    /// The indices of the lines that contain at least one of `needles`, ascending.
    static func indicesOfLines(in text: String, containing needles: [String]) -> [Int] {
        var indices: Set<Int> = []
        text.withCString { base in
            for needle in needles {
                var (index, line): (Int, UnsafePointer<CChar>) = (0, base)
                while let match = strstr(line, needle) {
                    repeat {
                        line += Int(strcspn(line, "\n"))
                        if line > match { indices.insert(index) }
                        if line.pointee != 0 { line += 1 }
                        index += 1
                    } while line <= match
                }
            }
        }
        return indices.sorted()
    }

    /// The runs of ASCII letters, digits and underscores.
    static func words(in text: Substring) -> [String] {
        var words: [String] = []
        var text: Substring = text
        text.withUTF8 { buffer in
            guard let bytes = buffer.baseAddress else { return }
            let count: Int = buffer.count
            var (start, end): (Int, Int) = (0, 0)
            while end <= count {
                let byte: UInt8 = end < count ? bytes[end] : 0
                let isAlphanumeric: Bool = byte | 0x20 >= 0x61 && byte | 0x20 <= 0x7A || byte >= 0x30 && byte <= 0x39
                if !isAlphanumeric, byte != 0x5F {
                    if start < end {
                        let word = UnsafeRawBufferPointer(start: bytes + start, count: end - start)
                        words.append(String(decoding: word, as: UTF8.self))
                    }
                    start = end + 1
                }
                end += 1
            }
        }
        return words
    }
}
