import NodeMetrics
import Query

extension MetricsRoutes {
    func writeGuardrails(_ writer: inout MetricsWriter, _ guardrails: NodeGuardrails) {
        let counts: NodeGuardrails.Counts = guardrails.counts
        writer.family("martlet_guardrail_warnings_total", .counter, "Violations of a guardrail that caused a warning.")
        for name in GuardrailViolation.guardrails {
            writer.sample(MetricsWriter.Labels(["guardrail": name]), counts.warnings[name] ?? 0)
        }
        writer.family(
            "martlet_guardrail_failures_total", .counter,
            "Requests that a guardrail refused, and stored data found above a failure threshold.")
        for name in GuardrailViolation.guardrails {
            writer.sample(MetricsWriter.Labels(["guardrail": name]), counts.failures[name] ?? 0)
        }
        writer.family("martlet_rate_limited_requests_total", .counter, "Requests that a rate limit refused.")
        for kind in RateLimits.Kind.allCases {
            writer.sample(MetricsWriter.Labels(["limit": kind.rawValue]), guardrails.rejectedCount(kind))
        }
    }
}
