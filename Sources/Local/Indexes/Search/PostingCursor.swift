/// The bytes of a posting list or another index value, with the owner that keeps them alive.
struct RetainedBytes {
    private final class Copy {
        let bytes: UnsafeMutableRawBufferPointer

        init(_ source: [UInt8]) {
            bytes = .allocate(byteCount: source.count, alignment: 8)
            bytes.copyBytes(from: source)
        }

        deinit { bytes.deallocate() }
    }

    let bytes: UnsafeRawBufferPointer
    private let owner: AnyObject

    init(_ bytes: UnsafeRawBufferPointer, owner: AnyObject) {
        self.bytes = bytes
        self.owner = owner
    }

    init(copying source: [UInt8]) {
        let copy: Copy = Copy(source)
        self.init(UnsafeRawBufferPointer(copy.bytes), owner: copy)
    }
}

/// A set of posting list cursors and the memory that backs them.
final class PostingCursors {
    let all: UnsafeMutableBufferPointer<PostingCursor>
    private let lists: [RetainedBytes]
    private let documents: UnsafeMutablePointer<UInt32>

    init(_ lists: [RetainedBytes]) {
        self.lists = lists
        self.all = .allocate(capacity: lists.count)
        self.documents = .allocate(capacity: max(1, lists.count * PostingListBuilder.blockCount))
        for (index, list) in lists.enumerated() {
            let buffer: UnsafeMutablePointer<UInt32> = unsafe documents + index * PostingListBuilder.blockCount
            unsafe all.initializeElement(at: index, to: PostingCursor(list.bytes, buffer: buffer))
        }
    }

    deinit {
        all.deallocate()
        documents.deallocate()
    }

    var isCorrupt: Bool { all.contains(where: \.isCorrupt) }
}

/// Moves forward through a posting list. It decodes only the blocks that it stops in.
///
/// Hot: the inner loop of every text search (Benchmarks/search.py). A malformed list ends early and sets `isCorrupt`.
struct PostingCursor {
    /// A sentinel greater than all document numbers.
    static let end: Int = .max

    private let list: UnsafeRawBufferPointer
    private let documents: UnsafeMutablePointer<UInt32>
    private(set) var count: Int = 0
    private(set) var isCorrupt: Bool = false
    /// The number of the last block, which has no skip entry.
    private var lastBlock: Int = 0
    private var lastDocument: Int = -1

    /// The block that `skip` has reached, and its last document, which is `end` after the last block.
    private var block: Int = 0
    private(set) var blockEnd: Int = -1
    private var decodedBlock: Int = -1
    private var frequencies: (offset: Int, width: Int) = (0, 0)
    private var lengths: (offset: Int, width: Int) = (0, 0)
    private var index: Int = 0
    /// The document that `seek` has reached.
    private(set) var document: Int = -1

    private var weight: Double = 0
    private var averageLength: Double = 1
    private var slope: Double = 0
    /// The smallest damping per occurrence in the last block.
    private var lastDamping: Double = 0
    /// An upper bound on the scores in the list.
    private(set) var highestScore: Double = 0
    /// An upper bound on the scores in the current block.
    private(set) var highestScoreInBlock: Double = 0

    /// - Parameter buffer: space for the decoded documents of one block.
    init(_ list: UnsafeRawBufferPointer, buffer: UnsafeMutablePointer<UInt32>) {
        (self.list, self.documents) = (list, buffer)
        count = PostingCursor.count(of: list)
        lastBlock = (count - 1) / PostingListBuilder.blockCount
        guard count > 0, blocksOffset <= list.count, let last = decode(lastBlock) else {
            fail()
            return
        }
        lastDocument = last
        blockEnd = lastDocument(of: 0)
    }

    static func count(of list: UnsafeRawBufferPointer) -> Int { list.count < 4 ? 0 : Int(list.littleEndian32(at: 0)) }

    /// Prepares the scores. Call it before the cursor moves.
    mutating func prepareScores(_ weight: Double, averageLength: Double) {
        guard !isCorrupt else { return }
        (self.weight, self.averageLength, slope) = (weight, averageLength, BM25.slope(averageLength: averageLength))
        lastDamping = .infinity
        for index in 0..<(count - lastBlock * PostingListBuilder.blockCount) {
            let damping: Double = BM25.damping(unpack(lengths, index), slope: slope)
            lastDamping = min(lastDamping, damping / Double(unpack(frequencies, index) &+ 1))
        }
        var minimumDamping: Double = lastDamping
        for block in 0..<lastBlock { minimumDamping = min(minimumDamping, leastDamping(of: block)) }
        highestScore = weight / (1 + minimumDamping)
        updateBlockBound()
    }

    /// Moves to the first block that may contain a document at or after `target`, without decoding it.
    @inline(__always)
    mutating func skip(to target: Int) {
        if blockEnd >= target { return }
        while blockEnd < target {
            block &+= 1
            blockEnd = block > lastBlock ? PostingCursor.end : lastDocument(of: block)
        }
        updateBlockBound()
    }

    @inline(__always)
    private mutating func updateBlockBound() {
        highestScoreInBlock =
            block > lastBlock ? 0 : weight / (1 + (block == lastBlock ? lastDamping : leastDamping(of: block)))
    }

