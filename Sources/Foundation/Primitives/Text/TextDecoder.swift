/// The error for bytes that are invalid in the expected text encoding.
package struct UndecodableText: Error, Equatable, Sendable, CustomStringConvertible {
    /// Both start at 1. Columns count characters.
    package let line: Int
    package let column: Int
    package let byte: UInt8
    package let encoding: TextEncoding
    /// The file's probable encoding, if there is evidence for one.
    package let likelyEncoding: TextEncoding?

    package var description: String {
        let digits: String = String(byte, radix: 16, uppercase: true)
        let location =
            "line \(line), column \(column): the byte 0x\(byte < 16 ? "0" : "")\(digits) is not \(encoding.rawValue)"
        return likelyEncoding.map { location + "; the text is probably \($0.rawValue)" } ?? location
    }
}

/// Converts a user's file to UTF-8 incrementally, with arbitrary chunk boundaries.
///
/// It detects UTF-8, and UTF-16 with a byte order mark. Other encodings must be specified. Invalid bytes cause an error
/// and are never replaced.
package struct TextDecoder {
    private var encoding: TextEncoding
    private let isEncodingExplicit: Bool
    private var hasStarted = false
    /// The bytes of an incomplete character.
    private var pending: [UInt8] = []
    private var line = 1
    private var column = 1

    /// - Parameter encoding: nil for UTF-8, or for the encoding indicated by the byte order mark.
    package init(_ encoding: TextEncoding? = nil) {
        self.encoding = encoding ?? .utf8
        self.isEncodingExplicit = encoding != nil
    }

    /// Decodes a complete text.
    package static func decode(
        _ bytes: [UInt8], _ encoding: TextEncoding? = nil
    ) throws(UndecodableText) -> [UInt8] {
        var decoder = TextDecoder(encoding)
        return try decoder.decode(bytes, isLast: true)
    }

    /// Decodes the next chunk.
    ///
    /// - Parameter isLast: whether this is the last chunk, in which case an incomplete character is an error.
    package mutating func decode(_ chunk: [UInt8], isLast: Bool) throws(UndecodableText) -> [UInt8] {
        var bytes: [UInt8] = pending.isEmpty ? chunk : pending + chunk
        pending = []
        if !hasStarted {
            guard isLast || !TextDecoder.needsMoreToDetectEncoding(bytes) else {
                pending = bytes
                return []
            }
            hasStarted = true
            try detectEncoding(&bytes)
        }
        switch encoding {
        case .utf8: return try decodeUTF8(bytes, isLast: isLast)
        case .utf16, .utf16LittleEndian: return try decodeUTF16(bytes, highIndex: 1, isLast: isLast)
        case .utf16BigEndian: return try decodeUTF16(bytes, highIndex: 0, isLast: isLast)
        default: return try decodeSingleBytes(bytes)
        }
    }

    /// Whether more bytes are needed to detect a byte order mark, or UTF-16 without one.
    private static func needsMoreToDetectEncoding(_ bytes: [UInt8]) -> Bool {
        if bytes.count < 2 { return true }
        return bytes.count < 4 && (bytes[0] == 0 || bytes[0] >= 0xEF || bytes[1] == 0)
    }

    /// Detects and removes the byte order mark.
    private mutating func detectEncoding(_ bytes: inout [UInt8]) throws(UndecodableText) {
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) {
            encoding = .utf8
            bytes.removeFirst(3)
        } else if bytes.starts(with: [0xFF, 0xFE]) {
            encoding = .utf16LittleEndian
            bytes.removeFirst(2)
        } else if bytes.starts(with: [0xFE, 0xFF]) {
            encoding = .utf16BigEndian
            bytes.removeFirst(2)
        } else if !isEncodingExplicit, bytes.count >= 4 {
            // ASCII in UTF-16 without a byte order mark is valid UTF-8, with a NUL next to each character.
            let isZero: [Bool] = bytes.prefix(4).map { $0 == 0 }
            if isZero == [false, true, false, true] { throw decodingError(0, .utf16LittleEndian) }
            if isZero == [true, false, true, false] { throw decodingError(0, .utf16BigEndian) }
        }
    }

    // MARK: UTF-8

    private mutating func decodeUTF8(_ bytes: [UInt8], isLast: Bool) throws(UndecodableText) -> [UInt8] {
        let end: Int = isLast ? bytes.count : TextDecoder.endOfCompleteCharacters(bytes)
        if let offset = TextDecoder.firstInvalidOffset(bytes[..<end]) {
            let byte: UInt8 = bytes[offset]
            advance(bytes[..<offset])
            throw decodingError(byte, TextDecoder.guessEncoding(bytes, at: offset))
        }
        advance(bytes[..<end])
        if end == bytes.count { return bytes }
        pending = Array(bytes[end...])
        return Array(bytes[..<end])
    }

    private static func firstInvalidOffset(_ bytes: ArraySlice<UInt8>) -> Int? {
        do throws(UTF8.ValidationError) {
            _ = try UTF8Span(validating: bytes.span)
            return nil
        } catch {
            return bytes.startIndex + error.byteOffsets.lowerBound
        }
    }

    /// Returns the offset of a trailing incomplete character, or the byte count if there is none.
    private static func endOfCompleteCharacters(_ bytes: [UInt8]) -> Int {
        for back in 1...3 where back <= bytes.count {
            let byte: UInt8 = bytes[bytes.count - back]
            if byte & 0xC0 == 0x80 { continue }
            let sequenceLength: Int = byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : byte >= 0xC0 ? 2 : 1
            return sequenceLength > back ? bytes.count - back : bytes.count
        }
        return bytes.count
    }

    /// Advances the line and column.
    private mutating func advance(_ bytes: ArraySlice<UInt8>) {
        for byte in bytes {
            if byte == UInt8(ascii: "\n") {
                line += 1
                column = 1
            } else if byte & 0xC0 != 0x80 {
                column += 1
            }
        }
    }

    /// Guesses the legacy encoding of text that is invalid UTF-8 at `offset`.
    private static func guessEncoding(_ bytes: [UInt8], at offset: Int) -> TextEncoding {
        // A byte between two letters is probably a letter. Windows has accented letters from 0xC0 up. DOS has them
        // below 0xA6, where Windows has punctuation, of which only the apostrophe (0x92) occurs inside words.
        var (windows, dos): (Int, Int) = (0, 0)
        for index in max(1, offset)..<max(1, offset, min(bytes.count - 1, offset + 4_096)) where bytes[index] >= 0x80 {
            guard isLetter(bytes[index - 1]), isLetter(bytes[index + 1]) else { continue }
            if bytes[index] >= 0xC0 { windows += 1 }
            if bytes[index] < 0xA6, bytes[index] != 0x92 { dos += 1 }
        }
        return dos > windows ? .codePage850 : .windows1252
    }

    private static func isLetter(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
    }

    private func decodingError(_ byte: UInt8, _ likely: TextEncoding?) -> UndecodableText {
        UndecodableText(line: line, column: column, byte: byte, encoding: encoding, likelyEncoding: likely)
    }

    // MARK: Other encodings

    private mutating func decodeUTF16(
        _ bytes: [UInt8], highIndex: Int, isLast: Bool
    ) throws(UndecodableText) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        var offset = 0
        func unit(_ offset: Int) -> UInt32 {
            UInt32(bytes[offset + highIndex]) << 8 | UInt32(bytes[offset + 1 - highIndex])
        }
        while offset + 1 < bytes.count {
            var code: UInt32 = unit(offset)
            var byteCount = 2
            if (0xD800..<0xDC00).contains(code) {
                guard offset + 3 < bytes.count else { break }
                let second: UInt32 = unit(offset + 2)
                if (0xDC00..<0xE000).contains(second) {
                    code = 0x1_0000 + (code - 0xD800) << 10 + (second - 0xDC00)
                    byteCount = 4
                }
            }
            guard let scalar = Unicode.Scalar(code) else {
                advance(text[...])
                throw decodingError(bytes[offset + highIndex], nil)
            }
            text.append(contentsOf: UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter)
            offset += byteCount
        }
        advance(text[...])
        if offset < bytes.count {
            guard !isLast else { throw decodingError(bytes[offset], nil) }
            pending = Array(bytes[offset...])
        }
        return text
    }

    private mutating func decodeSingleBytes(_ bytes: [UInt8]) throws(UndecodableText) -> [UInt8] {
        let upperHalf: [[UInt8]] = encoding.upperHalf ?? []
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        for byte in bytes {
            guard byte >= 0x80 else {
                text.append(byte)
                continue
            }
            let letter: [UInt8] = upperHalf[Int(byte) - 0x80]
            if letter.isEmpty {
                advance(text[...])
                throw decodingError(byte, nil)
            }
            text.append(contentsOf: letter)
        }
        advance(text[...])
        return text
    }
}
