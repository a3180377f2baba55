import DataModel
import Primitives

/// The metadata entries, since format 5, that record data ownership beyond the tokens and the schema.
///
///     replication/KEYSPACE       the former replication map: count, then each key and value
///     retained/KEYSPACE/ID       node 16 │ unstreamed ranges │ unconfirmed ranges
///     missed/KEYSPACE/ID         node 16 │ ranges
///     lost/ID                    node 16
struct OwnershipEntries {
    private(set) var formerReplications: [String: [String: String]] = [:]
    private(set) var retained = RetainedRanges()
    private(set) var missed = MissedRanges()
    private(set) var lostNodes: Set<NodeID> = []

    static func all(of metadata: ClusterMetadata) -> [(key: String, value: [UInt8])] {
        var entries: [(key: String, value: [UInt8])] = metadata.lostNodes.map { ("lost/\($0)", $0.uuid.bytes) }
        var writer = ByteWriter()
        for (keyspace, options) in metadata.formerReplications {
            writer.removeAll()
            writer.write(options: options)
            entries.append(("replication/\(keyspace)", writer.array()))
        }
        for (key, entry) in metadata.retained.entries {
            writer.removeAll()
            writer.write(key.node.uuid.bytes)
            writer.write(ringRanges: entry.unstreamed)
            writer.write(ringRanges: entry.unconfirmed)
            entries.append(("retained/\(key.keyspace)/\(key.node)", writer.array()))
        }
        for (key, ranges) in metadata.missed.entries {
            writer.removeAll()
            writer.write(key.node.uuid.bytes)
            writer.write(ringRanges: ranges)
            entries.append(("missed/\(key.keyspace)/\(key.node)", writer.array()))
        }
        return entries
    }

    /// Adds an entry. Returns false if it is not an ownership entry.
    mutating func addEntry(_ path: [Substring], _ value: [UInt8]) throws(DecodingError) -> Bool {
        let span: RawSpan = value.span.bytes
        var reader = ByteReader(span)
        switch (path[0], path.count) {
        case ("replication", 2): formerReplications[String(path[1])] = try reader.readOptions()
        case ("retained", 3):
            let node = NodeID(try reader.readUUID())
            guard path[2] == node.description else { throw MetadataEntries.mismatch }
            let unstreamed: TokenRanges = try reader.readRingRanges(limit: RingChangeCodec.maximumRangeCount)
            let unconfirmed: TokenRanges = try reader.readRingRanges(limit: RingChangeCodec.maximumRangeCount)
            retained[String(path[1]), node] = RetainedRanges.Entry(unstreamed: unstreamed, unconfirmed: unconfirmed)
        case ("missed", 3):
            let node = NodeID(try reader.readUUID())
            guard path[2] == node.description else { throw MetadataEntries.mismatch }
            missed[String(path[1]), node] = try reader.readRingRanges(limit: RingChangeCodec.maximumRangeCount)
        case ("lost", 2):
            let node = NodeID(try reader.readUUID())
            guard path[1] == node.description else { throw MetadataEntries.mismatch }
            lostNodes.insert(node)
        default: return false
        }
        try reader.end()
        return true
    }
}
