import AdminProtocol
import Archiving
import DataModel
import Environment
import Primitives
import Storage

/// An open destination: checked reads and writes of objects, by keys relative to it.
struct BackupRepository: Sendable {
    let url: BackupURL
    private let store: EncryptedStore
    private let prefix: String
    let host: Host
    /// The cluster of this node.
    let clusterID: UUID?
    /// Whether a restore passes over the backups of this cluster.
    var skipsOwnBackups: Bool = false

    private static let version: Int = 1
    private static let attemptCount: Int = 3
    private static let readByteCount: Int = 4 << 20
    /// The limit for an object that is read into memory.
    private static let maximumByteCount: Int = 64 << 20

    init(url: BackupURL, store: any ObjectStore, prefix: String, host: Host, clusterID: UUID? = nil) {
        self.clusterID = clusterID
        self.url = url
        self.store = EncryptedStore(store, prefix: prefix, keys: host.keys)
        self.prefix = prefix
        self.host = host
    }

    /// Keys are also read from manifests, and must not lead out of the destination.
    private func path(_ key: String) throws(BackupError) -> String {
        guard key.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/.-_".contains($0)) }),
            !key.hasPrefix("/"), !key.split(separator: "/").contains(where: { $0.hasPrefix(".") })
        else { throw .corrupt("A backup in \(url) names the invalid object key \(JSONValue.quoted(key)).") }
        return prefix + key
    }

    /// Retries a transfer that failed or returned wrong bytes, since they may have been corrupted in transit.
    func retrying<Value>(_ body: () async throws -> Value) async throws -> Value {
        for attempt in 1..<BackupRepository.attemptCount {
            do {
                return try await body()
            } catch ObjectStoreError.unavailable {
                try await host.time.sleep(for: .milliseconds(200 * attempt))
            } catch let error as BackupError where error.kind == .corrupt {
                try Task.checkCancellation()
            }
        }
        return try await body()
    }

    // MARK: Objects

    func list(_ folder: String) async throws -> [StoredObject] { try await entries(folder).map(\.object) }

