package import CommitLog
internal import DataModel
internal import Primitives

/// Weighs rows by the space that they take in SSTables, where one value may compress far better than another.
///
/// The unit is a byte that compresses like the table's average. Each large value is compressed by itself, so it has the same
/// weight in whichever version of a row it occurs.
package final class RowWeigher {
    /// A smaller value compresses mostly because of its neighbors, and counts as average.
    private static let leastValueByteCount: Int = 256
    /// Only this much of a value is compressed.
    private static let sampleByteCount: Int = 16 << 10

    private let compressor: BlockCompressor?
    private let averageRatio: Double
    private var scratch = ByteWriter.unallocated()

    /// - Parameter averageRatio: the stored size of the SSTables, divided by their uncompressed size.
    package init(_ compression: BlockCompression, averageRatio: Double) {
        self.averageRatio = min(1, max(0.001, averageRatio))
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
                let ratio: Double = Double(scratch.count) / Double(count)
                byteCount += Int(Double(cell.valueByteCount) * ratio / averageRatio) - cell.valueByteCount
            }
        } catch {
            throw .decoding(error)
        }
        return byteCount
    }
}
