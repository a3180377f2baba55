import Metrics
import Synchronization

/// Records request latencies as the metric `db.client.operation.duration`, by operation and error type.
final class RequestTimes: Sendable {
    private struct Key: Hashable {
        let operation: String
        let failure: String?
    }

    /// Bounds the number of metrics if statements begin with arbitrary words. Valid keys stay well below it.
    private static let limit: Int = 256

    private let timers = Mutex<[Key: Timer]>([:])

    func add(_ nanoseconds: UInt64, to operation: String, failure: String?) {
        let key = Key(operation: operation, failure: failure)
        let timer: Timer? = timers.withLock { timers in
            if let known = timers[key] { return known }
            guard timers.count < RequestTimes.limit else { return nil }
            var dimensions: [(String, String)] = [("db.system.name", "cassandra"), ("db.operation.name", operation)]
            if let failure { dimensions.append(("error.type", failure)) }
            let created = Timer(label: "db.client.operation.duration", dimensions: dimensions)
            timers[key] = created
            return created
        }
        timer?.recordNanoseconds(Int64(clamping: nanoseconds))
    }
}
