import Foundation

/// Blanks comments and the contents of string literals, so that rules about code do not see words about code.
///
/// Lines and columns stay where they are. Code inside an interpolation stays code.
struct CodeMask {
    private enum Place {
        case code(depth: Int)
        case string(isMultiline: Bool, hashes: Int)
    }

    private let input: String
    private let bytes: [UInt8]
    private var output: [UInt8]
    private var offset = 0
    /// The runs of plain text in string literals: no quotes, escapes or interpolations.
    private var literalRanges: [Range<Int>] = []
    /// The byte ranges of line comments.
    private var commentRanges: [Range<Int>] = []
    /// Where the reader is: strings hold interpolations, which hold code, which may hold strings.
    private var places: [Place] = [.code(depth: 0)]

    init(_ text: String) {
        input = text
        bytes = Array(text.utf8)
        output = bytes
        while offset < bytes.count {
            switch places[places.count - 1] {
            case .code(let depth): readCode(depth)
            case .string(let isMultiline, let hashes): readString(isMultiline, hashes)
            }
        }
    }

    var code: String { String(decoding: output, as: UTF8.self) }

    /// The runs of plain text in string literals, each with the number of its line.
    var literals: [(line: Int, text: String)] {
        zip(lines(of: literalRanges), literalRanges).map { ($0, String(decoding: bytes[$1], as: UTF8.self)) }
    }

    /// The line comments, each with the number of its first line. Comments on consecutive lines are joined.
    var comments: [(line: Int, text: String)] {
        var comments: [(line: Int, text: String)] = []
        var next: Int = 0
        for (line, range) in zip(lines(of: commentRanges), commentRanges) {
            let gap: ArraySlice<UInt8> = bytes[next..<range.lowerBound]
            if comments.isEmpty || gap.dropFirst().contains(where: { $0 != 0x20 }) { comments.append((line, "")) }
            comments[comments.count - 1].text += String(decoding: bytes[range], as: UTF8.self)
            next = range.upperBound
        }
        return comments
    }

    /// The number of the line on which each of the ascending `ranges` begins.
    private func lines(of ranges: [Range<Int>]) -> [Int] {
        var (line, end): (Int, Int) = (1, distance(from: 0, toAnyOf: "\n"))
        return ranges.map { range in
            while end < range.lowerBound {
                line += 1
                end += 1 + distance(from: end + 1, toAnyOf: "\n")
            }
            return line
        }
    }

    /// The number of bytes from `start` to the next of `stops`, or to the end of the text.
    private func distance(from start: Int, toAnyOf stops: String) -> Int {
        input.withCString { Int(strcspn($0 + start, stops)) }
    }

    private func isNext(_ text: String) -> Bool {
        input.withCString { strncmp($0 + offset, text, text.utf8.count) == 0 }
    }

    private mutating func keep(_ count: Int) {
        offset += count
    }

    private mutating func blank(_ count: Int) {
        for _ in 0..<count where offset < bytes.count {
            if bytes[offset] != UInt8(ascii: "\n") { output[offset] = UInt8(ascii: " ") }
            offset += 1
        }
    }

    /// Blanks the bytes before the next of `stops`, which include the newline, and returns their range.
    private mutating func blank(upToAnyOf stops: String) -> Range<Int> {
        let range: Range<Int> = offset..<offset + distance(from: offset, toAnyOf: stops)
        output.withUnsafeMutableBytes { buffer in
            if let base = buffer.baseAddress { memset(base + range.lowerBound, 0x20, range.count) }
        }
        offset = range.upperBound
        return range
    }

    private mutating func readCode(_ depth: Int) {
        // Parentheses matter only inside an interpolation.
        let plainCount: Int = distance(from: offset, toAnyOf: places.count > 1 ? "/#\"()" : "/#\"")
        if plainCount > 0 {
            keep(plainCount)
        } else if isNext("//") {
            commentRanges.append(blank(upToAnyOf: "\n"))
        } else if isNext("/*") {
            readBlockComment()
        } else if let hashes = hashesOfString() {
            keep(hashes)
            let isMultiline: Bool = isNext("\"\"\"")
            keep(isMultiline ? 3 : 1)
            places.append(.string(isMultiline: isMultiline, hashes: hashes))
        } else {
            if isNext("(") { places[places.count - 1] = .code(depth: depth + 1) }
            if isNext(")") {
                // At depth 0, this parenthesis ends the interpolation.
                places.removeLast()
                if depth > 0 { places.append(.code(depth: depth - 1)) }
            }
            keep(1)
        }
    }

    private mutating func readBlockComment() {
        var depth = 0
        repeat {
            if isNext("/*") {
                depth += 1
                blank(2)
            } else if isNext("*/") {
                depth -= 1
                blank(2)
            } else {
                blank(1)
            }
        } while depth > 0 && offset < bytes.count
    }

    /// How many hashes stand before the quote of a string that starts here; nil when none starts.
    private func hashesOfString() -> Int? {
        var end = offset
        while end < bytes.count, bytes[end] == UInt8(ascii: "#") { end += 1 }
        guard end < bytes.count, bytes[end] == UInt8(ascii: "\"") else { return nil }
        return end - offset
    }

    private mutating func readString(_ isMultiline: Bool, _ hashes: Int) {
        let plain: Range<Int> = blank(upToAnyOf: "\"\\\n")
        guard plain.isEmpty else { return literalRanges.append(plain) }
        let marks = String(repeating: "#", count: hashes)
        let end: String = (isMultiline ? "\"\"\"" : "\"") + marks
        if isNext(end) {
            keep(end.utf8.count)
            places.removeLast()
        } else if isNext("\\" + marks + "(") {
            blank(1 + hashes)
            keep(1)
            places.append(.code(depth: 0))
        } else if isNext("\\" + marks) {
            blank(2 + hashes)
        } else if !isMultiline, bytes[offset] == UInt8(ascii: "\n") {
            // A quote that was none, such as one in a regular expression: the line ends it.
            places.removeLast()
        } else {
            blank(1)
        }
    }
}
