public import Environment
public import Primitives

/// An error from the storage engine.
public enum StorageError: Error, Sendable, Equatable {
    /// The disk failed.
    case disk(DiskError)
    /// A file is corrupt: a checksum or the structure that it covers is wrong. It is never reported as "not found".
    case damaged(file: String, offset: Int, reason: String)
    /// The disk that contains the given path is full.
    case outOfSpace(String)
    /// The commit log no longer accepts writes.
    case logFailed(String)
    /// A mutation or row exceeds the size limit.
    case tooLarge(byteCount: Int, limit: Int)
    /// Memtable space is exhausted. The write may be retried later.
    case overloaded
    /// The engine, the table or the file was closed.
    case closed
    /// The operation was canceled before it finished.
    case cancelled
    /// Bytes from a client or a peer could not be decoded.
    case decoding(DecodingError)

    /// Converts a disk error. A full disk maps to `.outOfSpace`.
    @inlinable
    public init(_ error: DiskError) {
        if case .outOfSpace(let path) = error { self = .outOfSpace(path) } else { self = .disk(error) }
    }
}
