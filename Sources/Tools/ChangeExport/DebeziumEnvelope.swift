import DataModel
package import Driver
import Primitives

/// Encodes changes as Debezium's JSON messages without schemas (docs/kafka.md).
package struct DebeziumEnvelope: Sendable {
    /// A nil value is a tombstone. The first `routingByteCount` bytes of the key select the Kafka partition.
    package typealias Message = (key: String, value: String?, routingByteCount: Int)

    /// The names as JSON strings.
    private let names: (keyspace: String, table: String, consumer: String)
    private let partitionKeyCount: Int
    /// The member that names a truncation or schema change in its key, which must not be the key of a row.
    /// Clustering columns do not prevent a collision: a static column can be added while the export runs.
    private let eventMember: String

    package init(keyspace: String, table: String, consumer: String, partitionKey: [String]) {
        names = (JSONValue.quoted(keyspace), JSONValue.quoted(table), JSONValue.quoted(consumer))
        partitionKeyCount = partitionKey.count
        eventMember = partitionKey == ["event"] ? "$event" : "event"
    }

    package func messages(for changes: [FeedRow], nowMilliseconds: Int64) -> [Message] {
        changes.flatMap { messages(for: $0, nowMilliseconds: nowMilliseconds) }
    }

    package func messages(for change: FeedRow, nowMilliseconds: Int64) -> [Message] {
        let operation: String = JSONValue.quoted(change.operation.rawValue)
        // A compacted topic rejects messages without a key.
        let key: String = change.key ?? jsonObject([eventMember: operation])
        let (code, before, after): (String, String?, String?) = Self.effect(of: change, key: key)
        let source: String = jsonObject([
            "version": JSONValue.quoted(Release.name), "connector": "\"martlet\"", "name": names.consumer,
            "ts_ms": "\(change.timeMilliseconds ?? nowMilliseconds)",
            "snapshot": "\"\(change.isFromSnapshot)\"",
            "db": names.keyspace, "table": names.table, "id": change.id.map(JSONValue.quoted), "operation": operation,
            "details": change.details,
        ])
        var message: String?
        if code == "m" {
            let content: String = jsonObject(["key": change.key, "details": change.details])
            message = jsonObject(["prefix": operation, "content": JSONValue.quoted(Base64.encode(Array(content.utf8)))])
        }
        let value: String = jsonObject([
            "before": before ?? "null", "after": after ?? "null", "source": source, "op": "\"\(code)\"",
            "ts_ms": "\(nowMilliseconds)", "transaction": change.transaction ?? "null", "message": message,
        ])
        let routing: Int = partitionKeyByteCount(of: key)
        if code == "m", change.key != nil {
            // In a compacted topic, it must replace neither the partition's static row nor another deletion.
            let suffix: String = ", \"$change\": \(JSONValue.quoted(change.id ?? ""))}"
            return [("\(Substring(key.utf8.dropLast()))\(suffix)", value, routing)]
        }
        return code == "d" ? [(key, value, routing), (key, nil, routing)] : [(key, value, routing)]
    }

    private static func effect(of change: FeedRow, key: String) -> (code: String, before: String?, after: String?) {
        // Images show the outcome: an INSERT can update a row, and a DELETE with an old timestamp can leave it.
        if let before = change.before, let after = change.after {
            if after == "null" { return ("d", before == "null" ? key : before, nil) }
            return (before == "null" ? "c" : "u", before, after)
        }
        var row: String = key
        if let data = change.data, data != "{}" {
            row = "\(Substring(key.utf8.dropLast())), \(Substring(data.utf8.dropFirst()))"
        }
        switch change.operation {
        case .insert: return ("c", nil, row)
        case .update: return ("u", nil, row)
        case .snapshot: return ("r", nil, row)
        case .delete: return ("d", key, nil)
        case .truncate: return ("t", nil, nil)
        case .rangeDelete, .partitionDelete, .schema, .progress: return ("m", nil, nil)
        }
    }

    /// The length of the key's text up to the end of its last partition key column.
    private func partitionKeyByteCount(of key: String) -> Int {
        var (depth, columnCount, isInString, isEscaped): (Int, Int, Bool, Bool) = (0, 0, false, false)
        for (offset, byte) in key.utf8.enumerated() {
            switch Unicode.Scalar(byte) {
            case _ where isEscaped: isEscaped = false
            case "\\": isEscaped = true
            case "\"": isInString.toggle()
            case _ where isInString: break
            case "{", "[": depth += 1
            case "}", "]": depth -= 1
            case "," where depth == 1: columnCount += 1
            default: break
            }
            if depth == 0 || columnCount == partitionKeyCount { return offset }
        }
        return key.utf8.count
    }
}
