package import Environment

extension ByteThrottle {
    /// Calls `acquire`, and reports cancellation as a storage error.
    package func spend(_ byteCount: Int) async throws(StorageError) {
        do throws(CancellationError) { try await acquire(byteCount) } catch { throw .cancelled }
    }
}
