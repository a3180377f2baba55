import CSystemCalls
import Environment
import Glibc

/// A file read with direct I/O, so that reads return what is on the device and do not evict cached pages. If the file
/// system rejects direct I/O, it uses plain reads.
final class DirectReadFile: DiskFile {
    private static let pageByteCount = 4_096

    let byteCount: Int
    private let path: String
    private let descriptor: Descriptor
    /// Nil if the file system rejects direct reads.
    private let direct: Descriptor?
    private let threads: BlockingThreadPool

    init(path: String, descriptor: Descriptor, byteCount: Int, threads: BlockingThreadPool) {
        self.path = path
        self.descriptor = descriptor
        self.byteCount = byteCount
        self.threads = threads
        let number: Int32 = martlet_open_direct_read(path)
        self.direct = number < 0 ? nil : Descriptor(number: number)
    }

    func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        try await threads.run { [self] () throws(DiskError) in
            guard descriptor.beginUse() else { throw .closed(path: path) }
            defer { descriptor.endUse() }
            guard count >= 0, offset >= 0 else { throw .system(EINVAL, path) }
            let readByteCount: Int = min(count, max(0, byteCount - offset))
            guard readByteCount > 0, let direct else {
                return try readBytes(descriptor.number, count, at: offset, path: path)
            }
            do throws(DiskError) {
                return try read(readByteCount, at: offset, direct.number)
            } catch {
                guard case .failed(_, EINVAL, _) = error else { throw error }
                // The file system allowed opening the file for direct I/O, but rejects direct reads.
                return try readBytes(descriptor.number, count, at: offset, path: path)
            }
        }
    }

    /// Reads entire pages, as direct I/O requires, and returns the requested part.
    private func read(_ count: Int, at offset: Int, _ number: Int32) throws(DiskError) -> [UInt8] {
        let page: Int = DirectReadFile.pageByteCount
        let start: Int = offset / page * page
        let alignedByteCount: Int = (offset + count - start + page - 1) / page * page
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: alignedByteCount, alignment: page)
        defer { memory.deallocate() }
        var done = 0
        while done < offset + count - start {
            let part = UnsafeMutableRawBufferPointer(rebasing: memory[done...])
            let read: Int = retrying { pread(number, part.baseAddress, part.count, off_t(start + done)) }
            if read < 0 { throw .last(path) }
            done += read
            // A partial page is the end of the file, and a direct read cannot start within a page.
            if read == 0 || read % page != 0 { break }
        }
        let end: Int = min(done, offset + count - start)
        return [UInt8](memory[min(offset - start, end)..<end])
    }

    func readIfCached(into target: UnsafeMutableRawBufferPointer, at offset: Int) -> Int? { nil }

    func write(_ bytes: [UInt8], at offset: Int) async throws(DiskError) { throw .system(EBADF, path) }
    func sync() async throws(DiskError) { throw .system(EBADF, path) }
    func truncate(to byteCount: Int) async throws(DiskError) { throw .system(EBADF, path) }

    func close() async {
        let (descriptor, direct) = (self.descriptor, self.direct)
        await threads.run {
            descriptor.close()
            direct?.close()
        }
    }
}
