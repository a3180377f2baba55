package import CommitLog
internal import DataModel
internal import Primitives

/// Estimates the space that rows take in SSTables, where one value may compress far better than another.
///
/// Each large value is compressed by itself, so it has the same weight in whichever version of a row it occurs.
package final class RowWeigher {
    /// A smaller value compresses mostly because of its neighbors, and counts in full.
    private static let leastValueByteCount: Int = 256
    /// Only this much of a value is compressed.
    private static let sampleByteCount: Int = 16 << 10

    private let compressor: BlockCompressor?
    private var scratch = ByteWriter.unallocated()

    package init(_ compression: BlockCompression) {
        switch compression {
        case .none: compressor = nil
        case .lz4, .lz4High: compressor = BlockCompressor(.lz4)
        case .zstd: compressor = BlockCompressor(.zstd(level: 1))
        }
    }

    package func byteCount(of row: UnsafeRawBufferPointer) throws(StorageError) -> Int {
        guard let compressor, row.count > RowWeigher.leastValueByteCount else { return row.count }
        var byteCount: Int = row.count
        do throws(DecodingError) {
            var reader = try RowReader(unsafe RawSpan(_unsafeBytes: row))
            while let cell = try reader.next() {
                guard cell.valueByteCount >= RowWeigher.leastValueByteCount else { continue }
                let count: Int = min(cell.valueByteCount, RowWeigher.sampleByteCount)
                let start: Int = cell.valueOffset + (cell.valueByteCount - count) / 2
                scratch.removeAll()
                _ = compressor.append(UnsafeRawBufferPointer(rebasing: row[start..<start + count]), to: &scratch)
                byteCount -= cell.valueByteCount * (count - scratch.count) / count
            }
        } catch {
            throw .decoding(error)
        }
        return byteCount
    }
}
