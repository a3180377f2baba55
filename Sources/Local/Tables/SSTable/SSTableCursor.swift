package import CommitLog
package import DataModel
internal import Primitives

/// Iterates over the data that a command selects from one SSTable: partitions ascending, rows in either direction.
///
/// It is confined to its shard's event loop. A call that needs a block that is not in memory returns `.blocked` without
/// advancing, and resumes when repeated after `load`. The cursor retains its SSTable and the blocks that it points
/// into.
package final class SSTableCursor: SourceCursor {
    /// The state of `nextPartition`.
    enum PartitionStage {
        /// Checks the Bloom filter for a single-partition read.
        case checkFilter(Token)
        /// Finds the block where the selected partitions start.
        case seek
        /// Fetches the block at `location` and enters it.
        case fetch(Entry)
        /// Examines the segments from `segmentIndex` onward.
        case scan
        /// Moves to the next block.
        case advance
        /// Seeks past skipped tokens to the block with this one.
        case leap(Token)
        /// Seeks to the partition's last block, skipping its remaining rows.
        case skip
        /// Finds the static row, which is in an earlier block of the partition.
        case header
        /// Fetches the partition's tombstones.
        case deletions
        /// The static row is the head of a large row.
        case staticHead
        /// Fetches the chunks of that row.
        case staticChunks
        /// The cursor is on a partition.
        case ready
        case ended
    }

    /// Where the search for a partition continues in a newly fetched block.
    enum Entry {
        case start
        case first
        case afterPartition
    }

    let table: SSTable
    let command: ReadCommand
    var fetcher: BlockFetcher
    var stage: PartitionStage = .seek
    var indexCursor: BlockIndexCursor
    /// The data block that `indexCursor` points to.
    var location = BlockLocation(offset: 0, storedByteCount: 0)
    /// The block that contains the current row.
    var block: Block?
    var segmentIndex = 0
    /// Whether `indexCursor` has moved away from `block`.
    var hasLeftBlock = false
    private var isPastStart = false
    let isOnePartition: Bool
    private let fullySelectedTokens: (after: Token, before: Token)?
    /// The tokens to skip, along with any corruption in them.
    private let avoided: TokenRanges?
    /// The avoided tokens and the hidden ones.
    private let skipped: SkippedTokens?
    /// The start and the error of a skipped corrupt range, kept until its end is known.
    private var skippedCorruption: (ordinal: UInt64, reason: StorageError)?

    package private(set) var token: Token = .minimum
    package private(set) var key = UnsafeRawBufferPointer(start: nil, count: 0)
    package var partitionDeletion: Deletion = .none
    package internal(set) var staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    package var rangeDeletions: [RangeDeletion] = []
    private var keyBlock: Block?
    private var staticBlock: Block?
    /// The location of the partition's first block, if it is needed only for the static row.
    private var headerLocation: BlockLocation?

    // Row iteration state.
    var slices: [ClusteringSlice] = []
    var sliceIndex = 0
    var rowStage: RowStage = .done
    var rows = SegmentRows()

    /// Created at the first partition that has tombstones.
    private(set) var deletions: DeletionsCursor?

    /// Nil if large rows are read whole.
    let selection: CellSelection?
    /// Created at the first large row and the first large static row.
    var rowAssembler: RowAssembler?
    var staticAssembler: RowAssembler?

    init(
        _ table: SSTable, _ command: ReadCommand, selecting selection: CellSelection?, cache: BlockCache?,
        avoiding avoided: TokenRanges?, in stripe: TokenStripe?
    ) {
        self.selection = selection
        self.avoided = avoided
        self.skipped = SkippedTokens(in: table, command.partitions, avoided: avoided, wanted: stripe)
        self.table = table
        self.command = command
        self.fullySelectedTokens = command.fullySelectedTokens
        self.indexCursor = BlockIndexCursor(table.rows)
        if case .one(let token, _) = command.partitions {
            self.isOnePartition = true
            self.fetcher = BlockFetcher(table, cache: cache, isScan: false)
            if !table.mightContain(token) || skipped?.contains(token) == true {
                stage = .ended
            } else if table.filterParts != nil {
                stage = .checkFilter(token)
            }
        } else {
            self.isOnePartition = false
            self.fetcher = BlockFetcher(table, cache: cache, isScan: true)
            if let tokens = table.tokens, command.partitions.intersects(tokens) {} else { stage = .ended }
        }
    }

    package var clustering: UnsafeRawBufferPointer { rows.clustering }
    package var row: UnsafeRawBufferPointer { rows.body }
    var ordinal: UInt64 { token.ordinal }

    package func load() async throws(StorageError) {
        do throws(StorageError) {
            if let blockedAssembler { try await blockedAssembler.load() } else { try await fetcher.load() }
        } catch .damaged where avoided != nil {
            // The step that needs the block fails again and handles the corruption.
        }
    }

    package func nextPartition() throws(StorageError) -> SourceStep {
        if case .ready = stage { leavePartition() }
        while true {
            do throws(StorageError) {
                return try findPartition()
            } catch {
                guard case .damaged = error, avoided != nil else { throw error }
                try skipCorruptBlock(error)
            }
        }
    }

    package var lane: PartitionLane {
        guard let fullySelectedTokens, token > fullySelectedTokens.after, skipped == nil, let block else {
            return PartitionLane(closedAt: token)
        }
        return PartitionLane(block, from: segmentIndex, before: min(fullySelectedTokens.before, table.clip.upperBound))
    }

    /// Errors are ignored here: `nextPartition` encounters them again if the read gets that far.
    package func extend(_ lane: inout PartitionLane, for batch: RowBatch) {
        guard !hasLeftBlock, let left = block, batch.hold(left) else { return }
        stage = .advance
        guard let movement = try? indexCursor.next(&fetcher), apply(movement, .first), case .fetch = stage,
            let next = try? fetcher.block(location)
        else { return lane.enter(nil) }
        lane.enter(next)
        block = consume next
    }

    package func follow(_ lane: PartitionLane) {
        rowStage = .done
        guard lane.isInBlock else { return }
        segmentIndex = lane.index
        stage = .scan
    }

    /// Skips the block that could not be read.
    private func skipCorruptBlock(_ reason: StorageError) throws(StorageError) {
        let first: UInt64
        switch stage {
        case .seek, .advance: first = indexCursor.skipUnreadableBlock()
        case .fetch: first = indexCursor.ordinal ?? 0
        case .checkFilter, .scan, .leap, .skip, .header, .deletions, .staticHead, .staticChunks, .ready, .ended:
            throw reason
        }
        skippedCorruption = skippedCorruption ?? (first, reason)
        stage = .advance
    }

    /// Once the end of a skipped range is known, checks that it is within `avoided`. Previously unknown corruption must
    /// not drop data silently.
    private func checkSkippedRange(upTo block: Block?) throws(StorageError) {
        guard let skippedCorruption, let avoided else { return }
        self.skippedCorruption = nil
        var last: UInt64 = block?.ordinal(0) ?? .max
        if let block, !block.segment(0).flags.contains(.continuesBefore), last > skippedCorruption.ordinal { last -= 1 }
        let (clip, end): (ClosedRange<Token>, Token) = (
            table.clip, Token(ordinal: max(last, skippedCorruption.ordinal))
        )
        let start = Token(ordinal: skippedCorruption.ordinal)
        guard clip.overlaps(start...end), !avoided.contains((start...end).clamped(to: clip)) else { return }
        stage = .ended
        throw skippedCorruption.reason
    }

    private func findPartition() throws(StorageError) -> SourceStep {
        while true {
            switch stage {
            case .ready: return .ready
            case .ended: return .end
            case .checkFilter(let token):
                guard let isPossible = fetcher.mayContain(token.ordinal) else { return .blocked }
                stage = isPossible ? .seek : .ended
            case .seek: if try !seekStart() { return .blocked }
            case .fetch(let entry):
                guard let next = try fetcher.block(location) else { return .blocked }
                block = next
                hasLeftBlock = false
                try checkSkippedRange(upTo: next)
                try enter(next, entry)
            case .scan: scan()
            case .leap(let token): if try !leap(to: token) { return .blocked }
            case .advance:
                switch try indexCursor.next(&fetcher) {
                case .blocked: return .blocked
                case .end:
                    stage = .ended
                    try checkSkippedRange(upTo: nil)
                case .moved(let next):
                    location = next
                    stage = .fetch(.first)
                }
            case .skip:
                let end = ClusteringBound.afterEverything
                let movement: BlockIndexCursor.Movement = try end.span.bytes.withUnsafeBytes {
                    (end) throws(StorageError) in
                    try indexCursor.seek(ordinal, key, end, &fetcher)
                }
                if !apply(movement, .afterPartition) { return .blocked }
            case .header: if try !fetchHeader() { return .blocked }
            case .deletions:
                if try !fetchDeletions() { return .blocked }
                stage = stageAfterDeletions
            case .staticHead: try beginLargeStaticRow()
            case .staticChunks: if try !assembleStaticRow() { return .blocked }
            }
        }
    }

    /// Chooses how to move from the current partition to the next.
    private func leavePartition() {
        rowStage = .done
        guard !isOnePartition, let block else {
            stage = .ended
            return
        }
        if hasLeftBlock || block.segment(segmentIndex).flags.contains(.continuesAfter) {
            stage = .skip
        } else {
            segmentIndex += 1
            stage = .scan
        }
    }

    /// Returns false if blocked.
    private func apply(_ movement: BlockIndexCursor.Movement, _ entry: Entry) -> Bool {
        switch movement {
        case .blocked: return false
        case .end: stage = .ended
        case .moved(let next):
            location = next
            stage = .fetch(entry)
        }
        return true
    }

    /// Moves `indexCursor` to the first selected partition, or directly to the selected rows in a single-partition read.
    private func seekStart() throws(StorageError) -> Bool {
        let start: PartitionPosition = command.partitions.start
        var clustering: [UInt8] = []
        var key: [UInt8] = start.key ?? []
        var token: Token = start.token
        if isOnePartition {
            let slices: [ClusteringSlice] = key.withUnsafeBytes { command.slices(of: token, $0) }
            clustering = (command.isReversed ? slices.last?.end : slices.first?.start) ?? []
        } else if token < table.clip.lowerBound {
            token = table.clip.lowerBound
            key = []
        }
        let ordinal: UInt64 = token.ordinal
        let movement: BlockIndexCursor.Movement = try key.span.bytes.withUnsafeBytes { (key) throws(StorageError) in
            try clustering.span.bytes.withUnsafeBytes { (clustering) throws(StorageError) in
                try indexCursor.seek(ordinal, key, clustering, &fetcher)
            }
        }
        return apply(movement, .start)
    }

    private func enter(_ block: Block, _ entry: Entry) throws(StorageError) {
        switch entry {
        case .first:
            segmentIndex = 0
            stage = .scan
        case .afterPartition:
            guard let index = block.find(ordinal, key) else { throw missingPartitionError() }
            segmentIndex = index + 1
            stage = .scan
        case .start:
            let start: PartitionPosition = command.partitions.start
            let key: [UInt8] = start.key ?? []
            if isOnePartition {
                guard let index = key.withUnsafeBytes({ block.find(start.token.ordinal, $0) }) else {
                    stage = .ended
                    return
                }
                segmentIndex = index
                enterPartition(block, block.segment(index), start.token)
            } else if let index = firstPartitionSegment(in: block) {
                isPastStart = true
                segmentIndex = index
                enterPartition(block, block.segment(index), start.token)
            } else {
                let ordinal: UInt64 = max(start.token, table.clip.lowerBound).ordinal
                segmentIndex = block.lowerBound(ordinal)
                stage = .scan
            }
        }
    }

    /// Returns the segment with the rows of a range's first partition if only its header is in the previous block, or
    /// nil.
    ///
    /// The index points there when the first row has an empty clustering key, because that key is not after the seek
    /// target.
    private func firstPartitionSegment(in block: Block) -> Int? {
        let start: PartitionPosition = command.partitions.start
        guard let key = start.key, !start.isAfter, table.clip.contains(start.token),
            skipped?.contains(start.token) != true
        else { return nil }
        return key.withUnsafeBytes { key in
            guard let index = block.find(start.token.ordinal, key),
                block.segment(index).flags.contains(.continuesBefore),
                !command.partitions.end.isBefore(start.token, key)
            else { return nil }
            return index
        }
    }

    /// Advances to the next segment that starts a selected partition. Hot: once per scanned partition.
    private func scan() {
        guard let block else {
            stage = .ended
            return
        }
        while segmentIndex < block.segmentCount {
            let segment: BlockSegment = block.segment(segmentIndex)
            let token = Token(ordinal: block.ordinal(segmentIndex))
            let isWithin: Bool = token < fullySelectedTokens?.before ?? .minimum
            if token > table.clip.upperBound || !isWithin && command.partitions.end.isBefore(token, segment.key) {
                stage = .ended
                return
            }
            if let skipped, skipped.contains(token) {
                segmentIndex += 1
                continue
            }
            if !segment.flags.contains(.continuesBefore), isPastStart || isAfterStart(token, segment.key) {
                isPastStart = true
                enterPartition(block, segment, token)
                return
            }
            segmentIndex += 1
        }
        stage = .advance
        // Corrupt blocks can be avoided only one by one.
        guard let skipped, avoided == nil, case let last = Token(ordinal: block.ordinal(block.segmentCount - 1)),
            skipped.contains(last)
        else { return }
        let end: Token = min(table.clip.upperBound, command.partitions.end.token)
        stage = skipped.end(from: last).flatMap { $0 <= end ? .leap($0) : nil } ?? .ended
    }

    /// Returns false if blocked.
    private func leap(to token: Token) throws(StorageError) -> Bool {
        let start: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
        let movement: BlockIndexCursor.Movement = try indexCursor.seek(token.ordinal, start, start, &fetcher)
        guard case .moved(let next) = movement, next == location else { return apply(movement, .first) }
        stage = .advance
        return true
    }

    private func isAfterStart(_ token: Token, _ key: UnsafeRawBufferPointer) -> Bool {
        token >= table.clip.lowerBound && command.partitions.start.isBefore(token, key)
    }

    private func enterPartition(_ block: Block, _ segment: BlockSegment, _ token: Token) {
        self.token = token
        key = segment.key
        if keyBlock !== block { keyBlock = block }
        staticRow = segment.staticRow
        staticBlock = nil
        partitionDeletion = .none
        if !rangeDeletions.isEmpty { rangeDeletions = [] }
        slices = command.slices(of: token, key)
        beginRows()
        let isStaticElsewhere: Bool = segment.flags.contains(.hasStaticRow) && !segment.flags.contains(.staticRow)
        headerLocation = nil
        if isStaticElsewhere { stage = .header } else { beginDeletions(of: segment) }
    }

    /// Fetches the partition's first block for its static row. Returns false if blocked.
    private func fetchHeader() throws(StorageError) -> Bool {
        if headerLocation == nil {
            var indexCursor = BlockIndexCursor(table.rows)
            let start = UnsafeRawBufferPointer(start: nil, count: 0)
            switch try indexCursor.seek(ordinal, key, start, &fetcher) {
            case .blocked: return false
            case .end: throw missingPartitionError()
            case .moved(let found): headerLocation = found
            }
        }
        guard let headerLocation, let first = try fetcher.block(headerLocation) else { return false }
        guard let index = first.find(ordinal, key) else { throw missingPartitionError() }
        staticRow = first.segment(index).staticRow
        staticBlock = first
        beginDeletions(of: first.segment(index))
        return true
    }

    private func beginDeletions(of segment: BlockSegment) {
        guard segment.flags.contains(.hasDeletions) else {
            deletions?.end()
            stage = stageAfterDeletions
            return
        }
        if deletions == nil { deletions = DeletionsCursor(table, command) }
        deletions?.begin(slices)
        stage = .deletions
    }

    private var stageAfterDeletions: PartitionStage { RowHead.isHead(staticRow) ? .staticHead : .ready }

    func missingPartitionError() -> StorageError {
        .damaged(file: table.path, offset: location.offset, reason: "an index leads to a block without the partition")
    }
}
