import DataModel
import Primitives

/// A counter write that its leader has not applied yet: an ordinary encoded mutation whose counter cells hold deltas.
/// The coordinator builds it once and does not need to know the current values.
///
///     value of a counter cell := delta i64        (8 bytes; a context is always a multiple of 32 bytes)
///
/// Everything else in the mutation (tombstones, deletions) passes through unchanged.
struct CounterDeltas {
    let table: UUID
    let token: Token
    let key: [UInt8]
    /// The clustering keys of the rows with deltas, sorted and unique.
    let rows: [[UInt8]]
    let hasStaticDeltas: Bool
    private let mutation: [UInt8]

    /// Validates the whole mutation, so that a malformed one is rejected before any counter changes.
    init(_ bytes: [UInt8]) throws(DecodingError) {
        try MutationReader.validate(bytes.span.bytes)
        var reader = try MutationReader(bytes.span.bytes)
        self.table = reader.table
        self.token = reader.token
        self.key = [UInt8](copying: reader.key)
        self.hasStaticDeltas = reader.staticRow.isEmpty ? false : try CounterDeltas.hasDeltas(reader.staticRow)
        var rows: [[UInt8]] = []
        while let row = try reader.nextRow() {
            if try CounterDeltas.hasDeltas(row.body) { rows.append([UInt8](copying: row.clustering)) }
        }
        self.rows = rows.count > 1 ? Set(rows).sorted { ByteOrder.precedes($0, $1) } : rows
        self.mutation = bytes
    }

    private static func hasDeltas(_ body: RawSpan) throws(DecodingError) -> Bool {
        var hasDelta = false
        var row = try RowReader(body)
        while let cell = try row.next() {
            guard cell.flags.contains(.counter), !cell.isTombstone else { continue }
            guard cell.valueByteCount == 8 else {
                throw .invalid(offset: cell.valueOffset, what: "a counter's delta that is not 8 bytes")
            }
            hasDelta = true
        }
        return hasDelta
    }

    /// Returns the before image that the coordinator read for a change feed; empty if it read none.
    func image() throws(DecodingError) -> StoredPartition {
        let bytes: [UInt8] = mutation
        let image: Range<Int> = try ChangeLayout(bytes.span.bytes).image
        return image.isEmpty ? StoredPartition() : try StoredPartition(bytes.span.bytes.extracting(image))
    }

    /// Returns the mutation to replicate, with each delta replaced by a context that holds the leader's own count.
    ///
    /// The counts of other nodes are omitted. Replicas merge contexts, so nothing is lost, the message stays small, and
    /// a deleted count of another node is not resurrected.
    func resolved(by shards: inout CounterShards, number: Int64) throws(DecodingError) -> [UInt8] {
        var reader = try MutationReader(mutation.span.bytes)
        var writer = ByteWriter(capacity: mutation.count + 64)
        var output = MutationWriter(table: table, token: token, key: reader.key, to: &writer)
        if !reader.partitionDeletion.isNone { output.partitionDeletion(reader.partitionDeletion, to: &writer) }
        if !reader.staticRow.isEmpty {
            let start: Int = output.beginStaticRow(&writer)
            try CounterDeltas.writeResolvedRow(reader.staticRow, nil, &shards, number, to: &writer)
            output.endBody(start, &writer)
        }
        output.beginRows(&writer)
        while let row = try reader.nextRow() {
            let start: Int = output.beginRow(clustering: row.clustering, to: &writer)
            try CounterDeltas.writeResolvedRow(row.body, [UInt8](copying: row.clustering), &shards, number, to: &writer)
            output.endBody(start, &writer)
        }
        output.beginRanges(&writer)
        while let range = try reader.nextRange() {
            output.range(start: range.start, end: range.end, range.deletion, to: &writer)
        }
        output.finish(&writer)
        return writer.array()
    }

    private static func writeResolvedRow(
        _ body: RawSpan, _ clustering: [UInt8]?, _ shards: inout CounterShards, _ number: Int64,
        to writer: inout ByteWriter
    ) throws(DecodingError) {
        var reader = try RowReader(body)
        var row = RowWriter(
            marker: reader.marker, baseTimestamp: reader.baseTimestamp, deletion: reader.deletion, to: &writer)
        while let cell = try reader.next() {
            guard cell.flags.contains(.counter), !cell.isTombstone else {
                row.copy(cell, from: body, to: &writer)
                continue
            }
            var value = ByteReader(body.extracting(cell.valueOffset..<(cell.valueOffset &+ cell.valueByteCount)))
            let delta: Int64 = try value.readInt64()
            let cellKey = CounterShards.CellKey(clustering: clustering, column: cell.column)
            let context: [UInt8] = shards.increment(cellKey, by: delta, number: number)
            row.live(
                column: cell.column, timestamp: cell.timestamp, value: context.span.bytes, isCounter: true, to: &writer)
        }
        row.finish(&writer)
    }
}

/// One node's counter shards in the rows of a partition.
struct CounterShards {
    struct CellKey: Hashable {
        /// Nil for the static row.
        let clustering: [UInt8]?
        let column: UInt16
    }

    private let node: UUID
    /// Most updates have one counter, which then needs no dictionary.
    private var first: (key: CellKey, shard: CounterContext.Shard)?
    private var others: [CellKey: CounterContext.Shard] = [:]

    init(node: UUID) {
        self.node = node
    }

    private func shard(at cellKey: CellKey) -> CounterContext.Shard? {
        first?.key == cellKey ? first?.shard : others[cellKey]
    }

    private mutating func set(_ shard: CounterContext.Shard, at cellKey: CellKey) {
        if first == nil || first?.key == cellKey { first = (cellKey, shard) } else { others[cellKey] = shard }
    }

    /// Records this node's shards from a stored row.
    mutating func add(_ row: UnsafeRawBufferPointer, clustering: [UInt8]?) throws(DecodingError) {
        if row.isEmpty { return }
        let body = unsafe RawSpan(_unsafeBytes: row)
        var reader = try RowReader(body)
        while let cell = try reader.next() {
            guard cell.flags.contains(.counter), !cell.isTombstone else { continue }
            let context = body.extracting(cell.valueOffset..<(cell.valueOffset &+ cell.valueByteCount))
            guard let shard = try CounterContext.shard(of: node, in: context) else { continue }
            set(shard, at: CellKey(clustering: clustering, column: cell.column))
        }
    }

    /// Adds a delta and returns the context to write.
    ///
    /// `number` exceeds all earlier clocks, even those no longer known here: of a count that was deleted, or that this
    /// node lost in a power failure after its peers received it. The peers thus correctly treat the new count as the
    /// newer one.
    mutating func increment(_ cellKey: CellKey, by delta: Int64, number: Int64) -> [UInt8] {
        var shard: CounterContext.Shard = self.shard(at: cellKey) ?? CounterContext.Shard(clock: 0, count: 0)
        shard.clock = max(number, shard.clock &+ 1)
        shard.count &+= delta
        set(shard, at: cellKey)
        var writer = ByteWriter(capacity: CounterContext.shardByteCount)
        CounterContext.write(shard, of: node, to: &writer)
        return writer.array()
    }
}
