/// The UTF-16 code units of a Java string. Unlike a Swift string, it may hold unpaired surrogates.
typealias Text = [UInt16]

extension Text {
    @inline(never)
    init(_ string: String) {
        self.init(string.utf16)
    }

    init(utf8 bytes: [UInt8]) {
        self = bytes.allSatisfy { $0 < 128 } ? bytes.map { UInt16($0) } : Text(String(decoding: bytes, as: UTF8.self))
    }

    init(codePoint: Int) {
        self =
            codePoint < 0x10000
            ? [codePoint.char] : [(0xD7C0 + codePoint >> 10).char, (0xDC00 + codePoint & 0x3FF).char]
    }

    @inline(never)
    var string: String { String(decoding: self, as: UTF16.self) }

    /// An unpaired surrogate becomes a question mark, as in Java.
    var utf8: [UInt8] {
        if allSatisfy({ $0 < 128 }) { return map { UInt8(truncatingIfNeeded: $0) } }
        var bytes: [UInt8] = []
        for point in codePoints { UTF8.encode(Unicode.Scalar(UInt32(point)) ?? "?") { bytes.append($0) } }
        return bytes
    }

    var codePoints: [Int] {
        var (points, index): ([Int], Int) = ([], 0)
        while index < count {
            let point: Int = codePoint(at: index)
            points.append(point)
            index += point > 0xFFFF ? 2 : 1
        }
        return points
    }

    func codePoint(at index: Int) -> Int {
        guard UTF16.isLeadSurrogate(self[index]), index + 1 < count, UTF16.isTrailSurrogate(self[index + 1]) else {
            return Int(self[index])
        }
        return (Int(self[index]) - 0xD7C0) << 10 + (Int(self[index + 1]) - 0xDC00)
    }

    var trimmed: Text { trimming { $0 <= 32 } }

    func trimming(_ isSpace: (UInt16) -> Bool) -> Text {
        guard let first = firstIndex(where: { !isSpace($0) }), let last = lastIndex(where: { !isSpace($0) }) else {
            return []
        }
        return Text(self[first...last])
    }

    /// Returns the code unit at an index, for comparison with literals; NUL if the index is out of bounds.
    @inline(never)
    func scalar(_ index: Int) -> Unicode.Scalar { index >= 0 && index < count ? self[index].scalar : "\0" }

    func has(_ part: Text, at start: Int) -> Bool {
        start >= 0 && start + part.count <= count && part.indices.allSatisfy { self[start + $0] == part[$0] }
    }

    func hexadecimal(at start: Int, count length: Int) -> Int? {
        guard start + length <= count, !scalar(start).isAny(of: "+-") else { return nil }
        return Int(Text(self[start..<start + length]).string, radix: 16)
    }

    /// Reads decimal digits and moves past them; nil if there are none. It saturates at the largest `int`.
    func number(at index: inout Int, maximumLength: Int = .max) -> Int? {
        var (number, length): (Int, Int) = (0, 0)
        while length < maximumLength, scalar(index).isDigit {
            number = Swift.min(Int(Int32.max), number * 10 + Int(self[index]) - 48)
            (index, length) = (index + 1, length + 1)
        }
        return length == 0 ? nil : number
    }

    /// `String.compareTo`.
    func order(_ other: Text) -> Int {
        for (left, right) in zip(self, other) where left != right { return Int(left) - Int(right) }
        return count - other.count
    }
}

extension UInt16 {
    var scalar: Unicode.Scalar { Unicode.Scalar(self) ?? "\u{FFFD}" }
}

extension Unicode.Scalar {
    var isDigit: Bool { self >= "0" && self <= "9" }

    @inline(never)
    func isAny(of characters: StaticString) -> Bool {
        isASCII && characters.withUTF8Buffer { $0.contains(UInt8(value)) }
    }
}

@inline(never)
func words(_ list: String) -> [String] { list.split(separator: " ").map { String($0) } }

func zeros(_ count: Int) -> String { String(repeating: "0", count: max(0, count)) }
