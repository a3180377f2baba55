/// Any Java value, in one word. Its static type determines the representation: an integer is sign-extended, a boolean
/// is 0 or 1, a float or double is the bits of a double, and a reference is a handle into the heap of a `Machine`.
typealias Value = Int

extension Value {
    static var null: Value { 0 }
    /// What a void method returns.
    static var void: Value { 0 }

    var isTrue: Bool { self != 0 }
    var double: Double { Double(bitPattern: UInt64(truncatingIfNeeded: self)) }
    /// The low 32 bits, as an `int`.
    var int: Value { Value(Int32(truncatingIfNeeded: self)) }
    var char: UInt16 { UInt16(truncatingIfNeeded: self) }

    func unsigned(_ type: Primitive) -> UInt { UInt(bitPattern: self) & (UInt.max &>> UInt(64 - type.bitCount)) }
}

extension Bool {
    var value: Value { self ? 1 : 0 }
}

extension Double {
    var value: Value { Value(truncatingIfNeeded: bitPattern) }
}
