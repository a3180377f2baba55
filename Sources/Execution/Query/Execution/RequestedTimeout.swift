import CQL
import DataModel

/// The value of USING TIMEOUT, as the hot path finds it without an evaluator.
enum RequestedTimeout: Sendable {
    case constant(nanoseconds: UInt64)
    case marker(Int)

    private static var maximumNanoseconds: Int64 { 24 * 60 * 60 * 1_000_000_000 }

    /// Returns nil for an invalid constant, and for an expression that must be evaluated.
    init?(_ expression: Expression) {
        if let index = expression.markerIndex {
            self = .marker(index)
        } else if case .constant(let bytes?) = expression,
            let value = try? RequestedTimeout.nanoseconds(bytes.span.bytes)
        {
            self = .constant(nanoseconds: value)
        } else {
            return nil
        }
    }

    /// Validates a duration.
    static func nanoseconds(_ bytes: RawSpan) throws(CQLError) -> UInt64 {
        guard let duration = try? CQLDuration(bytes) else { throw .invalid(message: "Timeout value cannot be null") }
        guard duration.months == 0, duration.days == 0 else {
            throw .invalid(message: "Timeout values cannot be expressed in days/months")
        }
        guard duration.nanoseconds >= 0 else { throw .invalid(message: "Timeout values must be non-negative") }
        guard duration.nanoseconds % 1_000_000 == 0 else {
            throw .invalid(message: "Timeout values cannot have granularity finer than milliseconds")
        }
        guard duration.nanoseconds <= maximumNanoseconds else {
            throw .invalid(message: "Timeout values cannot be longer than 24h")
        }
        return UInt64(duration.nanoseconds)
    }
}
