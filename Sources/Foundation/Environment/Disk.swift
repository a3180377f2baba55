/// The file system. Paths are absolute or relative to the working directory at startup, and use `/` as separator.
///
/// File contents are durable only after `sync`, and names only after `syncDirectory` on their directory. The simulated
/// disk loses whatever was not made durable, which exposes missing syncs.
public protocol Disk: Sendable {
    /// Creates a directory and its parents. Does nothing if it exists.
    func createDirectory(_ path: String) async throws(DiskError)

    /// Returns the names in a directory in byte order, without `.` and `..`.
    func list(_ path: String) async throws(DiskError) -> [String]

    /// Returns the kind of entry at `path`, or nil if it does not exist.
    func kind(of path: String) async throws(DiskError) -> DiskEntryKind?

    /// Identifies the file at `path` across its hard links. Returns nil if there is none, or if the host cannot tell.
    func identity(of path: String) async throws(DiskError) -> FileIdentity?

    /// Removes a file or an empty directory.
    func remove(_ path: String) async throws(DiskError)

    /// Atomically renames a file, replacing any file at `target`.
    func rename(_ source: String, to target: String) async throws(DiskError)

    /// Creates a hard link. Fails if `target` exists.
    func link(_ source: String, to target: String) async throws(DiskError)

    /// Makes a directory's entries durable.
    func syncDirectory(_ path: String) async throws(DiskError)

    /// Returns the free space in the directory's file system.
    func freeByteCount(_ path: String) async throws(DiskError) -> Int

    func open(_ path: String, _ mode: DiskOpenMode) async throws(DiskError) -> any DiskFile

    /// Opens a log file of exactly `byteCount` bytes, creating it zero-filled if it does not exist. The space is
    /// preallocated, so later writes cannot run out of space.
    func openLog(_ path: String, byteCount: Int, access: LogAccess) async throws(DiskError) -> any LogFile

    /// Locks a directory against use by other processes. The lock is released when the process exits.
    ///
    /// - Throws: `.locked` if another process holds the lock.
    func lockDirectory(_ path: String) async throws(DiskError)

    /// Releases a directory lock. Does nothing if this process does not hold it.
    func unlockDirectory(_ path: String) async
}

public enum DiskEntryKind: Sendable, Equatable {
    case file(byteCount: Int)
    case directory
}

/// A file, by whichever name. Its space is freed only with its last hard link.
public struct FileIdentity: Sendable, Hashable {
    /// Unique among the existing files of one file system.
    public let inode: UInt64
    public let linkCount: Int

    public init(inode: UInt64, linkCount: Int) {
        self.inode = inode
        self.linkCount = linkCount
    }
}

extension Disk {
    public func identity(of path: String) async throws(DiskError) -> FileIdentity? { nil }
}

public enum DiskOpenMode: Sendable {
    /// For reading; the file must exist.
    case read
    /// Like `read`, but reads return what is on the device. They neither use nor fill the page cache, as far as the
    /// file system allows.
    case readFromMedium
    /// For reading and writing; the file must not exist.
    case create
    /// Like `create`, but only the owner may read the file.
    case createSecret
    /// For reading and writing; the file is created if it does not exist.
    case update
}

/// How a log file is written.
public enum LogAccess: Sendable {
    /// Bytes written with `store` survive a process crash; `sync` makes them durable.
    case stored
    /// `writeDurably` writes entire pages and reports when they are durable.
    case durable
}

/// An open file. Safe to use from any loop. Concurrent reads may overlap, but concurrent writes may not.
public protocol DiskFile: AnyObject, Sendable {
    /// The file size as known to this handle.
    var byteCount: Int { get }

    /// Reads `count` bytes at `offset`, or fewer at the end of the file.
    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8]

    /// Reads without blocking on the disk.
    ///
    /// Hot: runs on a shard's loop. Returns the number of bytes read, or nil if some were not in the page cache.
    func readIfCached(into target: UnsafeMutableRawBufferPointer, at offset: Int) -> Int?

    /// Starts a read that needs no task or thread. Returns false if the host cannot, so that the caller must use `read`.
    ///
    /// - Parameter completion: runs later on `loop`, which is the caller's. It receives too few bytes if the read has failed.
    func startRead(
        _ count: Int, at offset: Int, on loop: any Loop,
        completion: @escaping @Sendable (UnsafeRawBufferPointer) -> Void
    ) -> Bool

    /// Writes all of `bytes` at `offset`, extending the file when needed.
    func write(_ bytes: [UInt8], at offset: Int) async throws(DiskError)

    /// Makes the contents and the size durable.
    func sync() async throws(DiskError)

    func truncate(to byteCount: Int) async throws(DiskError)

    /// Closes the file. Further use throws `.closed`.
    func close() async
}

/// A fixed-size file that is written sequentially.
public protocol LogFile: AnyObject, Sendable {
    var byteCount: Int { get }

    /// Writes bytes so that they survive a process crash, but not a machine crash.
    ///
    /// Hot: runs on a shard's loop for every write in periodic mode, and makes no system call. Concurrent calls are
    /// allowed for disjoint ranges. Only for `LogAccess.stored`.
    func store(_ bytes: UnsafeRawBufferPointer, at offset: Int)

    /// The mapped memory, if any, valid while the file is retained. Copying into it is equivalent to `store`. Shards
    /// that cache this pointer avoid contending on the file's reference count for every write.
    var storedMemory: UnsafeMutableRawPointer? { get }

    /// Prepares a range for `store`. Otherwise the first store to a page may block the loop on the disk.
    func makeReady(_ range: Range<Int>) async

    /// Makes the stored bytes durable.
    func sync() async throws(DiskError)

    /// Starts a write whose offset and size are multiples of 4,096. The bytes must not change until the observer is
    /// notified. Only for `LogAccess.durable`, and only one write at a time.
    ///
    /// Hot: once per group commit. Never blocks or allocates.
    func writeDurably(_ bytes: UnsafeRawBufferPointer, at offset: Int, for observer: any DurableWriteObserver)

    /// Reads `count` bytes at `offset`, or fewer at the end of the file.
    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8]

    func close() async
}

/// Receives the completion of a durable write to a log file.
public protocol DurableWriteObserver: AnyObject, Sendable {
    /// Reports that the write is durable or has failed. Called once, on any thread; it may start the next write.
    func durableWriteEnded(_ failure: DiskError?)
}

extension LogFile {
    public var storedMemory: UnsafeMutableRawPointer? { nil }

    public func makeReady(_ range: Range<Int>) async {}
}

/// Why a disk operation failed.
public enum DiskError: Error, Equatable, Sendable {
    case notFound(path: String)
    case alreadyExists(path: String)
    case outOfSpace(path: String)
    case locked(path: String)
    case closed(path: String)
    /// Any other system error, with its code and message.
    case failed(path: String, code: Int32, reason: String)
}

extension DiskFile {
    /// By default, every read needs a task.
    public func startRead(
        _ count: Int, at offset: Int, on loop: any Loop,
        completion: @escaping @Sendable (UnsafeRawBufferPointer) -> Void
    ) -> Bool { false }
}
