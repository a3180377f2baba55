import DataModel
package import Primitives
package import Storage

/// Computes what each replica lacks compared with the merge of all their pages (read repair, anti-entropy of one page).
///
/// A row that differs is sent in full: it is only one row, and merging it is idempotent.
package struct PageRepair {
    private let table: UUID
    private let isReversed: Bool
    private let cursors: [FragmentCursor]
    private var hasPartition: [Bool]
    private var repairs: [[[UInt8]]]

    /// Returns, for each of `pages`, the mutations that bring its replica up to date with the others, up to `limit`.
    ///
    /// - Parameter byteLimit: the repair of a partition is split into mutations of at most this size.
    /// - Parameter clipsRanges: must be set if a page may lack the range tombstones after its last row.
    /// - Throws: `.decoding` if a page is malformed.
    package static func repairs(
        of pages: [ReadPage], upTo limit: ReadMark?, table: UUID, isReversed: Bool, byteLimit: Int = .max,
        clipsRanges: Bool = false
    ) throws(StorageError) -> [[[UInt8]]] {
        var repair = PageRepair(
            pages.map { FragmentCursor($0.fragments, limit: limit, isReversed: isReversed, clipsRanges: clipsRanges) },
            table, isReversed)
        try repair.run()
        var repairs: [[[UInt8]]] = pages.map { _ in [] }
        do throws(DecodingError) {
            for (index, mutations) in repair.repairs.enumerated() {
                for mutation in mutations {
                    repairs[index] += try MutationSplitter.split(mutation, byteLimit: byteLimit)
                }
            }
        } catch { throw .decoding(error) }
        return repairs
    }

    /// Groups the mutations of each replica into rounds that are sent one after the other, so that a connection never has much
    /// more than `byteLimit` bytes of them waiting. There is at least one round.
    package static func rounds(of repairs: [[[UInt8]]], byteLimit: Int = 4 << 20) -> [[[[UInt8]]]] {
        var rounds: [[[[UInt8]]]] = [repairs.map { _ in [] }]
        for (replica, mutations) in repairs.enumerated() {
            var (round, byteCount): (Int, Int) = (0, 0)
            for mutation in mutations {
                if byteCount >= byteLimit { (round, byteCount) = (round + 1, 0) }
                if round == rounds.count { rounds.append(repairs.map { _ in [] }) }
                rounds[round][replica].append(mutation)
                byteCount += mutation.count
            }
        }
        return rounds
    }

    private init(_ cursors: [FragmentCursor], _ table: UUID, _ isReversed: Bool) {
        self.table = table
        self.isReversed = isReversed
        self.cursors = cursors
        self.hasPartition = cursors.map { _ in false }
        self.repairs = cursors.map { _ in [] }
    }

    private mutating func run() throws(StorageError) {
        for index in cursors.indices { hasPartition[index] = try cursors[index].nextPartition() == .ready }
        while let first = firstPartition() {
            let token: Token = cursors[first].token
            let key = [UInt8](cursors[first].key)
            let active: [Bool] = cursors.indices.map { index in
                hasPartition[index] && cursors[index].token == token
                    && key.withUnsafeBytes { ByteOrder.compare(cursors[index].key, $0) } == 0
            }
            try repairPartition(token, key, active)
            for index in cursors.indices where active[index] {
                hasPartition[index] = try cursors[index].nextPartition() == .ready
            }
        }
    }

    private func firstPartition() -> Int? {
        var first: Int?
        for index in cursors.indices where hasPartition[index] {
            guard let best = first else {
                first = index
                continue
            }
            let (left, right): (FragmentCursor, FragmentCursor) = (cursors[index], cursors[best])
            let order: Int =
                left.token == right.token
                ? ByteOrder.compare(left.key, right.key) : (left.token < right.token ? -1 : 1)
            if order < 0 { first = index }
        }
        return first
    }

    private mutating func repairPartition(_ token: Token, _ key: [UInt8], _ active: [Bool]) throws(StorageError) {
        var missing: [MutationContent] = cursors.map { _ in MutationContent() }
        var deletion: Deletion = .none
        var ranges = RangeDeletions()
        for index in cursors.indices where active[index] {
            deletion = deletion.merged(with: cursors[index].partitionDeletion)
            ranges.merge(RangeDeletions(sorted: cursors[index].rangeDeletions))
        }
        ranges.removeAll { deletion.covers($0.deletion.timestamp) }
        for index in cursors.indices {
            let replicaDeletion: Deletion = active[index] ? cursors[index].partitionDeletion : .none
            if replicaDeletion != deletion { missing[index].deletion = deletion }
            // Both lists are sorted.
            var replicaRanges: ArraySlice<RangeDeletion> = active[index] ? cursors[index].rangeDeletions[...] : []
            missing[index].ranges = ranges.ranges.filter { range in
                replicaRanges = replicaRanges.drop { ByteOrder.precedes($0.start, range.start) }
                return replicaRanges.first != range
            }
        }
        let statics: [[UInt8]] = cursors.indices.map { active[$0] ? [UInt8](cursors[$0].staticRow) : [] }
        let (merged, differing) = try merge(statics, shadow: deletion)
        if !merged.isEmpty { for index in differing { missing[index].staticRow = merged } }
        try repairRows(active, deletion, ranges, &missing)
        for index in cursors.indices where !missing[index].isEmpty {
            repairs[index].append(missing[index].encoded(table: table, token: token, key: key))
        }
    }

    private func repairRows(
        _ active: [Bool], _ deletion: Deletion, _ ranges: RangeDeletions, _ missing: inout [MutationContent]
    ) throws(StorageError) {
        var onRow: [Bool] = cursors.map { _ in false }
        for index in cursors.indices where active[index] { onRow[index] = cursors[index].nextRow() == .ready }
        while let first = firstRow(onRow) {
            let clustering = [UInt8](cursors[first].clustering)
            let hasRow: [Bool] = cursors.indices.map { index in
                onRow[index] && clustering.withUnsafeBytes { ByteOrder.compare(cursors[index].clustering, $0) } == 0
            }
            let bodies: [[UInt8]] = cursors.indices.map { hasRow[$0] ? [UInt8](cursors[$0].row) : [] }
            let shadow: Deletion = deletion.merged(with: clustering.withUnsafeBytes { ranges.covering($0) })
            let (merged, differing) = try merge(bodies, shadow: shadow)
            if !merged.isEmpty { for index in differing { missing[index].rows.append((clustering, merged)) } }
            for index in cursors.indices where hasRow[index] { onRow[index] = cursors[index].nextRow() == .ready }
        }
    }

    private func firstRow(_ onRow: [Bool]) -> Int? {
        var first: Int?
        for index in cursors.indices where onRow[index] {
            guard let best = first else {
                first = index
                continue
            }
            let order: Int = ByteOrder.compare(cursors[index].clustering, cursors[best].clustering)
            if isReversed ? order > 0 : order < 0 { first = index }
        }
        return first
    }

    /// Merges the versions of a row under a deletion. Also returns the indexes of those that differ from the result.
    private func merge(
        _ versions: [[UInt8]], shadow: Deletion
    ) throws(StorageError) -> (merged: [UInt8], differing: [Int]) {
        do throws(DecodingError) {
            var merged: [UInt8] = []
            var canonicalVersions: [[UInt8]] = []
            for version in versions {
                let shadowed: [UInt8] = try PageRepair.shadowed(version, shadow)
                canonicalVersions.append(try PageRepair.canonical(shadowed))
                if merged.isEmpty {
                    merged = shadowed
                } else if !shadowed.isEmpty {
                    var writer = ByteWriter(capacity: merged.count + shadowed.count)
                    try RowMerge.merge(merged.span.bytes, shadowed.span.bytes, to: &writer)
                    merged = writer.array()
                }
            }
            merged = try PageRepair.canonical(merged)
            return (merged, canonicalVersions.indices.filter { canonicalVersions[$0] != merged })
        } catch {
            throw .decoding(error)
        }
    }

    private static func shadowed(_ row: [UInt8], _ shadow: Deletion) throws(DecodingError) -> [UInt8] {
        if row.isEmpty || shadow.isNone { return row }
        var writer = ByteWriter(capacity: row.count)
        _ = try RowMerge.apply(shadow, to: row.span.bytes, writer: &writer)
        return writer.array()
    }

    /// Returns the canonical encoding, which is identical for all rows with the same contents.
    private static func canonical(_ row: [UInt8]) throws(DecodingError) -> [UInt8] {
        if row.isEmpty { return row }
        var writer = ByteWriter(capacity: row.count)
        try RowPurge.purge(row.span.bytes, now: .min, graceStart: .min, purgeableBefore: .min, to: &writer)
        return writer.array()
    }
}
