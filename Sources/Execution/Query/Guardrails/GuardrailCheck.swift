package import CQL

/// Checks one request against the guardrails, and collects its violations. A failure is also thrown.
///
/// A pure value. It checks in Cassandra's order, which decides the error of a request with several violations.
package struct GuardrailCheck: Sendable {
    package let settings: GuardrailSettings
    private(set) var violations: [GuardrailViolation] = []

    /// A large batch could have more warnings than fit into a response.
    private static let warningLimit: Int = 32

    init(_ settings: GuardrailSettings) {
        self.settings = settings
    }

    var warnings: [String] { violations.filter { !$0.isFailure }.map(\.message) }

    mutating func report(_ violation: GuardrailViolation) throws(CQLError) {
        if violation.isFailure {
            violations = [violation]
            throw .invalid(message: violation.message)
        }
        if violations.count < GuardrailCheck.warningLimit, !violations.contains(violation) {
            violations.append(violation)
        }
    }

    package mutating func limit(_ guardrail: ThresholdGuardrail, _ value: Int, of subject: String) throws(CQLError) {
        if let violation = settings.violation(guardrail, value, of: subject) { try report(violation) }
    }

    package mutating func use(_ feature: FeatureGuardrail, as name: String? = nil) throws(CQLError) {
        let isDisabled: Bool = settings.disabledFeatures.contains(feature)
        if isDisabled || settings.warnedFeatures.contains(feature) {
            try report(feature.violation(name, isFailure: isDisabled))
        }
    }

    /// - Returns: the values that must be ignored.
    @discardableResult
    package mutating func provide(_ values: [String], to guardrail: ValuesGuardrail) throws(CQLError) -> [String] {
        guard let lists = settings.lists[guardrail] else { return [] }
        var ignored: [String] = []
        for treatment in guardrail.treatments {
            let listed: [String] = lists[treatment] ?? []
            let found: [String] = listed.filter { values.contains($0) && !ignored.contains($0) }
            if !found.isEmpty { try report(guardrail.violation(found, of: listed, treatment)) }
            if treatment == .ignored { ignored = found }
        }
        return ignored
    }
}
