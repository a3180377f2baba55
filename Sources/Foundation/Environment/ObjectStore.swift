/// A store of objects by key, such as one S3 bucket. Safe to use from any loop.
///
/// An object appears atomically, and is durable and listed once the call that stores it returns. A call that throws may
/// still have taken effect. Every call finishes in bounded time, and soon after its task is canceled.
public protocol ObjectStore: Sendable {
    /// Stores a small object, replacing one with the same key.
    func put(_ key: String, _ bytes: [UInt8]) async throws(ObjectStoreError)

    /// Starts uploading an object of any size.
    func beginUpload(_ key: String, byteCount: Int) async throws(ObjectStoreError) -> any ObjectUpload

    /// Reads `count` bytes at `offset`, or fewer, possibly none, at the end of the object.
    func get(_ key: String, _ count: Int, at offset: Int) async throws(ObjectStoreError) -> [UInt8]

    /// All objects below a folder, at any depth, in ascending byte order of their keys.
    ///
    /// - Parameter folder: empty, or a key prefix that ends with `/`.
    func list(_ folder: String) async throws(ObjectStoreError) -> [StoredObject]

    /// Removes an object; does nothing if there is none.
    func delete(_ key: String) async throws(ObjectStoreError)
}

/// An upload in progress, used by one task. It must end with `finish` or, after any error, with `abort`.
public protocol ObjectUpload: Sendable {
    /// The size of every part but the last.
    var partByteCount: Int { get }

    func append(_ part: [UInt8]) async throws(ObjectStoreError)
    func finish() async throws(ObjectStoreError)

    /// Discards the parts, on a best-effort basis. Works in a canceled task.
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

/// Why an object store call failed. The messages never contain credentials.
public enum ObjectStoreError: Error, Equatable, Sendable, CustomStringConvertible {
    case notFound(key: String)
    /// The same call may succeed later.
    case unavailable(String)
    /// An operator must intervene, for example for wrong credentials, a missing bucket or a full disk.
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
