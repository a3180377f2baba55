import DataModel
import Primitives
import Tables

/// A sorted run of terms with their row keys, which is part of an in-memory index.
///
/// It is immutable, so a search can iterate over it while writes continue. `Sendable` is unchecked for that reason: its
/// memory is fully written before it is shared.
package final class IndexRun: @unchecked Sendable {
    /// Holds the fields that decide most comparisons inline. The remainder is in a record:
    ///
    ///     record := [expiry u32] · [length of rest u32, if long] · [term, if over eight bytes]
    ///             · rest: the row key after its token
    package struct Entry {
        /// The first bytes of the term, as an integer.
        package let prefix: UInt64
        /// The row key's token, as an ordinal.
        package let ordinal: UInt64
        /// Where the record continues after the expiry. `hasExpiry` is set if there is one.
        let offset: UInt32
        let termByteCount: UInt16
        /// The length of the row key after its token, or `longRest` if the length is stored in the record.
        let restByteCount: UInt16

        static let longRest: UInt16 = .max
        static let hasExpiry: UInt32 = 0x8000_0000

        fileprivate init(
            prefix: UInt64, ordinal: UInt64, _ term: UnsafeRawBufferPointer, _ rest: UnsafeRawBufferPointer,
            expiry: IndexExpiry, to records: inout ByteWriter
        ) {
            self.prefix = prefix
            self.ordinal = ordinal
            if expiry != .never { records.write(expiry.rawValue) }
            offset = UInt32(truncatingIfNeeded: records.count) | (expiry == .never ? 0 : Entry.hasExpiry)
            termByteCount = UInt16(truncatingIfNeeded: term.count)
            restByteCount = UInt16(clamping: rest.count)
            if restByteCount == Entry.longRest { records.write(UInt32(truncatingIfNeeded: rest.count)) }
            if term.count > 8 { records.write(term) }
            records.write(rest)
        }
    }

    /// An entry with a pointer to its run's records.
    package struct Item {
        package let entry: Entry
        let records: UnsafeRawPointer

        private var record: UnsafeRawPointer { unsafe records + Int(entry.offset & ~Entry.hasExpiry) }
        private var hasLongTerm: Bool { entry.termByteCount > 8 }
        private var termStart: UnsafeRawPointer { unsafe record + (entry.restByteCount == Entry.longRest ? 4 : 0) }

        /// The row key without its header and token.
        @inline(__always)
        var rest: UnsafeRawBufferPointer {
            let start: UnsafeRawPointer = unsafe termStart + (hasLongTerm ? Int(entry.termByteCount) : 0)
            guard entry.restByteCount == Entry.longRest else {
                return UnsafeRawBufferPointer(start: start, count: Int(entry.restByteCount))
            }
            let count = UInt32(bigEndian: unsafe record.loadUnaligned(as: UInt32.self))
            return UnsafeRawBufferPointer(start: start, count: Int(count))
        }

        var expiry: IndexExpiry {
            guard entry.offset & Entry.hasExpiry != 0 else { return .never }
            let stored: UInt32 = unsafe (record - IndexExpiry.byteCount).loadUnaligned(as: UInt32.self)
            return IndexExpiry(rawValue: UInt32(bigEndian: stored))
        }

        package var rowKey: [UInt8] {
            var writer = ByteWriter(capacity: 64)
            writeRowKey(to: &writer)
            return writer.array()
        }

        @inline(__always)
        func writeRowKey(to writer: inout ByteWriter) {
            writer.write(IndexedRowKey.header)
            writer.write(entry.ordinal)
            writer.write(rest)
        }

        @inline(__always)
        func withTerm<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            if hasLongTerm {
                return body(UnsafeRawBufferPointer(start: termStart, count: Int(entry.termByteCount)))
            }
            return withUnsafeBytes(of: entry.prefix.bigEndian) {
                body(UnsafeRawBufferPointer(rebasing: $0[..<Int(entry.termByteCount)]))
            }
        }

        /// Returns a negative value, zero or a positive value if the term sorts before, equal to or after that of
        /// `other`.
        ///
        /// Hot: dominates sorting.
        @inline(__always)
        func compareTerm(_ other: Item) -> Int {
            if entry.prefix != other.entry.prefix { return entry.prefix < other.entry.prefix ? -1 : 1 }
            // Terms of up to eight bytes are fully determined by their prefix and length.
            if !hasLongTerm, !other.hasLongTerm { return Int(entry.termByteCount) &- Int(other.entry.termByteCount) }
            return withTerm { term in other.withTerm { ByteOrder.compare(term, $0) } }
        }

        @inline(__always)
        func compare(_ other: Item) -> Int {
            let order: Int = compareTerm(other)
            if order != 0 { return order }
            if entry.ordinal != other.entry.ordinal { return entry.ordinal < other.entry.ordinal ? -1 : 1 }
            return ByteOrder.compare(rest, other.rest)
        }

        /// Returns a negative value, zero or a positive value if the row key is before, at or after `bound`.
        func compare(_ bound: RowKeyBound) -> Int {
            if entry.ordinal != bound.ordinal { return entry.ordinal < bound.ordinal ? -1 : 1 }
            return bound.rest.withUnsafeBytes { ByteOrder.compare(rest, $0) }
        }
    }

    private let entries: UnsafeMutableBufferPointer<Entry>
    private let records: ByteWriter
    private let start: UnsafeRawPointer

    /// Takes ownership of sorted entries.
    fileprivate init(_ entries: UnsafeMutableBufferPointer<Entry>, _ records: consuming ByteWriter) {
        self.entries = entries
        self.start = records.withUnsafeBytes { unsafe $0.baseAddress.unsafelyUnwrapped }
        self.records = records
    }

    deinit {
        entries.deallocate()
    }

    package var count: Int { entries.count }

    var byteCount: Int { entries.count * MemoryLayout<Entry>.stride + records.capacityByteCount }

    /// The item is valid for the lifetime of the run.
    @inline(__always)
    package subscript(index: Int) -> Item { Item(entry: unsafe entries[index], records: start) }

    /// Binary search for the first entry from `start` for which `isBefore` is false.
    private func firstIndex(from start: Int, where isBefore: (Item) -> Bool) -> Int {
        (start..<count).boundary { isBefore(self[$0]) }
    }

    /// Returns the index of the first entry whose term is not less than `term`.
    package func lowerBound(_ term: [UInt8]) -> Int {
        term.withUnsafeBytes { term in
            let prefix: UInt64 = ByteOrder.prefix(term)
            return firstIndex(from: 0) { item in
                if item.entry.prefix != prefix { return item.entry.prefix < prefix }
                return item.withTerm { ByteOrder.compare($0, term) } < 0
            }
        }
    }

    /// Returns the first entry after `start`, which precedes `bound`, that is at or after `bound`, or that has a different term.
    func index(of bound: RowKeyBound, from start: Int) -> Int {
        let term: Item = self[start]
        if start + 1 == count || self[start + 1].compareTerm(term) != 0 { return start + 1 }
        return firstIndex(from: start) { $0.compareTerm(term) == 0 && $0.compare(bound) < 0 }
    }

    /// Returns the first entry from `start` that has a different term.
    func end(from start: Int) -> Int {
        let term: Item = self[start]
        if start + 1 == count || self[start + 1].compareTerm(term) != 0 { return start + 1 }
        return firstIndex(from: start) { $0.compareTerm(term) == 0 }
    }
}

