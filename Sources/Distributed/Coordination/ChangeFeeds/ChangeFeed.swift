import Cluster
package import DataModel
package import Primitives

/// The settings of the table option `cdc`.
package struct ChangeOptions: Hashable, Sendable {
    package var retentionSeconds: UInt32 = 86_400
    /// Whether each change includes the before and after images of its row.
    package var hasImages: Bool = false

    package init() {}
}

/// Marks a hidden table as the change log of a base table. Stored in its table extensions (docs/formats/changes.md).
package struct ChangeFeed: Hashable, Sendable {
    package struct SchemaEvent: Hashable, Sendable {
        package let time: Int64
        package let statement: String
    }

    package let baseID: UUID
    /// The creation time, in microseconds since 1970.
    package let createdAt: Int64
    /// When a ring change last lost changes; 0 if none has.
    package private(set) var lostAt: Int64 = 0
    /// How many events have been removed from the front of `events`. Positions that have not passed them are expired.
    package private(set) var expiredEventCount: UInt32 = 0
    package private(set) var events: [SchemaEvent] = []

    /// Bounds what a feed adds to the cluster metadata. The newest event is always kept.
    private static let eventByteLimit: Int = 256 << 10

    package init(baseID: UUID, createdAt: Int64) {
        (self.baseID, self.createdAt) = (baseID, createdAt)
    }

    /// The warning for enabling `cdc` on a table before all nodes support change feeds.
    package static func upgradeWarning(for table: TableDefinition) -> String {
        "The change feed needs formats \(FormatVersion.changeFeeds). Once 'nodetool upgrade' shows them, "
            + "run ALTER TABLE \(table.keyspace).\(table.name) WITH cdc = true"
    }

    package var eventCount: UInt32 { expiredEventCount &+ UInt32(events.count) }

    package mutating func addEvent(_ statement: String, at time: Int64, retentionSeconds: UInt32) {
        events.append(SchemaEvent(time: time, statement: statement))
        var byteCount: Int = events.reduce(0) { $0 + $1.statement.utf8.count }
        let cutoff: Int64 = time - Int64(retentionSeconds) * 1_000_000
        while events.count > 1, events[0].time < cutoff || byteCount > ChangeFeed.eventByteLimit {
            byteCount -= events.removeFirst().statement.utf8.count
            expiredEventCount &+= 1
        }
    }

    /// Expires all positions, by adding an event that has expired already.
    package mutating func addLoss(at time: Int64) {
        (lostAt, expiredEventCount, events) = (time, eventCount &+ 1, [])
    }

    /// The hidden table that stores the changes of `base`. Its partition key has the same bytes, and so the same token.
    package func log(of base: TableDefinition, id: UUID) -> TableDefinition {
        let name: String = base.changeLogName
        var options: TableOptions = TableOptions()
        options.compression = base.options.compression
        options.allowAutoSnapshot = false
        options.compaction = [
            "class": "org.apache.cassandra.db.compaction.TimeWindowCompactionStrategy",
            "compaction_window_unit": "MINUTES",
            "compaction_window_size": "\(max(1, base.options.changes.retentionSeconds / 60 / 24))",
        ]
        options.extensions[TableOptions.changeFeedName] = bytes
        let columns: [ColumnDefinition] = [
            ColumnDefinition(name: "key", kind: .partitionKey, type: .blob),
            ColumnDefinition(name: "stamp", kind: .clustering, position: 0, type: .bigint),
            ColumnDefinition(name: "id_high", kind: .clustering, position: 1, type: .bigint),
            ColumnDefinition(name: "id_low", kind: .clustering, position: 2, type: .bigint),
            ColumnDefinition(
                name: "time", id: ChangeRecord.timeColumn, kind: .regular, type: .bigint,
                indexes: [IndexDefinition(name: name, id: 1)]),
            ColumnDefinition(name: "change", id: ChangeRecord.changeColumn, kind: .regular, type: .blob),
        ]
        return TableDefinition(
            keyspace: base.keyspace, name: name, id: id, columns: columns, options: options, nextColumnID: 3)
    }

    fileprivate init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        baseID = try reader.readIdentifier()
        createdAt = try reader.readInt64()
        lostAt = try reader.readInt64()
        expiredEventCount = try reader.readUInt32()
        while !reader.isAtEnd {
            events.append(SchemaEvent(time: try reader.readInt64(), statement: try reader.readSizedText()))
        }
    }

    private var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(baseID)
        writer.write(createdAt)
        writer.write(lostAt)
        writer.write(expiredEventCount)
        for event in events {
            writer.write(event.time)
            writer.writeSized(event.statement.utf8)
        }
        return writer.array()
    }
}

extension TableOptions {
    static let changeOptionsName: String = "martlet_cdc"
    package static let changeFeedName: String = "martlet_change_feed"

    package var changes: ChangeOptions {
        get {
            var options: ChangeOptions = ChangeOptions()
            guard let bytes = extensions[TableOptions.changeOptionsName], bytes.count == 5 else { return options }
            options.retentionSeconds = bytes[..<4].reduce(0) { $0 << 8 | UInt32($1) }
            options.hasImages = bytes[4] != 0
            return options
        }
        set {
            var writer: ByteWriter = ByteWriter(capacity: 8)
            writer.write(newValue.retentionSeconds)
            writer.writeFlag(newValue.hasImages)
            extensions[TableOptions.changeOptionsName] = newValue == ChangeOptions() ? nil : writer.array()
        }
    }
}

extension TableDefinition {
    /// Nil unless this is a change log.
    package var changeFeed: ChangeFeed? {
        isChangeLog ? options.extensions[TableOptions.changeFeedName].flatMap { try? ChangeFeed($0) } : nil
    }
}

extension KeyspaceDefinition {
    /// Gives a table an empty change log.
    ///
    /// - Parameter seed: a new table ID, from which the change log's ID is derived.
    package mutating func startFeed(of base: TableDefinition, seed: UUID, nowMicroseconds: Int64) {
        let feed: ChangeFeed = ChangeFeed(baseID: base.id, createdAt: nowMicroseconds)
        tables[base.changeLogName] = feed.log(of: base, id: UUID(high: seed.high, low: seed.low ^ 0xCDC))
    }

    package func changeLog(of base: TableDefinition) -> TableDefinition? {
        guard base.options.cdc, let log = tables[base.changeLogName], log.changeFeed?.baseID == base.id else {
            return nil
        }
        return log
    }
}

extension Schema {
    /// The tables that have a change feed, ordered by keyspace and name.
    package var changeFeeds: [(base: TableDefinition, log: TableDefinition)] {
        sortedTables.compactMap { base in
            base.options.cdc ? keyspaces[base.keyspace]?.changeLog(of: base).map { (base, $0) } : nil
        }
    }
}
