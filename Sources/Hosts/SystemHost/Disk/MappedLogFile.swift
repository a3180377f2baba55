import CSystemCalls
import Environment
import Glibc
import Primitives

/// A memory-mapped log file. A store is a memory copy, and the kernel keeps the bytes if the process dies.
///
/// `Sendable` is unchecked because the mapping never moves while the object lives, and callers store to disjoint
/// ranges. Everything else is constant.
final class MappedLogFile: LogFile, @unchecked Sendable {
    private static let writebackChunkByteCount: Int = 2 << 20

    let byteCount: Int
    private let path: String
    private let descriptor: Descriptor
    private let threads: BlockingThreadPool
    private let memory: UnsafeMutableRawPointer

    init(path: String, descriptor: Descriptor, byteCount: Int, threads: BlockingThreadPool) throws(DiskError) {
        let mapped: UnsafeMutableRawPointer? = mmap(
            nil, byteCount, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor.number, 0)
        guard let mapped, mapped != MAP_FAILED else { throw .last(path) }
        self.path = path
        self.descriptor = descriptor
        self.byteCount = byteCount
        self.threads = threads
        self.memory = mapped
    }

    deinit {
        // Unmap on the pool: the last reference may be released on a loop, and `munmap` waits for concurrent page
        // faults.
        let (address, byteCount): (UInt, Int) = (UInt(bitPattern: memory), byteCount)
        threads.submit { munmap(UnsafeMutableRawPointer(bitPattern: address), byteCount) }
    }

    func store(_ bytes: UnsafeRawBufferPointer, at offset: Int) {
        require(offset >= 0 && offset <= byteCount - bytes.count, "a store stays inside the log file")
        require(!descriptor.isCloseRequested, "a store goes to an open log file")
        guard let source = bytes.baseAddress else { return }
        unsafe (memory + offset).copyMemory(from: source, byteCount: bytes.count)
    }

    var storedMemory: UnsafeMutableRawPointer? { memory }

    func makeReady(_ range: Range<Int>) async {
        let pages: Range<Int> = range.clamped(to: 0..<byteCount)
        // Capturing `self` keeps the mapping alive during the call.
        await threads.run { [self] in unsafe martlet_populate(memory + pages.lowerBound / 4_096 * 4_096, pages.count) }
    }

    func sync() async throws(DiskError) {
        try await use { [byteCount] (number: Int32, path: String) throws(DiskError) in
            // Write back in chunks, so that other I/O, including a store to a page under writeback, waits for at most
            // one chunk.
            for offset in stride(from: 0, to: byteCount, by: MappedLogFile.writebackChunkByteCount) {
                let status: Int32 = martlet_write_back(
                    number, off_t(offset), off_t(MappedLogFile.writebackChunkByteCount), 1)
                if status != 0 { throw .system(-status, path) }
            }
            // On Linux, stores through a shared mapping are dirty pages of the file, so `fdatasync` covers them.
            if retrying({ fdatasync(number) }) != 0 { throw .last(path) }
        }
    }

    func writeDurably(_ bytes: UnsafeRawBufferPointer, at offset: Int, for observer: any DurableWriteObserver) {
        require(false, "only a durable log file takes durable writes")
    }

    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        try await use { (number: Int32, path: String) throws(DiskError) in
            try readBytes(number, count, at: offset, path: path)
        }
    }

    func close() async {
        let descriptor: Descriptor = self.descriptor
        await threads.run { descriptor.close() }
    }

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
