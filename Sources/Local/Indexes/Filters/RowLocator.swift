import CommitLog
import Environment
import Primitives
import Tables

/// Maps row numbers to the positions of their documents or vectors in an index file (docs/formats/sstable.md, Row locators).
struct RowLocator {
    typealias Entry = (number: UInt64, position: UInt64)

    private static let directoryRow: [UInt8] = [0x03]
    private static var pageEntryCount: Int { internalLimit(2_048, small: 3) }

    let file: SSTable
    let key: [UInt8]
    let cache: BlockCache

    private static func row(ofPage page: Int) -> [UInt8] { VectorEntries.groupKey(page) }

    /// Appends a locator to the writer's current partition.
    static func write(_ unsorted: [Entry], to writer: SSTableWriter) throws(StorageError) {
        let entries: [Entry] = unsorted.sorted { $0.number < $1.number }
        let pages: [ArraySlice<Entry>] = stride(from: 0, to: entries.count, by: pageEntryCount).map {
            entries[$0...].prefix(pageEntryCount)
        }
        func bytes(_ numbers: [UInt64]) -> [UInt8] { numbers.map(\.littleEndian).withUnsafeBytes { [UInt8]($0) } }
        try writer.addValue(
            bytes(pages.flatMap { [$0[$0.startIndex].number, $0[$0.endIndex - 1].number] }), at: directoryRow)
        for (index, page) in pages.enumerated() {
            try writer.addValue(bytes(page.map(\.number) + page.map(\.position)), at: row(ofPage: index))
        }
    }

    /// Appends the positions of a set's rows. Returns false if the file has no such locator.
    func locate(_ rows: RowSet, _ positions: inout [UInt64]) async throws(StorageError) -> Bool {
        guard let directory = try await FileSegment.value(key, RowLocator.directoryRow, of: file, cache) else {
            return false
        }
        defer { withExtendedLifetime(directory) {} }
        for index in 0..<(directory.bytes.count / 16) {
            let last: UInt64 = RowNumber.last(directory.bytes.littleEndian64(at: 16 * index + 8))
            let start: Int = rows.firstIndex(reaching: directory.bytes.littleEndian64(at: 16 * index))
            let wanted: Range<Int> = start..<(start..<rows.count).boundary { rows.numbers[$0] <= last }
            guard !wanted.isEmpty || rows.end.map({ $0 <= last }) == true else { continue }
            guard let page = try await FileSegment.value(key, RowLocator.row(ofPage: index), of: file, cache) else {
                throw .damaged(file: file.path, offset: 0, reason: "a page of row numbers is missing")
            }
            withExtendedLifetime(page) { RowLocator.locate(wanted, of: rows, in: page.bytes, &positions) }
        }
        return true
    }

    /// Hot: once per row of a filter and SSTable.
    private static func locate(
        _ wanted: Range<Int>, of rows: RowSet, in page: UnsafeRawBufferPointer, _ positions: inout [UInt64]
    ) {
        let count: Int = page.count / 16
        guard count > 0 else { return }
        var next: Int = 0
        // The numbers are evenly spread, so a cautious interpolation saves most cache misses.
        let gap: UInt64 = max(
            1, (page.littleEndian64(at: 8 * count - 8) &- page.littleEndian64(at: 0)) / UInt64(count - count / 8))
        @inline(__always)
        func append(from first: UInt64, through last: UInt64) {
            while next < count, case let current = page.littleEndian64(at: 8 &* next), current < first,
                (first &- current) / 16 > gap
            {
                let guess: Int = next &+ Int(min(UInt64(count &- 1 &- next), (first &- current) / gap &- 8))
                guard guess > next, RowNumber.last(page.littleEndian64(at: 8 &* guess)) < first else { break }
                next = guess
            }
            while next &+ 8 < count, RowNumber.last(page.littleEndian64(at: 8 &* (next &+ 8))) < first { next &+= 8 }
            while next < count, case let number = page.littleEndian64(at: 8 &* next), number <= last {
                if RowNumber.last(number) >= first { positions.append(page.littleEndian64(at: 8 &* (count &+ next))) }
                next &+= 1
            }
        }
        for number in rows.numbers[wanted] { append(from: number, through: RowNumber.last(number)) }
        if let end = rows.end { append(from: end, through: .max) }
    }
}
