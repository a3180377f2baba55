import Primitives

/// Generates the row and the operation of each request.
///
/// Hot: once for every request.
package struct RequestSequence: Sendable {
    package struct Choice: Equatable, Sendable {
        package let row: UInt64
        /// The index of the operation in the workload.
        package let operation: Int
        /// Random bits for the values.
        package let randomBits: UInt64
    }

    private enum Order: Sendable {
        case random(RowDistribution)
        case drawn(ValueDistribution)
        /// Sequential rows. With an `end`, the sequence wraps around; without one, it is unbounded.
        case sequential(step: UInt64, end: UInt64?)
    }

    private var generator: SplitMix64
    private let rows: UInt64
    /// The upper bound of the random numbers that select each operation, except for the last.
    private let limits: [UInt32]
    private let order: Order
    private var nextRow: UInt64
    private let first: UInt64
    private var ranks: ZipfianRanks = ZipfianRanks(count: 1)
    /// The number of rows that this sequence has added after `rows`. They are `newRowStep` apart.
    private(set) var newRowCount: UInt64 = 0
    /// The number of leading added rows whose insert has completed, and the later ones that completed out of order.
    private var settledCount: UInt64 = 0
    private var settledEarly: Set<UInt64> = []
    private var newRowStep: UInt64 = 1

    /// Creates a sequence of random rows out of `rows`.
    ///
    /// - Parameters:
    ///   - shares: the relative frequency of each operation.
    ///   - turn: the index of this sequence among those that add rows, and their count.
    package init(
        rows: Int, shares: [Double] = [1], distribution: RowDistribution = .uniform,
        turn: (index: Int, count: Int) = (0, 1), seed: UInt64
    ) {
        let first = UInt64(max(0, turn.index))
        self.init(rows: rows, shares: shares, order: .random(distribution), first: first, seed: seed)
        self.newRowStep = UInt64(max(1, turn.count))
        self.ranks = ZipfianRanks(count: distribution == .scrambled ? ZipfianRanks.scrambledCount : self.rows)
    }

    /// Creates a sequence that draws rows from a distribution.
    package init(drawing distribution: ValueDistribution, shares: [Double] = [1], seed: UInt64) {
        self.init(rows: 1, shares: shares, order: .drawn(distribution), first: 0, seed: seed)
    }

    /// Creates the sequence `first`, `first + step` and so on. It wraps around at `end`, if there is one.
    package init(sequentialFrom first: Int, step: Int, end: Int? = nil, shares: [Double] = [1], seed: UInt64) {
        let order = Order.sequential(step: UInt64(max(1, step)), end: end.map { UInt64(max(1, $0)) })
        self.init(rows: .max, shares: shares, order: order, first: UInt64(max(0, first)), seed: seed)
    }

    private init(rows: Int, shares: [Double], order: Order, first: UInt64, seed: UInt64) {
        self.generator = SplitMix64(state: seed)
        self.rows = UInt64(max(1, rows))
        self.order = order
        self.first = first
        self.nextRow = first
        let whole: Double = max(1e-9, shares.reduce(0, +))
        var sum = 0.0
        self.limits = shares.dropLast().map { share in
            sum += share
            return UInt32(clamping: Int64(min(1, sum / whole) * 0x1p32))
        }
    }

    package mutating func next() -> Choice {
        let bits: UInt64 = generator.next()
        switch order {
        case .random(let distribution):
            let randomBits: UInt64 = generator.next()
            let row: UInt64 =
                switch distribution {
                case .uniform: bits.multipliedFullWidth(by: rows).high
                case .zipfian: ranks.rank(bits)
                case .scrambled: scrambled(bits)
                case .latest: latest(bits)
                case .hotspot: hotspot(bits)
                }
            return Choice(row: row, operation: operation(randomBits), randomBits: randomBits)
        case .drawn(let distribution):
            let randomBits: UInt64 = generator.next()
            let row = UInt64(bitPattern: distribution.value(bits))
            return Choice(row: row, operation: operation(randomBits), randomBits: randomBits)
        case .sequential(let step, let end):
            let row: UInt64 = nextRow
            nextRow &+= step
            if let end, nextRow >= end { nextRow = first }
            return Choice(row: row, operation: operation(bits), randomBits: bits)
        }
    }

    /// Returns the row `distance` after `row` among those that the sequence can return, wrapping at the end.
    func row(_ distance: UInt64, after row: UInt64) -> UInt64 {
        var (minimum, count): (UInt64, UInt64) = (0, rows)
        switch order {
        case .random: break
        case .drawn(let range):
            (minimum, count) = (UInt64(bitPattern: range.minimum), UInt64(range.maximum - range.minimum) + 1)
        case .sequential(_, let end): (minimum, count) = (first, max(1, (end ?? rows) &- first))
        }
        return minimum &+ (row &- minimum &+ distance) % count
    }

    /// Makes a sequential order continue after the `count` rows of a batch, and returns whether it has wrapped.
    mutating func skip(_ count: UInt64, from start: UInt64) -> Bool {
        guard case .sequential(1, let end?) = order else { return false }
        nextRow = row(count, after: start)
        return start &+ count >= end
    }

    /// Makes a sequential order return an unused row again.
    mutating func rewind(to row: UInt64) { nextRow = row }

    private func operation(_ randomBits: UInt64) -> Int {
        let sample = UInt32(truncatingIfNeeded: randomBits >> 32)
        var index = 0
        while index < limits.count, sample >= limits[index] { index &+= 1 }
        return index
    }

    /// YCSB hashes the rank onto one row more than there are, and draws again if it hits that row.
    private mutating func scrambled(_ first: UInt64) -> UInt64 {
        var bits: UInt64 = first
        while true {
            let row: UInt64 = YCSBKey.number(of: ranks.rank(bits)) % (rows + 1)
            if row < rows { return row }
            bits = generator.next()
        }
    }

    /// Continues after the rows that earlier phases added, so that an insert never overwrites one of them.
    mutating func resume(afterNewRows count: UInt64) {
        newRowCount = count
        settleAll()
    }

    /// Returns a row that did not exist before.
    package mutating func addRow() -> UInt64 {
        newRowCount &+= 1
        return rows &+ first &+ (newRowCount &- 1) &* newRowStep
    }

    /// Records that the insert of an added row has succeeded or failed.
    package mutating func settle(_ row: UInt64) {
        guard row >= rows else { return }
        let index: UInt64 = (row - rows) / newRowStep
        guard index == settledCount else {
            if index > settledCount { settledEarly.insert(index) }
            return
        }
        settledCount += 1
        while settledEarly.remove(settledCount) != nil { settledCount += 1 }
    }

    /// Stops waiting for the responses to outstanding inserts.
    mutating func settleAll() {
        settledCount = newRowCount
        settledEarly = []
    }

    /// Rank 0 is the newest row. Rows that other sequences add concurrently are not known.
    private mutating func latest(_ bits: UInt64) -> UInt64 {
        let new: UInt64 = settledCount &* newRowStep
        if ranks.count != rows &+ new { ranks = ZipfianRanks(count: rows &+ new) }
        let rank: UInt64 = ranks.rank(bits)
        if rank >= new { return rows - 1 - min(rows - 1, rank - new) }
        return rows &+ first &+ (settledCount - 1 - rank / newRowStep) &* newRowStep
    }

    private mutating func hotspot(_ bits: UInt64) -> UInt64 {
        let hot: UInt64 = max(1, rows / 5)
        if generator.next() % 5 > 0 || hot == rows { return bits.multipliedFullWidth(by: hot).high }
        return hot + bits.multipliedFullWidth(by: rows - hot).high
    }
}
