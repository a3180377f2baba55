import AdminProtocol
import Cluster
import DataModel
import Primitives

/// One node's contribution to a backup.
struct BackupPart {
    /// An SSTable.
    struct File {
        let object: BackupObject
        /// The token range of the file that is valid.
        let tokens: ClosedRange<Token>
        /// Identifies the file on its node.
        let fingerprint: UUID
        /// The stripe that is valid, if interleaved shards shared the file.
        var stripe: TokenStripe = .all
        /// The tokens whose rows are from an earlier ownership.
        var hidden: TokenRanges = .none
    }

    struct Table {
        let id: UUID
        /// The tokens for which the node was a complete replica. Other rows in the files may be stale.
        let complete: TokenRanges
        /// The stamp of the last truncation known to the node; 0 for none.
        let truncation: Int64
        var files: [File]

        /// Estimates the bytes that one of the files has for some of the complete tokens.
        func byteCount(of file: File, in tokens: TokenRanges) -> Int {
            let share: Double = tokens.share(of: file.tokens) / max(0x1p-64, complete.share(of: file.tokens))
            return share >= 1 ? file.object.byteCount : Int(Double(file.object.byteCount) * share)
        }

        /// Returns the tokens for which this replica is still complete if the given objects are lost.
        func complete(without keys: Set<String>) -> TokenRanges {
            complete.subtracting(TokenRanges(files.filter { keys.contains($0.object.key) }.map(\.tokens)))
        }
    }

    let node: NodeID
    /// The part has everything that the node applied before this time, on the node's clock.
    let startedMicroseconds: Int64
    /// The part has nothing that the node applied after this time.
    let capturedMicroseconds: Int64
    let sentByteCount: Int
    let warnings: [String]
    var tables: [Table]
    /// The segments of the `BackupTail`.
    var tail: [BackupObject] = []
    var truncatedTables: [UUID] = []
    /// The objects that have `tables`, if there are too many files for one document.
    var fileLists: [BackupObject] = []

    var objects: [BackupObject] { files.map(\.object) + tail + fileLists }

    var files: [File] { tables.flatMap(\.files) }

    func table(_ id: UUID) -> Table? { tables.first { $0.id == id } }
}

extension BackupPart.File: Report {
    var json: JSONValue {
        .record([
            "object": object.json, "tokens": .tokens(TokenRanges([tokens])), "fingerprint": .id(fingerprint),
            "hidden": hidden.isEmpty ? .null : .tokens(hidden),
            "stripe": stripe == .all
                ? .null
                : .record([
                    "first": .integer(Int(stripe.offsets.lowerBound)), "last": .integer(Int(stripe.offsets.upperBound)),
                ]),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        object = try record.report("object")
        tokens = try record.run("tokens")
        fingerprint = try record.id("fingerprint")
        if record["hidden"] != nil { hidden = try record.tokens("hidden") }
        guard json["stripe"] != .null else { return }
        let offsets: JSONRecord = try JSONRecord(json["stripe"])
        guard
            let valid = TokenStripe(
                first: UInt64(clamping: try offsets.integer("first")),
                last: UInt64(clamping: try offsets.integer("last")))
        else {
            throw MalformedReport("stripe: two ascending offsets are expected")
        }
        stripe = valid
    }
}

extension BackupPart.Table: Report {
    var json: JSONValue {
        .record([
            "id": .id(id), "complete": .tokens(complete), "truncation": .time(truncation), "files": .reports(files),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        id = try record.id("id")
        complete = try record.tokens("complete")
        truncation = try record.time("truncation")
        files = try record.reports("files", of: BackupPart.File.self)
    }
}

extension BackupPart: Report {
    var json: JSONValue {
        .record([
            "node": .id(node.uuid), "began_microseconds": .time(startedMicroseconds),
            "captured_microseconds": .time(capturedMicroseconds), "sent_byte_count": .integer(sentByteCount),
            "warnings": .texts(warnings),  // Earlier releases must not take the part for an empty one.
            "tables": fileLists.isEmpty ? .reports(tables) : .null, "file_lists": .reports(fileLists),
            "tail": tail.isEmpty ? .null : .reports(tail),
            "truncated_tables": .texts(truncatedTables.map(\.description)),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        node = NodeID(try record.id("node"))
        startedMicroseconds = try record.time("began_microseconds")
        capturedMicroseconds = try record.time("captured_microseconds")
        sentByteCount = try record.integer("sent_byte_count")
        warnings = try record.texts("warnings")
        fileLists = record["file_lists"] == nil ? [] : try record.reports("file_lists", of: BackupObject.self)
        tables = fileLists.isEmpty ? try record.reports("tables", of: Table.self) : []
        truncatedTables = json["truncated_tables"].elements.compactMap { UUID(text: $0.plainText) }
        if record["tail"] != nil { tail = try record.reports("tail", of: BackupObject.self) }
    }
}
