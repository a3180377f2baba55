/// The encodings of text in URLs and headers.
enum HTTPText {
    /// Encodes all but the unreserved characters of RFC 3986, as Signature Version 4 requires.
    static func percentEncoded(_ text: String, keepingSlashes: Bool = false) -> String {
        var encoded: String = ""
        for byte in text.utf8 {
            let character: String = String(Unicode.Scalar(byte))
            let isKept: Bool = character.isAlphanumeric(or: keepingSlashes ? "-._~/" : "-._~")
            encoded += isKept ? character : (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }
        return encoded
    }

    /// Decodes a key of a listing, in which `+` is a space; nil if it is malformed.
    static func formDecoded(_ text: String) -> String? {
        var bytes: [UInt8] = []
        var rest: Substring.UTF8View = text[...].utf8
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%") {
                guard let high = rest.popFirst(), let low = rest.popFirst(),
                    let value = UInt8(String(decoding: [high, low], as: UTF8.self), radix: 16)
                else { return nil }
                bytes.append(value)
            } else {
                bytes.append(byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
            }
        }
        return String(validating: bytes, as: UTF8.self)
    }
}

extension StringProtocol {
    var trimmed: String {
        guard let last = lastIndex(where: { !$0.isWhitespace }) else { return "" }
        return String(self[...last].drop(while: \.isWhitespace))
    }

    /// Whether the text is not empty, and has only ASCII letters, digits and the given characters.
    func isAlphanumeric(or others: String) -> Bool {
        !isEmpty && allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || others.contains($0)) }
    }
}
