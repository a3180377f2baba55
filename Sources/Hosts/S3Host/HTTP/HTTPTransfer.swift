import Synchronization

/// One HTTP request with its limits.
struct HTTPTransfer: Sendable {
    struct Response: Sendable {
        var status: Int = 0
        /// The response headers, keyed by lowercase name.
        var headers: [String: String] = [:]
        var body: [UInt8] = []
    }

    /// Stops a running transfer from another thread, within about a second.
    final class Cancellation: Sendable {
        let isRequested: Atomic<Bool> = Atomic(false)
    }

    let method: String
    let url: String
    let headers: [String: String]
    let body: [UInt8]?
    let responseByteLimit: Int
    /// The timeout for connecting, and for a transfer that makes no progress.
    let stallTimeout: Duration
    let caFile: String?
    let bypassesProxy: Bool
}

/// Why one attempt at a request failed.
struct AttemptFailure: Error {
    enum Kind {
        /// Retried, and then reported as unavailable.
        case transient
        /// Retried, because the credentials may be in the middle of a rotation, and then reported as refused.
        case credentials
        case permanent
    }

    let kind: Kind
    let reason: String

    init(_ kind: Kind, _ reason: String) {
        self.kind = kind
        self.reason = reason
    }
}
