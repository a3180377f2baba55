/// The subset of XML that S3 sends: elements, text and character references. Attributes are skipped, and DTDs rejected.
struct XMLElement: Sendable {
    private static let depthLimit: Int = 16
    private static let elementLimit: Int = 100_000
    private static let entities: [String: String] = ["amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'"]

    let name: String
    private(set) var text: String = ""
    private(set) var children: [XMLElement] = []

    /// The text of the first child with a name.
    subscript(name: String) -> String? { children.first { $0.name == name }?.text }

    /// Returns the root element; nil if the document is malformed or incomplete.
    static func parse(_ bytes: [UInt8]) -> XMLElement? {
        var open: [XMLElement] = []
        var rest: ArraySlice<UInt8> = bytes[...]
        var elementCount: Int = 0
        while let start = rest.firstIndex(of: UInt8(ascii: "<")),
            let end = rest[start...].firstIndex(of: UInt8(ascii: ">"))
        {
            guard let text = unescaped(rest[..<start]) else { return nil }
            if !open.isEmpty { open[open.count - 1].text += text }
            let tag: ArraySlice<UInt8> = rest[(start + 1)..<end]
            rest = rest[(end + 1)...]
            if tag.first == UInt8(ascii: "?") || tag.starts(with: "!--".utf8) { continue }
            let slash: UInt8 = UInt8(ascii: "/")
            let name: String = String(
                decoding: tag.drop { $0 == slash }.prefix { $0 > 0x20 && $0 != slash }, as: UTF8.self)
            if tag.first != slash {
                elementCount += 1
                guard !name.hasPrefix("!"), open.count < depthLimit, elementCount <= elementLimit else { return nil }
                open.append(XMLElement(name: name))
                if tag.last != slash { continue }
            }
            guard let closed = open.popLast(), closed.name == name else { return nil }
            if open.isEmpty { return closed }
            open[open.count - 1].children.append(closed)
        }
        return nil
    }

    static func escaped(_ text: String) -> String {
        text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
    }

    private static func unescaped(_ bytes: ArraySlice<UInt8>) -> String? {
        var text: String = ""
        var rest: ArraySlice<UInt8> = bytes
        while let start = rest.firstIndex(of: UInt8(ascii: "&")) {
            guard let end = rest[start...].firstIndex(of: UInt8(ascii: ";")),
                let character = resolved(String(decoding: rest[(start + 1)..<end], as: UTF8.self))
            else { return nil }
            text += String(decoding: rest[..<start], as: UTF8.self) + character
            rest = rest[(end + 1)...]
        }
        return text + String(decoding: rest, as: UTF8.self)
    }

    private static func resolved(_ entity: String) -> String? {
        guard entity.hasPrefix("#") else { return entities[entity] }
        let code: UInt32? = entity.hasPrefix("#x") ? UInt32(entity.dropFirst(2), radix: 16) : UInt32(entity.dropFirst())
        return code.flatMap { Unicode.Scalar($0) }.map { String($0) }
    }
}