/// A lower or upper bound on the row keys of a search.
struct RowKeyBound {
    let ordinal: UInt64
    let rest: [UInt8]

    /// - Parameter bytes: an encoded row key or a result of `IndexedRowKey.bound`. Returns nil if it is after all row
    ///   keys.
    init?(_ bytes: [UInt8]) {
        guard let header = bytes.first, header >= IndexedRowKey.header else {
            self.ordinal = 0
            self.rest = []
            return
        }
        guard header == IndexedRowKey.header else { return nil }
        self.ordinal = bytes.dropFirst().withUnsafeBytes { ByteOrder.prefix($0) }
        self.rest = Array(bytes.dropFirst(9))
    }
}

/// An unsorted buffer of terms with their row keys.
struct IndexEntryBatch: ~Copyable {
    private var entries: [IndexRun.Entry] = []
    private var records = ByteWriter(capacity: 16)

    /// Record offsets are 31 bits wide.
    static let recordsByteLimit = 1 << 30

    var count: Int { entries.count }
    var isLong: Bool { records.count >= IndexEntryBatch.recordsByteLimit }

    var byteCount: Int { entries.capacity &* MemoryLayout<IndexRun.Entry>.stride &+ records.capacityByteCount }

    /// Hot: once per index for each row written.
    ///
    /// - Parameter rowKey: an encoded `IndexedRowKey`.
    mutating func add(_ term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer, expiry: IndexExpiry) {
        require(rowKey.count >= 9, "a place has a token")
        entries.append(
            IndexRun.Entry(
                prefix: ByteOrder.prefix(term),
                ordinal: UInt64(bigEndian: rowKey.loadUnaligned(fromByteOffset: 1, as: UInt64.self)), term,
                UnsafeRawBufferPointer(rebasing: rowKey[9...]), expiry: expiry, to: &records))
    }

    consuming func sorted() -> IndexRun {
        let sorted = UnsafeMutableBufferPointer<IndexRun.Entry>.allocate(capacity: entries.count)
        _ = unsafe sorted.initialize(from: entries)
        // A grown buffer has up to twice the capacity it needs.
        var exact = ByteWriter(capacity: records.count)
        records.withUnsafeBytes { exact.write($0) }
        exact.withUnsafeBytes { records in
            if let start = records.baseAddress { IndexEntrySort.sort(sorted, of: start) }
        }
        return IndexRun(sorted, exact)
    }
}

extension IndexRun {
    static func merged(_ first: IndexRun, _ second: IndexRun) -> IndexRun {
        let entries = UnsafeMutableBufferPointer<Entry>.allocate(capacity: first.count + second.count)
        var records = ByteWriter(capacity: first.records.count + second.records.count)
        var count = 0
        var merge = IndexRunMerge([first, second])
        while let item = merge.next() {
            item.withTerm { term in
                let entry = Entry(
                    prefix: item.entry.prefix, ordinal: item.entry.ordinal, term, item.rest, expiry: item.expiry,
                    to: &records)
                unsafe entries.initializeElement(at: count, to: entry)
            }
            count += 1
        }
        return IndexRun(UnsafeMutableBufferPointer(start: entries.baseAddress, count: count), records)
    }
}
