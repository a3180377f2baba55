import DataModel

/// A column of `changes(table)`. They are the same for every table (docs/changes.md).
enum ChangeColumn: String, CaseIterable, Sendable {
    case operation, key, data, details, before, after, time, id, position

    var type: CQLType { self == .time ? .timestamp : .text }
}
