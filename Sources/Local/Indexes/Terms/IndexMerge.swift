import CommitLog
import DataModel
import Tables

/// Merges the files of one index. Unlike table data, they have no tombstones, and rows with equal keys differ only in
/// their expiry.
struct IndexMerge {
    private enum Step { case needsAdvance, reached, ended }

    private struct Source {
        let cursor: any SourceCursor
        var term: Step = .needsAdvance
        var row: Step = .needsAdvance
    }

    private var sources: [Source]
    /// The sources that contain the current term.
    private var active: [Int] = []
    /// The source of the current row.
    private var current = 0
    /// The source that is waiting for a block.
    private var blocked: (any SourceCursor)?

    init(_ cursors: [any SourceCursor]) {
        sources = cursors.map { Source(cursor: $0) }
    }

    var token: Token { sources[current].cursor.token }
    var key: UnsafeRawBufferPointer { sources[current].cursor.key }
    var rowKey: UnsafeRawBufferPointer { sources[current].cursor.clustering }
    var row: UnsafeRawBufferPointer { sources[current].cursor.row }

    /// Loads the missing block. Call it after `.blocked`.
    func load() async throws(StorageError) { try await blocked?.load() }

    /// Advances to the next term. All rows of the previous term must have been read.
    mutating func nextTerm() throws(StorageError) -> SourceStep {
        for index in active { sources[index].term = .needsAdvance }
        active.removeAll(keepingCapacity: true)
        for index in sources.indices {
            if sources[index].term == .needsAdvance {
                switch try sources[index].cursor.nextPartition() {
                case .ready: (sources[index].term, sources[index].row) = (.reached, .needsAdvance)
                case .end: sources[index].term = .ended
                case .blocked:
                    blocked = sources[index].cursor
                    active.removeAll(keepingCapacity: true)
                    return .blocked
                }
            }
            if sources[index].term == .ended { continue }
            let order: Int = active.first.map { compareTerms(index, $0) } ?? -1
            if order < 0 { active.removeAll(keepingCapacity: true) }
            if order <= 0 { active.append(index) }
        }
        current = active.first ?? 0
        return active.isEmpty ? .end : .ready
    }

    private func compareTerms(_ left: Int, _ right: Int) -> Int {
        let (a, b): (any SourceCursor, any SourceCursor) = (sources[left].cursor, sources[right].cursor)
        return a.token == b.token ? ByteOrder.compare(a.key, b.key) : a.token < b.token ? -1 : 1
    }

    /// Advances to the next row of the current term.
    ///
    /// Hot: once per merged entry.
    mutating func nextRow() throws(StorageError) -> SourceStep {
        var first = -1
        for index in active {
            if sources[index].row == .needsAdvance {
                switch try sources[index].cursor.nextRow() {
                case .ready: sources[index].row = .reached
                case .end: sources[index].row = .ended
                case .blocked:
                    blocked = sources[index].cursor
                    return .blocked
                }
            }
            if sources[index].row == .ended { continue }
            let order: Int =
                first < 0
                ? -1 : ByteOrder.compare(sources[index].cursor.clustering, sources[first].cursor.clustering)
            if order < 0 { first = index }
            guard order == 0 else { continue }
            // Of duplicates, the one that expires last remains.
            let isLater: Bool =
                IndexExpiry(entry: sources[index].cursor.row) > IndexExpiry(entry: sources[first].cursor.row)
            sources[isLater ? first : index].row = .needsAdvance
            if isLater { first = index }
        }
        guard first >= 0 else { return .end }
        current = first
        sources[first].row = .needsAdvance
        return .ready
    }
}