    /// Also says whether each object is encrypted, or not, as a new one would be.
    func entries(_ folder: String) async throws -> [(object: StoredObject, hasCurrentForm: Bool)] {
        try await retrying { try await store.list(path(folder)) }.map { object, isEncrypted in
            let key: String = String(decoding: object.key.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
            return (StoredObject(key: key, byteCount: object.byteCount), isEncrypted == store.encrypts)
        }
    }

    /// Makes the current master key suffice for the backups of these clusters.
    func wrapKeys(of clusters: [UUID]) async throws {
        try await retrying {
            try await store.wrapKeys(
                in: clusters.flatMap {
                    [prefix + BackupLayout(cluster: $0).manifests]
                        + ($0 == clusterID ? [] : ["\(prefix + ArchiveKeys.logs)\($0)/"])
                })
        }
    }

    /// Throws `LockedObject` if this node lacks a key of a cluster's backups.
    func requireKeys(of cluster: UUID) async throws {
        for (object, isEncrypted) in try await retrying({
            try await store.list(prefix + BackupLayout(cluster: cluster).manifests)
        }) where isEncrypted {
            do { _ = try await retrying { try await store.get(object.key, 1, at: 0) } } catch
                where BackupError(error).kind == .corrupt
            { continue }
        }
    }

    /// Reads the key of every object.
    func keyUsage() async throws -> KeyUsage {
        var usage: KeyUsage = KeyUsage()
        for folder in [BackupLayout.allManifests, "parts/", "data/", ArchiveKeys.logs, "archive/data/"] {
            let listed: [(object: StoredObject, isEncrypted: Bool)] = try await retrying {
                try await store.list(path(folder))
            }
            let keys: [KeyID??] = try await host.map(listed, width: 16) { object, isEncrypted in
                guard isEncrypted else { return .some(nil) }
                do { return .some(try await retrying { try await store.keyID(of: object.key) }) } catch ObjectStoreError
                    .notFound
                { return nil }
            }
            for case (let entry, let key?) in zip(listed, keys) {
                usage.add(
                    entry.object.key, of: folder.hasPrefix("archive") ? "archive" : "backups", key: key,
                    byteCount: entry.object.byteCount)
            }
        }
        return usage
    }

    /// The size of an object according to the listing of its folder; nil if it is not listed.
    private func listedByteCount(of key: String) async throws -> Int? {
        let folder: String = key.split(separator: "/").dropLast().map { $0 + "/" }.joined()
        return try await list(folder).first { $0.key == key }?.byteCount
    }

    /// Reads a listed object; nil if it has been removed since. An object that is still listed must not count as gone,
    /// or an expiry would remove the objects that it refers to.
    func unlessRemoved<Value>(_ key: String, _ read: () async throws -> Value) async throws -> Value? {
        for attempt in 1...BackupRepository.attemptCount {
            do { return try await read() } catch ObjectStoreError.notFound {
                if try await listedByteCount(of: key) == nil { return nil }
                try await host.time.sleep(for: .milliseconds(200 * attempt))
            }
        }
        throw corrupt(key, "is listed, but the store does not find it")
    }

    /// Throws a transient error if the object is longer than what a read returned.
    private func requireEnd(of key: String, at offset: Int) async throws {
        guard let byteCount = try await listedByteCount(of: key), byteCount > offset else { return }
        throw ObjectStoreError.unavailable("A read of \(prefix + key) ended after \(offset) of \(byteCount) bytes.")
    }

    /// Keeps later backups from sharing SSTables; returns a warning if that fails.
    func markCorrupt(_ keys: [String]) async -> String? {
        do {
            for key in keys { try await put(BackupLayout.corruptMarks + key, []) }
            return nil
        } catch {
            return "The corruption could not be recorded, so take the next backup WITH incremental = false. \(error)"
        }
    }

    func delete(_ key: String) async throws {
        try await retrying { try await store.delete(path(key)) }
    }

    @discardableResult
    func put(_ key: String, _ bytes: [UInt8]) async throws -> BackupObject {
        try await retrying { try await store.put(path(key), bytes) }
        return BackupObject(key: key, byteCount: bytes.count, crc32c: await Checksum.yieldingCRC32C(bytes))
    }

    func beginUpload(_ key: String, byteCount: Int) async throws -> any ObjectUpload {
        try await store.beginUpload(path(key), byteCount: byteCount)
    }

    /// Reads exactly `count` bytes, without checking their content.
    func get(_ key: String, _ count: Int, at offset: Int = 0) async throws -> [UInt8] {
        try await retrying { try await getOnce(key, count, at: offset) }
    }

    private func getOnce(_ key: String, _ count: Int, at offset: Int = 0) async throws -> [UInt8] {
        guard count <= BackupRepository.maximumByteCount else { throw corrupt(key, "is too large") }
        let bytes: [UInt8] = try await store.get(path(key), count, at: offset)
        if bytes.count == count { return bytes }
        try await requireEnd(of: key, at: offset + bytes.count)
        throw corrupt(key, "is truncated")
    }

    /// Passes an SSTable to `receive` in chunks, each with its offset. The chunks are verified only once this method
    /// returns. A retry starts again at offset 0.
    ///
    /// - Throws: an error that `BackupError` classifies as `.corrupt` if the object is missing or corrupt. The object
    ///   is then marked as corrupt.
    func download(
        _ object: BackupObject, throttle: ByteThrottle? = nil, _ receive: ([UInt8], Int) async throws -> Void
    ) async throws {
        try await reading(object) { try await transfer(object, throttle, receive) }
    }

    /// Retries `body`, and marks the object as corrupt if it keeps saying so.
    func reading<Value>(_ object: BackupObject, _ body: () async throws -> Value) async throws -> Value {
        do { return try await retrying(body) } catch {
            guard BackupError(error).kind == .corrupt, let warning = await markCorrupt([object.key]) else {
                throw error
            }
            throw BackupError.corrupt("\(error) \(warning)")
        }
    }

    private func transfer(
        _ object: BackupObject, _ throttle: ByteThrottle?, _ receive: ([UInt8], Int) async throws -> Void
    ) async throws {
        var checksum: UInt32 = 0
        for offset in stride(from: 0, to: object.byteCount, by: BackupRepository.readByteCount) {
            let count: Int = min(BackupRepository.readByteCount, object.byteCount - offset)
            try await throttle?.acquire(count)
            let bytes: [UInt8] = try await get(object.key, count, at: offset)
            checksum = await Checksum.yieldingCRC32C(bytes, seed: checksum)
            try await receive(bytes, offset)
        }
        guard checksum == object.crc32c else { throw corrupt(object.key, "has a wrong checksum") }
    }

    func read(_ object: BackupObject) async throws -> [UInt8] {
        try await retrying {
            let bytes: [UInt8] = try await getOnce(object.key, object.byteCount)
            guard await Checksum.yieldingCRC32C(bytes) == object.crc32c else {
                throw corrupt(object.key, "has a wrong checksum")
            }
            return bytes
        }
    }

    /// Reads an object whose size is unknown or may change. `decode` validates the bytes of a single request.
    func read<Value>(_ key: String, decode: ([UInt8]) async throws -> Value) async throws -> Value {
        try await retrying {
            for count in [256 << 10, BackupRepository.readByteCount, BackupRepository.maximumByteCount] {
                let bytes: [UInt8] = try await store.get(path(key), count, at: 0)
                guard bytes.count < count else { continue }
                do { return try await decode(bytes) } catch {
                    try await requireEnd(of: key, at: bytes.count)
                    throw error
                }
            }
            throw corrupt(key, "is too large")
        }
    }

    // MARK: JSON documents

    @discardableResult
    func put(_ key: String, document: some Report) async throws -> BackupObject {
        let envelope: JSONValue = .record([
            "version": .integer(BackupRepository.version),
            "crc32c": .integer(Int(await Checksum.yieldingCRC32C(document.bytes))), "content": document.json,
        ])
        let bytes: [UInt8] = Array(envelope.compactText.utf8)
        guard bytes.count <= JSONValue.maximumByteCount else {
            throw BackupError.invalid("The backup has too many files for \(key). Back up its keyspaces separately.")
        }
        return try await put(key, bytes)
    }

    func document<Value: Report>(_ object: BackupObject) async throws -> Value {
        try await decode(try await read(object), object.key)
    }

    func document<Value: Report>(_ object: StoredObject) async throws -> Value {
        try await retrying { try await decode(try await getOnce(object.key, object.byteCount), object.key) }
    }

    func document<Value: Report>(at key: String) async throws -> Value {
        try await read(key) { try await decode($0, key) }
    }

    private func decode<Value: Report>(_ bytes: [UInt8], _ key: String) async throws -> Value {
        guard let envelope = try? JSONValue(parsing: String(decoding: bytes, as: UTF8.self)) else {
            throw corrupt(key, "is not valid JSON")
        }
        guard envelope["version"].integerValue == BackupRepository.version else {
            throw corrupt(key, "has an unknown format version; a later release may have written it")
        }
        let checksum: UInt32 = await Checksum.yieldingCRC32C(Array(envelope["content"].compactText.utf8))
        guard envelope["crc32c"].integerValue == checksum else { throw corrupt(key, "has a wrong checksum") }
        do { return try Value(json: envelope["content"]) } catch { throw corrupt(key, "is malformed (\(error))") }
    }

    func corrupt(_ key: String, _ reason: String) -> BackupError {
        .corrupt("The object \(prefix + key) \(reason).")
    }
}
