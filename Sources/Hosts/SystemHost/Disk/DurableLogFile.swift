import CSystemCalls
import Environment
import Glibc
import Primitives
import Synchronization

/// A log file whose writes bypass the page cache and are durable on completion. If the file system rejects direct I/O,
/// it uses plain writes followed by a sync.
///
/// `Sendable` is unchecked because only the single write in progress, guarded by `isWriting`, accesses `write`,
/// `staging` and `direct`. Everything else is constant.
final class DurableLogFile: LogFile, @unchecked Sendable {
    static let pageByteCount = 4_096
    /// A larger staging buffer is freed after the write.
    private static let retainedByteCount = 1 << 20

    let byteCount: Int
    private let path: String
    private let descriptor: Descriptor
    private let threads: BlockingThreadPool
    /// A single thread, so that a write started on completion of another needs no wakeup.
    private let writer: BlockingThreadPool
    private let isWriting = Atomic<Bool>(false)
    private var write: (bytes: UnsafeRawBufferPointer, offset: Int, observer: any DurableWriteObserver)?
    /// Nil if the file system rejects direct writes.
    private var direct: Descriptor?
    /// A buffer aligned for direct I/O.
    private var staging: UnsafeMutableRawBufferPointer

    init(path: String, descriptor: Descriptor, byteCount: Int, threads: BlockingThreadPool, writer: BlockingThreadPool)
    {
        self.path = path
        self.descriptor = descriptor
        self.byteCount = byteCount
        self.threads = threads
        self.writer = writer
        let number: Int32 = martlet_open_direct(path)
        self.direct = number < 0 ? nil : Descriptor(number: number)
        self.staging = DurableLogFile.allocate(64 * 1_024)
    }

    deinit {
        staging.deallocate()
    }

    func store(_ bytes: UnsafeRawBufferPointer, at offset: Int) {
        require(false, "only a stored log file takes stores")
    }

    func sync() async throws(DiskError) {
        try await use { [self] () throws(DiskError) in
            if retrying({ fdatasync(descriptor.number) }) != 0 { throw .last(path) }
        }
    }

    func writeDurably(_ bytes: UnsafeRawBufferPointer, at offset: Int, for observer: any DurableWriteObserver) {
        require(!isWriting.exchange(true, ordering: .acquiring), "a log file takes one durable write at a time")
        write = (bytes, offset, observer)
        writer.submit { self.performWrite() }
    }

    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        try await use { [self] () throws(DiskError) in try readBytes(descriptor.number, count, at: offset, path: path) }
    }

    func close() async {
        await threads.run { [self] in descriptor.close() }
    }

    private func performWrite() {
        guard let (bytes, offset, observer) = write.take() else { return }
        var failure: DiskError?
        do throws(DiskError) { try put(bytes, at: offset) } catch { failure = error }
        isWriting.store(false, ordering: .releasing)
        observer.durableWriteEnded(failure)
    }

    private func put(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(DiskError) {
        let page: Int = DurableLogFile.pageByteCount
        guard offset >= 0, offset % page == 0, bytes.count % page == 0, offset <= byteCount - bytes.count else {
            throw .system(EINVAL, path)
        }
        guard descriptor.beginUse() else { throw .closed(path: path) }
        defer { descriptor.endUse() }
        if staging.count < bytes.count {
            staging.deallocate()
            staging = DurableLogFile.allocate(bytes.count)
        }
        staging.copyMemory(from: bytes)
        let source = UnsafeRawBufferPointer(rebasing: staging[..<bytes.count])
        defer { shrinkStagingBuffer() }
        if let file = direct {
            do throws(DiskError) {
                return try writeFully(file.number, source, at: offset, path: path)
            } catch {
                guard case .failed(_, EINVAL, _) = error else { throw error }
                // The file system allowed opening the file for direct I/O, but rejects direct writes.
                direct = nil
            }
        }
        try writeFully(descriptor.number, source, at: offset, path: path)
        if retrying({ fdatasync(descriptor.number) }) != 0 { throw .last(path) }
    }

    private func shrinkStagingBuffer() {
        guard staging.count > DurableLogFile.retainedByteCount else { return }
        staging.deallocate()
        staging = DurableLogFile.allocate(64 * 1_024)
    }

    private func use<Value: Sendable>(
        _ body: @escaping @Sendable () throws(DiskError) -> Value
    ) async throws(DiskError) -> Value {
        let (descriptor, path) = (self.descriptor, self.path)
        return try await threads.run { () throws(DiskError) in
            guard descriptor.beginUse() else { throw .closed(path: path) }
            defer { descriptor.endUse() }
            return try body()
        }
    }

    private static func allocate(_ byteCount: Int) -> UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer.allocate(byteCount: byteCount, alignment: pageByteCount)
    }
}
