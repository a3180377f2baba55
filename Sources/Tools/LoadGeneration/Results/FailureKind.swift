import CQL

/// The categories in which a report counts failed requests. The raw values are keys of the JSON output.
package enum FailureKind: String, Sendable {
    case unavailable, overloaded, unprepared, unauthorized, invalid, connection, validation, other
    case readTimeout = "read_timeout"
    case writeTimeout = "write_timeout"
    case readFailure = "read_failure"
    case writeFailure = "write_failure"
    case noResponse = "no_response"

    init(_ error: CQLError) {
        switch error {
        case .unavailable, .isBootstrapping: self = .unavailable
        case .overloaded: self = .overloaded
        case .unprepared: self = .unprepared
        case .unauthorized, .badCredentials: self = .unauthorized
        case .invalid, .syntaxError: self = .invalid
        case .readTimeout: self = .readTimeout
        case .writeTimeout, .casWriteUnknown: self = .writeTimeout
        case .readFailure: self = .readFailure
        case .writeFailure, .cdcWriteFailure: self = .writeFailure
        default: self = .other
        }
    }

    /// Whether a write may succeed if it is retried immediately.
    var isTransient: Bool { self == .writeTimeout || self == .overloaded }
}
