/// What a worker is to send, and how far it is.
///
/// A class, so that the hot path copies one reference and not all the parts. `Sendable` is unchecked because whoever
/// makes it hands it over to the worker's loop.
final class WorkerLoad: @unchecked Sendable {
    /// How often the preload sends a row again.
    private static let retryLimit: Int = 4

    let operations: [LoadOperation]
    var sequence: RequestSequence
    /// Requests of a connection that may be under way at once.
    let inFlight: Int
    /// Requests to send; `Int.max` until it is stopped.
    var remainingCount: Int
    /// The limit on requests in flight over all connections, if there is one besides `inFlight`.
    var concurrency: Int?
    /// Whether a sequential order starts again after its last row.
    var wraps: Bool = true
    /// Nil to send the next request when one is answered.
    var pace: Pace?
    /// Holds what is read against what was written; nil when nobody wants to know.
    var checker: RowChecker?
    /// Whether rows are only read to be looked at.
    var isSweep = false
    /// Finds the nodes that have a row; nil to send to all alike.
    var routes: RouteTable?
    /// Whether every row of every partition is written, one after the other.
    var isFilling = false
    /// Nil if reads take their rows from `sequence`, as writes do.
    var lookback: ReadLookback?
    /// Requests that no connection could take, or that are to be retried.
    private var unsent: [(operation: Int, seed: RequestSeed)] = []
    /// By the random bits of a request, which identify it.
    private var retryCounts: [UInt64: Int] = [:]
    /// Of the partition that is being filled, the last row that was drawn, and how many come after it.
    private var place: (seed: RequestSeed, restCount: UInt64) = (RequestSeed(), 0)

    init(operations: [LoadOperation], sequence: RequestSequence, inFlight: Int, remainingCount: Int = .max) {
        self.operations = operations
        self.sequence = sequence
        self.inFlight = inFlight
        self.remainingCount = remainingCount
    }

    /// Whether there is nothing more to send.
    var isDone: Bool { remainingCount == 0 && unsent.isEmpty && place.restCount == 0 }

    /// The next request: its operation and what its values follow from.
    func next() -> (operation: Int, seed: RequestSeed) {
        if let again = unsent.popLast() { return again }
        if place.restCount > 0 {
            place.restCount -= 1
            place.seed.place += 1
            place.seed.noise = scattered(place.seed.noise)
            return (0, place.seed)
        }
        remainingCount &-= 1
        let choice: RequestSequence.Choice = choose()
        let operation: LoadOperation = operations[choice.operation]
        var seed = RequestSeed(row: choice.row, noise: choice.noise)
        if case .batch(let batch) = operation.form, sequence.skip(batch.partitionCount(seed), from: seed.row), !wraps {
            remainingCount = 0
        }
        if operation.insertsRows {
            seed.row = sequence.addRow()
        } else if let checker, !isSweep, !isFilling {
            seed.row = checker.own(seed.row)
        }
        if isFilling {
            place = (seed, operation.shape.rowCount(of: seed.row) - 1)
        } else if !operation.shape.isSingle {
            seed.place = operation.shape.place(of: seed.row, scattered(seed.noise))
        }
        return (choice.operation, seed)
    }

    private func choose() -> RequestSequence.Choice {
        let choice: RequestSequence.Choice = sequence.next()
        guard let lookback else { return choice }
        if choice.operation != lookback.insert, let row = lookback.row(scattered(~choice.noise)) {
            sequence.rewind(to: choice.row)
            return RequestSequence.Choice(row: row, operation: choice.operation, noise: choice.noise)
        }
        lookback.remainingWriteCount -= 1
        if lookback.remainingWriteCount == 0 { remainingCount = 0 }
        return RequestSequence.Choice(row: choice.row, operation: lookback.insert, noise: choice.noise)
    }

    func putBack(_ operation: Int, _ seed: RequestSeed) { unsent.append((operation, seed)) }

    /// Queues a row of the preload again. Returns false if it has failed too often.
    func retry(_ seed: RequestSeed) -> Bool {
        guard retryCounts[seed.noise, default: 0] < Self.retryLimit else { return false }
        retryCounts[seed.noise, default: 0] += 1
        putBack(0, seed)
        return true
    }
}
