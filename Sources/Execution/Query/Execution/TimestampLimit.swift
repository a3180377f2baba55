/// Detects timestamps so far in the future that no write could supersede them (`maximum_timestamp_fail_threshold`).
///
/// Unlike other guardrails, it is enabled by default and applies to all clients, including driver-supplied timestamps.
struct TimestampLimit {
    /// `.max` for no limit.
    private let maximumLeadMicroseconds: Int64

    init(_ settings: GuardrailSettings) {
        self.maximumLeadMicroseconds = Int64(settings.failThresholds[.maximumTimestamp] ?? .max)
    }

    /// - Parameter now: the node's clock, in microseconds since 1970.
    @inline(__always)
    func isExceeded(by timestamp: Int64, now: Int64) -> Bool {
        timestamp > now && timestamp &- now > maximumLeadMicroseconds
    }

    func violation(_ timestamp: Int64, now: Int64, _ table: CompiledTable) -> GuardrailViolation? {
        guard isExceeded(by: timestamp, now: now) else { return nil }
        return ThresholdGuardrail.maximumTimestamp.violation(
            table.name, Int(timestamp), Int(now &+ maximumLeadMicroseconds), isFailure: true)
    }
}
