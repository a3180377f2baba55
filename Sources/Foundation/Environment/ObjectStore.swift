/// Objects under keys, as in one S3 bucket. Safe to use from any loop.
///
/// An object appears whole or not at all, and is durable and listed once the call that stores it has returned. A call that
/// throws may have had its effect. Every call ends in bounded time, and soon after its task is cancelled.
public protocol ObjectStore: Sendable {
    /// Stores a small object, replacing one with the same key.
    func put(_ key: String, _ bytes: [UInt8]) async throws(ObjectStoreError)

    /// Begins to store an object of any size.
    func beginUpload(_ key: String, byteCount: Int) async throws(ObjectStoreError) -> any ObjectUpload

    /// Reads `count` bytes from `offset`; fewer, or none, if the object ends there.
    func get(_ key: String, _ count: Int, at offset: Int) async throws(ObjectStoreError) -> [UInt8]

    /// All objects below a folder, at any depth, in ascending byte order of their keys.
    ///
    /// - Parameter folder: empty, or a key prefix that ends with `/`.
    func list(_ folder: String) async throws(ObjectStoreError) -> [StoredObject]

    /// Removes an object; does nothing if there is none.
    func delete(_ key: String) async throws(ObjectStoreError)
}

/// An object that is being stored, by one task. It must be ended with `finish` or, after any error, with `abort`.
public protocol ObjectUpload: Sendable {
    /// The size of every part but the last.
    var partByteCount: Int { get }

    func append(_ part: [UInt8]) async throws(ObjectStoreError)
    func finish() async throws(ObjectStoreError)

    /// Discards the parts, as far as the store can be reached. Works in a cancelled task.
    func abort() async
}

public struct StoredObject: Hashable, Sendable {
    public let key: String
    public let byteCount: Int

    public init(key: String, byteCount: Int) {
        self.key = key
        self.byteCount = byteCount
    }
}

/// Why a call of an object store failed. The texts never contain credentials.
public enum ObjectStoreError: Error, Equatable, Sendable, CustomStringConvertible {
    case notFound(key: String)
    /// The same call may succeed later.
    case unavailable(String)
    /// An operator has to act: the credentials are wrong, the bucket does not exist, the disk is full.
    case refused(String)
    case cancelled

    public var description: String {
        switch self {
        case .notFound(let key): "The object \(key) is missing."
        case .unavailable(let reason), .refused(let reason): reason
        case .cancelled: "The transfer was cancelled."
        }
    }
}

/// Opens the buckets of S3 and compatible services.
public protocol ObjectService: Sendable {
    /// - Parameter settings: the node's `backup_s3_*` settings that have a value, without that prefix.
    func open(bucket: String, settings: [String: String]) async throws(ObjectStoreError) -> any ObjectStore
}
