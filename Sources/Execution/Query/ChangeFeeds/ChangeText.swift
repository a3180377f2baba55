import ChangeFeeds
import Coordination
import DataModel
import Primitives

/// Encodes the events of a feed as result rows (docs/changes.md).
struct ChangeText {
    private struct Fields {
        var operation: String
        var key: String?
        var data: String?
        var details: String?
        var before: String?
        var after: String?
    }

    private let values: ChangeValues

    private static let snapshotFlag: (String, String) = ("snapshot", "true")

    init(_ values: ChangeValues) {
        self.values = values
    }

    /// Returns false, and writes nothing, for an empty snapshot row or a row that its own batch deletes.
    func write(_ event: FeedEvent, _ columns: [ChangeColumn], to output: inout ByteWriter) throws -> Bool {
        guard var fields = try fields(of: event, columns) else { return false }
        if let transaction = event.transaction, let details = fields.details {
            let block: String = ChangeValues.object([
                ("id", "\"\(transaction.id)\""), ("total_order", "\(Int(transaction.overall.index) + 1)"),
                ("data_collection_order", "\(Int(transaction.inTable.index) + 1)"),
                ("event_count", "\(transaction.overall.count)"),
                ("data_collection_event_count", "\(transaction.inTable.count)"),
            ])
            fields.details = "{\"transaction\": \(block), \(details.dropFirst())"
        }
        let id: [UInt8] = event.id.bytes
        ChangeText.write(
            fields, id: "\(id.span.bytes.hexadecimal)-\(event.index)", time: event.time, event.position, columns,
            to: &output)
        return true
    }

    /// Writes the progress row that ends every result.
    static func writeProgress(
        _ position: FeedPosition, isCaughtUp: Bool, _ columns: [ChangeColumn], to output: inout ByteWriter
    ) {
        let fields: Fields = Fields(
            operation: "progress", details: ChangeValues.object([("caught_up", "\(isCaughtUp)")]))
        write(
            fields, id: nil, time: position.snapshot == nil ? position.completeTime : nil, position, columns,
            to: &output)
    }

    private static func write(
        _ fields: Fields, id: String?, time: Int64?, _ position: FeedPosition, _ columns: [ChangeColumn],
        to output: inout ByteWriter
    ) {
        for column in columns {
            let text: String?
            switch column {
            case .operation: text = fields.operation
            case .key: text = fields.key
            case .data: text = fields.data
            case .details: text = fields.details
            case .before: text = fields.before
            case .after: text = fields.after
            case .id: text = id
            case .position:
                let bytes: [UInt8] = position.bytes
                text = bytes.span.bytes.hexadecimal
            case .time:
                output.write(Int32(time == nil ? -1 : 8))
                if let time { output.write(time / 1_000) }
                continue
            }
            output.write(Int32(clamping: text?.utf8.count ?? -1))
            if let text { output.writeUTF8(text) }
        }
    }

    private func fields(of event: FeedEvent, _ columns: [ChangeColumn]) throws -> Fields? {
        switch event.content {
        case .write(let partition, let clustering, var row):
            if !partition.written.shadow(of: clustering).isNone {
                row = try partition.written.mergedRow(clustering, with: StoredPartition())
                if row.isEmpty { return nil }
            }
            var changed: ChangedRow = try ChangedRow(row, isStatic: clustering == nil, liveAt: nil, values)
            let source: [UInt8] = values.table.isCounter ? try merged(partition, clustering) : row
            if values.table.isCounter { try changed.useCounterTotals(of: source) }
            let decoded: CurrentPosition = try values.decoded(
                source, key: partition.key, clustering: clustering, now: 0)
            var fields: Fields = try cells(changed.isInsert ? "insert" : "update", changed, decoded, columns)
            if columns.contains(.data) { fields.data = try values.object(changed.replacedColumns, in: decoded) }
            return try addingImages(to: fields, partition, clustering, at: event.time)
        case .rowDeletion(let partition, let clustering, let deletion):
            let fields: Fields = try self.deletion("delete", partition, clustering, deletion, in: event)
            return try addingImages(to: fields, partition, clustering, at: event.time)
        case .rangeDeletion(let partition, let range):
            let bounds: [(String, String)] = [
                ("start", try values.bound(range.start, isStart: true)),
                ("end", try values.bound(range.end, isStart: false)),
            ]
            return try deletion("range_delete", partition, nil, range.deletion, in: event, bounds)
        case .partitionDeletion(let partition, let deletion):
            guard values.table.clustering.allSatisfy(values.isHidden) else {
                return try self.deletion("partition_delete", partition, nil, deletion, in: event)
            }
            // The partition is one row, which a compact table stores in static columns.
            let fields: Fields = try self.deletion("delete", partition, nil, deletion, in: event)
            return try addingImages(to: fields, partition, values.table.clustering.isEmpty ? [] : nil, at: event.time)
        case .snapshot(let partition, let clustering, let row):
            return try snapshot(row, partition, clustering, columns, hasTombstones: event.position.hasTombstones)
        case .truncation: return Fields(operation: "truncate")
        case .schema(let statement):
            return Fields(
                operation: "schema", details: ChangeValues.object([("statement", JSONValue.quoted(statement))]))
        }
    }

