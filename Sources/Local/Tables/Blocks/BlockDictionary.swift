internal import CZstd

/// The zstd dictionary shared by the blocks of one SSTable.
///
/// `Sendable` is unchecked because the digested dictionary is immutable.
package final class BlockDictionary: @unchecked Sendable {
    /// The maximum size of a dictionary, for both writing and reading.
    static let byteCountLimit: Int = 64 << 10

    private let digested: OpaquePointer
    /// The size in memory.
    let byteCount: Int

    /// Returns nil if the bytes are not a valid dictionary.
    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= BlockDictionary.byteCountLimit, ZDICT_getDictID(bytes.baseAddress, bytes.count) != 0,
            let digested = ZSTD_createDDict(bytes.baseAddress, bytes.count)
        else { return nil }
        self.digested = digested
        self.byteCount = ZSTD_sizeof_DDict(digested)
    }

    deinit {
        ZSTD_freeDDict(digested)
    }

    /// Decompresses `source` into `target`. Returns false if it is malformed or does not fill `target` exactly.
    func decompress(
        _ source: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer, _ context: OpaquePointer
    ) -> Bool {
        let count: Int = ZSTD_decompress_usingDDict(
            context, target.baseAddress, target.count, source.baseAddress, source.count, digested)
        return ZSTD_isError(count) == 0 && count == target.count
    }
}
