import CQL
package import DataModel
package import Primitives

/// The seed from which the values of one request are derived.
package struct RequestSeed: Sendable {
    /// The partition number, which is also the row number if partitions have one row.
    var row: UInt64 = 0
    /// The index of the row within its partition.
    var rowIndex: UInt64 = 0
    /// Random bits for everything else.
    var randomBits: UInt64 = 0
    /// The write timestamp of a verified row (microseconds since 1970), or a number from an earlier response.
    var carried: Int64 = 0

    package init(row: UInt64 = 0, rowIndex: UInt64 = 0, randomBits: UInt64 = 0, carried: Int64 = 0) {
        self.row = row
        self.rowIndex = rowIndex
        self.randomBits = randomBits
        self.carried = carried
    }
}

/// The rows of a partition, given as the fan-out of each clustering column under the preceding one.
package struct PartitionShape: Sendable {
    private let levels: [ValueDistribution]
    /// Nil if every partition number has its own rows.
    private let sharedKeys: SharedKeys?
    /// Whether a small `seq` population gives consecutive clustering values.
    private let usesSequences: Bool

    package static let single = PartitionShape([])

    package init(_ levels: [ValueDistribution], sharedKeys: SharedKeys? = nil, usesSequences: Bool = false) {
        self.sharedKeys = sharedKeys
        self.usesSequences = usesSequences
        self.levels = levels.allSatisfy { $0 == .fixed(1) } ? [] : levels
    }

    /// Whether all partitions have one row.
    package var isSingle: Bool { levels.isEmpty }
    package var hasSharedKeys: Bool { sharedKeys != nil }
    var greatestRowCount: Double { levels.reduce(1) { $0 * Double($1.maximum) } }

    /// Returns how many partitions of the greatest size `rowCount` rows fill, and at least 1.
    package func partitionCount(forRows rowCount: Int) -> Int {
        max(1, rowCount / Int(max(1, min(1e12, greatestRowCount))))
    }

    /// Returns a value that is equal for the numbers that draw the same member of the key's population.
    package func keyIdentity(of row: UInt64) -> UInt64 { sharedKeys?.identity(of: row) ?? row }

    /// Returns what a partition's rows are derived from. With a small population, many numbers have the same key.
    package func origin(of row: UInt64) -> UInt64 {
        sharedKeys?.lowestNumber(sharingKeyWith: row) ?? row
    }

    private func valueCount(_ level: Int, _ row: UInt64) -> UInt64 {
        UInt64(max(1, levels[level].value(scattered(origin(of: row) &+ UInt64(level) &* 0x9E37_79B9))))
    }

    package func rowCount(of row: UInt64) -> UInt64 {
        var count: UInt64 = 1
        for level in levels.indices {
            let product: (high: UInt64, low: UInt64) = count.multipliedFullWidth(by: valueCount(level, row))
            count = min(product.high > 0 ? .max : product.low, UInt64(Int64.max))
        }
        return max(1, count)
    }

    package func randomRowIndex(of row: UInt64, _ bits: UInt64) -> UInt64 { isSingle ? 0 : bits % rowCount(of: row) }

    /// Appends the [value] of a clustering column: the same for all rows that share it.
    func write(_ values: ColumnValues, level: Int, of seed: RequestSeed, to writer: inout ByteWriter) {
        var path: UInt64 = seed.rowIndex
        if level + 1 < levels.count {
            for deeper in (level + 1)..<levels.count { path /= valueCount(deeper, seed.row) }
        }
        let start: UInt64 = scattered(origin(of: seed.row))
        let position: UInt64? = isConsecutive(values, level: level) ? (start >> 1) &+ path : nil
        values.write(start &+ path &* 31 &+ UInt64(level), position: position, to: &writer)
    }

    /// Whether a clustering column takes consecutive values, provided that its population is a `seq`.
    package func isConsecutive(_ values: ColumnValues, level: Int) -> Bool {
        usesSequences && !isSingle && values.repeatsOften(inDraws: levels[level].maximum)
    }
}

/// The source of a bind marker's value, evaluated for each request.
package enum MarkerSource: Sendable {
    /// 16 bytes. The first half scatters adjacent rows, as real keys do.
    case rowKey
    /// The key that YCSB gives a row.
    case ycsbKey
    /// Random bytes; `index` makes them differ between columns.
    case bytes(Int, index: Int)
    case text(Int, index: Int)
    /// A `VerifiedValue`, for `--verify`.
    case verified(Int, index: Int)
    case number(Number)
    case partition(ColumnValues)
    /// The row's own value if `draw` is nil; otherwise that of a random row of its partition, one for each `draw`.
    case clustering(ColumnValues, level: Int, PartitionShape, draw: Int?)
    case row(ColumnValues, PartitionShape)
    /// Values as cassandra-stress generates them.
    case stressKey(StressKey)
    case stress(StressValues)
    /// Values sampled from existing rows.
    case sample(RowSamples, column: Int, offset: Int)

    /// An integer, encoded in the width of its marker's type.
    package enum Number: Sendable {
        case row, rowIndex
        case fixed(Int64)
        case drawn(ValueDistribution)
        /// A random token.
        case token
        /// The number from an earlier response, plus an increment.
        case carried(plus: Int64)
        /// The row's group, out of the given number of groups.
        case group(of: UInt64)
        /// Another row in the same group of consecutive rows.
        case neighbor(groupSize: UInt64)
        /// A random row out of the given number. Each `draw` of a request is independent.
        case anyRow(of: UInt64, draw: UInt64)
        /// The current time in milliseconds since 1970.
        case now
        case nowMicroseconds
        /// Today in the encoding of the `date` type, in which 1970-01-01 is 2^31.
        case today
    }
}

