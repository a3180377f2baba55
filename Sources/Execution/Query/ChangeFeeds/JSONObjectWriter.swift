import DataModel
import Primitives

/// Writes a JSON object, which can have arrays of objects, into one buffer. Values are given as JSON text.
struct JSONObjectWriter: ~Copyable {
    private var output: ByteWriter = ByteWriter(capacity: 512)
    private var needsComma: Bool = false

    init() { beginElement() }

    mutating func add(_ name: String, _ value: String) {
        if needsComma { output.writeUTF8(", ") }
        JSONValue.writeQuoted(name, to: &output)
        output.writeUTF8(": ")
        append(value, needsComma: true)
    }

    mutating func add(_ members: [(name: String, value: String)]) {
        for member in members { add(member.name, member.value) }
    }

    mutating func beginArray(_ name: String) {
        add(name, "[")
        needsComma = false
    }

    mutating func beginElement() { append(needsComma ? ", {" : "{", needsComma: false) }
    mutating func endElement() { append("}", needsComma: true) }
    mutating func endArray() { append("]", needsComma: true) }

    mutating func finish() -> String {
        endElement()
        return output.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
    }

    private mutating func append(_ text: String, needsComma: Bool) {
        output.writeUTF8(text)
        self.needsComma = needsComma
    }
}
