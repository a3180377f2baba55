extension LogFile {
    /// Writes bytes whose offset and size are multiples of 4,096, and returns when they are durable.
    @available(*, deprecated, message: "Use writeDurably(_:at:for:).")
    public func writeDurably(_ bytes: [UInt8], at offset: Int) async throws(DiskError) {
        try await writeAndWait(bytes, at: offset)
    }

    /// Durably writes a copy of the bytes and waits for completion.
    package func writeAndWait(_ bytes: [UInt8], at offset: Int) async throws(DiskError) {
        let memory: UnsafeMutableRawBufferPointer = .allocate(byteCount: bytes.count, alignment: 1)
        defer { memory.deallocate() }
        memory.copyBytes(from: bytes)
        let failure: DiskError? = await withCheckedContinuation { continuation in
            writeDurably(UnsafeRawBufferPointer(memory), at: offset, for: ResumingObserver(continuation))
        }
        if let failure { throw failure }
    }
}

private final class ResumingObserver: DurableWriteObserver {
    private let continuation: CheckedContinuation<DiskError?, Never>

    init(_ continuation: CheckedContinuation<DiskError?, Never>) {
        self.continuation = continuation
    }

    func durableWriteEnded(_ failure: DiskError?) {
        continuation.resume(returning: failure)
    }
}
