import CQL
import Coordination
import DataModel
import Primitives
import Storage

/// How a replica's partial aggregates are encoded, and how the coordinator adds them to its own.
///
///     fold := key of the last row (u16 length · bytes) · its clustering (u32 length · bytes) · state *
extension SelectRun {
    func encodeFold(of group: RowGroup) -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(UInt16(truncatingIfNeeded: last.key.count))
        writer.write(last.key.unsafeBytes)
        writer.write(UInt32(truncatingIfNeeded: last.clustering.count))
        writer.write(last.clustering.unsafeBytes)
        group.writeStates(to: &writer)
        return writer.array()
    }

    /// Counts what a replica has left out of a page.
    ///
    /// - Parameter share: about how much of the page was needed, so that the rest causes no warning.
    fileprivate func count(_ summary: PageSummary, share: Double) {
        func needed(_ count: Int) -> Int { Int(Double(count) * share) }
        rejectedRowCount += needed(summary.rejectedRowCount)
        tombstones.add(needed(summary.tombstoneCount))
        tombstones.searchedCount += needed(summary.searchedCount)
        tombstones.countLiveRows(needed(summary.rowCount))
    }

    /// Adds the rows of a fold to the group of the row that was consumed last.
    fileprivate func merge(fold: [UInt8]) throws {
        // PER PARTITION LIMIT has ended the partition before this group.
        if partition.isSkipped { return }
        guard let group, group.isOpen else {
            throw CQLError.serverError(message: "A replica has sent partial aggregates that belong to no group")
        }
        var reader = ByteReader(fold.span.bytes)
        let key: [UInt8] = try reader.readArray(Int(try reader.readUInt16()))
        let clustering: [UInt8] = try reader.readArray(Int(try reader.readUInt32()))
        try group.mergeStates(from: &reader)
        key.withUnsafeBytes { key in clustering.withUnsafeBytes { last.set(key, $0) } }
    }
}

extension SelectRead {
    /// Consumes a page from the replicas. Returns true if no more rows are needed.
    ///
    /// - Parameter endsInside: whether the page ends inside a partition that a later one continues.
    func drive(_ run: SelectRun, _ page: MergedPage, endsInside: Bool) async throws -> Bool {
        let isReversed: Bool = run.plan.isReversed
        guard let summary = page.summary else {
            return try await drive(run, page.cursor(isReversed: isReversed), endsInside: endsInside)
        }
        var (start, share): (Int, Double) = (0, 0)
        defer { run.count(summary, share: share) }
        for fold in summary.folds {
            let rows: ReadCursor = page.cursor(from: start, to: fold.offset, isReversed: isReversed)
            if try await drive(run, rows, endsInside: true) { return true }
            try run.merge(fold: fold.state)
            start = fold.offset
            share += 1 / Double(summary.folds.count)
        }
        let rest: ReadCursor = page.cursor(from: start, to: nil, isReversed: isReversed)
        let isSatisfied: Bool = try await drive(run, rest, endsInside: endsInside)
        if summary.end != nil || !isSatisfied { share = 1 }
        // The page may end in a later partition, of which the replica has kept no row.
        if !isSatisfied, run.isInsidePartition, page.covered?.key.withUnsafeBytes(run.held.hasKey) == false {
            try run.leavePartition()
        }
        return isSatisfied
    }
}
