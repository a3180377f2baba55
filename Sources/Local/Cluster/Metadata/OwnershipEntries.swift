import DataModel
import Primitives

/// The metadata entries, since format 5, that record data ownership beyond the tokens and the schema.
///
///     replication/KEYSPACE       the former replication map: count, then each key and value
///     handover/KEYSPACE/ID       node 16 │ a range map; from format 15 on it replaces the next two
///     retained/KEYSPACE/ID       node 16 │ unstreamed ranges │ unconfirmed ranges
///     missed/KEYSPACE/ID         node 16 │ ranges
///     lost/ID                    node 16
struct OwnershipEntries {
    private(set) var formerReplications: [String: [String: String]] = [:]
    private(set) var handovers: Handovers = Handovers()
    private(set) var lostNodes: Set<NodeID> = []

    static func all(of metadata: ClusterMetadata) -> [(key: String, value: [UInt8])] {
        var entries: [(key: String, value: [UInt8])] = metadata.lostNodes.map { ("lost/\($0)", $0.uuid.bytes) }
        var writer = ByteWriter()
        for (keyspace, options) in metadata.formerReplications {
            writer.removeAll()
            writer.write(options: options)
            entries.append(("replication/\(keyspace)", writer.array()))
        }
        for (key, map) in metadata.handovers.entries {
            func add(_ kind: String, _ write: (inout ByteWriter) -> Void) {
                writer.removeAll()
                writer.write(key.node.uuid.bytes)
                write(&writer)
                entries.append(("\(kind)/\(key.keyspace)/\(key.node)", writer.array()))
            }
            guard metadata.formats < .rangeStates else {
                add("handover") { map.write(to: &$0, OwnershipEntries.encode) }
                continue
            }
            let missed: TokenRanges = map.tokens(where: \.lacksWrites)
            let unstreamed: TokenRanges = map.tokens { $0.proof == .missing }
            // A range that is both missed and unconfirmed counts as stale.
            let unconfirmed: TokenRanges = map.tokens { $0.lacksWrites ? $0.staleBefore != nil : $0.proof == .quorum }
            if !missed.isEmpty { add("missed") { $0.write(ringRanges: missed) } }
            if unstreamed.isEmpty, unconfirmed.isEmpty { continue }
            add("retained") { for ranges in [unstreamed, unconfirmed] { $0.write(ringRanges: ranges) } }
        }
        return entries
    }

    private static func encode(_ handover: Handover) -> (tag: UInt8, number: UInt64) {
        let flags: UInt8 = (handover.lacksWrites ? 4 : 0) | (handover.staleBefore == nil ? 0 : 8)
        return (handover.proof.rawValue | flags, handover.staleBefore ?? 0)
    }

    private static func decode(_ tag: UInt8, _ number: UInt64) -> Handover? {
        guard tag < 16, let proof = ReplicaState.Proof(rawValue: tag & 3) else { return nil }
        return Handover(proof: proof, staleBefore: tag & 8 == 0 ? nil : number, lacksWrites: tag & 4 != 0)
    }

    /// Entries are sorted by key, so `missed` comes before `retained`.
    private static func read(_ kind: Substring, _ reader: inout ByteReader, into map: inout RangeMap<Handover>)
        throws(DecodingError)
    {
        if kind == "handover" {
            map = try RangeMap(from: &reader, decode)
            return
        }
        let first: TokenRanges = try reader.readRingRanges(limit: RingChangeCodec.maximumRangeCount)
        if kind == "missed" { return map.update(first) { $0.lacksWrites = true } }
        map.update(first) { $0.proof = .missing }
        map.update(try reader.readRingRanges(limit: RingChangeCodec.maximumRangeCount).subtracting(first)) {
            if $0.lacksWrites { $0.staleBefore = 0 } else { $0.proof = .quorum }
        }
    }

    /// Adds an entry. Returns false if it is not an ownership entry.
    mutating func addEntry(_ path: [Substring], _ value: [UInt8]) throws(DecodingError) -> Bool {
        let span: RawSpan = value.span.bytes
        var reader = ByteReader(span)
        switch (path[0], path.count) {
        case ("replication", 2): formerReplications[String(path[1])] = try reader.readOptions()
        case ("handover", 3), ("retained", 3), ("missed", 3):
            let node = NodeID(try reader.readUUID())
            guard path[2] == node.description else { throw MetadataEntries.mismatch }
            try OwnershipEntries.read(path[0], &reader, into: &handovers[String(path[1]), node])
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
