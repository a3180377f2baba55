import Primitives
import Synchronization

/// The guardrail and rate limit state that all shards of a node share: settings, token buckets and violation counts.
package final class NodeGuardrails: Sendable {
    package struct Counts: Sendable {
        /// Keyed by guardrail name.
        package var warnings: [String: Int] = [:]
        package var failures: [String: Int] = [:]
    }

    private let current: Mutex<GuardrailSettings>
    private let violations: Mutex<Counts> = Mutex(Counts())
    private let listener: Hook<@Sendable (GuardrailViolation) -> Void> = Hook()
    private let roles: RateLimiter = RateLimiter()
    private let reads: RateLimiter = RateLimiter()
    private let writes: RateLimiter = RateLimiter()

    init(_ settings: GuardrailSettings) {
        self.current = Mutex(settings)
    }

    /// Requests use their shard's copy of the settings.
    package internal(set) var settings: GuardrailSettings {
        get { current.withLock { $0 } }
        set { current.withLock { $0 = newValue } }
    }

    package var counts: Counts { violations.withLock { $0 } }

    package func rejectedCount(_ kind: RateLimits.Kind) -> Int { limiter(kind).rejectedCount }

    /// Sets the callback for violations. It may be called on any thread.
    package func listen(_ callback: @escaping @Sendable (GuardrailViolation) -> Void) {
        listener.set(callback)
    }

    package func record(_ violation: GuardrailViolation) {
        violations.withLock { counts in
            if violation.isFailure {
                counts.failures[violation.guardrail, default: 0] += 1
            } else {
                counts.warnings[violation.guardrail, default: 0] += 1
            }
        }
        listener.function?(violation)
    }

    func limiter(_ kind: RateLimits.Kind) -> RateLimiter {
        switch kind {
        case .role: roles
        case .partitionReads: reads
        case .partitionWrites: writes
        }
    }
}
