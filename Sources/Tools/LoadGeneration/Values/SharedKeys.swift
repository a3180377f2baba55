/// Finds the lowest partition number that has the same key as another.
///
/// With a small key population, many numbers have the same key. They must generate the same rows, or the partition
/// would outgrow its `cluster`. The rows of the lowest number are also in the tables of earlier releases.
package final class SharedKeys: Sendable {
    /// The highest partition number whose key is remembered. Changing it changes the generated rows.
    package static let numberLimit: Int64 = 1_000_000
    /// The keys up to this number are known in every run, so that numbers below 1 can share them.
    private static let alwaysKnown: Int64 = 100

    private let columns: [StressValues]
    /// Keyed by the hash of the partition key.
    private let lowestNumbers: [UInt64: Int32]

    /// Returns nil if the population is too large for keys to repeat.
    ///
    /// - Parameter highestNumber: the run's highest partition number. It saves work and does not affect any result.
    package init?(_ columns: [StressValues], highestNumber: Int64) {
        let keyCount: Double = columns.reduce(1) { $0 * $1.populationSize }
        guard !columns.isEmpty, keyCount < Double(ColumnValues.defaultPopulation.maximum) else { return nil }
        var numbers: [UInt64: Int32] = [:]
        for number in (1...min(Self.numberLimit, max(Self.alwaysKnown, highestNumber))).reversed() {
            numbers[Self.hash(columns, UInt64(number))] = Int32(number)
        }
        self.columns = columns
        self.lowestNumbers = numbers
    }

    func lowestNumber(sharingKeyWith number: UInt64) -> UInt64 {
        guard let lowest = lowestNumbers[Self.hash(columns, number)],
            Int64(lowest) <= max(Self.alwaysKnown, Int64(bitPattern: number))
        else { return number }
        return UInt64(lowest)
    }

    func identity(of number: UInt64) -> UInt64 { Self.hash(columns, number) }

    private static func hash(_ columns: [StressValues], _ number: UInt64) -> UInt64 {
        columns.reduce(0) { scattered($0 ^ UInt64(bitPattern: $1.identity(of: number))) }
    }
}
