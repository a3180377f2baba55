import Environment

/// The object storage of a world, as one process sees it.
struct SimulatedObjectService: ObjectService {
    let objects: SimulatedObjects
    let machine: String
    let process: ProcessLifetime
    let time: SimulatedTime

    func open(bucket: String, settings: [String: String]) async throws(ObjectStoreError) -> any ObjectStore {
        SimulatedObjectStore(service: self, bucket: objects[bucket])
    }
}

/// Access to a simulated bucket, subject to the world's delays and faults.
struct SimulatedObjectStore: ObjectStore {
    let service: SimulatedObjectService
    let bucket: SimulatedBucket

    func put(_ key: String, _ bytes: [UInt8]) async throws(ObjectStoreError) {
        try await request(.put, key) {
            bucket.uploadedByteCount += bytes.count
            bucket[key] = bytes
        }
    }

    func beginUpload(_ key: String, byteCount: Int) async throws(ObjectStoreError) -> any ObjectUpload {
        try await request(.beginUpload, key) {}
        bucket.openUploadCount += 1
        return SimulatedUpload(store: self, key: key, byteCount: byteCount)
    }

    func get(_ key: String, _ count: Int, at offset: Int) async throws(ObjectStoreError) -> [UInt8] {
        guard let object = try await request(.get, key, { bucket[key] }) else { throw .notFound(key: key) }
        let requested: ArraySlice<UInt8> = object.dropFirst(offset).prefix(count)
        let bytes: [UInt8] = Array(requested.prefix(service.objects.deliveredByteCount(of: requested.count)))
        bucket.downloadedByteCount += bytes.count
        return bytes
    }

    func list(_ folder: String) async throws(ObjectStoreError) -> [StoredObject] {
        try await request(.list, folder) {
            bucket.keys.filter { $0.utf8.starts(with: folder.utf8) }
                .map { StoredObject(key: $0, byteCount: bucket[$0]?.count ?? 0) }
        }
    }

    func delete(_ key: String) async throws(ObjectStoreError) {
        try await request(.delete, key) { bucket[key] = nil }
    }

    func request<Value>(
        _ operation: SimulatedObjects.Operation, _ key: String, _ effect: () -> Value
    ) async throws(ObjectStoreError) -> Value {
        let oneWay: Duration = service.objects.nextDelay() / 2
        try await wait(oneWay)
        let failure: SimulatedObjects.Failure? = failure(of: operation, key)
        if failure == .refusal { throw .refused("The simulated object store refused \(operation) of \(key).") }
        let value: Value? = failure == .beforeEffect ? .none : .some(effect())
        try await wait(oneWay)
        guard failure == nil, let value else {
            throw .unavailable("The simulated object store did not answer \(operation) of \(key).")
        }
        return value
    }

    func failure(of operation: SimulatedObjects.Operation, _ key: String) -> SimulatedObjects.Failure? {
        bucket.requestCount += 1
        return service.objects.failure(
            of: SimulatedObjects.Request(operation: operation, key: key, machine: service.machine))
    }

    private func wait(_ duration: Duration) async throws(ObjectStoreError) {
        do { try await service.time.sleep(for: duration) } catch { throw .cancelled }
        if service.process.hasEnded { await neverReturn() }
    }
}

/// An upload that is as strict as S3 about part sizes.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
private final class SimulatedUpload: ObjectUpload, @unchecked Sendable {
    let partByteCount: Int
    private let store: SimulatedObjectStore
    private let key: String
    private let byteCount: Int
    private var bytes: [UInt8] = []
    private var isOpen: Bool = true

    init(store: SimulatedObjectStore, key: String, byteCount: Int) {
        self.partByteCount = store.service.objects.partByteCount
        self.store = store
        self.key = key
        self.byteCount = byteCount
    }

    func append(_ part: [UInt8]) async throws(ObjectStoreError) {
        guard isOpen, part.count == min(partByteCount, byteCount - bytes.count) else {
            throw .refused("The upload of \(key) does not expect a part of \(part.count) bytes.")
        }
        try await store.request(.append, key) {
            store.bucket.uploadedByteCount += part.count
            bytes += part
        }
    }

    func finish() async throws(ObjectStoreError) {
        guard isOpen, bytes.count == byteCount else {
            throw .refused("The upload of \(key) has ended, or has \(bytes.count) bytes instead of \(byteCount).")
        }
        try await store.request(.finish, key) {
            store.bucket[key] = bytes
            close()
        }
    }

    func abort() async {
        let failure: SimulatedObjects.Failure? = store.failure(of: .abort, key)
        if failure == nil || failure == .afterEffect { close() }
    }

    private func close() {
        if isOpen { store.bucket.openUploadCount -= 1 }
        isOpen = false
    }
}
