import Primitives

/// The number of a row, which is the same in every index, SSTable and replica (docs/decisions/index-filters.md).
///
///     number := the first 40 bits of the token · 24 bits of a hash of the clustering key, or 0 for a whole partition
///
/// Two rows can share a number. That only adds a candidate, which the coordinator rejects.
enum RowNumber {
    static var rowMask: UInt64 { 0xFF_FFFF }

    /// Hot: once per entry of a filter (Benchmarks/filters.py).
    ///
    /// - Parameter rowKey: an encoded `IndexedRowKey`.
    @inline(__always)
    static func of(_ rowKey: UnsafeRawBufferPointer) -> UInt64 {
        guard rowKey.count >= 11 else { return 0 }
        let partition: UInt64 = UInt64(bigEndian: rowKey.loadUnaligned(fromByteOffset: 1, as: UInt64.self)) & ~rowMask
        let start: Int = 11 &+ (Int(rowKey[9]) << 8 | Int(rowKey[10]))
        guard start < rowKey.count else { return partition }
        return partition | max(1, UInt64(Checksum.crc32c(UnsafeRawBufferPointer(rebasing: rowKey[start...]))) & rowMask)
    }

    /// Returns the last number that a number stands for.
    @inline(__always)
    static func last(_ number: UInt64) -> UInt64 { number & rowMask == 0 ? number | rowMask : number }
}

extension [UInt64] {
    /// Sorts evenly spread numbers in linear time.
    mutating func sortByBuckets() { withUnsafeMutableBufferPointer { Self.sortByBuckets($0) } }

    private static func sortByBuckets(_ numbers: UnsafeMutableBufferPointer<UInt64>) {
        var (low, high, isSorted): (UInt64, UInt64, Bool) = (.max, 0, true)
        for number in numbers {
            isSorted = isSorted && number >= high
            (low, high) = (Swift.min(low, number), Swift.max(high, number))
        }
        if isSorted { return }
        let bitCount: Int = Swift.min(16, Int.bitWidth - numbers.count.leadingZeroBitCount)
        let shift: UInt64 = UInt64(Swift.max(0, 64 - (high - low).leadingZeroBitCount - bitCount))
        var starts: [UInt32] = [UInt32](repeating: 0, count: 1 << bitCount + 1)
        for number in numbers { starts[Int((number &- low) &>> shift)] &+= 1 }
        for bucket in 1..<starts.count { starts[bucket] &+= starts[bucket &- 1] }
        for number in [UInt64](numbers).reversed() {
            let bucket: Int = Int((number &- low) &>> shift)
            starts[bucket] &-= 1
            unsafe numbers[Int(starts[bucket])] = number
        }
        for bucket in 1..<starts.count where starts[bucket] &- starts[bucket &- 1] > 24 {
            sortByBuckets(
                UnsafeMutableBufferPointer(rebasing: unsafe numbers[Int(starts[bucket - 1])..<Int(starts[bucket])]))
        }
        for index in 1..<numbers.count {
            let number: UInt64 = unsafe numbers[index]
            var slot: Int = index
            while slot > 0, unsafe numbers[slot &- 1] > number {
                unsafe numbers[slot] = numbers[slot &- 1]
                slot &-= 1
            }
            unsafe numbers[slot] = number
        }
    }
}

extension Range<Int> {
    /// Binary search for the first index at which `isBefore` is false.
    @inline(__always)
    func boundary(_ isBefore: (Int) -> Bool) -> Int {
        var (low, high): (Int, Int) = (lowerBound, upperBound)
        while low < high {
            let middle: Int = (low &+ high) >> 1
            if isBefore(middle) { low = middle &+ 1 } else { high = middle }
        }
        return low
    }
}
