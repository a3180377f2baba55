import CQL
public import Driver
import Environment

/// A transaction may have been applied. Run it again with `id` to get its result; it is applied at most once.
public struct TransactionOutcomeUnknown: Error, CustomStringConvertible {
    /// The ID of the transaction.
    public let id: TransactionID
    /// The error of the last attempt.
    public let cause: any Error

    /// A description of the error, as a sentence fragment.
    public var description: String { "the outcome of the transaction \(id) is unknown: \(cause)" }
}

extension CQLSession {
    /// Runs a transaction, and retries it after transient errors. It is applied at most once.
    ///
    /// - Parameters:
    ///   - body: the statements between `BEGIN TRANSACTION` and `COMMIT TRANSACTION`.
    ///   - id: nil for a random ID. Pass your own to retry after a cancellation or a restart of your program.
    ///   - retryingFor: no attempt starts after this time.
    /// - Throws: `TransactionOutcomeUnknown`, or `CancellationError`. After any other error, this call has not applied
    ///   it.
    @discardableResult
    public func transaction(
        _ body: CQLStatement, id: TransactionID? = nil, options: QueryOptions? = nil,
        retryingFor: Duration = .seconds(30)
    ) async throws -> QueryResult {
        let id: TransactionID = id ?? TransactionID(host.entropy)
        // The body may end with a comment.
        let statement: CQLStatement = "BEGIN TRANSACTION USING ID \(id) \(body)\nCOMMIT TRANSACTION"
        let start: UInt64 = host.time.monotonicNanoseconds
        var mayBeApplied: Bool = false
        var backoff = Backoff(from: .milliseconds(20), to: .seconds(1), jitter: host.entropy)
        while true {
            do {
                return try await execute(statement, options: options)
            } catch let error as CancellationError {
                throw error
            } catch {
                let failure: TransactionFailure = TransactionFailure(error)
                mayBeApplied = mayBeApplied || failure == .unknown
                let elapsed: Duration = .nanoseconds(host.time.monotonicNanoseconds &- start)
                let pause: Duration = backoff.next()
                if failure == .permanent || isClosed || elapsed + pause >= retryingFor {
                    throw mayBeApplied ? TransactionOutcomeUnknown(id: id, cause: error) : error
                }
                try await host.time.sleep(for: pause)
            }
        }
    }
}

/// Classifies the error of one attempt.
private enum TransactionFailure {
    /// The attempt had no effect, and a retry would fail too.
    case permanent
    case transient
    case unknown

    init(_ error: any Error) {
        switch error {
        case let error as CQLError: self.init(server: error)
        case let error as NoNodeAvailable:
            self = error.attempts.contains { TransactionFailure($0.error) == .unknown } ? .unknown : .transient
        case ClientError.unreachable, ClientError.noHosts, ClientError.tooManyRequests: self = .transient
        case ClientError.wrongValueCount, ClientError.invalidValue, is EncodingError: self = .permanent
        default: self = .unknown
        }
    }

    private init(server error: CQLError) {
        switch error {
        case .invalid, .syntaxError, .unauthorized, .functionFailure, .badCredentials: self = .permanent
        case .unavailable, .overloaded, .isBootstrapping: self = .transient
        // Before protocol v5, only the message distinguishes these from an unknown outcome.
        case .writeTimeout, .writeFailure:
            self = error.message.hasPrefix("This attempt had no effect") ? .transient : .unknown
        default: self = .unknown
        }
    }
}
