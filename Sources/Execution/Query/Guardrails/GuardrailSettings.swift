/// The guardrails and rate limits in effect on a node. Those that are not set have no entry.
package struct GuardrailSettings: Hashable, Sendable {
    /// Counts, bytes, percentages or microseconds.
    package var warnThresholds: [ThresholdGuardrail: Int] = [:]
    package var failThresholds: [ThresholdGuardrail: Int] = [:]
    package var disabledFeatures: Set<FeatureGuardrail> = []
    package var warnedFeatures: Set<FeatureGuardrail> = []
    package var lists: [ValuesGuardrail: [ValuesGuardrail.Treatment: [String]]] = [:]
    package var allowsDropCompactStorage: Bool = true
    /// `data_disk_usage_max_disk_size`.
    package var diskByteCount: Int?
    package var rates: RateLimits = RateLimits()

    package init() {}

    package func isSet(_ guardrail: ThresholdGuardrail) -> Bool {
        warnThresholds[guardrail] != nil || failThresholds[guardrail] != nil
    }

    /// The largest value that violates neither threshold of a maximum.
    package func largestAllowed(_ guardrail: ThresholdGuardrail) -> Int {
        min(warnThresholds[guardrail] ?? .max, failThresholds[guardrail] ?? .max)
    }

    /// Returns the most severe threshold that a value violates.
    func violatedThreshold(_ guardrail: ThresholdGuardrail, _ value: Int) -> (limit: Int, isFailure: Bool)? {
        if let limit = failThresholds[guardrail], guardrail.isViolated(by: value, threshold: limit) {
            return (limit, true)
        }
        if let limit = warnThresholds[guardrail], guardrail.isViolated(by: value, threshold: limit) {
            return (limit, false)
        }
        return nil
    }

    package func violation(
        _ guardrail: ThresholdGuardrail, _ value: Int, of subject: @autoclosure () -> String
    ) -> GuardrailViolation? {
        guard let (limit, isFailure) = violatedThreshold(guardrail, value) else { return nil }
        return guardrail.violation(subject(), value, limit, isFailure: isFailure)
    }

    /// Whether reads and writes have to be checked. The two guardrails that are enabled by default do not count: one
    /// applies only to the schema, and the other is `TimestampLimit`.
    var guardsRequests: Bool {
        !warnThresholds.isEmpty || failThresholds.keys.contains { $0 != .maximumTimestamp } || !disabledFeatures.isEmpty
            || !warnedFeatures.isSubset(of: [.timeWindowsWithoutTTL]) || !lists.isEmpty || rates != RateLimits()
    }

    /// The guardrails that still apply to superusers, and to all clients if authentication is disabled.
    var forExemptClients: GuardrailSettings {
        var settings: GuardrailSettings = GuardrailSettings()
        settings.warnedFeatures = warnedFeatures.intersection([.timeWindowsWithoutTTL])
        settings.allowsDropCompactStorage = allowsDropCompactStorage
        return settings
    }
}
