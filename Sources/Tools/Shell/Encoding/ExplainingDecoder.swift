package import Primitives

/// Why user input cannot be decoded, and its probable encoding.
package struct UnreadableText: Error, Equatable, Sendable {
    private let fault: UndecodableText
    private let likely: LikelyEncoding?

    init(_ fault: UndecodableText, likely: LikelyEncoding?) {
        self.fault = fault
        self.likely = likely
    }

    /// The supported encoding that the text probably has.
    var likelyEncoding: TextEncoding? {
        if case .known(let encoding) = likely { encoding } else { nil }
    }

    /// Returns a message with the location of the error and advice.
    ///
    /// - Parameter choice: formats the option that selects an encoding, such as `--encoding Windows-1252`.
    package func message(choice: (TextEncoding) -> String) -> String {
        let digits: String = String(fault.byte, radix: 16, uppercase: true)
        let byte: String = "the byte 0x" + (fault.byte < 16 ? "0" : "") + digits
        let location = "line \(fault.line), column \(fault.column)"
        switch likely {
        case .corruptUTF8: return "it is UTF-8 with an invalid sequence: \(location) has \(byte); correct it there"
        case .known(let encoding):
            return "\(location): \(byte) is not \(fault.encoding.rawValue); the text is probably \(encoding.rawValue); "
                + "use \(choice(encoding))"
        case .unsupported:
            return "\(location): \(byte) is not \(fault.encoding.rawValue); save the text as UTF-8, because Shift-JIS, "
                + "GB18030 and similar encodings are not supported"
        case nil: return "\(location): \(byte) is not \(fault.encoding.rawValue)"
        }
    }
}

/// Converts user input to UTF-8. On failure, it guesses the actual encoding.
package struct ExplainingDecoder {
    private var decoder: TextDecoder
    private var multibyteCount = 0

    /// Counting further adds no evidence.
    private static let multibyteLimit: Int = 100_000
    /// The chunk size for a complete text, which is also the sample size for guessing its encoding.
    private static let chunkByteCount: Int = 256 * 1_024

    /// - Parameter encoding: nil for UTF-8 or for the encoding of a byte order mark.
    init(_ encoding: TextEncoding? = nil) {
        self.decoder = TextDecoder(encoding)
    }

    /// Decodes a complete text.
    package static func decode(_ bytes: [UInt8], _ encoding: TextEncoding?) throws(UnreadableText) -> [UInt8] {
        var decoder = ExplainingDecoder(encoding)
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        for start in stride(from: 0, to: bytes.count, by: chunkByteCount) {
            let end: Int = min(bytes.count, start + chunkByteCount)
            text += try decoder.decode(Array(bytes[start..<end]), isLast: end == bytes.count)
        }
        return text
    }

    /// Decodes the next chunk.
    ///
    /// - Parameter isLast: whether this is the last chunk, so that an incomplete character is an error.
    mutating func decode(_ bytes: [UInt8], isLast: Bool) throws(UnreadableText) -> [UInt8] {
        do throws(UndecodableText) {
            let text: [UInt8] = try decoder.decode(bytes, isLast: isLast)
            if multibyteCount < ExplainingDecoder.multibyteLimit {
                multibyteCount += text.count { $0 >= 0xC0 }
            }
            return text
        } catch {
            throw UnreadableText(error, likely: likely(error, bytes))
        }
    }

    private func likely(_ fault: UndecodableText, _ bytes: [UInt8]) -> LikelyEncoding? {
        guard let western = fault.likelyEncoding else { return nil }
        // UTF-16 without a byte order mark is recognized by its zero bytes.
        if fault.encoding != .utf8 || fault.byte < 0x80 { return .known(western) }
        return LikelyEncoding(bytes, earlierCount: multibyteCount, western: western)
    }
}
