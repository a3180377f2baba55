/// `Number`, `Integer`, `Double`, `Character` and the other boxes.
enum BoxMethods {
    static let number: [Native] = [
        Native("byte byteValue(); short shortValue(); int intValue(); long longValue()", body: unbox),
        Native("float floatValue(); double doubleValue()", body: unbox),
    ]

    static func natives(of type: JavaClass) -> [[Native]] {
        let all: [[Native]] = [common, ObjectMethods.comparable]
        switch type {
        case .boolean: return all + [boolean, parsed]
        case .character: return all + [character]
        case .byte: return all + [integral, parsed, [Native("static P parseByte(String)", body: parse)]]
        case .short: return all + [integral, parsed, [Native("static P parseShort(String)", body: parse)]]
        case .integer: return all + [integral, parsed, arithmetic, bitwise, integer]
        case .long: return all + [integral, parsed, arithmetic, bitwise, long]
        default: return all + [floatingPoint, parsed, arithmetic, type == .float ? float : double]
        }
    }

    private static let common: [Native] = [
        Native("new(P)") { try $0.new(BoxObject($0[0], $0.operandType, isCached: false)) },
        Native("static Self valueOf(P)") { try $0.machine.box($0[0], $0.operandType) },
        Native("static String toString(P)") { try $0.string($0.described(0)) },
        Native("static int compare(P, P)") { $0.operandType.compare($0[0], $0[1]) },
        Native("static int hashCode(P)") { $0.operandType.hashCode($0[0]) },
    ]

    private static let parsed: [Native] = [
        Native("new(String)") { try $0.new(BoxObject(parse($0), $0.resultType, isCached: false)) },
        Native("static Self valueOf(String)") { try $0.machine.box(parse($0), $0.resultType) },
    ]

    private static let boolean: [Native] = [
        Native("static Self FALSE|TRUE") { try $0.machine.box($0.variant, .boolean) },
        Native("P booleanValue()", body: unbox),
        Native("static P parseBoolean(String)", body: parse),
    ]

    private static let integral: [Native] = [
        Native("static P MIN_VALUE|MAX_VALUE") { call in
            let largest: Int = Int.max >> (64 - call.resultType.bitCount)
            return call.variant == 0 ? ~largest : largest
        },
        Native("static int SIZE|BYTES") { call in
            let bitCount: Int = call.method.owner.primitive?.bitCount ?? 0
            return call.variant == 0 ? bitCount : bitCount / 8
        },
        Native("static Self valueOf(String, int)") { try $0.machine.box(parse($0), $0.resultType) },
    ]

    private static let arithmetic: [Native] = [
        Native("static P min|max(P, P)", body: MathMethods.extreme),
        Native("static P sum(P, P)") { try Operator.add.apply($0[0], $0[1], as: $0.operandType) },
    ]

    private static let bitwise: [Native] = [
        Native("static String toBinaryString|toOctalString|toHexString|toUnsignedString(P)") { call in
            let radixes: [Int] = [2, 8, 16, 10]
            return try call.string(Text(String(call[0].unsigned(call.operandType), radix: radixes[call.variant])))
        },
        Native("static String toString(P, int)") { call in
            let radix: Int = call[1] >= 2 && call[1] <= 36 ? call[1] : 10
            return try call.string(Text(String(call[0], radix: radix)))
        },
        Native("static int signum(P)") { $0[0].signum() },
        Native("static int bitCount(P)") { $0[0].unsigned($0.operandType).nonzeroBitCount },
        Native("static int numberOfTrailingZeros(P)") { min($0[0].trailingZeroBitCount, $0.operandType.bitCount) },
        Native("static int numberOfLeadingZeros(P)") { call in
            let unused: Int = 64 - call.operandType.bitCount
            return call[0].unsigned(call.operandType).leadingZeroBitCount - unused
        },
    ]

