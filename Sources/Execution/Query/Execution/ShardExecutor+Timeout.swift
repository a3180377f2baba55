package import CQL
import Consensus
import Coordination
package import Environment

/// USING TIMEOUT: a request's own limit, which replaces the configured timeouts.
extension ShardExecutor {
    /// Returns the shortest of the statement's and the request's timeouts, or nil if there is none.
    package func requestedTimeout(
        _ statement: PreparedStatement, _ values: [TermValue], _ context: RequestContext
    ) throws(CQLError) -> Duration? {
        if statement.timeouts.isEmpty { return context.timeout }
        let bindings: Bindings = self.bindings(values, context)
        var shortest: Duration? = context.timeout
        for expression in statement.timeouts {
            let value: TermValue = try expression.evaluate(bindings)
            if case .unset = value { continue }
            let bytes: [UInt8] = value.bytes ?? []
            let timeout: Duration = .nanoseconds(try RequestedTimeout.nanoseconds(bytes.span.bytes))
            shortest = min(shortest ?? timeout, timeout)
        }
        return shortest
    }
}

extension Host {
    /// The delay after the deadline before a request is abandoned, so that an error with replica counts arrives first.
    package static var timeoutGrace: Duration { .milliseconds(20) }

    /// Runs work whose steps have their own timeouts, such as Paxos rounds or commit log waits, and stops waiting for
    /// it after `timeout`. The work then continues, so it must observe `RequestContext.deadline`.
    ///
    /// - Returns: nil on timeout.
    func abandoning<Value: Sendable>(
        after timeout: Duration, on loop: any Loop, _ work: @escaping @Sendable () async throws -> Value
    ) async throws -> Value? {
        try await within(timeout + Host.timeoutGrace, on: loop, "request with a timeout", work)
    }
}

extension RequestTimeouts {
    /// - Parameter requested: the value of USING TIMEOUT.
    func paxos(requested: Duration?) -> PaxosTimeouts {
        PaxosTimeouts(contention: requested ?? contention, write: requested ?? write)
    }
}
