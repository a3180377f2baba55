package import Environment
import Synchronization

/// A read-only file that is somewhere else, such as on a peer or in a backup.
package final class RangedFile: DiskFile {
    /// Returns exactly `count` bytes.
    package typealias Reader = @Sendable (_ count: Int, _ offset: Int) async throws -> [UInt8]

    let name: String
    package let byteCount: Int
    private let reader: Reader
    /// The end of the file, which opening reads, and which is all of a small file.
    private let tail: Mutex<[UInt8]> = Mutex([])
    private let firstFailure: Mutex<(any Error)?> = Mutex(nil)

    package init(name: String, byteCount: Int, _ reader: @escaping Reader) {
        (self.name, self.byteCount, self.reader) = (name, byteCount, reader)
    }

    /// The reader's own error, which a `DiskError` cannot carry.
    var failure: (any Error)? { firstFailure.withLock { $0 } }

    package func read(_ count: Int, at offset: Int) async throws(DiskError) -> [UInt8] {
        let (known, end): ([UInt8], Int) = (tail.withLock { $0 }, min(byteCount, offset + count))
        guard offset < end else { return [] }
        let split: Int = min(end, max(offset, byteCount - known.count))
        var bytes: [UInt8] = []
        do {
            if offset < split { bytes = try await reader(split - offset, offset) }
        } catch {
            firstFailure.withLock { $0 = $0 ?? error }
            throw .closed(path: name)
        }
        if split < end { bytes += known.suffix(byteCount - split).prefix(end - split) }
        if known.isEmpty, end == byteCount, count <= SSTable.tailByteCount { tail.withLock { [bytes] in $0 = bytes } }
        return bytes
    }

    package func readIfCached(into target: UnsafeMutableRawBufferPointer, at offset: Int) -> Int? { nil }
    package func write(_ bytes: [UInt8], at offset: Int) async throws(DiskError) { throw .closed(path: name) }
    package func sync() async throws(DiskError) { throw .closed(path: name) }
    package func truncate(to byteCount: Int) async throws(DiskError) { throw .closed(path: name) }
    package func close() async {}
}
