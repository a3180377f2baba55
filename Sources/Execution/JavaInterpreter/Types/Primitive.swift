/// Java's primitive types and the conversions between them (Java Language Specification, 5.1).
enum Primitive: String, CaseIterable {
    case boolean, byte, short, char, int, long, float, double

    /// The default implementation would compare the raw strings.
    static func == (left: Primitive, right: Primitive) -> Bool { left.rank == right.rank }
    static func != (left: Primitive, right: Primitive) -> Bool { left.rank != right.rank }

    /// The index of the case, which is all that such an enum stores.
    private var rank: UInt8 { unsafeBitCast(self, to: UInt8.self) }

    var isFloatingPoint: Bool { self == .float || self == .double }
    var isIntegral: Bool { self != .boolean && !isFloatingPoint }

    var bitCount: Int {
        switch self {
        case .boolean, .byte: 8
        case .short, .char: 16
        case .int, .float: 32
        case .long, .double: 64
        }
    }

    var box: JavaClass {
        switch self {
        case .boolean: .boolean
        case .byte: .byte
        case .short: .short
        case .char: .character
        case .int: .integer
        case .long: .long
        case .float: .float
        case .double: .double
        }
    }

    func widens(to other: Primitive) -> Bool {
        self == other || self != .boolean && other != .char && rank < other.rank
    }

    /// Numeric promotion.
    func promoted(with other: Primitive = .int) -> Primitive {
        let wider: Primitive = rank > other.rank ? self : other
        return wider.rank > Primitive.int.rank ? wider : .int
    }

    /// Keeps the low bits that an integral type has.
    func wrap(_ value: Value) -> Value {
        switch self {
        case .byte: Value(Int8(truncatingIfNeeded: value))
        case .short: Value(Int16(truncatingIfNeeded: value))
        case .char: value & 0xFFFF
        case .int: value.int
        default: value
        }
    }

    /// Rounds to a floating-point type.
    func round(_ number: Double) -> Value { self == .float ? Double(Float(number)).value : number.value }

    func convert(_ value: Value, to target: Primitive) -> Value {
        guard isFloatingPoint else {
            if target == .float { return Double(Float(value)).value }
            return target == .double ? Double(value).value : target.wrap(value)
        }
        let number: Double = value.double
        if target.isFloatingPoint { return target.round(number) }
        if number.isNaN { return 0 }
        let whole: Int = number >= 0x1p63 ? .max : number <= -0x1p63 ? .min : Int(number)
        return target == .long ? whole : target.wrap(Int(Int32(clamping: whole)))
    }

    /// Returns the serialized bits as a signed integer. All NaNs have the same bits.
    func bits(of value: Value) -> Int {
        switch self {
        case .float: value.double.isNaN ? 0x7FC0_0000 : Int(Float(value.double).bitPattern).int
        case .double: value.double.isNaN ? 0x7FF8 << 48 : value
        default: value
        }
    }

    func value(bits: Int) -> Value {
        switch self {
        case .float: Double(Float(bitPattern: UInt32(truncatingIfNeeded: bits))).value
        case .boolean: (bits != 0).value
        default: wrap(bits)
        }
    }

    /// Implements the box class's `compare` method.
    func compare(_ left: Value, _ right: Value) -> Int {
        if bitCount < 32 { return left - right }
        if isFloatingPoint, left.double < right.double { return -1 }
        if isFloatingPoint, left.double > right.double { return 1 }
        return bits(of: left) == bits(of: right) ? 0 : bits(of: left) < bits(of: right) ? -1 : 1
    }

    func hashCode(_ value: Value) -> Int {
        if self == .boolean { return value.isTrue ? 1231 : 1237 }
        let bits: Int = bits(of: value)
        return bitCount == 64 ? (bits ^ (bits >> 32)).int : bits
    }
}
