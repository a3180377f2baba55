import CQL

/// What to do about a request that failed, as the drivers of Cassandra do by default.
///
/// A request is sent again only where that can help and cannot do harm: once to the same node after a read that enough
/// replicas answered without the data, or after a batch whose log was not written in time; to the next node when this
/// one could not even begin. Writes that may have happened are repeated only if they are idempotent.
public struct RetryPolicy: Sendable, Equatable {
    /// What becomes of a request that has failed.
    public enum Decision: Equatable, Sendable {
        /// Send it again to the same node, to the next one, or give the error to whoever asked.
        case sameNode, nextNode, fail
    }

    /// How often one request may be sent again because of what servers answer.
    public var limit = 1

    /// Sends a request again once at most.
    public init() {}

    /// - Parameter retryCount: how often the request has been sent again.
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
        // The node has not begun: another may be able to.
        case .isBootstrapping: return .nextNode
        case .overloaded, .serverError, .truncateError: return isIdempotent ? .nextNode : .fail
        default: return .fail
        }
    }

    private func decision(for error: ClientError, isIdempotent: Bool) -> Decision {
        switch error {
        case .unreachable, .noHosts, .tooManyRequests: .nextNode
        // The answer is lost, and with it whether there was one.
        case .connectionClosed, .malformedResponse: isIdempotent ? .nextNode : .fail
        default: .fail
        }
    }
}

/// How long to wait before each attempt to reach a node again: twice as long each time, up to a limit.
public struct ReconnectionSchedule: Sendable, Equatable {
    /// The pause after the first attempt.
    public var first: Duration = .seconds(1)
    /// The longest pause.
    public var limit: Duration = .seconds(60)
    private var next: Duration?

    /// From one second to a minute.
    public init() {}

    /// The pause after an attempt that has failed. A password that is wrong stays wrong, and a server has much work with
    /// each: then it is the longest at once.
    mutating func pause(after failure: (any Error)?, random: UInt64) -> Duration {
        if failure.map(ReconnectionSchedule.isWrongLogin) == true { next = limit }
        return pause(random: random)
    }

    static func isWrongLogin(_ error: any Error) -> Bool {
        switch error {
        // Servers that cannot look up who somebody is refuse with the same code, and other words.
        case CQLError.badCredentials(let message): message.contains("incorrect")
        case ClientError.authenticationRequired: true
        case let error as NoNodeAvailable: error.attempts.contains { isWrongLogin($0.error) }
        default: false
        }
    }

    /// - Parameter random: bits that spread the attempts of many clients: 85 to 115 parts of 100.
    mutating func pause(random: UInt64) -> Duration {
        let chosen: Duration = min(next ?? first, limit)
        next = min(chosen * 2, limit)
        return chosen * Int(85 + random % 31) / 100
    }

    mutating func reset() {
        next = nil
    }
}
