package import DataModel
import Primitives

/// Generates the values of a column byte for byte as cassandra-stress does.
///
///     partition number × multiplier ─▶ partition key ─▶ hash of the key ─▶ the other columns
///
/// Hot: nothing is allocated.
package final class StressValues: Sendable {
    /// The source of the column's seed.
    package enum Origin: Sendable {
        /// For a partition key column of a profile.
        case partitionNumber(multiplier: Int64)
        /// For a column of `standard1`.
        case key(StressKey)
    }

    /// Fifty years, in milliseconds.
    private static let defaultTimes: ValueDistribution = .uniform(1...1_576_800_000_000)

    private let origin: Origin
    private let type: CQLType
    private let size: ValueDistribution
    private let population: ValueDistribution
    private let salt: Int64
    /// For the types whose value is just the number that was drawn.
    private let numbers: ColumnValues

    package init(name: String, type: CQLType, _ column: ColumnDistributions, origin: Origin) {
        self.origin = origin
        self.type = type
        size = column.size
        let isTime: Bool = type == .timestamp || type == .timeuuid
        population =
            isTime && column.population == ColumnValues.defaultPopulation ? Self.defaultTimes : column.population
        numbers = ColumnValues(name: name, type: type, size: column.size)
        switch origin {
        case .partitionNumber: salt = Self.salt("seed for stress" + name)
        case .key: salt = Self.salt("randomstr" + name)
        }
    }

    var populationSize: Double { Double(population.maximum - population.minimum + 1) }

    static func salt(_ text: String) -> Int64 {
        let bytes: [UInt8] = Array(text.utf8)
        return Int64(bitPattern: Murmur3.hash(bytes.span.bytes).low)
    }

    /// Returns the member of the column's population that a partition has.
    func identity(of row: UInt64) -> Int64 {
        var seed: Int64 = 0
        switch origin {
        case .partitionNumber(let multiplier): seed = Int64(bitPattern: row) &* multiplier
        case .key(let key): key.forEachByte(of: row) { seed = seed &* 31 &+ Int64($0) }
        }
        var random: JavaRandom = JavaRandom(seed: seed ^ salt)
        return population.value(drawnBy: &random)
    }

    /// Appends the [value] for a partition.
    func write(_ row: UInt64, to writer: inout ByteWriter) {
        let identity: Int64 = identity(of: row)
        switch type {
        case .blob: writeBytes(identity, isText: false, to: &writer)
        case .text, .ascii: writeBytes(identity, isText: true, to: &writer)
        case .inet: numbers.write(.int, identity, to: &writer)
        case .date: numbers.write(.int, identity &+ (1 << 31), to: &writer)
        case .uuid:
            writer.write(UInt32(16))
            writer.write(identity)
            writer.write(identity)
        case .timeuuid:
            numbers.write(type, identity, to: &writer)
            writer.truncate(to: writer.count - 8)
            writer.write(salt)
        default: numbers.write(type, identity, to: &writer)
        }
    }

    /// The bytes are those of xorshift* with signed shifts, reseeded through `JavaRandom` at every 32nd word.
    private func writeBytes(_ identity: Int64, isText: Bool, to writer: inout ByteWriter) {
        var random: JavaRandom = JavaRandom(seed: identity)
        let count: Int = Int(max(0, size.value(drawnBy: &random)))
        random = JavaRandom(seed: ~identity)
        var state: Int64 = random.nextLong()
        writer.write(UInt32(truncatingIfNeeded: count))
        let end: Int = writer.count + count
        for index in 0..<((count + 7) / 8) {
            if index & 31 == 31 {
                random = JavaRandom(seed: state)
                state = random.nextLong()
            }
            state ^= state >> 12
            state ^= state << 25
            state ^= state >> 27
            var word: Int64 = state &* 0x2545_F491_4F6C_DD1D
            if isText { word = ((word & 0x7F7F_7F7F_7F7F_7F7F) &+ 0x2020_2020_2020_2020) & 0x7F7F_7F7F_7F7F_7F7F }
            writer.write(word.byteSwapped)
        }
        writer.truncate(to: end)
    }
}
