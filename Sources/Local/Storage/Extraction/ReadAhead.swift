import Environment

/// Reads parts of an SSTable in order, with several reads in flight.
struct ReadAhead {
    /// The file may be on another node. This fills a link of 50 MB/s with a round trip of 80 ms.
    private static let windowByteCount: Int = 6 << 20
    private static let windowCount: Int = 32

    private let source: SSTable
    private let host: Host
    private let loop: any Loop
    private var waiting: ArraySlice<Range<Int>>
    private var running: [LoopCall<[UInt8]>] = []
    private var byteCount: Int = 0

    init(_ parts: [Range<Int>], of source: SSTable, host: Host, loop: any Loop) {
        (self.source, self.host, self.loop, self.waiting) = (source, host, loop, parts[...])
    }

    /// Returns the next part. There must be one.
    mutating func next() async throws(StorageError) -> [UInt8] {
        while running.count < ReadAhead.windowCount, byteCount < ReadAhead.windowByteCount,
            let part = waiting.popFirst()
        {
            byteCount += part.count
            running.append(
                LoopCall<[UInt8]>("read blocks", on: loop, of: host) { [source] () throws(StorageError) in
                    try await source.readExactly(part)
                })
        }
        let bytes: [UInt8] = try await running.removeFirst().value()
        byteCount -= bytes.count
        return bytes
    }
}

extension SSTable {
    /// - Throws: `.damaged` if the disk cannot deliver all the bytes.
    func readExactly(_ part: Range<Int>) async throws(StorageError) -> [UInt8] {
        var reason: String = "the file is truncated"
        do throws(DiskError) {
            let bytes: [UInt8] = try await file.read(part.count, at: part.lowerBound)
            if bytes.count == part.count { return bytes }
        } catch {
            guard error.isUnreadable else { throw StorageError(error) }
            reason = "the disk cannot read it (\(error))"
        }
        throw reportCorruption(BlockCorruption(offset: part.lowerBound, reason: reason))
    }
}
