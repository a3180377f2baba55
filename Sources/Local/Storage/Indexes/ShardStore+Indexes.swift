extension ShardStore: IndexingShard {
    package var indexFolder: String { directory.folder }

    /// Release 1.21 would merge duplicate entries without keeping the later expiry.
    package var keepsIndexExpiry: Bool { directory.manifestFormat >= .indexExpiry }

    package func requireBuildSpace() async throws(StorageError) {
        if try await ledger.measure().growthByteCount < 0 { throw .outOfSpace(options.dataDirectory) }
    }

    package func chargeSlice(_ nanoseconds: UInt64, shares: Int, at now: UInt64) -> UInt64 {
        reads.charge(nanoseconds, shares: shares, on: index, at: now)
    }
}