    /// Moves to the first document at or after `target`.
    @inline(__always)
    mutating func seek(_ target: Int) {
        if document >= target { return }
        skip(to: target)
        if block > lastBlock {
            document = PostingCursor.end
            return
        }
        if block != decodedBlock, decode(block) != blockEnd { return fail() }
        // The last document of the block is not before the target.
        while unsafe Int(documents[index]) < target { index &+= 1 }
        document = unsafe Int(documents[index])
    }

    /// After `seek`, skips documents up to `last` in the current block that score below `minimumScore`, and returns
    /// their count.
    @inline(__always)
    mutating func skipScores(below minimumScore: Double, through last: Int) -> Int {
        let first: Int = index
        while document <= last, document < blockEnd {
            let frequency: Double = Double(unpack(frequencies, index) &+ 1)
            if weight * frequency >= minimumScore * (frequency + BM25.damping(unpack(lengths, index), slope: slope)) {
                break
            }
            index &+= 1
            document = unsafe Int(documents[index])
        }
        return index &- first
    }

    /// The number of documents before the current one.
    var rank: Int { document == PostingCursor.end ? count : decodedBlock * PostingListBuilder.blockCount + index }

    @inline(__always) var frequency: Int { unpack(frequencies, index) &+ 1 }
    @inline(__always) var length: Int { unpack(lengths, index) }

    /// Visits a list's postings in a range of documents, and returns the number of steps.
    @inline(__always)
    static func forEachPosting(
        of list: UnsafeRawBufferPointer, in documents: Range<Int>, _ isCorrupt: inout Bool,
        _ consumer: (borrowing PostingCursor) -> Void
    ) -> Int {
        withUnsafeTemporaryAllocation(of: UInt32.self, capacity: PostingListBuilder.blockCount) { buffer in
            var cursor: PostingCursor = PostingCursor(list, buffer: unsafe buffer.baseAddress.unsafelyUnwrapped)
            cursor.seek(documents.lowerBound)
            while cursor.document < documents.upperBound {
                consumer(cursor)
                cursor.seek(cursor.document &+ 1)
            }
            isCorrupt = isCorrupt || cursor.isCorrupt
            return cursor.count + 32
        }
    }

    /// The score of the current document.
    @inline(__always)
    var score: Double {
        BM25.score(weight, frequency, length, slope: slope)
    }

    @inline(__always)
    private var blocksOffset: Int { skipOffset(lastBlock) }

    @inline(__always)
    private func skipOffset(_ block: Int) -> Int { 4 &+ block &* PostingListBuilder.skipByteCount }

    @inline(__always)
    private func lastDocument(of block: Int) -> Int {
        block == lastBlock ? lastDocument : Int(list.littleEndian32(at: skipOffset(block)))
    }

    /// Returns a lower bound on a block's damping. The stored value assumes the average length at write time. A larger
    /// average shrinks it at most proportionally.
    @inline(__always)
    private func leastDamping(of block: Int) -> Double {
        let stored: Double = Double(Float(bitPattern: list.littleEndian32(at: skipOffset(block) &+ 8)))
        let scaled: Double = Double(Float(bitPattern: list.littleEndian32(at: skipOffset(block) &+ 12))) / averageLength
        return stored < scaled ? stored : scaled
    }

    @inline(__always)
    private func unpack(_ column: (offset: Int, width: Int), _ index: Int) -> Int {
        let bit: Int = index &* column.width
        let bits: UInt64 = list.littleEndian64(at: column.offset &+ bit >> 3) &>> UInt64(truncatingIfNeeded: bit & 7)
        return Int(truncatingIfNeeded: bits) & (1 &<< column.width &- 1)
    }

    /// Decodes the documents of a block and returns the last one, or nil if the block is malformed.
    @inline(never)
    private mutating func decode(_ block: Int) -> Int? {
        let start: Int = blocksOffset + (block == 0 ? 0 : Int(list.littleEndian32(at: skipOffset(block - 1) + 4)))
        guard start + 3 <= list.count, max(list[start], list[start + 1], list[start + 2]) <= 32 else { return nil }
        let postingCount: Int = min(PostingListBuilder.blockCount, count - block * PostingListBuilder.blockCount)
        func after(_ column: (offset: Int, width: Int)) -> Int { column.offset + (postingCount * column.width + 7) / 8 }
        let gaps: (offset: Int, width: Int) = (start + 3, Int(list[start]))
        frequencies = (after(gaps), Int(list[start + 1]))
        lengths = (after(frequencies), Int(list[start + 2]))
        guard after(lengths) + PostingListBuilder.paddingByteCount <= list.count else { return nil }
        var last: Int = block == 0 ? -1 : Int(list.littleEndian32(at: skipOffset(block - 1)))
        for index in 0..<postingCount {
            last &+= unpack(gaps, index) &+ 1
            unsafe documents[index] = UInt32(truncatingIfNeeded: last)
        }
        (decodedBlock, index) = (block, 0)
        return last <= Int(UInt32.max) ? last : nil
    }

    private mutating func fail() {
        (isCorrupt, document, block, blockEnd) = (true, PostingCursor.end, lastBlock + 1, PostingCursor.end)
    }
}
