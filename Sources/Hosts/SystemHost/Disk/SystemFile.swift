import CSystemCalls
import Environment
import Glibc
import Synchronization

/// An open file of the operating system.
final class SystemFile: DiskFile {
    private let path: String
    private let descriptor: Descriptor
    private let threads: BlockingThreadPool
    private let size: Atomic<Int>
    /// The offset up to which writeback of sequential writes has been started.
    private let writebackOffset = Atomic<Int>(0)

    /// The limit on dirty data before writeback starts. A gigabyte file that is synced only at the end would delay
    /// every other sync.
    private static let dirtyByteLimit: Int = 1 << 20

    init(path: String, descriptor: Descriptor, byteCount: Int, threads: BlockingThreadPool) {
        self.path = path
        self.descriptor = descriptor
        self.size = Atomic(byteCount)
        self.threads = threads
    }

    var byteCount: Int { size.load(ordering: .acquiring) }

    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        try await use { (number: Int32, path: String) throws(DiskError) in
            try readBytes(number, count, at: offset, path: path)
        }
    }

    func startRead(
        _ count: Int, at offset: Int, on loop: any Loop,
        completion: @escaping @Sendable (UnsafeRawBufferPointer) -> Void
    ) -> Bool {
        (loop as? SystemLoop)?.reader?.read(descriptor, count, at: offset, completion) ?? false
    }

    func readIfCached(into target: UnsafeMutableRawBufferPointer, at offset: Int) -> Int? {
        guard offset >= 0, descriptor.beginUse() else { return nil }
        defer { descriptor.endUse() }
        guard target.count > 0 else { return 0 }
        let count: Int = martlet_read_cached(descriptor.number, target.baseAddress, target.count, off_t(offset))
        if count < 0 { return nil }
        // A short read means either the end of the file or the end of the cached data.
        return count == target.count || offset + count >= byteCount ? count : nil
    }

    func write(_ bytes: [UInt8], at offset: Int) async throws(DiskError) {
        guard offset >= 0, offset <= Int.max - bytes.count else { throw .system(EINVAL, path) }
        try await use { (number: Int32, path: String) throws(DiskError) in
            let result: Result<Void, DiskError> = bytes.withUnsafeBytes { buffer in
                Result { () throws(DiskError) in try writeFully(number, buffer, at: offset, path: path) }
            }
            if case .failure = result, let actual = try? sizeOfFile(number, path: path) {
                self.size.store(actual, ordering: .releasing)
            }
            try result.get()
            self.size.max(offset + bytes.count, ordering: .acquiringAndReleasing)
            try self.writeBack(number, upTo: offset + bytes.count)
        }
    }

    /// Starts writeback once enough dirty data has accumulated, and waits for the previous chunk.
    private func writeBack(_ number: Int32, upTo end: Int) throws(DiskError) {
        let start: Int = writebackOffset.load(ordering: .acquiring)
        let limit: Int = SystemFile.dirtyByteLimit
        guard end - start >= limit else { return }
        writebackOffset.store(end, ordering: .releasing)
        var status: Int32 = martlet_write_back(number, off_t(start), off_t(end - start), 0)
        if status == 0, start >= limit {
            status = martlet_write_back(number, off_t(start - limit), off_t(limit), 1)
        }
        if status != 0 { throw .system(-status, path) }
    }

    func sync() async throws(DiskError) {
        try await use { (number: Int32, path: String) throws(DiskError) in
            if retrying({ fdatasync(number) }) != 0 { throw .last(path) }
        }
    }

    func truncate(to byteCount: Int) async throws(DiskError) {
        guard byteCount >= 0 else { throw .system(EINVAL, path) }
        try await use { (number: Int32, path: String) throws(DiskError) in
            if retrying({ ftruncate(number, off_t(byteCount)) }) != 0 { throw .last(path) }
            self.size.store(byteCount, ordering: .releasing)
        }
    }

    func close() async {
        let descriptor: Descriptor = self.descriptor
        await threads.run { descriptor.close() }
    }

    /// Runs a call on the pool while the descriptor is held open.
    private func use<Value: Sendable>(
        _ body: @escaping @Sendable (Int32, String) throws(DiskError) -> Value
    ) async throws(DiskError) -> Value {
        let (descriptor, path) = (self.descriptor, self.path)
        return try await threads.run { () throws(DiskError) in
            guard descriptor.beginUse() else { throw .closed(path: path) }
            defer { descriptor.endUse() }
            return try body(descriptor.number, path)
        }
    }
}
