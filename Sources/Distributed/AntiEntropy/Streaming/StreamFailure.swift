package import Primitives
package import Storage

/// Why ranges could not be fetched. `peer` is the node's address, if known.
package enum StreamFailure: Error, Sendable, Equatable, CustomStringConvertible {
    /// The peer did not respond before the retries timed out.
    case unreachable(peer: String, table: String, reason: String)
    /// The peer rejected the request.
    case refused(peer: String, table: String, reason: String)
    /// The received data is corrupt or is not what was requested.
    case corrupt(peer: String, table: String, reason: String)
    /// This node cannot store the data.
    case storage(StorageError)
    /// The data would not fit on this node's disk. `freeByteCount` excludes what other streams still need.
    case noSpace(peer: String, table: String, neededByteCount: Int, freeByteCount: Int)
    /// A pull with this ID is already running.
    case isRunning(UUID)
    case cancelled

    package var isOutOfSpace: Bool {
        switch self {
        case .noSpace, .storage(.outOfSpace): true
        default: false
        }
    }

    package var description: String {
        switch self {
        case .unreachable(let peer, let table, let reason): "\(peer) did not answer while streaming \(table): \(reason)"
        case .refused(let peer, let table, let reason): "\(peer) could not stream \(table): \(reason)"
        case .corrupt(let peer, let table, let reason): "\(peer) streamed corrupt data of \(table): \(reason)"
        case .storage(let failure): "Cannot store streamed data: \(failure)"
        case .noSpace(let peer, let table, let needed, let free):
            "Not enough disk space to stream \(table) from \(peer): it needs at least \(needed) bytes, and \(free) are free "
                + "beside other streams and a reserve. Add disk space or run 'nodetool clearsnapshot' on this node, "
                + "or run 'nodetool compact' on \(peer) if much of the data is deleted"
        case .isRunning(let id): "A stream with id \(id) is already running"
        case .cancelled: "The stream was cancelled"
        }
    }
}

/// The codes with which a source rejects stream requests.
enum StreamRefusal {
    static let malformed: UInt16 = 1
    /// The source has not applied the epoch of the request yet.
    static let behind: UInt16 = 2
    static let unknownTable: UInt16 = 3
    /// The session, or the requested part of it, no longer exists.
    static let gone: UInt16 = 4
    static let busy: UInt16 = 5
    /// The source's storage failed.
    static let failed: UInt16 = 6
    /// The source has lost data in the requested ranges and has not recovered it yet.
    static let incomplete: UInt16 = 7
}
