/// `StringBuilder` and `StringBuffer`.
enum BuilderMethods {
    private static let printable: StaticString = "boolean char long float double char[] String Object"

    static let builder: [Native] = [
        Native("new(); new(int)") { call in
            guard call[0] >= 0 else { throw Raised(.negativeArraySize, String(call[0])) }
            return try call.new(TextObject(call.method.owner, []))
        },
        Native("new(CharSequence)") { try $0.new(TextObject($0.method.owner, $0.text(0))) },
        Native("Self append(P)", for: printable) { try edit($0, length($0), length($0), $0.described(0)) },
        Native("Self insert(int, P)", for: printable) { try edit($0, $0[0], $0[0], $0.described(1)) },
        Native("Self delete(int, int)") { try edit($0, $0[0], min($0[1], length($0)), []) },
        Native("Self replace(int, int, String)") { try edit($0, $0[0], min($0[1], length($0)), $0.text(2)) },
        Native("Self deleteCharAt(int)") { try edit($0, $0[0], $0[0] + 1, []) },
        Native("void setCharAt(int, char)") { try edit($0, $0[0], $0[0] + 1, [$0[1].char]) },
        Native("void setLength(int)") { call in
            let growth: Int = max(0, call[0] - (try length(call)))
            try call.machine.expect(byteCount: 2 * growth)
            return try edit(call, call[0] - growth, length(call), Text(repeating: 0, count: growth))
        },
        Native("Self reverse()") { call in
            let points: [Int] = try call.text(stepsEach: 4).codePoints.reversed()
            return try edit(call, 0, length(call), points.flatMap { Text(codePoint: $0) })
        },
    ]

    private static func length(_ call: Call) throws -> Int { try call.object(TextObject.self).text.count }

    private static func edit(_ call: Call, _ start: Int, _ end: Int, _ part: Text) throws -> Value {
        let builder: TextObject = try call.object(TextObject.self)
        let range: Range<Int> = try Raised.range(start, end, count: builder.text.count, .stringIndexOutOfBounds)
        try call.machine.reserve(byteCount: 2 * part.count)
        if range.count != part.count { try call.spend((builder.text.count - end) / 64) }
        builder.peakCount = max(builder.peakCount, builder.text.count)
        builder.text.replaceSubrange(range, with: part)
        return call.this
    }
}

/// A `StringJoiner`.
final class JoinerObject: JavaObject {
    static let methods: [Native] = [
        Native("new(CharSequence)") { try $0.new(JoinerObject($0.text(0), prefix: [], suffix: [])) },
        Native("new(CharSequence, CharSequence, CharSequence)") {
            try $0.new(JoinerObject($0.text(0), prefix: $0.text(1), suffix: $0.text(2)))
        },
        Native("Self add(CharSequence)") { call in
            let joiner: JoinerObject = try call.object(JoinerObject.self)
            let part: Text = (joiner.emptyText == nil ? joiner.separator : []) + (try call.described(0))
            try call.machine.reserve(byteCount: 2 * part.count)
            joiner.text += part
            joiner.emptyText = nil
            return call.this
        },
        Native("Self setEmptyValue(CharSequence)") { call in
            let (joiner, text): (JoinerObject, Text) = (try call.object(JoinerObject.self), try call.text(0))
            try call.machine.reserve(byteCount: 2 * text.count)
            if joiner.emptyText != nil { joiner.emptyText = text }
            return call.this
        },
        Native("int length()") { call in
            let joiner: JoinerObject = try call.object(JoinerObject.self)
            return joiner.emptyText?.count ?? joiner.text.count + joiner.suffix.count
        },
    ]

    private let separator: Text
    private let suffix: Text
    private var text: Text
    /// Nil once an element has been added.
    private var emptyText: Text?

    private init(_ separator: Text, prefix: Text, suffix: Text) {
        (self.separator, self.suffix, text, emptyText) = (separator, suffix, prefix, prefix + suffix)
        super.init(.stringJoiner)
    }

    override var byteCount: Int { [separator, suffix, text, emptyText ?? []].reduce(0) { $0 + 2 * $1.count } }
    override func describe(on machine: Machine) throws -> Text? {
        try machine.spend((text.count + suffix.count) / 16)
        return emptyText ?? text + suffix
    }
}
