/// When a read queries one more replica than its consistency level needs (the table option `speculative_retry`).
public enum SpeculativeRetry: Sendable, Hashable {
    case never
    /// Immediately.
    case always
    case percentile(Double)
    case milliseconds(Double)
    indirect case earlier(SpeculativeRetry, SpeculativeRetry)
    indirect case later(SpeculativeRetry, SpeculativeRetry)

    /// Parses Cassandra's syntax: `99p`, `99PERCENTILE`, `50ms`, `MIN(99p,50ms)`, `ALWAYS`, `NEVER`. The schema has
    /// already validated the text; anything else is treated as the default, `99p`.
    package init(_ text: String) {
        let normalized: String = text.uppercased().filter { $0 != " " }
        switch normalized {
        case "ALWAYS": self = .always
        case "NEVER", "NONE": self = .never
        default: self = SpeculativeRetry.composed(normalized) ?? SpeculativeRetry.simple(normalized) ?? .percentile(99)
        }
    }

    private static func composed(_ normalized: String) -> SpeculativeRetry? {
        guard normalized.hasSuffix(")"), let open = normalized.firstIndex(of: "(") else { return nil }
        let inside: Substring = normalized[normalized.index(after: open)...].dropLast()
        let parts: [Substring] = inside.split(separator: ",")
        guard parts.count == 2, let first = simple(String(parts[0])), let second = simple(String(parts[1])) else {
            return nil
        }
        switch normalized[..<open] {
        case "MIN": return .earlier(first, second)
        case "MAX": return .later(first, second)
        default: return nil
        }
    }

    private static func simple(_ normalized: String) -> SpeculativeRetry? {
        for suffix in ["PERCENTILE", "P"] where normalized.hasSuffix(suffix) {
            return Double(normalized.dropLast(suffix.count)).map(SpeculativeRetry.percentile)
        }
        return normalized.hasSuffix("MS") ? Double(normalized.dropLast(2)).map(SpeculativeRetry.milliseconds) : nil
    }

    /// What a retry takes from the `SpareBudget`. A lower percentile asks for more retries, and a fixed time for any number.
    var cost: Int {
        switch self {
        case .never, .always, .milliseconds: 0
        case .percentile(let percent): Int(Double(SpareBudget.fullCost) / max(1, min(100, 100 - percent)))
        case .earlier(let a, let b): min(a.cost, b.cost)
        case .later(let a, let b): max(a.cost, b.cost)
        }
    }

    /// The delay in nanoseconds until there are enough latency samples.
    private static let initialDelayNanoseconds: UInt64 = 50_000_000

    /// Returns the delay before the speculative retry in nanoseconds, or nil for never.
    package func delay(_ latencies: inout LatencyEstimate) -> UInt64? {
        switch self {
        case .never: return nil
        case .always: return 0
        case .percentile(let percent): return latencies.percentile(percent) ?? SpeculativeRetry.initialDelayNanoseconds
        case .milliseconds(let count): return UInt64(max(0, min(count, 3_600_000)) * 1_000_000)
        case .earlier(let a, let b):
            guard let first = a.delay(&latencies) else { return b.delay(&latencies) }
            return min(first, b.delay(&latencies) ?? first)
        case .later(let a, let b):
            guard let first = a.delay(&latencies) else { return b.delay(&latencies) }
            return max(first, b.delay(&latencies) ?? first)
        }
    }
}
