/// Parses numeric literals, and the arguments of Java's `parse` methods.
enum NumberSyntax {
    /// - Parameter isNegated: whether a minus precedes it, which allows the magnitude of the smallest integer.
    static func literal(_ spelling: String, isNegated: Bool) -> (Primitive, Value)? {
        let written = Text(spelling.lowercased())
        let isHexadecimal: Bool = written.has(Text("0x"), at: 0)
        let neighbours: StaticString = isHexadecimal ? "0123456789abcdef_" : "0123456789_"
        for index in written.indices where written.scalar(index) == "_" {
            guard written.scalar(index - 1).isAny(of: neighbours), written.scalar(index + 1).isAny(of: neighbours)
            else {
                return nil
            }
        }
        var text: Text = written.filter { $0.scalar != "_" }
        if text.contains(where: { $0.scalar.isAny(of: isHexadecimal ? "p" : ".efd") }) {
            let type: Primitive = text.last?.scalar == "f" ? .float : .double
            guard let number = floatingPoint(text, as: type), number.isFinite else { return nil }
            let isZero: Bool = !text.prefix { !$0.scalar.isAny(of: "ep") }.contains { $0.scalar.isAny(of: "123456789") }
            return number != 0 || isZero ? (type, number.value) : nil
        }
        let type: Primitive = text.last?.scalar == "l" ? .long : .int
        if type == .long { text.removeLast() }
        let radix: Int = isHexadecimal ? 16 : text.has(Text("0b"), at: 0) ? 2 : text.scalar(0) == "0" ? 8 : 10
        if radix == 16 || radix == 2 { text.removeFirst(2) }
        let mask: UInt = UInt.max >> UInt(64 - type.bitCount)
        let limit: UInt = radix != 10 ? mask : isNegated ? mask / 2 + 1 : mask / 2
        guard let magnitude = UInt(text.string, radix: radix), magnitude <= limit else { return nil }
        return (type, type.wrap(Int(bitPattern: magnitude)))
    }

    /// `Integer.parseInt`, `Double.parseDouble` and the like.
    static func parse(_ text: Text, as type: Primitive, radix: Int) throws -> Value {
        if type.isFloatingPoint {
            if let number = floatingPoint(text.trimmed, as: type) { return number.value }
            if text.trimmed.isEmpty { throw Raised(.numberFormat, "empty String") }
        } else if radix >= 2, radix <= 36, let number = Int(asciiDigits(text, radix: radix), radix: radix),
            type.wrap(number) == number
        {
            return number
        }
        throw malformed(text)
    }

    static func malformed(_ text: Text) -> Raised { Raised(.numberFormat, "For input string: \"\(text.string)\"") }

    /// Java accepts the decimal digits of any script and fullwidth letters in integers.
    static func asciiDigits(_ text: Text, radix: Int = 10) -> String {
        text.map { (unit: UInt16) -> UInt16 in
            if radix > 10, unit >= 0xFF21, unit <= 0xFF5A { return unit - 0xFEE0 }
            guard unit > 127, unit.scalar.properties.generalCategory == .decimalNumber else { return unit }
            return 48 + UInt16(unit.scalar.properties.numericValue ?? 0)
        }.string
    }

    private static func floatingPoint(_ text: Text, as type: Primitive) -> Double? {
        let sign: Double = text.scalar(0) == "-" ? -1 : 1
        var digits = Text(text.dropFirst(text.scalar(0).isAny(of: "+-") ? 1 : 0))
        if digits == Text("NaN") { return .nan }
        if digits == Text("Infinity") { return sign * .infinity }
        if digits.scalar(digits.count - 1).isAny(of: "fFdD") { digits.removeLast() }
        guard digits.scalar(0).isAny(of: "0123456789."), !digits.contains(0) else { return nil }
        if digits.scalar(1).isAny(of: "xX"), !digits.contains(where: { $0.scalar.isAny(of: "pP") }) { return nil }
        let magnitude: Double? = type == .float ? Float(digits.string).map { Double($0) } : Double(digits.string)
        return magnitude.map { sign * $0 }
    }
}
