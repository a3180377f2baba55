package import AdminProtocol
package import Archiving
package import DataModel

extension ArchiveEvent: Report {
    var name: BackupScope { BackupScope(names: names) }

    package var json: JSONValue {
        .record([
            "kind": .string(kind.rawValue), "microseconds": .time(microseconds), "table": .id(table), "name": name.json,
            "tokens": .tokens(TokenRanges([tokens.range])),
            "ignored_bits": .integer(Int(clamping: tokens.ignoredBitCount)), "stamp": .time(stamp),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        self.init(
            kind: try record.choice("kind"), microseconds: try record.time("microseconds"),
            table: try record.id("table"), names: (try record.report("name") as BackupScope).names,
            tokens: try ShardTokens(record), stamp: try record.time("stamp"))
    }
}

extension ShardTokens {
    init(_ record: JSONRecord) throws(MalformedReport) {
        self.init(
            try record.run("tokens"), ignoredBitCount: UInt64(clamping: try record.optionalInteger("ignored_bits") ?? 0)
        )
    }
}
