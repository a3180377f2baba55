import CQL

/// Decides whether to retry a failed request, like the default policy of Cassandra's drivers.
///
/// It retries only where that is safe and useful. It retries once on the same node after a read timeout with enough
/// responses but no data, or after a batchlog write timeout. It tries the next node if this one could not start the
/// request. Writes that may have been applied are retried only if they are idempotent.
public struct RetryPolicy: Sendable, Equatable {
    /// What to do with a failed request.
    public enum Decision: Equatable, Sendable {
        /// Retry on the same node, retry on the next node, or return the error to the caller.
        case sameNode, nextNode, fail
    }

    /// The maximum number of retries of one request after server errors.
    public var limit = 1

    /// Creates a policy that retries at most once.
    public init() {}

    /// - Parameter retryCount: the number of retries so far.
    public func decision(for error: any Error, isIdempotent: Bool, retryCount: Int) -> Decision {
        switch error {
        case let error as CQLError: decision(for: error, isIdempotent: isIdempotent, retryCount: retryCount)
        case let error as ClientError: decision(for: error, isIdempotent: isIdempotent)
        default: .fail
        }
    }

    private func decision(for error: CQLError, isIdempotent: Bool, retryCount: Int) -> Decision {
        switch error {
        case .readTimeout(_, _, let received, let required, let hasData):
            return retryCount < limit && received >= required && !hasData ? .sameNode : .fail
        case .writeTimeout(_, _, _, _, let type, _):
            return retryCount < limit && isIdempotent && type == .batchLog ? .sameNode : .fail
        case .unavailable: return retryCount < limit ? .nextNode : .fail
        // The node has not started the request, so another node can try it.
        case .isBootstrapping: return .nextNode
        case .overloaded, .serverError, .truncateError: return isIdempotent ? .nextNode : .fail
        default: return .fail
        }
    }

    private func decision(for error: ClientError, isIdempotent: Bool) -> Decision {
        switch error {
        case .unreachable, .noHosts, .tooManyRequests: .nextNode
        // The response is lost, so it is unknown whether the request was executed.
        case .connectionClosed, .malformedResponse: isIdempotent ? .nextNode : .fail
        default: .fail
        }
    }
}

/// The delay between reconnection attempts: exponential backoff up to a limit.
public struct ReconnectionSchedule: Sendable, Equatable {
    /// The delay after the first attempt.
    public var first: Duration = .seconds(1)
    /// The maximum delay.
    public var limit: Duration = .seconds(60)
    private var next: Duration?

    /// Creates a schedule from one second to one minute.
    public init() {}

    /// Returns the delay after a failed attempt. Wrong credentials get the maximum delay immediately, because retrying
    /// will not help and each login is expensive for the server.
    mutating func nextDelay(after failure: (any Error)?, random: UInt64) -> Duration {
        if failure.map(ReconnectionSchedule.isCredentialError) == true { next = limit }
        return nextDelay(random: random)
    }

    static func isCredentialError(_ error: any Error) -> Bool {
        switch error {
        // A server that cannot look up the role uses the same error code with a different message.
        case CQLError.badCredentials(let message): message.contains("incorrect")
        case ClientError.authenticationRequired: true
        case let error as NoNodeAvailable: error.attempts.contains { isCredentialError($0.error) }
        default: false
        }
    }

    /// - Parameter random: the source of jitter, which scales the delay to 85–115% to spread out clients.
    mutating func nextDelay(random: UInt64) -> Duration {
        let chosen: Duration = min(next ?? first, limit)
        next = min(chosen * 2, limit)
        return chosen * Int(85 + random % 31) / 100
    }

    mutating func reset() {
        next = nil
    }
}
