import LoadGeneration

/// Detects whether a profile's table has the legacy row layout, by reading a sample of rows.
///
/// The layout is not recorded anywhere. A table is legacy if it has a row that only the legacy layout generates.
struct RowLayoutProbe {
    typealias Row = ProfileRows.Row
    /// Returns the row with a primary key: empty if there is none, and nil if no replica is up.
    typealias Read = (_ key: Row) async throws -> Row?

    enum Verdict {
        case current, legacy
        /// The rows look like legacy ones, but other partition numbers with the same key may have written them.
        case inconclusive
    }

    /// Samples from the start of the population, which even a short run has written.
    private static let leadingSampleCount: Int = 32
    private static let randomSampleCount: Int = 96
    /// How many partition numbers or rows are generated for one sample.
    private static let searchLimit: Int = 10_000
    /// How many samples must agree if none proves the layout. By chance, that happens once in 65,536 runs.
    private static let unanimousCount: Int = 16

    private let current: ProfileRows
    private let legacy: ProfileRows
    private let read: Read
    private let population: ValueDistribution

    init(current: ProfileRows, legacy: ProfileRows, _ plan: BenchPlan, read: @escaping Read) {
        self.current = current
        self.legacy = legacy
        self.read = read
        self.population =
            switch plan.population {
            case .drawn(let numbers): numbers
            case .sequential(let range, _): .uniform(range)
            case nil: .uniform(0...Int64(current.workload.shape.partitionCount(forRows: plan.rowCount) - 1))
            }
    }

    /// For a table with both layouts, returns the one that matches more samples.
    func verdict() async throws -> Verdict {
        var (legacyCount, currentCount, hasAllKeys): (Int, Int, Bool) = (0, 0, true)
        // For each kind of evidence, the columns that matched.
        var evidence: Set<[Int]> = []
        var seen: Set<Row> = []
        for (index, number) in sampleNumbers().enumerated() {
            let (old, new): (Row, Row) = (legacy.sample(number, draw: index), current.sample(number, draw: index))
            guard seen.insert(old).inserted, let oldMatches = try await matchingColumns(of: old),
                let newMatches = try await matchingColumns(of: new)
            else { continue }
            if oldMatches.count > newMatches.count { legacyCount += 1 }
            if oldMatches.count < newMatches.count { currentCount += 1 }
            if oldMatches.isEmpty { hasAllKeys = false }
            if !evidence.contains(oldMatches), isOnlyLegacy(old, in: oldMatches, number) { evidence.insert(oldMatches) }
        }
        if currentCount == 0, legacyCount >= Self.unanimousCount { return .legacy }
        // A primary key can match by chance, so keys alone count only if none is missing.
        let columns: Set<Int> = Set(evidence.filter { hasAllKeys || $0.count > current.keyColumnCount }.joined())
        guard !columns.isEmpty, legacyCount >= currentCount else { return .current }
        return current.hasCollidingKeys && columns.allSatisfy(legacy.hasFewValues) ? .inconclusive : .legacy
    }

    /// With small populations, the current layout can have the same row elsewhere in the partition.
    private func isOnlyLegacy(_ row: Row, in columns: [Int], _ number: UInt64) -> Bool {
        let rowCount: UInt64 = current.workload.shape.rowCount(of: number)
        guard rowCount <= Self.searchLimit else { return false }
        return !(0..<rowCount).contains { rowIndex in
            columns.allSatisfy { current.value(of: $0, number, rowIndex: rowIndex) == row[$0] }
        }
    }

    /// Returns partition numbers of the run whose rows depend on the layout.
    private func sampleNumbers() -> [UInt64] {
        let isAnyAffected: Bool = current.workload.hasConsecutiveValues
        func affected(from start: Int64, count: Int) -> [UInt64] {
            var found: [UInt64] = []
            for signed in start...start + min(population.maximum - start, Int64(count * Self.searchLimit)) {
                let number: UInt64 = UInt64(bitPattern: signed)
                if isAnyAffected || current.workload.shape.origin(of: number) != number { found.append(number) }
                if found.count == count { break }
            }
            return found
        }
        return affected(from: population.minimum, count: Self.leadingSampleCount)
            + (0..<Self.randomSampleCount).flatMap { affected(from: population.value(scattered(UInt64($0))), count: 1) }
    }

    /// Returns the indexes of the columns that the table has with these values; nil if no replica is up.
    private func matchingColumns(of row: Row) async throws -> [Int]? {
        guard let stored = try await read(Array(row.prefix(current.keyColumnCount))) else { return nil }
        return stored.indices.filter { stored[$0] == row[$0] }
    }
}
