/// Detects whether a profile's table has the legacy row layout, by reading a sample of rows.
///
/// The only evidence is a stored legacy row that its partition number cannot write in the current layout. If keys
/// collide, any other number may have written that row, and the numbers of earlier runs are unknown. So the probe also
/// reads *controls*: rows of the same partitions, derived from numbers that no run can use. Collisions produce
/// controls as often as legacy rows, whatever the types, the populations and the size of the table.
struct RowLayoutProbe {
    typealias Row = ProfileRows.Row
    /// Returns the row with a primary key: empty if there is none, and nil if no replica is up.
    typealias Read = (_ key: Row) async throws -> Row?

    enum Verdict {
        case current, legacy
        /// The rows look like legacy ones, but collisions or partial writes could explain them.
        case inconclusive
    }

    private struct Sample {
        let number: UInt64
        let row: Row
        let stored: Row
    }

    /// Samples from the start of the population, which even a short run has written.
    private static let leadingSampleCount: Int = 32
    private static let randomSampleCount: Int = 96
    private static let controlCount: Int = 1_024
    /// How many partition numbers are tried for one sample, or for its controls.
    private static let searchLimit: Int = 10_000
    /// How many primary keys are generated for all samples together.
    private static let keyLimit: UInt64 = 1_000_000
    /// The probabilities of a coincidence below which the verdict is `legacy` and `inconclusive`.
    private static let legacyThreshold: Double = 1e-9
    private static let inconclusiveThreshold: Double = 0.002
    /// How many rows only the legacy layout must find for `inconclusive`, if the current one finds no others.
    private static let unanimousCount: Int = 9
    /// The ratio of rows that only one layout finds, legacy to current, above which the lead is not taken for chance.
    private static let clearLeadRatio: Int = 3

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
            case .inTurn(let range, _): .uniform(range)
            case nil: .uniform(0...Int64(current.workload.shape.partitionCount(forRows: plan.rowCount) - 1))
            }
    }

    func verdict() async throws -> Verdict {
        let numbers: [UInt64] = sampleNumbers()
        var samples: [Sample] = []
        // The sampled rows that were found while those of the other layout were not.
        var (legacyOnly, currentOnly): ([Row], [Row]) = ([], [])
        for number in numbers {
            for draw in 0..<(Self.leadingSampleCount + Self.randomSampleCount) / numbers.count {
                let (old, new): (Row, Row) = (legacy.sample(number, draw: draw), current.sample(number, draw: draw))
                guard old != new, let atOld = try await stored(at: old), let atNew = try await stored(at: new)
                else { continue }
                if atNew.isEmpty, !atOld.isEmpty { legacyOnly.append(atOld) }
                if atOld.isEmpty, !atNew.isEmpty { currentOnly.append(atNew) }
                // One row for each number, because the rows of one number are not independent evidence.
                if draw == 0 { samples.append(Sample(number: number, row: old, stored: atOld)) }
            }
        }
        // A table with both layouts gets the one that finds more rows.
        guard legacyOnly.count >= currentOnly.count, let found = samples.first(where: { !$0.stored.isEmpty })
        else { return .current }
        // A column that never matches may have been added, overwritten or given another specification. Its
        // values count against the legacy layout only if the current one finds about as many rows.
        let hasClearLead: Bool = legacyOnly.count > Self.clearLeadRatio * currentOnly.count
        let columns: [Int] = found.row.indices.filter { column in
            samples.contains { ProfileRows.matches($0.stored, $0.row, in: [column]) }
                || !hasClearLead && !found.stored[column].isEmpty
        }
        // Keys alone prove nothing if both layouts miss rows alike, as they do after a population was changed.
        guard hasClearLead || currentOnly.isEmpty || columns.count > current.keyColumnCount else { return .current }
        let probability: Double = try await probabilityOfCoincidence(samples, in: columns)
        if probability < Self.legacyThreshold { return .legacy }
        let isUnanimous: Bool = currentOnly.isEmpty && Set(legacyOnly).count >= Self.unanimousCount
        return isUnanimous || probability < Self.inconclusiveThreshold ? .inconclusive : .current
    }

    /// Returns distinct partition numbers of the run whose rows depend on the layout.
    private func sampleNumbers() -> [UInt64] {
        let isAnyAffected: Bool = current.workload.hasConsecutiveValues
        func affected(from start: Int64, count: Int) -> [UInt64] {
            var found: [UInt64] = []
            for signed in start...start + min(population.most - start, Int64(count * Self.searchLimit)) {
                let number: UInt64 = UInt64(bitPattern: signed)
                if isAnyAffected || current.workload.shape.origin(of: number) != number { found.append(number) }
                if found.count == count { break }
            }
            return found
        }
        let numbers: [UInt64] =
            affected(from: population.least, count: Self.leadingSampleCount)
            + (0..<Self.randomSampleCount).flatMap { affected(from: population.value(scattered(UInt64($0))), count: 1) }
        return Set(numbers).sorted()
    }

    private func probabilityOfCoincidence(_ samples: [Sample], in columns: [Int]) async throws -> Double {
        guard samples.contains(where: { ProfileRows.matches($0.stored, $0.row, in: columns) }) else { return 1 }
        var (evidence, controls): (SuccessRate, SuccessRate) = (SuccessRate(), SuccessRate())
        var remainingKeyCount: UInt64 = Self.keyLimit
        for sample in samples {
            let rowCount: UInt64 = current.workload.shape.rowCount(of: sample.number)
            guard rowCount <= remainingKeyCount else { continue }
            remainingKeyCount -= rowCount
            let isCurrent: (Row) -> Bool = current.membership(of: sample.number, in: columns)
            if isCurrent(sample.row) { continue }
            evidence.record(ProfileRows.matches(sample.stored, sample.row, in: columns))
            var rows: any IteratorProtocol<Row> = (0..<Self.searchLimit).lazy.map { control($0, for: sample) }
                .filter { !isCurrent($0) }.makeIterator()
            for _ in 0..<(Self.controlCount / samples.count) {
                if let row = rows.next(), let found = try await stored(at: row) {
                    controls.record(ProfileRows.matches(found, row, in: columns))
                } else {
                    controls.record(true)  // an unknown result must not favour the legacy layout
                }
            }
        }
        return evidence.probability(ifNoHigherThan: controls)
    }

    private func control(_ index: Int, for sample: Sample) -> Row {
        // Partition numbers are at most 10^18, which is less than 2^62.
        let unused: UInt64 = 1 << 62 | scattered(scattered(sample.number) &+ UInt64(index)) >> 2
        let count: Int = legacy.partitionKeyColumnCount
        return Array(sample.row.prefix(count) + legacy.sample(unused).dropFirst(count))
    }

    private func stored(at row: Row) async throws -> Row? {
        try await read(Array(row.prefix(current.keyColumnCount)))
    }
}
