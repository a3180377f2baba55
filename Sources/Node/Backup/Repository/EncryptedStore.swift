import Environment
import Primitives
import Storage
import Synchronization

/// The objects of a destination, whether they are encrypted or not. Keys and sizes are those of the plaintext.
///
/// An encrypted object has the suffix `.enc`, and a sealed record for every 16 KiB.
final class EncryptedStore: Sendable {
    private let store: any ObjectStore
    private let prefix: String
    private let keys: KeyRing?
    private let hasStoredKeys: Atomic<Bool> = Atomic(false)
    private let hasListedEncrypted: Atomic<Bool> = Atomic(false)

    private static let suffix: String = ".enc"
    static let pageByteCount: Int = 16 << 10
    private static let recordByteCount: Int = pageByteCount + RecordSealer.overhead

    /// Whether new objects are encrypted.
    var encrypts: Bool { keys.map { $0.coverage != .nothing } ?? false }
    private var keyFolder: String { prefix + KeyRing.folderName + "/" }

    init(_ store: any ObjectStore, prefix: String, keys: KeyRing?) {
        (self.store, self.prefix, self.keys) = (store, prefix, keys)
    }

    /// Ties an object to its key within the destination, which can therefore be moved as a whole.
    private func purpose(_ key: String) -> String {
        "object " + String(decoding: key.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    }

    /// An object that exists in both forms is listed as the plain one.
    func list(_ folder: String) async throws -> [(object: StoredObject, isEncrypted: Bool)] {
        var listed: [(object: StoredObject, isEncrypted: Bool)] = []
        for object in try await store.list(folder) {
            guard object.key.hasSuffix(Self.suffix) else {
                listed.append((object, false))
                continue
            }
            hasListedEncrypted.store(true, ordering: .relaxed)
            let (whole, rest): (Int, Int) = object.byteCount.quotientAndRemainder(dividingBy: Self.recordByteCount)
            let plain: StoredObject = StoredObject(
                key: String(object.key.dropLast(Self.suffix.count)),
                byteCount: whole * Self.pageByteCount + max(0, rest - RecordSealer.overhead))
            if listed.last?.object.key != plain.key { listed.append((plain, true)) }
        }
        return listed
    }

    func delete(_ key: String) async throws {
        try await store.delete(key)
        if keys != nil || hasListedEncrypted.load(ordering: .relaxed) { try await store.delete(key + Self.suffix) }
    }

    // MARK: Writing

    func put(_ key: String, _ bytes: [UInt8]) async throws {
        // Marks and markers have no content, and nodes without the key need them too.
        guard !bytes.isEmpty, !key.hasPrefix(prefix + BackupLayout.markers), let sealer = try await sealer(of: key)
        else { return try await store.put(key, bytes) }
        try await store.put(key + Self.suffix, Self.seal(bytes, at: 0, sealer))
    }

    func beginUpload(_ key: String, byteCount: Int) async throws -> any ObjectUpload {
        guard let sealer = try await sealer(of: key) else {
            return try await store.beginUpload(key, byteCount: byteCount)
        }
        let stored: Int = byteCount + (byteCount + Self.pageByteCount - 1) / Self.pageByteCount * RecordSealer.overhead
        return EncryptedUpload(try await store.beginUpload(key + Self.suffix, byteCount: stored), sealer)
    }

    /// First stores the wrapped keys, so that the current master key suffices for everything that new backups share with old ones.
    private func sealer(of key: String) async throws -> RecordSealer? {
        guard let keys, encrypts else { return nil }
        if !hasStoredKeys.load(ordering: .relaxed) {
            for (name, bytes) in keys.wrapped.sorted(by: { $0.key < $1.key }) {
                try await store.put(keyFolder + name, bytes)
            }
            hasStoredKeys.store(true, ordering: .relaxed)
        }
        return RecordSealer(keys, for: purpose(key))
    }

    /// Stores the keys of these objects under the current one, even if this node has never written with them.
    func wrapKeys(in folders: [String]) async throws {
        guard let keys, encrypts else { return }
        var names: [Substring] = try await store.list(keyFolder).map { $0.key.suffix(33) }
        // During a rotation, this node may still have the former key as its current one.
        if names.contains(where: { $0.hasPrefix("\(keys.current)") }) { return }
        for folder in folders {
            for (object, isEncrypted) in try await list(folder) where isEncrypted {
                guard let id = try await keyID(of: object.key), id != keys.current, let (name, bytes) = keys.wrap(id),
                    !names.contains(name[...])
                else { continue }
                try await store.put(keyFolder + name, bytes)
                names.append(name[...])
            }
        }
    }

    fileprivate static func seal(_ bytes: [UInt8], at offset: Int, _ sealer: RecordSealer) async -> [UInt8] {
        var sealed: [UInt8] = []
        sealed.reserveCapacity(bytes.count + (bytes.count / pageByteCount + 1) * RecordSealer.overhead)
        for start in stride(from: 0, to: bytes.count, by: pageByteCount) {
            sealed += sealer.seal(bytes[start...].prefix(pageByteCount), number: UInt64(offset + start))
            if start.isMultiple(of: 1 << 20) { await Task.yield() }
        }
        return sealed
    }

    // MARK: Reading

    /// Reads `count` bytes, or fewer at the end.
    func get(_ key: String, _ count: Int, at offset: Int) async throws -> [UInt8] {
        for isEncrypted in [encrypts, !encrypts] {
            do {
                return isEncrypted
                    ? try await decrypt(key, count, at: offset) : try await store.get(key, count, at: offset)
            } catch ObjectStoreError.notFound { continue }
        }
        throw ObjectStoreError.notFound(key: key)
    }

    /// Returns nil if the encrypted object is corrupt.
    func keyID(of key: String) async throws -> KeyID? {
        let bytes: [UInt8] = try await store.get(key + Self.suffix, 8, at: 0)
        if bytes.count < 8 { try await requireEnd(of: key + Self.suffix, at: bytes.count) }
        return KeyID(bytes)
    }

    private func decrypt(_ key: String, _ count: Int, at offset: Int) async throws -> [UInt8] {
        let pages: ClosedRange<Int> =
            (offset / Self.pageByteCount)...((offset + max(0, count - 1)) / Self.pageByteCount)
        let (start, storedStart): (Int, Int) = (
            pages.lowerBound * Self.pageByteCount, pages.lowerBound * Self.recordByteCount
        )
        let stored: [UInt8] = try await store.get(
            key + Self.suffix, pages.count * Self.recordByteCount, at: storedStart)
        if let id = KeyID(stored), keys?.has(id) == false { try await fetchKeys() }
        var (opener, plaintext): (RecordOpener, [UInt8]) = (RecordOpener(keys, for: purpose(key)), [])
        plaintext.reserveCapacity(stored.count)
        for position in stride(from: 0, to: stored.count, by: Self.recordByteCount) {
            let (record, page): (ArraySlice<UInt8>, [UInt8]?)
            record = stored[position...].prefix(Self.recordByteCount)
            do { page = try opener.open(record, number: UInt64(start + plaintext.count)) } catch {
                throw LockedObject(description: "The object \(key) cannot be read: \(error).")
            }
            guard let page else {
                if record.count < Self.recordByteCount {
                    try await requireEnd(of: key + Self.suffix, at: storedStart + stored.count)
                }
                throw BackupError.corrupt("The object \(key) fails authentication at offset \(storedStart + position).")
            }
            plaintext += page
            if plaintext.count.isMultiple(of: 1 << 20) { await Task.yield() }
        }
        return Array(plaintext.dropFirst(offset - start).prefix(count))
    }

    private func requireEnd(of key: String, at offset: Int) async throws {
        let folder: String = key.split(separator: "/").dropLast().map { $0 + "/" }.joined()
        guard try await store.list(folder).contains(where: { $0.key == key && $0.byteCount > offset }) else { return }
        throw ObjectStoreError.unavailable("A read of \(key) ended early, after \(offset) bytes.")
    }

    private func fetchKeys() async throws {
        var files: [String: [UInt8]] = [:]
        for object in try await store.list(keyFolder) where object.byteCount == KeyRing.wrappedByteCount {
            let bytes: [UInt8] = try await store.get(object.key, object.byteCount, at: 0)
            if bytes.count < object.byteCount { try await requireEnd(of: object.key, at: bytes.count) }
            files[String(object.key.suffix(33))] = bytes
        }
        keys?.unwrap(files)
    }
}

/// An object needs a key that this node lacks.
struct LockedObject: Error, CustomStringConvertible {
    let description: String
}

/// Regroups sealed records into the parts of an upload. `Sendable` is unchecked because one task uses it.
private final class EncryptedUpload: ObjectUpload, @unchecked Sendable {
    let partByteCount: Int = 8 * EncryptedStore.pageByteCount
    private let upload: any ObjectUpload
    private let sealer: RecordSealer
    private var pending: [UInt8] = []
    private var offset: Int = 0

    init(_ upload: any ObjectUpload, _ sealer: RecordSealer) { (self.upload, self.sealer) = (upload, sealer) }

    func append(_ part: [UInt8]) async throws(ObjectStoreError) {
        var rest: ArraySlice<UInt8> = await EncryptedStore.seal(
            part, at: exchange(&offset, with: offset + part.count), sealer)[...]
        while case let room = upload.partByteCount - pending.count, rest.count >= room {
            pending += rest.prefix(room)
            try await upload.append(pending)
            pending.removeAll(keepingCapacity: true)
            rest = rest.dropFirst(room)
        }
        pending += rest
    }

    func finish() async throws(ObjectStoreError) {
        if !pending.isEmpty { try await upload.append(pending) }
        try await upload.finish()
    }

    func abort() async { await upload.abort() }
}
