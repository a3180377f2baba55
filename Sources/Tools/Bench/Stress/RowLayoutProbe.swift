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
        /// There are legacy rows, but too few to rule out collisions.
        case inconclusive
    }

    private struct Sample {
        let number: UInt64
        let row: Row
        let isStored: Bool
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
            case nil: .uniform(0...max(0, Int64(plan.rowCount) - 1))
            }
    }

    func verdict() async throws -> Verdict {
        var samples: [Sample] = []
        var legacyLead: Int = 0
        // One row for each number, because the rows of one number are not independent evidence.
        for number in sampleNumbers() {
            let (old, new): (Row, Row) = (legacy.sample(number), current.sample(number))
            guard old != new, let atOld = try await stored(at: old), let atNew = try await stored(at: new)
            else { continue }
            legacyLead += (atOld.isEmpty ? 0 : 1) - (atNew.isEmpty ? 0 : 1)
            samples.append(Sample(number: number, row: old, isStored: atOld == old))
        }
        // A table with both layouts gets the one that finds more rows.
        guard legacyLead >= 0, samples.contains(where: \.isStored) else { return .current }
        let probability: Double = try await probabilityOfCoincidence(samples)
        if probability < Self.legacyThreshold { return .legacy }
        return probability < Self.inconclusiveThreshold ? .inconclusive : .current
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

    private func probabilityOfCoincidence(_ samples: [Sample]) async throws -> Double {
        var (evidence, controls): (SuccessRate, SuccessRate) = (SuccessRate(), SuccessRate())
        var remainingKeyCount: UInt64 = Self.keyLimit
        for sample in samples {
            let rowCount: UInt64 = current.workload.shape.rowCount(of: sample.number)
            guard rowCount <= remainingKeyCount else { continue }
            remainingKeyCount -= rowCount
            let isCurrent: (Row) -> Bool = current.membership(of: sample.number)
            if isCurrent(sample.row) { continue }
            evidence.record(sample.isStored)
            var rows: any IteratorProtocol<Row> = (0..<Self.searchLimit).lazy.map { control($0, for: sample) }
                .filter { !isCurrent($0) }.makeIterator()
            for _ in 0..<(Self.controlCount / samples.count) {
                if let row = rows.next(), let found = try await stored(at: row) {
                    controls.record(found == row)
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
