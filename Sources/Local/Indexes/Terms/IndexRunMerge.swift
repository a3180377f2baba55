import CommitLog
import DataModel
import Primitives
import Tables

/// Merges sorted runs and keeps, of duplicates, the one that expires last.
struct IndexRunMerge {
    private struct Head {
        var item: IndexRun.Item
        let run: Int
        var position: Int
    }

    private let runs: [IndexRun]
    /// A min-heap of the runs' current entries.
    private var heads: [Head] = []

    init(_ runs: [IndexRun]) {
        self.runs = runs
        for (number, run) in runs.enumerated() where run.count > 0 {
            heads.append(Head(item: run[0], run: number, position: 0))
        }
        for index in stride(from: heads.count / 2, through: 0, by: -1) { siftDown(index) }
    }

    /// The item that `next` will return.
    var first: IndexRun.Item? { heads.first?.item }

    /// Hot: once per flushed entry. The result is valid for the lifetime of the runs.
    mutating func next() -> IndexRun.Item? {
        guard var item = first else { return nil }
        advance()
        while let duplicate = first, duplicate.compare(item) == 0 {
            if duplicate.expiry > item.expiry { item = duplicate }
            advance()
        }
        return item
    }

    private mutating func advance() {
        let (run, position): (Int, Int) = (heads[0].run, heads[0].position + 1)
        if position < runs[run].count {
            heads[0].item = runs[run][position]
            heads[0].position = position
        } else {
            heads.swapAt(0, heads.count - 1)
            heads.removeLast()
        }
        siftDown(0)
    }

    private mutating func siftDown(_ start: Int) {
        var index: Int = start
        while true {
            var smallestIndex: Int = index
            let child: Int = 2 * index + 1
            if child < heads.count, heads[child].item.compare(heads[smallestIndex].item) < 0 { smallestIndex = child }
            if child + 1 < heads.count, heads[child + 1].item.compare(heads[smallestIndex].item) < 0 {
                smallestIndex = child + 1
            }
            if smallestIndex == index { return }
            heads.swapAt(index, smallestIndex)
            index = smallestIndex
        }
    }
}

/// Presents runs like an index file: terms as partitions and row keys as their rows.
final class IndexRunCursor: SourceCursor {
    private var merge: IndexRunMerge
    private var term: IndexRun.Item?
    private var keyBytes = ByteWriter(capacity: 64)
    private var rowKeyBytes = ByteWriter(capacity: 64)
    /// Empty unless the current entry expires.
    private var expiringRow = ByteWriter(capacity: 32)
    private let keepsExpiry: Bool

    private(set) var token: Token = .minimum
    let partitionDeletion: Deletion = .none
    let staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    let rangeDeletions: [RangeDeletion] = []

    init(_ runs: [IndexRun], keepsExpiry: Bool = true) {
        self.keepsExpiry = keepsExpiry
        self.merge = IndexRunMerge(runs)
    }

    func load() async throws(StorageError) {}

    func nextPartition() -> SourceStep {
        while hasRow { _ = merge.next() }
        term = merge.first
        guard let term else { return .end }
        token = Token(ordinal: term.entry.prefix)
        keyBytes.removeAll()
        term.withTerm { keyBytes.write($0) }
        return .ready
    }

    private var hasRow: Bool {
        guard let term, let next = merge.first else { return false }
        return next.compareTerm(term) == 0
    }

    func nextRow() -> SourceStep {
        guard hasRow, let item = merge.next() else { return .end }
        rowKeyBytes.removeAll()
        item.writeRowKey(to: &rowKeyBytes)
        expiringRow.removeAll()
        if keepsExpiry, item.expiry != .never { item.expiry.writeEntry(to: &expiringRow) }
        return .ready
    }

    var key: UnsafeRawBufferPointer { keyBytes.withUnsafeBytes { $0 } }
    var clustering: UnsafeRawBufferPointer { rowKeyBytes.withUnsafeBytes { $0 } }
    var row: UnsafeRawBufferPointer { expiringRow.count == 0 ? IndexRunCursor.markerOnlyRow : expiringRow.unsafeBytes }

    /// The body of a row that has only a row marker. It is never deallocated.
    nonisolated(unsafe) static let markerOnlyRow: UnsafeRawBufferPointer = {
        var writer = ByteWriter(capacity: 16)
        RowWriter(marker: RowMarker(timestamp: 0), baseTimestamp: 0, deletion: .none, to: &writer).finish(&writer)
        let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: writer.count, alignment: 8)
        writer.withUnsafeBytes { bytes.copyMemory(from: $0) }
        return UnsafeRawBufferPointer(bytes)
    }()
}
