import Storage

/// Decides how one table is fetched from one source, from the sizes on both nodes and the free disk space.
struct TransferPlan: Sendable, Equatable {
    enum Method: Sendable {
        /// The SSTables that the source offers, or the wanted blocks of them, and the rest as rows.
        case files
        /// All rows, merged at the source.
        case rows
        case differences
    }

    private(set) var method: Method
    /// A high estimate of what will be stored.
    let expectedByteCount: Int
    /// A low estimate. The stream is refused only if this does not fit.
    private(set) var neededByteCount: Int
    /// A high estimate of the partitions that arrive as rows.
    let partitionCount: Int
    private let source: CaptureSize?
    private let fileByteCount: Int
    private let copiesBlocks: Bool

    /// - Parameters:
    ///   - source: nil if it can neither compare nor merge entire SSTables.
    ///   - ownByteCount: what this node has of the ranges.
    init(
        _ opened: StreamMessages.Opened, source: CaptureSize?, ownByteCount: Int, compares: Bool,
        copiesBlocks: Bool = false
    ) {
        let limit: Int = StreamMessages.sizeLimit
        self.source = source
        let offered: Int = opened.files.reduce(0) { min(limit, $0 + min(limit, $1.byteCount)) }
        self.fileByteCount = copiesBlocks ? min(offered, source?.storedByteCount ?? offered) : offered
        self.copiesBlocks = copiesBlocks
        self.method = source != nil && compares ? .differences : .files
        self.partitionCount = max(min(limit, opened.restPartitionCount), source?.partitionCount ?? 0)
        guard let source else {
            self.expectedByteCount = fileByteCount + min(limit, opened.restByteCount)
            self.neededByteCount = fileByteCount
            return
        }
        self.expectedByteCount = compares ? max(0, source.mergedByteCount - ownByteCount) : source.storedByteCount
        // Sizes cannot tell how much two replicas differ.
        self.neededByteCount = compares ? 0 : TransferPlan.lowEstimate(of: source)
    }

    /// The margin covers the errors of sampling and of compression.
    static func lowEstimate(of source: CaptureSize) -> Int { source.mergedByteCount - source.mergedByteCount / 8 }

    /// Returns the space for storing entire SSTables and compacting their duplicates.
    static func spaceForFiles(_ byteCount: Int, of source: CaptureSize) -> Int {
        byteCount + min(byteCount, 2 * max(0, byteCount - source.mergedByteCount))
    }

    /// Whether this node has so little that copying all costs hardly more than comparing.
    static func isLittle(_ ownByteCount: Int, of sourceByteCount: Int) -> Bool { ownByteCount <= sourceByteCount / 16 }

    /// Returns the plan for the available space. Entire SSTables are faster, but bring the source's duplicates.
    func fitted(into availableByteCount: Int) -> TransferPlan {
        guard method == .files, let source, fileByteCount > 0 else { return self }
        // Merging would save nothing, and would mix time windows.
        if copiesBlocks, source.storedByteCount - source.mergedByteCount <= source.mergedByteCount / 32 { return self }
        var plan: TransferPlan = self
        let needed: Int = TransferPlan.spaceForFiles(max(source.storedByteCount, fileByteCount), of: source)
        // Each shard that shares an SSTable offers all its bytes.
        let isShared: Bool = fileByteCount > source.storedByteCount + source.storedByteCount / 8
        if isShared || needed > availableByteCount {
            plan.method = .rows
        } else {
            plan.neededByteCount = max(neededByteCount, fileByteCount)
        }
        return plan
    }
}
