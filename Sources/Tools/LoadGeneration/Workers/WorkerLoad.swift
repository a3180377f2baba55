/// The requests that a worker must send, and its progress.
///
/// A class, so that the hot path copies only one reference. `Sendable` is unchecked because the creator transfers it to
/// the worker's event loop.
package final class WorkerLoad: @unchecked Sendable {
    /// The maximum number of retries for a preloaded row.
    private static let retryLimit: Int = 4

    let operations: [LoadOperation]
    var sequence: RequestSequence
    /// The maximum number of in-flight requests per connection.
    let inFlight: Int
    /// The requests left to send; `Int.max` to run until stopped.
    package var remainingCount: Int
    /// The limit on requests in flight over all connections, if there is one besides `inFlight`.
    package var concurrency: Int?
    /// Whether a sequential order starts again after its last row.
    package var wraps: Bool = true
    /// Nil for a closed loop, in which each response triggers the next request.
    package var schedule: RequestSchedule?
    /// Checks reads against acknowledged writes; nil without verification.
    package var checker: RowChecker?
    /// Whether this is the final read-back for verification.
    package var isReadBack = false
    /// Finds the replicas of a row; nil to spread requests evenly.
    package var routes: RouteTable?
    /// Whether this is the preload, which writes every row of every partition in order.
    package var isPreload = false
    /// Nil if reads take their rows from `sequence`, as writes do.
    package var lookback: ReadLookback?
    /// Requests that no connection could accept, or that await a retry.
    private var unsent: [(operation: Int, seed: RequestSeed)] = []
    /// Keyed by a request's random bits, which identify it.
    private var retryCounts: [UInt64: Int] = [:]
    /// The last row generated for the partition being preloaded, and the number of rows that remain.
    private var preloadPosition: (seed: RequestSeed, remainingRowCount: UInt64) = (RequestSeed(), 0)

    package init(operations: [LoadOperation], sequence: RequestSequence, inFlight: Int, remainingCount: Int = .max) {
        self.operations = operations
        self.sequence = sequence
        self.inFlight = inFlight
        self.remainingCount = remainingCount
    }

    var isDone: Bool { remainingCount == 0 && unsent.isEmpty && preloadPosition.remainingRowCount == 0 }

    /// Returns the operation of the next request and the seed of its values.
    func next() -> (operation: Int, seed: RequestSeed) {
        if let request = unsent.popLast() { return request }
        if preloadPosition.remainingRowCount > 0 {
            preloadPosition.remainingRowCount -= 1
            preloadPosition.seed.rowIndex += 1
            preloadPosition.seed.randomBits = scattered(preloadPosition.seed.randomBits)
            return (0, preloadPosition.seed)
        }
        remainingCount &-= 1
        let choice: RequestSequence.Choice = choose()
        let operation: LoadOperation = operations[choice.operation]
        var seed = RequestSeed(row: choice.row, randomBits: choice.randomBits)
        if case .batch(let batch) = operation.form, sequence.skip(batch.partitionCount(seed), from: seed.row), !wraps {
            remainingCount = 0
        }
        if operation.insertsRows {
            seed.row = sequence.addRow()
        } else if let checker, !isReadBack, !isPreload {
            seed.row = checker.own(seed.row)
        }
        if isPreload {
            preloadPosition = (seed, operation.shape.rowCount(of: seed.row) - 1)
        } else if !operation.shape.isSingle {
            seed.rowIndex = operation.shape.randomRowIndex(of: seed.row, scattered(seed.randomBits))
        }
        return (choice.operation, seed)
    }

    private func choose() -> RequestSequence.Choice {
        let choice: RequestSequence.Choice = sequence.next()
        guard let lookback else { return choice }
        if choice.operation != lookback.insert, let row = lookback.row(scattered(~choice.randomBits)) {
            sequence.rewind(to: choice.row)
            return RequestSequence.Choice(row: row, operation: choice.operation, randomBits: choice.randomBits)
        }
        lookback.remainingWriteCount -= 1
        if lookback.remainingWriteCount == 0 { remainingCount = 0 }
        return RequestSequence.Choice(row: choice.row, operation: lookback.insert, randomBits: choice.randomBits)
    }

    func putBack(_ operation: Int, _ seed: RequestSeed) { unsent.append((operation, seed)) }

    /// Queues a row of the preload again. Returns false if it has failed too often.
    func retry(_ seed: RequestSeed) -> Bool {
        guard retryCounts[seed.randomBits, default: 0] < Self.retryLimit else { return false }
        retryCounts[seed.randomBits, default: 0] += 1
        putBack(0, seed)
        return true
    }
}
