import Environment

extension LogFile {
    /// Returns when the observer of the write has been told.
    func writeDurably(_ bytes: [UInt8], at offset: Int) async throws {
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 1)
        defer { memory.deallocate() }
        memory.copyBytes(from: bytes)
        try await withCheckedThrowingContinuation {
            writeDurably(UnsafeRawBufferPointer(memory), at: offset, for: ResumingObserver($0))
        }
    }
}

private final class ResumingObserver: DurableWriteObserver {
    private let continuation: CheckedContinuation<Void, any Error>

    init(_ continuation: CheckedContinuation<Void, any Error>) {
        self.continuation = continuation
    }

    func durableWriteEnded(_ failure: DiskError?) {
        if let failure { continuation.resume(throwing: failure) } else { continuation.resume() }
    }
}
