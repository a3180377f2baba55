import Environment

/// The text of a key file or a key command: a key on each line, in hexadecimal or Base64.
package enum MasterKeys {
    /// It never quotes the text.
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    private static let alphabet: [UInt8] = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    /// Returns at least one key.
    static func parse(_ bytes: [UInt8]) throws(Failure) -> [SecretKey] {
        let advice: String =
            "It must be UTF-8 text with a key of 32 bytes on each line, as from 'openssl rand -hex 32' or in Base64."
        let text: String = String(
            decoding: bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0), as: UTF8.self)
        var keys: [SecretKey] = []
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let word: String = line.prefix { $0 != "#" }.filter { !$0.isWhitespace }
            if word.isEmpty { continue }
            guard let key = decode(word) else {
                throw Failure(description: "Line \(index + 1) is not a key. \(advice)")
            }
            keys.append(SecretKey(key))
        }
        if keys.isEmpty { throw Failure(description: "There is no key. \(advice)") }
        return keys
    }

    private static func decode(_ word: String) -> [UInt8]? {
        let isHex: Bool = word.utf8.count == 64
        guard word.allSatisfy(\.isASCII), isHex || word.utf8.count == 44 && word.hasSuffix("=") else { return nil }
        let digits: [Int?] =
            isHex ? word.map(\.hexDigitValue) : word.utf8.dropLast().map { alphabet.firstIndex(of: $0) }
        var (bytes, bits, count): ([UInt8], Int, Int) = ([], 0, 0)
        for digit in digits {
            guard let digit else { return nil }
            (bits, count) = (bits << (isHex ? 4 : 6) | digit, count + (isHex ? 4 : 6))
            guard count >= 8 else { continue }
            count -= 8
            bytes.append(UInt8(truncatingIfNeeded: bits >> count))
        }
        return bytes
    }
}
