import CQL
import ChangeFeeds
import DataModel

/// A SELECT from `changes(table)`.
package final class ChangesPlan: Sendable {
    package let table: CompiledTable
    let columns: [ChangeColumn]
    let metadata: ResultMetadata
    private let position: Expression?
    private let wait: Expression?
    private let bounds: [(comparison: ComparisonOperator, value: Expression)]
    private let limit: Expression?

    private static let maximumWait: Duration = .seconds(60)
    private static let usage: CQLError = .invalid(
        message: "Read a change feed with SELECT columns FROM changes(table) [WHERE position = ? AND wait = ? "
            + "AND token(partition key) > ? AND token(partition key) <= ?] [LIMIT ?]. Its columns are "
            + ChangeColumn.allCases.map(\.rawValue).joined(separator: ", "))

    init(_ statement: SelectStatement, _ table: CompiledTable, _ binder: inout TermBinder) throws(CQLError) {
        guard !statement.isJSON, !statement.isDistinct, statement.groupBy.isEmpty, statement.orderBy.isEmpty,
            statement.perPartitionLimit == nil, statement.whereClause.indexExpressions.isEmpty
        else { throw ChangesPlan.usage }
        var (position, wait, limit): (Expression?, Expression?, Expression?) = (nil, nil, nil)
        var bounds: [(comparison: ComparisonOperator, value: Expression)] = []
        for relation in statement.whereClause.relations {
            guard case .compare(let comparison, let term) = relation.predicate else { throw ChangesPlan.usage }
            switch relation.subject {
            case .column("position") where comparison == .equal && position == nil:
                position = try binder.bind(term, to: .text, named: "position")
            case .column("wait") where comparison == .equal && wait == nil:
                wait = try binder.bind(term, to: .duration, named: "wait")
            case .token(let names) where comparison != .notEqual && names == table.partitionKey.map(\.name):
                bounds.append((comparison, try binder.bind(term, to: .bigint, named: "partition key token")))
            default: throw ChangesPlan.usage
            }
        }
        if let term = statement.limit { limit = try binder.bind(term, to: .int, named: "[limit]") }
        let selected: [(column: ChangeColumn, name: String)] = try ChangesPlan.selected(statement.selection)
        (self.table, self.position, self.wait, self.bounds, self.limit) = (table, position, wait, bounds, limit)
        columns = selected.map(\.column)
        metadata = ResultMetadata(columns: selected.map { table.specification(named: $0.name, type: $0.column.type) })
    }

    func startsInEndedFeed(_ bindings: Bindings) throws(CQLError) -> Bool {
        try position?.evaluate(bindings).bytes?.elementsEqual(EndedFeedMask.replacement.utf8) == true
    }

    /// The request for the first page. Its limit is that of the whole statement.
    func request(_ bindings: Bindings) throws(CQLError) -> FeedRequest {
        var request: FeedRequest = FeedRequest()
        if let position {
            guard let bytes = try position.evaluate(bindings).bytes else {
                throw .invalid(message: "The position cannot be null. Start with 'oldest', 'now' or 'snapshot'")
            }
            request.start = try ChangesPlan.start(String(decoding: bytes, as: UTF8.self))
        }
        if let bytes = try wait?.evaluate(bindings).bytes {
            guard let duration = try? CQLDuration(bytes.span.bytes), duration.months == 0, duration.days == 0,
                (.zero...ChangesPlan.maximumWait).contains(.nanoseconds(duration.nanoseconds))
            else { throw .invalid(message: "wait must be from 0s to 60s") }
            request.wait = .nanoseconds(duration.nanoseconds)
        }
        request.limit = .max
        if let value = try limit?.evaluate(bindings), value != .unset {
            request.limit = Int(Int32(truncatingIfNeeded: try ChangesPlan.integer(value, "LIMIT")))
            guard request.limit >= 0 else { throw .invalid(message: "LIMIT must not be negative") }
        }
        if !bounds.isEmpty { request.tokens = try tokens(bindings) }
        return request
    }

    private func tokens(_ bindings: Bindings) throws(CQLError) -> ClosedRange<Token> {
        var (first, last): (Int128, Int128) = (Int128(Int64.min), Int128(Int64.max))
        for (comparison, expression) in bounds {
            let value: Int128 = Int128(try ChangesPlan.integer(expression.evaluate(bindings), "A token"))
            if [.greater, .greaterOrEqual, .equal].contains(comparison) {
                first = max(first, comparison == .greater ? value + 1 : value)
            }
            // As in a scan, the minimum token as an upper bound means the end of the ring.
            if comparison == .equal || [.less, .lessOrEqual].contains(comparison) && value != Int128(Int64.min) {
                last = min(last, comparison == .less ? value - 1 : value)
            }
        }
        guard first <= last else {
            throw .invalid(message: "The token range is empty. Split a range that wraps around")
        }
        return Token(Int64(first))...Token(Int64(last))
    }

    private static func integer(_ value: TermValue, _ name: String) throws(CQLError) -> Int64 {
        guard let bytes = value.bytes, !bytes.isEmpty else { throw .invalid(message: "\(name) cannot be null") }
        return bytes.reduce(0) { $0 << 8 | Int64($1) }
    }

    private static func start(_ text: String) throws(CQLError) -> FeedRequest.Start {
        switch text {
        case "oldest": return .oldest
        case "now": return .now
        case "snapshot": return .snapshot(hasTombstones: false)
        case "snapshot_with_tombstones": return .snapshot(hasTombstones: true)
        case CopiedKeys.maskedPosition:
            throw .unauthorized(
                message: "The stored position is masked, because it is within a snapshot. Read it by its primary key, "
                    + "with the permissions SELECT and UNMASK on the table of the feed")
        default: break
        }
        if let bytes = Hexadecimal.bytes(of: text.utf8), let position = try? FeedPosition(bytes) {
            return .after(position)
        }
        // A position that was cut short can consist only of digits, which must not be parsed as milliseconds.
        if text.contains("-"), let milliseconds = try? TimestampText.milliseconds(text),
            milliseconds.magnitude < 1 << 50
        {
            return .time(milliseconds * 1_000)
        }
        throw .invalid(
            message: "Invalid position. Use one that the feed has returned, 'oldest', 'now', 'snapshot', "
                + "'snapshot_with_tombstones', or a time such as '2026-01-31 12:00:00Z'")
    }

    private static func selected(_ selection: Selection) throws(CQLError) -> [(column: ChangeColumn, name: String)] {
        guard case .items(let items) = selection else { return ChangeColumn.allCases.map { ($0, $0.rawValue) } }
        return try items.map { item throws(CQLError) in
            guard case .column(let name) = item.selector, let column = ChangeColumn(rawValue: name) else { throw usage }
            return (column, item.alias ?? name)
        }
    }
}
