import DataModel
package import Driver

/// One row of `changes(table)` (docs/changes.md).
package struct ObservedChange: Sendable, CustomStringConvertible {
    package let operation: String
    package let key: FeedJSON
    package let details: FeedJSON
    let data: FeedJSON
    let before: FeedJSON
    let after: FeedJSON
    package let id: String
    package let timeMilliseconds: Int64?
    package let position: String
    package let description: String

    /// The selection that `init(_:)` expects.
    package static let columns: String = "operation, key, details, id, time, position, data, before, after"

    package init(
        _ operation: String, key: String? = nil, details: String? = nil, id: String = "", timeMilliseconds: Int64?,
        position: String = "", data: String? = nil, before: String? = nil, after: String? = nil
    ) {
        (self.operation, self.key, self.details) = (operation, FeedJSON(key), FeedJSON(details))
        (self.id, self.timeMilliseconds, self.position) = (id, timeMilliseconds, position)
        (self.data, self.before, self.after) = (FeedJSON(data), FeedJSON(before), FeedJSON(after))
        let parts: [String?] = [operation, key, details, data, before, after]
        description = "\(parts.compactMap { $0 }.joined(separator: " ")) at \(timeMilliseconds ?? 0) ms, ID \(id)"
    }

    package init(_ row: Row) {
        func text(_ index: Int) -> String? { row.bytes(at: index).map { String(decoding: $0, as: UTF8.self) } }
        let time: Int64? = row.bytes(at: 4)?.reduce(0) { (high: Int64, low: UInt8) -> Int64 in high << 8 | Int64(low) }
        self.init(
            text(0) ?? "", key: text(1), details: text(2), id: text(3) ?? "", timeMilliseconds: time,
            position: text(5) ?? "", data: text(6), before: text(7), after: text(8))
    }

    var isFromSnapshot: Bool { operation == "snapshot" || details["snapshot"].isTrue }
    package var isCaughtUp: Bool { details["caught_up"].isTrue }
}

/// Part of a JSON column of a feed. What is missing or malformed reads as null, and so matches no expected value.
package struct FeedJSON: Sendable {
    private let value: JSONValue

    fileprivate init(_ text: String?) {
        value = text.flatMap { try? JSONValue(parsing: $0) } ?? .null
    }

    private init(value: JSONValue) {
        self.value = value
    }

    package subscript(name: String) -> FeedJSON { members.first { $0.name == name }?.value ?? FeedJSON(nil) }

    package var isNull: Bool { value == .null }
    package var isTrue: Bool { value == .boolean(true) }
    package var integer: Int64? { text.flatMap { Int64($0) } }

    /// A string, number or boolean, without quotes.
    package var text: String? {
        switch value {
        case .string(let text), .number(let text): text
        case .boolean(let isTrue): "\(isTrue)"
        default: nil
        }
    }

    package var elements: [FeedJSON] {
        guard case .array(let elements) = value else { return [] }
        return elements.map { FeedJSON(value: $0) }
    }

    package var members: [(name: String, value: FeedJSON)] {
        guard case .object(let members) = value else { return [] }
        return members.map { ($0.name, FeedJSON(value: $0.value)) }
    }
}