/// Values sampled from the existing rows of a table.
package final class RowSamples: Sendable {
    let rows: [[[UInt8]?]]

    package init(_ rows: [[[UInt8]?]]) {
        self.rows = rows
    }

    func value(_ column: Int, of row: UInt64) -> [UInt8]? { rows[Int(row % UInt64(rows.count))][column] }
}

/// Generates the value of one bind marker.
package struct MarkerValue: Sendable {
    let source: MarkerSource
    /// The encoded size of a number.
    let byteCount: Int

    package init(_ source: MarkerSource, type: CQLType) {
        self.source = source
        self.byteCount = type.fixedByteCount ?? 8
    }

    /// Appends the [value]. Hot: for each value of each request; nothing is allocated.
    ///
    /// - Parameter now: milliseconds since 1970.
    package func write(_ seed: RequestSeed, now: () -> Int64, to writer: inout ByteWriter) {
        switch source {
        case .rowKey:
            var mixed: UInt64 = seed.row &* 0x9E37_79B9_7F4A_7C15
            mixed ^= mixed >> 29
            writer.write(UInt32(16))
            writer.write(mixed)
            writer.write(seed.row)
        case .bytes(let count, let index):
            writer.write(UInt32(truncatingIfNeeded: count))
            RandomBytes.fill(poolOffset(index, seed), count, from: RandomBytes.pool, to: &writer)
        case .text(let count, let index):
            writer.write(UInt32(truncatingIfNeeded: count))
            RandomBytes.fill(poolOffset(index, seed), count, from: RandomBytes.characters, to: &writer)
        case .ycsbKey: YCSBKey.write(seed.row, to: &writer)
        case .verified(let count, let index):
            VerifiedValue.write(count, index: index, row: seed.row, version: seed.carried, to: &writer)
        case .number(let number): write(value(number, seed, now), to: &writer)
        case .partition(let values): values.write(scattered(seed.row), to: &writer)
        case .clustering(let values, let level, let shape, let draw):
            var seed: RequestSeed = seed
            if let draw {
                seed.rowIndex = shape.randomRowIndex(
                    of: seed.row, scattered(seed.randomBits &+ UInt64(draw << 16 + level)))
            }
            shape.write(values, level: level, of: seed, to: &writer)
        case .row(let values, let shape):
            values.write(scattered(shape.origin(of: seed.row)) ^ scattered(seed.rowIndex), to: &writer)
        case .stressKey(let key):
            writer.write(UInt32(truncatingIfNeeded: key.byteCount))
            key.forEachByte(of: seed.row) { writer.write($0) }
        case .stress(let values): values.write(seed.row, to: &writer)
        case .sample(let samples, let column, let offset):
            if let value = samples.value(column, of: seed.row &+ UInt64(offset)) {
                writer.writeValue(value)
            } else {
                writer.writeNull()
            }
        }
    }

    private func poolOffset(_ index: Int, _ seed: RequestSeed) -> Int {
        let shift = UInt64(index &* 11 & 63)
        return Int(truncatingIfNeeded: seed.randomBits << shift | seed.randomBits >> (64 - shift))
    }

    private func value(_ number: MarkerSource.Number, _ seed: RequestSeed, _ now: () -> Int64) -> Int64 {
        switch number {
        case .row: Int64(bitPattern: seed.row)
        case .rowIndex: Int64(bitPattern: seed.rowIndex)
        case .fixed(let value): value
        case .drawn(let distribution): distribution.value(scattered(seed.randomBits))
        case .token: Int64(bitPattern: scattered(seed.row))
        case .carried(let step): seed.carried &+ step
        case .group(let count): Int64(bitPattern: seed.row % count)
        case .neighbor(let size):
            Int64(bitPattern: seed.row - seed.row % size + (seed.row % size + 1 + seed.randomBits % (size - 1)) % size)
        case .anyRow(let count, let draw): Int64(bitPattern: scattered(seed.randomBits &+ draw) % count)
        case .now: now()
        case .nowMicroseconds: now() &* 1_000
        case .today: 1 << 31 + now() / 86_400_000
        }
    }

    private func write(_ value: Int64, to writer: inout ByteWriter) {
        writer.write(UInt32(truncatingIfNeeded: byteCount))
        switch byteCount {
        case 1: writer.write(Int8(truncatingIfNeeded: value))
        case 2: writer.write(Int16(truncatingIfNeeded: value))
        case 4: writer.write(Int32(truncatingIfNeeded: value))
        default: writer.write(value)
        }
    }
}

/// Generates keys as YCSB does, so that tables loaded by YCSB can be read: `user` followed by a hash of the row number
/// (its `buildKeyName` with hashed order).
enum YCSBKey {
    /// Returns the number that follows `user`.
    static func number(of row: UInt64) -> UInt64 {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for shift in stride(from: UInt64(0), to: 64, by: 8) { hash = (hash ^ row >> shift & 0xFF) &* 0x100_0000_01B3 }
        return Int64(bitPattern: hash).magnitude
    }

    static func write(_ row: UInt64, to writer: inout ByteWriter) {
        var rest: UInt64 = number(of: row)
        var digitCount = 1
        var limit: UInt64 = 10
        while digitCount < 19, rest >= limit {
            digitCount += 1
            limit *= 10
        }
        writer.write(UInt32(4 + digitCount))
        writer.write(UInt32(0x7573_6572))
        writer.writeDirectly(upTo: digitCount) { buffer in
            for index in stride(from: digitCount - 1, through: 0, by: -1) {
                buffer[index] = UInt8(48 + rest % 10)
                rest /= 10
            }
            return digitCount
        }
    }
}
