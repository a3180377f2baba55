import DataModel

/// Sorts a batch of index entries.
///
/// An LSD radix sort orders them by the term bytes that vary and the leading token bytes. An insertion sort then fixes
/// the remainder, which is small unless many rows of one partition have the same term.
enum IndexEntrySort {
    private typealias Entry = IndexRun.Entry
    /// The number of token bytes to sort by. Two distinguish most of a few thousand entries.
    private static let tokenByteCount = 2

    static func sort(_ entries: UnsafeMutableBufferPointer<IndexRun.Entry>, of records: UnsafeRawPointer) {
        if entries.count > 64 { radixSort(entries) }
        if !insertionSort(entries, records) {
            var entries: UnsafeMutableBufferPointer<IndexRun.Entry> = entries
            entries.sort {
                IndexRun.Item(entry: $0, records: records).compare(IndexRun.Item(entry: $1, records: records)) < 0
            }
        }
    }

    private static func radixSort(_ entries: UnsafeMutableBufferPointer<Entry>) {
        guard let first = entries.first else { return }
        var (prefixes, tokens): (UInt64, UInt64) = (0, 0)
        for entry in entries {
            prefixes |= entry.prefix ^ first.prefix
            tokens |= entry.ordinal ^ first.ordinal
        }
        let spare = UnsafeMutableBufferPointer<Entry>.allocate(capacity: entries.count)
        defer { spare.deallocate() }
        var (source, target): (UnsafeMutableBufferPointer<Entry>, UnsafeMutableBufferPointer<Entry>) = (entries, spare)
        for byte in (8 - tokenByteCount)..<8 where tokens >> UInt64(byte * 8) & 0xFF != 0 {
            distribute(source, target) { $0.ordinal >> UInt64(byte * 8) & 0xFF }
            swap(&source, &target)
        }
        for byte in 0..<8 where prefixes >> UInt64(byte * 8) & 0xFF != 0 {
            distribute(source, target) { $0.prefix >> UInt64(byte * 8) & 0xFF }
            swap(&source, &target)
        }
        if source.baseAddress != entries.baseAddress { _ = unsafe entries.update(fromContentsOf: source) }
    }

    /// One pass of the radix sort: a stable counting sort by one byte.
    @inline(__always)
    private static func distribute(
        _ source: UnsafeMutableBufferPointer<Entry>, _ target: UnsafeMutableBufferPointer<Entry>,
        _ byte: (Entry) -> UInt64
    ) {
        withUnsafeTemporaryAllocation(of: Int.self, capacity: 256) { bucketStarts in
            bucketStarts.initialize(repeating: 0)
            for entry in source { unsafe bucketStarts[Int(byte(entry))] &+= 1 }
            var sum = 0
            for value in 0..<256 {
                let count: Int = unsafe bucketStarts[value]
                unsafe bucketStarts[value] = sum
                sum &+= count
            }
            for entry in source {
                let value = Int(byte(entry))
                unsafe target[bucketStarts[value]] = entry
                unsafe bucketStarts[value] &+= 1
            }
        }
    }

    /// Insertion sort. Returns false if it stops early because it needs too many moves.
    private static func insertionSort(_ entries: UnsafeMutableBufferPointer<Entry>, _ records: UnsafeRawPointer) -> Bool
    {
        var steps = 0
        for index in entries.indices.dropFirst() {
            let entry: Entry = unsafe entries[index]
            let item = IndexRun.Item(entry: entry, records: records)
            var slot: Int = index
            while slot > 0, IndexRun.Item(entry: unsafe entries[slot - 1], records: records).compare(item) > 0 {
                unsafe entries[slot] = entries[slot - 1]
                slot -= 1
                steps += 1
            }
            unsafe entries[slot] = entry
            if steps > 16 * entries.count { return false }
        }
        return true
    }
}
