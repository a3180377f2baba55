import CommitLog
import DataModel
import Primitives

/// With a `CellSelection`, sources leave out elements of large collections. Those may still keep a row alive, so a row
/// is returned only once the elements that were read decide that.
extension ReadCursor {
    /// Returns false if sources have to read the current row again, with more elements.
    @inline(never)
    func settleRow(under shadow: Deletion) throws(StorageError) -> Bool {
        let indices: [Int] = try undecidedSources(among: rowSources, isStatic: false, under: shadow)
        for index in indices { sources[index].row = .needsAdvance }
        return indices.isEmpty
    }

    /// Returns false if sources have to enter the current partition again, with more elements of its static row.
    @inline(never)
    func settleStaticRow() throws(StorageError) -> Bool {
        // Only a single-row read has fetched rows by now, and its result does not depend on the static row's liveness.
        guard active.all.allSatisfy({ sources[$0].row == .needsAdvance }) else { return true }
        let shadow: Deletion = active.all.reduce(.none) { $0.merged(with: cursors[$1].partitionDeletion) }
        let indices: [Int] = try undecidedSources(among: active, isStatic: true, under: shadow)
        for index in indices { sources[index].partition = .needsAdvance }
        return indices.isEmpty
    }

    /// Returns the sources whose gaps matter, and asks them to narrow those.
    private func undecidedSources(among indices: borrowing SourceIndices, isStatic: Bool, under shadow: Deletion)
        throws(StorageError) -> [Int]
    {
        let partial: [Int] = indices.all.filter { cursors[$0].gap(inStaticRow: isStatic) != nil }
        guard !partial.isEmpty, let selection else { return [] }
        var fold = RowFold()
        fold.begin(shadow: shadow)
        for index in indices.all { try fold.add(isStatic ? cursors[index].staticRow : sources[index].body) }
        let gaps: [RowGap] = partial.compactMap { cursors[$0].gap(inStaticRow: isStatic) }
        if try fold.finish(decidedBy: selection, gaps: gaps) != nil { return [] }
        for index in partial { cursors[index].narrowGap(inStaticRow: isStatic) }
        return partial
    }
}
