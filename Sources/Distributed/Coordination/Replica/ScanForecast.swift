import Environment

/// Predicts how much of the ring a scan needs for some rows. Tokens are hashes, so rows are spread evenly. A pure value.
struct ScanForecast {
    /// What to gather from the shards at once.
    struct Window {
        /// The fraction of the ring.
        var share: Double
        var rowCount: Int
        var byteCount: Int
    }

    /// From about this size on, going to a shard costs less than copying its rows.
    static var directRowCount: Int { internalLimit(1_024, small: 6) }
    /// Copying this many rows costs about as much as a request to another shard.
    private static let rowsPerRequest: Int = 128
    private static let directByteCount: Double = Double(128 << 10)
    private static var rowLimit: Int { internalLimit(16_384, small: 8) }

    /// The rows that the reader would get from the whole ring.
    private var rowCount: Double
    private let rowByteCount: Double
    let partitionRowCount: Double
    /// Grows with every window, because a reader that discards rows needs more than it asks for.
    private var minimumRowCount: Int = 1

    /// - Parameter liveRowCount: how many rows of each partition the reader takes at most.
    init(rowCount: Double, partitionCount: Double, byteCount: Double, liveRowCount: Int) {
        self.partitionRowCount = max(1, min(Double(liveRowCount), rowCount / max(1, partitionCount)))
        self.rowCount = max(1, partitionCount) * partitionRowCount
        self.rowByteCount = max(1, byteCount / max(1, rowCount))
    }

    /// Whether a run of one shard's tokens probably has enough rows for a visit.
    func isDense(runShare: Double, wantedRowCount: Int) -> Bool {
        let rows: Double = rowCount * runShare
        return rows >= 2 * partitionRowCount
            && (rows >= Double(min(ScanForecast.directRowCount, wantedRowCount))
                || rows * rowByteCount >= ScanForecast.directByteCount)
    }

    /// Returns a window with two standard deviations to spare, unless another window would cost less than those rows.
    mutating func window(rowCount wanted: Int, byteCount: Int, shardCount: Int) -> Window {
        let rows: Double = min(
            Double(min(max(wanted, minimumRowCount), ScanForecast.rowLimit)), Double(byteCount) / rowByteCount)
        let partitions: Double = rows / partitionRowCount
        let spare: Double = min(
            2 * partitions.squareRoot() * partitionRowCount, Double(ScanForecast.rowsPerRequest * shardCount))
        let padded: Double = (partitions + 1) * partitionRowCount + spare
        minimumRowCount = min(ScanForecast.rowLimit, minimumRowCount * 8)
        let expected: Double = min(padded, rowCount, Double(2 * ScanForecast.rowLimit))
        return Window(
            share: padded / rowCount, rowCount: Int(expected),
            byteCount: Int(min(expected * rowByteCount, 2 * Double(byteCount))))
    }

    mutating func observe(rowCount found: Int, deferredCount: Int, in share: Double) {
        rowCount = max(rowCount / 16, (Double(found) + Double(deferredCount) * partitionRowCount) / share)
    }
}
