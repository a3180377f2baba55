import DataModel
import Primitives
import Storage

/// What a mutation does to the rows of its partition. Static rows are not part of any view.
struct BaseChange: Sendable {
    /// A row before and after the mutation.
    struct Transition: Sendable {
        let key: RowKey
        let old: DecodedRow
        let new: DecodedRow
        /// The mutation's own version of the row; empty if it has none.
        let written: [UInt8]
    }

    let token: Token
    let partition: [UInt8]
    /// The encoded rows, by clustering key.
    private(set) var rows: [[UInt8]: [UInt8]] = [:]
    /// A partition deletion counts as a range.
    private(set) var ranges: RangeDeletions = RangeDeletions()

    init(_ mutation: [UInt8]) throws(DecodingError) {
        var reader: MutationReader = try MutationReader(mutation.span.bytes)
        token = reader.token
        partition = [UInt8](copying: reader.key)
        if case let deletion = reader.partitionDeletion, !deletion.isNone {
            ranges.insert(RangeDeletion(start: [], end: ClusteringBound.afterEverything, deletion: deletion))
        }
        while let row = try reader.nextRow() {
            let (clustering, body): ([UInt8], [UInt8]) = ([UInt8](copying: row.clustering), [UInt8](copying: row.body))
            if let earlier = rows.updateValue(body, forKey: clustering) {
                rows[clustering] = try BaseChange.merge(earlier, body, shadow: .none)
            }
        }
        while let range = try reader.nextRange() {
            ranges.insert(
                RangeDeletion(
                    start: [UInt8](copying: range.start), end: [UInt8](copying: range.end), deletion: range.deletion))
        }
    }

    var keys: [RowKey] {
        rows.keys.sorted { ByteOrder.precedes($0, $1) }.map { RowKey(partition: partition, clustering: $0) }
    }

    /// For a mutation of a view, its only row; nil if it has none or several.
    func soleViewRow(of view: UUID) throws(DecodingError) -> ViewRow? {
        guard rows.count == 1, let (clustering, body) = rows.first else { return nil }
        return ViewRow(
            table: view, key: RowKey(partition: partition, clustering: clustering), row: try DecodedRow(body))
    }

    /// Like `writtenRows`, without waiting. Returns nil unless the mutation changes exactly one row, which is small and in memory.
    func soleRowInMemory(of table: TableStore) throws -> Transition? {
        guard ranges.isEmpty, rows.count == 1, let clustering = rows.first?.key else { return nil }
        let scan: RowScan = RowScan(table, partition: partition, slices: [.row(clustering)])
        switch try scan.step() {
        case .blocked: return nil
        case .row(let row): return row.body.count > BaseChange.inlineRowByteLimit ? nil : try transition(of: row)
        case .end: return try transition(ofAbsent: clustering, scan)
        }
    }

    private static var inlineRowByteLimit: Int { 8 << 10 }

    private func transition(ofAbsent clustering: [UInt8], _ scan: RowScan) throws(DecodingError) -> Transition {
        let key: RowKey = RowKey(partition: partition, clustering: clustering)
        return try transition(of: RowScan.Row(key: key, body: [], shadow: scan.shadow(of: clustering)))
    }

    /// Reads the rows that the mutation names.
    func writtenRows(in table: TableStore, _ memory: OldRowMemory) async throws -> [Transition] {
        if rows.isEmpty { return [] }
        var clusterings: [[UInt8]] = Array(rows.keys)
        if clusterings.count > 1 { clusterings.sort { ByteOrder.precedes($0, $1) } }
        let scan: RowScan = RowScan(table, partition: partition, slices: clusterings.map(ClusteringSlice.row))
        var stored: RowScan.Row? = try await scan.next()
        var transitions: [Transition] = []
        for clustering in clusterings {
            try await memory.add(byteCount: BaseChange.decodedByteCount(of: rows[clustering] ?? []))
            if let row = stored, row.key.clustering == clustering {
                try await memory.add(byteCount: BaseChange.decodedByteCount(of: row.body))
                transitions.append(try transition(of: row))
                if transitions.count < clusterings.count { stored = try await scan.next() }
            } else {
                transitions.append(try transition(ofAbsent: clustering, scan))
            }
        }
        return transitions
    }

    /// Starts reading the rows under the mutation's partition and range deletions; nil if it has none.
    func scanDeleted(in table: TableStore) -> RowScan? {
        if ranges.isEmpty { return nil }
        return RowScan(
            table, partition: partition, slices: ranges.ranges.map { ClusteringSlice(start: $0.start, end: $0.end) })
    }

    /// Appends the next page of such a scan, and returns whether more may follow.
    func readDeleted(_ scan: RowScan, into transitions: inout [Transition], _ memory: OldRowMemory? = nil) async throws
        -> Bool
    {
        let newest: Int64 = ranges.ranges.reduce(.min) { max($0, $1.deletion.timestamp) }
        var byteCount: Int = 0
        while byteCount < BaseChange.pageByteCount {
            guard let row = try await scan.next(), scan.partitionDeletion.timestamp < newest else { return false }
            let size: Int = try BaseChange.decodedByteCount(of: row.body)
            byteCount += max(size, BaseChange.pageByteCount / BaseChange.pageRowCount)
            guard rows[row.key.clustering] == nil else { continue }
            try await memory?.add(byteCount: size)
            transitions.append(try transition(of: row))
        }
        return true
    }

    private static let pageByteCount: Int = 1 << 20
    private static let pageRowCount: Int = 256

    func transition(of row: RowScan.Row) throws(DecodingError) -> Transition {
        let clustering: [UInt8] = row.key.clustering
        let shadow: Deletion = row.shadow.merged(with: ranges.covering(clustering.span.bytes))
        let written: [UInt8] = rows[clustering] ?? []
        let merged: [UInt8] = try BaseChange.merge(row.body, written, shadow: shadow)
        return Transition(
            key: row.key, old: try DecodedRow(row.body, shadow: row.shadow),
            new: try DecodedRow(merged, shadow: shadow), written: written)
    }

    /// The memory that a row will take, so that a write can wait before it decodes it. Small cells take many times their encoded size.
    private static func decodedByteCount(of body: [UInt8]) throws(DecodingError) -> Int {
        if body.isEmpty { return 0 }
        var reader: RowReader = try RowReader(body.span.bytes)
        var byteCount: Int = body.count
        while case .some = try reader.next() { byteCount += MemoryLayout<DecodedCell>.stride }
        return byteCount
    }

    /// Either row, and the result, may be empty.
    private static func merge(_ left: [UInt8], _ right: [UInt8], shadow: Deletion) throws(DecodingError) -> [UInt8] {
        var output: ByteWriter = ByteWriter(capacity: left.count + right.count + 32)
        let either: [UInt8] = left.isEmpty ? right : left
        if !left.isEmpty, !right.isEmpty {
            _ = try RowMerge.merge(left.span.bytes, right.span.bytes, shadow: shadow, to: &output)
        } else if !either.isEmpty {
            _ = try RowMerge.apply(shadow, to: either.span.bytes, writer: &output)
        }
        return output.array()
    }
}
