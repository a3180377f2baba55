import Primitives

/// A self-verifying value. It consists of 16 hexadecimal digits of the version, 16 of a checksum of key, column and
/// version, and then characters derived from the checksum.
package enum VerifiedValue {
    /// The size of the version and the checksum.
    package static let minimumByteCount = 32

    /// - Parameter version: the write timestamp, in microseconds since 1970.
    static func write(_ count: Int, index: Int, row: UInt64, version: Int64, to writer: inout ByteWriter) {
        let checksum: UInt64 = checksum(YCSBKey.number(of: row), index, version)
        writer.write(UInt32(truncatingIfNeeded: count))
        writeDigits(UInt64(bitPattern: version), to: &writer)
        writeDigits(checksum, to: &writer)
        let rest: Int = count - minimumByteCount
        RandomBytes.fill(Int(truncatingIfNeeded: checksum), rest, from: RandomBytes.characters, to: &writer)
    }

    /// Returns the version of a value, or nil if the value was not generated for this row and column.
    ///
    /// - Parameter number: the `YCSBKey.number` of the row.
    static func version(of value: UnsafeRawBufferPointer, index: Int, number: UInt64) -> Int64? {
        guard value.count >= minimumByteCount, let version = digits(value, at: 0), let found = digits(value, at: 16)
        else { return nil }
        let expected: UInt64 = checksum(number, index, Int64(bitPattern: version))
        guard found == expected else { return nil }
        let characters: [UInt8] = RandomBytes.characters
        var characterIndex = Int(truncatingIfNeeded: found) & (characters.count - 1)
        for byte in value[minimumByteCount...] {
            guard byte == characters[characterIndex] else { return nil }
            characterIndex = (characterIndex + 1) & (characters.count - 1)
        }
        return Int64(bitPattern: version)
    }

    private static func checksum(_ number: UInt64, _ index: Int, _ version: Int64) -> UInt64 {
        scattered(scattered(number ^ UInt64(index) << 56) ^ UInt64(bitPattern: version))
    }

    private static func writeDigits(_ number: UInt64, to writer: inout ByteWriter) {
        writer.writeDirectly(upTo: 16) { buffer in
            for index in 0..<16 {
                let digit = UInt8(truncatingIfNeeded: number >> UInt64(60 - index * 4) & 15)
                buffer[index] = digit < 10 ? 48 + digit : 87 + digit
            }
            return 16
        }
    }

    private static func digits(_ value: UnsafeRawBufferPointer, at start: Int) -> UInt64? {
        var number: UInt64 = 0
        for byte in value[start..<(start + 16)] {
            switch byte {
            case 48...57: number = number << 4 | UInt64(byte - 48)
            case 97...102: number = number << 4 | UInt64(byte - 87)
            default: return nil
            }
        }
        return number
    }
}
