import CQL
import DataModel
import Driver
import Primitives

/// Detects whether a profile's table has the legacy row layout, by reading a sample of rows.
///
/// Release 1.8 derived all rows from the partition number, without `SharedKeys` or consecutive `seq` values.
/// Nothing but its rows says which layout a table has.
struct RowLayoutProbe {
    /// The primary key, then the regular columns.
    private typealias Row = [[UInt8]]

    private struct EncodedValue: CQLEncodable {
        let bytes: [UInt8]

        func boundValue(as type: CQLType?) -> BoundValue { .bytes(bytes) }
    }

    /// Samples from the start of the population, which even a short run has written.
    private static let leadingSampleCount: Int = 32
    private static let randomSampleCount: Int = 96
    /// How many partition numbers or rows are generated for one sample.
    private static let searchLimit: Int = 10_000
    /// How many samples must agree if none proves the layout. By chance, that happens once in 65,536 runs.
    private static let unanimousCount: Int = 16

    private let current: ProfileWorkload
    private let legacy: ProfileWorkload
    private let control: CQLConnection
    private let population: ValueDistribution

    init(current: ProfileWorkload, legacy: ProfileWorkload, _ plan: BenchPlan, control: CQLConnection) {
        self.current = current
        self.legacy = legacy
        self.control = control
        self.population =
            switch plan.population {
            case .drawn(let numbers): numbers
            case .inTurn(let range, _): .uniform(range)
            case nil: .uniform(0...max(0, Int64(plan.rowCount) - 1))
            }
    }

    /// Whether the table has legacy rows, and the legacy layout finds at least as many as the current one.
    func findsLegacyRows() async throws -> Bool {
        let numbers: [UInt64] = sampleNumbers()
        if numbers.isEmpty { return false }
        let statement: PreparedStatement = try await control.prepare(current.rowSelection)
        let currentValues: [MarkerValue] = current.values(of: statement.resultColumns)
        let legacyValues: [MarkerValue] = legacy.values(of: statement.resultColumns)
        var (legacyCount, currentCount, isProven): (Int, Int, Bool) = (0, 0, false)
        var (hasLegacyKey, isComplete): (Bool, Bool) = (false, true)
        var seen: Set<Row> = []
        for (index, number) in numbers.enumerated() {
            let bits: UInt64 = scattered(~UInt64(index))
            let old: Row = Self.row(legacyValues, number, place: legacy.shape.place(of: number, bits))
            let new: Row = Self.row(currentValues, number, place: current.shape.place(of: number, bits))
            guard seen.insert(old).inserted, let oldMatches = try await storedColumns(of: old, statement),
                let newMatches = try await storedColumns(of: new, statement)
            else { continue }
            if oldMatches.count > newMatches.count { legacyCount += 1 }
            if oldMatches.count < newMatches.count { currentCount += 1 }
            if oldMatches.isEmpty { isComplete = false }
            let isKeyOnly: Bool = oldMatches.count <= statement.markers.columns.count
            let rowCount: UInt64 = current.shape.rowCount(of: number)
            guard !isProven, !(isKeyOnly && hasLegacyKey), rowCount <= Self.searchLimit else { continue }
            // With small populations, the current layout can have the same row elsewhere in the partition.
            let isDistinct: Bool = !(0..<rowCount).contains { place in
                let other: Row = Self.row(currentValues, number, place: place)
                return oldMatches.allSatisfy { other[$0] == old[$0] }
            }
            if isKeyOnly { hasLegacyKey = isDistinct } else { isProven = isDistinct }
        }
        // Other partition numbers can write the same primary key by chance, so keys count only if none is missing.
        if hasLegacyKey, isComplete { isProven = true }
        return isProven ? legacyCount >= currentCount : currentCount == 0 && legacyCount >= Self.unanimousCount
    }

    /// Returns partition numbers of the run whose rows depend on the layout.
    private func sampleNumbers() -> [UInt64] {
        let isAnyAffected: Bool = current.hasConsecutiveValues
        guard isAnyAffected || current.shape.hasSharedKeys else { return [] }
        func affected(from start: Int64, count: Int) -> [UInt64] {
            var found: [UInt64] = []
            for signed in start...start + min(population.most - start, Int64(count * Self.searchLimit)) {
                let number: UInt64 = UInt64(bitPattern: signed)
                if isAnyAffected || current.shape.origin(of: number) != number { found.append(number) }
                if found.count == count { break }
            }
            return found
        }
        return affected(from: population.least, count: Self.leadingSampleCount)
            + (0..<Self.randomSampleCount).flatMap { affected(from: population.value(scattered(UInt64($0))), count: 1) }
    }

    private static func row(_ values: [MarkerValue], _ number: UInt64, place: UInt64) -> Row {
        values.map { value in
            var writer: ByteWriter = ByteWriter()
            value.write(RequestSeed(row: number, place: place), now: { 0 }, to: &writer)
            return Array(writer.array().dropFirst(4))
        }
    }

    /// Returns the indexes of the columns that the table has with these values; nil if no replica is up.
    private func storedColumns(of row: Row, _ statement: PreparedStatement) async throws -> [Int]? {
        let key: [EncodedValue] = row.prefix(statement.markers.columns.count).map { EncodedValue(bytes: $0) }
        do {
            let result: QueryResult = try await control.execute(
                statement, values: key, options: QueryOptions(consistency: .one))
            guard let stored = Array(result.rows).first else { return [] }
            return row.indices.filter { $0 < key.count || stored.bytes(at: $0) == row[$0] }
        } catch CQLError.unavailable {
            return nil
        }
    }
}