    private func snapshot(
        _ row: [UInt8], _ partition: FeedEvent.Partition, _ clustering: [UInt8]?, _ columns: [ChangeColumn],
        hasTombstones: Bool
    )
        throws -> Fields?
    {
        let now: Int64 = values.bindings.nowSeconds
        let changed: ChangedRow = try ChangedRow(
            row, isStatic: clustering == nil, liveAt: now, keepsDead: hasTombstones, values)
        if changed.isEmpty { return nil }
        let decoded: CurrentPosition = try values.decoded(row, key: partition.key, clustering: clustering, now: now)
        var fields: Fields =
            changed.isLive
            ? try cells("snapshot", changed, decoded, columns)
            : try cells("update", changed, decoded, columns, leading: [ChangeText.snapshotFlag])
        if columns.contains(.data) { fields.data = try values.object(valueColumns(clustering), in: decoded) }
        // Consumers that apply images must not create the row.
        if !changed.isLive { (fields.before, fields.after) = ("null", "null") }
        return fields
    }

    /// The key and details of a written row.
    private func cells(
        _ operation: String, _ changed: ChangedRow, _ row: CurrentPosition, _ columns: [ChangeColumn],
        leading: [(String, String)] = []
    )
        throws -> Fields
    {
        let written: String = try values.object(values.keyColumns(hasRow: row.hasRow), in: row)
        let hasScale: Bool = row.hasRow && values.table.keepsWrittenKeys
        let key: String = hasScale ? try values.key([UInt8](row.key), [UInt8](row.clustering)) : written
        guard columns.contains(.details) else { return Fields(operation: operation, key: key) }
        let details: String = try changed.details(row, key: key == written ? nil : written, leading: leading)
        return Fields(operation: operation, key: key, details: details)
    }

    private func deletion(
        _ operation: String, _ partition: FeedEvent.Partition, _ clustering: [UInt8]?, _ deletion: Deletion,
        in event: FeedEvent, _ bounds: [(String, String)] = []
    ) throws -> Fields {
        let leading: [(String, String)] = event.isFromSnapshot ? [ChangeText.snapshotFlag] : []
        return Fields(
            operation: operation, key: try values.key(partition.key, clustering),
            details: ChangeValues.object(leading + [("timestamp", "\(deletion.timestamp)")] + bounds))
    }

    private func addingImages(
        to fields: Fields, _ partition: FeedEvent.Partition, _ clustering: [UInt8]?, at time: Int64
    )
        throws -> Fields
    {
        guard let before = partition.before else { return fields }
        // Feed times stay in the future after a wrong clock has been corrected.
        let seconds: Int64 = min(time / 1_000_000, values.bindings.nowSeconds)
        func image(_ row: [UInt8]) throws -> String {
            let decoded: CurrentPosition = try values.decoded(
                row, key: partition.key, clustering: clustering, now: seconds)
            guard clustering == nil ? decoded.statics.isLive : decoded.regulars.isLive else { return "null" }
            return try values.object(
                values.keyColumns(hasRow: clustering != nil) + valueColumns(clustering), in: decoded)
        }
        var fields: Fields = fields
        (fields.before, fields.after) = (try image(before.row(clustering)), try image(merged(partition, clustering)))
        return fields
    }

    /// Returns the row after the entire change is applied.
    private func merged(_ partition: FeedEvent.Partition, _ clustering: [UInt8]?) throws -> [UInt8] {
        try partition.written.mergedRow(clustering, with: partition.later ?? partition.before ?? StoredPartition())
    }

    private func valueColumns(_ clustering: [UInt8]?) -> [CompiledColumn] {
        clustering == nil ? values.table.statics : values.table.regulars
    }
}
