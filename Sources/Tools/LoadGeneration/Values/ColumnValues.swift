package import DataModel
import Primitives

/// Hashes a number to random bits, for values that must be reproducible.
package func scattered(_ number: UInt64) -> UInt64 {
    var generator = SplitMix64(state: number)
    return generator.next()
}

/// Generates the values of a column of any type. The same number always gives the same value.
///
/// Hot in loads that use it: nothing is allocated.
package struct ColumnValues: Sendable {
    /// The default size: characters of a text, or elements of a collection.
    static let defaultSize = ValueDistribution.uniform(4...8)
    /// The default population, which determines the number of distinct values and their frequencies.
    package static let defaultPopulation = ValueDistribution.uniform(1...100_000_000_000)

    private let type: CQLType
    private let size: ValueDistribution
    private let population: ValueDistribution
    /// Makes columns of the same row differ.
    private let salt: UInt64

    package init(
        name: String, type: CQLType, size: ValueDistribution = defaultSize,
        population: ValueDistribution = defaultPopulation
    ) {
        self.type = type
        self.size = size
        self.population = population
        self.salt = name.utf8.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
    }

    /// Appends the [value] for a number.
    func write(_ number: UInt64, to writer: inout ByteWriter) {
        let member: Int64 = population.value(scattered(number ^ salt))
        write(type, member, to: &writer)
    }

    /// Whether about 1% or more of `count` uniform draws from the population repeat an earlier one.
    func repeatsOften(inDraws count: Int64) -> Bool { count - 1 > (population.maximum - population.minimum) / 50 }

    /// Appends the [value] of a clustering column. With `seq`, consecutive positions get consecutive values.
    func write(_ number: UInt64, position: UInt64?, to writer: inout ByteWriter) {
        guard let position, population.isSequence else { return write(number, to: &writer) }
        write(type, population.value(position), to: &writer)
    }

    /// Appends the [value] for one member of the population.
    func write(_ type: CQLType, _ member: Int64, to writer: inout ByteWriter) {
        let start: Int = writer.count
        writer.write(UInt32(0))
        writeContents(type, member, to: &writer)
        writer.overwrite(UInt32(truncatingIfNeeded: writer.count - start - 4), at: start)
    }

    private func writeContents(_ type: CQLType, _ member: Int64, to writer: inout ByteWriter) {
        let bits: UInt64 = scattered(UInt64(bitPattern: member) ^ salt)
        switch type {
        case .text, .ascii: RandomBytes.writeText(bits, length(bits), to: &writer)
        case .blob, .custom: RandomBytes.writeBytes(bits, length(bits), to: &writer)
        case .boolean: writer.write(UInt8(truncatingIfNeeded: bits & 1))
        case .tinyint: writer.write(Int8(truncatingIfNeeded: member))
        case .smallint: writer.write(Int16(truncatingIfNeeded: member))
        case .int: writer.write(Int32(truncatingIfNeeded: member))
        case .bigint, .counter, .timestamp: writer.write(member)
        case .float: writer.write(Float(member).bitPattern)
        case .double: writer.write(Double(member).bitPattern)
        // Days after 1970, which is the midpoint of the date range.
        case .date: writer.write(UInt32(1 << 31) + UInt32(truncatingIfNeeded: member.magnitude % 100_000))
        case .time: writer.write(Int64(member.magnitude % 86_400_000_000_000))
        case .inet: writer.write(UInt32(truncatingIfNeeded: bits))
        case .uuid:
            writer.write(bits & ~0xF000 | 0x4000)
            writer.write(scattered(bits) >> 2 | 1 << 63)
        case .timeuuid: writeTimeUUID(member, bits, to: &writer)
        case .decimal:
            writer.write(Int32(0))
            writeInteger(member, to: &writer)
        case .varint: writeInteger(member, to: &writer)
        case .duration:
            writer.writeVint(0)
            writer.writeVint(member % 1_000)
            writer.writeVint(0)
        case .list(let element, _), .set(let element, _):
            let count: Int = length(bits)
            writer.write(Int32(truncatingIfNeeded: count))
            for index in 0..<count { write(element, member &+ Int64(index), to: &writer) }
        case .map(let key, let value, _):
            let count: Int = length(bits)
            writer.write(Int32(truncatingIfNeeded: count))
            for index in 0..<count {
                write(key, member &+ Int64(index), to: &writer)
                write(value, member &+ Int64(index), to: &writer)
            }
        case .tuple(let fields): for field in fields { write(field, member, to: &writer) }
        case .userDefined(let type, _): for field in type.fieldTypes { write(field, member, to: &writer) }
        case .vector(let element, let dimension): writeVector(element, dimension, member, bits, to: &writer)
        }
    }

    private func length(_ bits: UInt64) -> Int { Int(clamping: max(0, size.value(scattered(bits)))) }

    /// Writes a version 1 UUID for `member` milliseconds after 1970, as 100 ns ticks since 1582.
    private func writeTimeUUID(_ member: Int64, _ bits: UInt64, to writer: inout ByteWriter) {
        let ticks = UInt64(bitPattern: 0x01B2_1DD2_1381_4000 &+ member &* 10_000)
        writer.write(UInt32(truncatingIfNeeded: ticks))
        writer.write(UInt16(truncatingIfNeeded: ticks >> 32))
        writer.write(UInt16(truncatingIfNeeded: ticks >> 48 & 0x0FFF | 0x1000))
        writer.write(bits >> 2 | 1 << 63)
    }

    /// Writes the shortest two's complement encoding.
    private func writeInteger(_ value: Int64, to writer: inout ByteWriter) {
        let significant: Int = 65 - (value < 0 ? ~value : value).leadingZeroBitCount
        for index in stride(from: (significant + 7) / 8 - 1, through: 0, by: -1) {
            writer.write(UInt8(truncatingIfNeeded: value >> Int64(index * 8)))
        }
    }

    private func writeVector(
        _ element: CQLType, _ dimension: Int, _ member: Int64, _ bits: UInt64, to writer: inout ByteWriter
    ) {
        for index in 0..<dimension {
            if element == .float {
                // Between -1 and 1, like an embedding.
                let share = Float(Int32(truncatingIfNeeded: scattered(bits &+ UInt64(index))))
                writer.write((share * 0x1p-31).bitPattern)
            } else if element.vectorElementByteCount != nil {
                writeContents(element, member &+ Int64(index), to: &writer)
            } else {
                var elementWriter = ByteWriter()
                writeContents(element, member &+ Int64(index), to: &elementWriter)
                writer.writeLength(elementWriter.count)
                writer.write(elementWriter.span)
            }
        }
    }
}

