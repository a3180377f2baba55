package import AdminProtocol
package import Archiving
package import DataModel

extension ArchiveEvent: Report {
    var name: BackupScope { BackupScope(names: names) }

    package var json: JSONValue {
        .record([
            "kind": .string(kind.rawValue), "microseconds": .time(microseconds), "table": .id(table), "name": name.json,
            "tokens": .tokens(TokenRanges([tokens])), "stamp": .time(stamp),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        self.init(
            kind: try record.choice("kind"), microseconds: try record.time("microseconds"),
            table: try record.id("table"), names: (try record.report("name") as BackupScope).names,
            tokens: try record.run("tokens"), stamp: try record.time("stamp"))
    }
}
