package import CQL
import Synchronization

/// The guardrails of a schema statement or conditional write. They are checked against the state that it is about to change,
/// and again at each retry, so that concurrent statements cannot exceed a threshold together.
package final class RetriedGuardrails: Sendable {
    private let last: Mutex<GuardrailCheck>

    package init(_ settings: GuardrailSettings = GuardrailSettings()) {
        self.last = Mutex(GuardrailCheck(settings))
    }

    var lastCheck: GuardrailCheck { last.withLock { $0 } }

    /// Whether the tables that other statements create can make it fail.
    package var countsTables: Bool { lastCheck.settings.failThresholds[.tables] != nil }

    /// Runs one attempt with a fresh check, which replaces the last one even if the attempt fails.
    package func attempt<Value>(_ body: (inout GuardrailCheck) throws(CQLError) -> Value) throws(CQLError) -> Value {
        var check: GuardrailCheck = GuardrailCheck(lastCheck.settings)
        defer { last.withLock { [check] in $0 = check } }
        return try body(&check)
    }
}