/// Precomputed pools of random bytes and characters from which values are copied.
enum RandomBytes {
    private static let byteCount = 1 << 16
    static let pool: [UInt8] = {
        var generator = SeededGenerator(seed: 1)
        return generator.bytes(byteCount)
    }()
    /// Letters, digits, `-` and `_`.
    static let characters: [UInt8] = {
        let letters: [UInt8] = Array("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_".utf8)
        return pool.map { letters[Int($0 & 63)] }
    }()

    /// Appends a text. With eleven or more characters, different `bits` give different texts.
    static func writeText(_ bits: UInt64, _ count: Int, to writer: inout ByteWriter) {
        write(bits, count, from: characters, to: &writer) { bits in characters[Int(truncatingIfNeeded: bits & 63)] }
    }

    static func writeBytes(_ bits: UInt64, _ count: Int, to writer: inout ByteWriter) {
        write(bits, count, from: pool, to: &writer) { UInt8(truncatingIfNeeded: $0) }
    }

    /// Appends up to eleven bytes that identify the value, followed by bytes from the pool.
    private static func write(
        _ bits: UInt64, _ count: Int, from pool: [UInt8], to writer: inout ByteWriter, _ byte: (UInt64) -> UInt8
    ) {
        let prefixCount: Int = min(count, 11)
        for index in 0..<prefixCount { writer.write(byte(bits >> UInt64(index * 6))) }
        fill(Int(truncatingIfNeeded: bits), count - prefixCount, from: pool, to: &writer)
    }

    /// Appends bytes from a pool, starting at an offset and wrapping around.
    static func fill(_ poolOffset: Int, _ count: Int, from pool: [UInt8], to writer: inout ByteWriter) {
        var offset: Int = poolOffset & (byteCount - 1)
        var left: Int = count
        pool.withUnsafeBytes { bytes in
            while left > 0 {
                let part: Int = min(left, byteCount - offset)
                writer.write(UnsafeRawBufferPointer(rebasing: bytes[offset..<(offset + part)]))
                left -= part
                offset = 0
            }
        }
    }
}