    private static let integer: [Native] = [
        Native("static P parseInt(String); static P parseInt(String, int)", body: parse)
    ]
    private static let long: [Native] = [
        Native("static P parseLong(String); static P parseLong(String, int)", body: parse)
    ]

    private static let floatingPoint: [Native] = [
        Native("static P NaN|POSITIVE_INFINITY|NEGATIVE_INFINITY|MIN_VALUE|MAX_VALUE") { call in
            let limits: [Double] =
                call.resultType == .float
                ? [0x1p-149, 0x1.fffffep127] : [.leastNonzeroMagnitude, .greatestFiniteMagnitude]
            let special: [Double] = [.nan, .infinity, -.infinity]
            return (special + limits)[call.variant].value
        },
        Native("static boolean isNaN|isInfinite|isFinite(P); boolean isNaN|isInfinite()") { call in
            let number: Double = try (call.optional(0) ?? call.object(BoxObject.self).value).double
            return [number.isNaN, number.isInfinite, number.isFinite][call.variant].value
        },
    ]

    private static let float: [Native] = [
        Native("new(double)") { try $0.new(BoxObject(Primitive.float.round($0[0].double), .float, isCached: false)) },
        Native("static P parseFloat(String)", body: parse),
        Native("static int floatToIntBits(P)") { Primitive.float.bits(of: $0[0]) },
        Native("static P intBitsToFloat(int)") { Primitive.float.value(bits: $0[0]) },
    ]

    private static let double: [Native] = [
        Native("static P parseDouble(String)", body: parse),
        Native("static long doubleToLongBits(P); static P longBitsToDouble(long)") { Primitive.double.bits(of: $0[0]) },
    ]

    private static let character: [Native] = [
        Native("P charValue()", body: unbox),
        Native("static P MIN_VALUE|MAX_VALUE") { $0.variant * 0xFFFF },
        Native("static boolean isDigit|isLetter|isLetterOrDigit|isUpperCase|isLowerCase|isAlphabetic(int)") { call in
            guard let scalar = Unicode.Scalar(UInt32(truncatingIfNeeded: call[0])) else { return false.value }
            let isDigit: Bool = scalar.properties.generalCategory == .decimalNumber
            switch call.variant {
            case 0: return isDigit.value
            case 1: return scalar.isLetter.value
            case 2: return (isDigit || scalar.isLetter).value
            case 3: return scalar.properties.isUppercase.value
            case 4: return scalar.properties.isLowercase.value
            default: return scalar.properties.isAlphabetic.value
            }
        },
        Native("static boolean isWhitespace(P)") { $0[0].char.isWhitespace.value },
        Native("static P toLowerCase|toUpperCase(P)") { Value($0[0].char.changingCase(toUpper: $0.variant.isTrue)) },
        Native("static int digit(P, int)") { call in
            guard call[1] >= 2, call[1] <= 36 else { return -1 }
            return Int(NumberSyntax.asciiDigits([call[0].char], radix: call[1]), radix: call[1]) ?? -1
        },
        Native("static int getNumericValue(P)") { call in
            if let digit = Int(NumberSyntax.asciiDigits([call[0].char], radix: 36), radix: 36) { return digit }
            let properties: Unicode.Scalar.Properties = call[0].char.scalar.properties
            guard let number = properties.numericValue, !properties.isUnifiedIdeograph else { return -1 }
            return Int(Int32(exactly: number) ?? -2)
        },
    ]

    private static func unbox(_ call: Call) throws -> Value {
        try call.machine.object(call.this).number(as: call.resultType, on: call.machine)
    }

    private static func parse(_ call: Call) throws -> Value {
        let type: Primitive = call.resultType
        if type == .boolean {
            return try (call[0] != .null && call.text(0, stepsEach: 8).caseFolded == Text("true")).value
        }
        if call[0] == .null, type.isIntegral { throw Raised(.numberFormat, "Cannot parse null string") }
        return try NumberSyntax.parse(call.text(0, stepsEach: 4), as: type, radix: call.optional(1) ?? 10)
    }
}
