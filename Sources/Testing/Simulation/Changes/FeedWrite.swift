import DataModel
import Driver

/// The tables of `ChangeWorkload`.
package enum FeedTable: String, Sendable, CaseIterable {
    case rows = "feed_rows"
    case images = "feed_images"
    case counters = "feed_counters"
    /// Its changes expire during a run.
    case brief = "feed_brief"

    static let briefRetentionSeconds: Int64 = 3
    /// The number of updates per counter row. Each has a bit in `total` and a column that receives its number.
    static let slotCount: Int = 4

    var name: String { "sim.\(rawValue)" }

    var definition: String {
        var (columns, option): (String, String) = ("v int", "true")
        switch self {
        case .rows: break
        case .images: option = "{'preimage': true}"
        case .counters: columns = "total counter" + (0..<FeedTable.slotCount).map { ", n\($0) counter" }.joined()
        case .brief: option = "{'ttl': \(FeedTable.briefRetentionSeconds)}"
        }
        return "CREATE TABLE \(name) (p int, c int, \(columns), PRIMARY KEY (p, c)) WITH cdc = \(option)"
    }
}

/// A write to one row. It stores its own number, so that it can be recognized in the feed and in a snapshot.
package struct FeedWrite: Sendable {
    package enum Operation: String, Sendable {
        case insert, update, delete
    }

    package let number: Int
    package let table: FeedTable
    package let operation: Operation
    package let partition: Int
    /// The write's number, or for a counter that of the first update of its row.
    package var clustering: Int
    /// The number of earlier updates to its counter row.
    package var slot: Int = 0
    /// Nil lets the server choose.
    package var timestamp: Int64?
    package var lifetimeSeconds: Int64?
    /// The row does not exist, so a conditional insert applies, and a conditional update or deletion does not.
    package var isConditional: Bool = false
    let token: Int64

    package init(_ number: Int, _ operation: Operation, in table: FeedTable, partition: Int) {
        (self.number, self.operation, self.table, self.partition) = (number, operation, table, partition)
        clustering = number
        let key: [UInt8] = [24, 16, 8, 0].map { (shift: Int) in UInt8(truncatingIfNeeded: partition >> shift) }
        token = Token(ofKey: key.span.bytes).value
    }

    var canApply: Bool { !isConditional || operation == .insert }

    /// The statement, with markers for `values`.
    var statement: String {
        let parts: [String?] = [timestamp.map { "TIMESTAMP \($0)" }, lifetimeSeconds.map { "TTL \($0)" }]
        let options: String = parts.compactMap { $0 }.joined(separator: " AND ")
        let using: String = options.isEmpty ? "" : " USING \(options)"
        let row: String = "WHERE p = ? AND c = ?\(isConditional ? " IF EXISTS" : "")"
        return switch operation {
        case .insert:
            "INSERT INTO \(table.name) (v, p, c) VALUES (?, ?, ?)\(isConditional ? " IF NOT EXISTS" : "")\(using)"
        case .update where table == .counters:
            "UPDATE \(table.name) SET total = total + \(1 << slot), n\(slot) = n\(slot) + ? \(row)"
        case .update: "UPDATE \(table.name)\(using) SET v = ? \(row)"
        case .delete: "DELETE FROM \(table.name)\(using) \(row)"
        }
    }

    var values: [(any CQLEncodable)?] {
        var values: [(any CQLEncodable)?] = [Int32(partition), Int32(clustering)]
        if table == .counters {
            values.insert(Int64(number), at: 0)
        } else if operation != .delete {
            values.insert(Int32(number), at: 0)
        }
        return values
    }

    var summary: String { "#\(number) to (\(partition), \(clustering)): \(statement)" }

    /// The numbers of the writes that a row of a table's feed shows.
    static func numbers(in row: ObservedChange, of table: FeedTable) -> [Int] {
        guard table == .counters else { return [Int(row.key["c"].integer ?? .max)] }
        return row.details["cells"].elements.filter { $0["column"].text != "total" }.map {
            Int($0["value"].integer ?? .max)
        }
    }

    /// Whether a change or a row of a snapshot has this write's key, value, timestamp, TTL and images.
    func matches(_ row: ObservedChange) -> Bool {
        guard row.operation == operation.rawValue || (row.operation == "snapshot" && operation != .delete),
            row.key["p"].integer == Int64(partition), row.key["c"].integer == Int64(clustering)
        else { return false }
        var timestampedParts: [FeedJSON] = row.details["cells"].elements
        for cell in timestampedParts where row.data[cell["column"].text ?? ""].integer != cell["value"].integer {
            return false
        }
        if table == .counters { return true }
        let hasPostimage: Bool = table == .images && row.operation != "snapshot" && operation != .delete
        guard row.before.isNull, hasPostimage ? row.after["v"].integer == Int64(number) : row.after.isNull else {
            return false
        }
        let expected: [Int64?] = operation == .delete ? [] : [Int64(number)]
        guard timestampedParts.map({ $0["value"].integer }) == expected else { return false }
        if operation != .update { timestampedParts.append(row.details) }
        return timestampedParts.allSatisfy { (part: FeedJSON) -> Bool in
            guard let actualTimestamp = part["timestamp"].integer else { return false }
            return actualTimestamp == timestamp ?? actualTimestamp && part["ttl"].integer == lifetimeSeconds
        }
    }
}
