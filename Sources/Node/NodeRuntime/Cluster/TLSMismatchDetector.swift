import Cluster
import Environment

/// Distinguishes a peer that disconnects during every handshake, which indicates a TLS mismatch, from one that was
/// stopped during a handshake.
struct TLSMismatchDetector {
    /// Disconnects that continue for this long cannot be explained by a restart.
    static let gracePeriodNanoseconds: UInt64 = 5_000_000_000

    /// When each peer's current run of handshake disconnects started.
    private var firstHangUpNanoseconds: [NodeID: UInt64] = [:]

    /// Resets a peer after a successful connection, or a failure outside the handshake.
    mutating func forget(_ node: NodeID) {
        firstHangUpNanoseconds[node] = nil
    }

    /// Returns whether a failure to connect to `node` is a security problem that will not resolve on retry.
    mutating func isPersistentSecurityFailure(of node: NodeID, _ error: NetworkError, _ now: UInt64) -> Bool {
        guard case .insecure(let fault) = error, fault == .hungUp else {
            forget(node)
            if case .insecure = error { return true }
            return false
        }
        guard let startNanoseconds = firstHangUpNanoseconds[node] else {
            firstHangUpNanoseconds[node] = now
            return false
        }
        return now >= startNanoseconds + Self.gracePeriodNanoseconds
    }
}
