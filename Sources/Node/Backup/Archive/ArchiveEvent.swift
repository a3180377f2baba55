import Administration
import DataModel
import Primitives
import Storage

/// A change to one shard of a table that is not a mutation.
struct ArchiveEvent {
    enum Kind: String {
        case truncation
        case failedTruncation = "failed_truncation"
        case `import`
    }

    let kind: Kind
    let microseconds: Int64
    let table: UUID
    let name: BackupScope
    /// The tokens of the shard.
    let tokens: ClosedRange<Token>
    /// Identifies a truncation on all nodes (`TruncationTimes`); otherwise 0.
    let stamp: Int64
}

extension ArchiveEvent: Report {
    var json: JSONValue {
        .record([
            "kind": .string(kind.rawValue), "microseconds": .time(microseconds), "table": .id(table), "name": name.json,
            "tokens": .tokens(TokenRanges([tokens])), "stamp": .time(stamp),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        kind = try record.choice("kind")
        microseconds = try record.time("microseconds")
        table = try record.id("table")
        name = try record.report("name")
        tokens = try record.run("tokens")
        stamp = try record.time("stamp")
    }
}
