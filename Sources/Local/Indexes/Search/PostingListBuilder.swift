/// Builds a term's posting list: its documents, with their term frequencies and lengths (docs/formats/sstable.md).
struct PostingListBuilder {
    static let blockCount: Int = 128
    static let skipByteCount: Int = 16
    /// Zeros at the end, so that any number can be read with one 64-bit load.
    static let paddingByteCount: Int = 8

    private var skips: [UInt8] = []
    private var blocks: [UInt8] = []
    /// The postings of the last block: the document in the upper half, the frequency in the lower.
    private var tail: [UInt64] = []
    /// The document after the last one in `blocks`.
    private var firstFree: UInt32 = 0

    var count: Int { skips.count / PostingListBuilder.skipByteCount * PostingListBuilder.blockCount + tail.count }

    /// Counts occurrences in the newest document, and returns the builder's growth in bytes.
    ///
    /// Hot: once per indexed token.
    ///
    /// - Parameter documents: must contain all documents before this one.
    @inline(__always)
    mutating func add(_ document: Int, _ documents: borrowing DocumentList, frequency: UInt64 = 1) -> Int {
        let last: Int = tail.count &- 1
        if last >= 0, tail[last] >> 32 == UInt64(truncatingIfNeeded: document) {
            tail[last] &+= frequency
            return 0
        }
        let before: Int = tail.capacity
        let packedByteCount: Int = tail.count == PostingListBuilder.blockCount ? pack(documents) : 0
        tail.append(UInt64(truncatingIfNeeded: document) << 32 | frequency)
        return packedByteCount &+ 8 &* (tail.capacity &- before)
    }

    func encoded(_ documents: borrowing DocumentList) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(skips.count + blocks.count + 4 * tail.count + 24)
        bytes.appendLittleEndian(UInt32(count))
        bytes += skips
        bytes += blocks
        PostingListBuilder.append(tail, from: firstFree, documents, to: &bytes)
        bytes += repeatElement(0, count: PostingListBuilder.paddingByteCount)
        return bytes
    }

    @inline(never)
    private mutating func pack(_ documents: borrowing DocumentList) -> Int {
        let before: Int = blocks.capacity + skips.capacity
        PostingListBuilder.append(tail, from: firstFree, documents, to: &blocks)
        let average: Double = documents.averageLength
        let slope: Double = BM25.slope(averageLength: average)
        var minimumDamping: Double = .infinity
        for posting in tail {
            let damping: Double = BM25.damping(documents.length(of: Int(posting >> 32)), slope: slope)
            minimumDamping = min(minimumDamping, damping / Double(posting & 0xFFFF_FFFF))
        }
        firstFree = UInt32(tail[tail.count - 1] >> 32) + 1
        skips.appendLittleEndian(firstFree - 1)
        skips.appendLittleEndian(UInt32(blocks.count))
        skips.appendLittleEndian(Float(minimumDamping).bitPattern)
        skips.appendLittleEndian(Float(minimumDamping * average).bitPattern)
        tail.removeAll(keepingCapacity: true)
        return blocks.capacity + skips.capacity - before
    }

    private static func append(
        _ postings: [UInt64], from firstFree: UInt32, _ documents: borrowing DocumentList, to bytes: inout [UInt8]
    ) {
        let count: Int = postings.count
        withUnsafeTemporaryAllocation(of: UInt32.self, capacity: 3 * blockCount) { numbers in
            var free: UInt32 = firstFree
            for index in 0..<count {
                let document: UInt32 = UInt32(postings[index] >> 32)
                unsafe numbers[index] = document - free
                unsafe numbers[count + index] = UInt32(truncatingIfNeeded: postings[index]) - 1
                unsafe numbers[2 * count + index] = UInt32(documents.length(of: Int(document)))
                free = document + 1
            }
            let head: Int = bytes.count
            bytes += repeatElement(0, count: 3)
            for column in 0..<3 {
                bytes[head + column] = append(unsafe numbers[(column * count)..<((column + 1) * count)], to: &bytes)
            }
        }
    }

    /// Bit-packs numbers at the width that the largest needs, and returns that width.
    private static func append(_ numbers: Slice<UnsafeMutableBufferPointer<UInt32>>, to bytes: inout [UInt8]) -> UInt8 {
        let width: Int = 32 - numbers.reduce(0, |).leadingZeroBitCount
        var (bits, bitCount): (UInt64, Int) = (0, 0)
        for number in numbers {
            bits |= UInt64(number) &<< UInt64(bitCount)
            bitCount += width
            while bitCount >= 8 {
                bytes.append(UInt8(truncatingIfNeeded: bits))
                (bits, bitCount) = (bits >> 8, bitCount - 8)
            }
        }
        if bitCount > 0 { bytes.append(UInt8(truncatingIfNeeded: bits)) }
        return UInt8(width)
    }
}

extension [UInt8] {
    mutating func appendLittleEndian(_ number: some FixedWidthInteger) {
        Swift.withUnsafeBytes(of: number.littleEndian) { append(contentsOf: $0) }
    }
}

extension UnsafeRawBufferPointer {
    /// The caller has checked the bounds.
    @inline(__always)
    func littleEndian32(at offset: Int) -> UInt32 {
        UInt32(littleEndian: unsafe loadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }

    /// The caller has checked the bounds.
    @inline(__always)
    func littleEndian64(at offset: Int) -> UInt64 {
        UInt64(littleEndian: unsafe loadUnaligned(fromByteOffset: offset, as: UInt64.self))
    }
}
