import DataModel
import Primitives

/// Cluster metadata as an ordered map from keys to bytes. Edits change this map, and snapshots store it.
///
///     cluster                 id 16 │ name
///     voters                  count, ids of 16
///     schema                  epoch 8 │ version 16
///     placement               epoch 8; missing when it is 0
///     formats                 the format version that all nodes write 2; missing when it is 1
///     lineage                 MetadataLineage; missing when it is empty
///     member/ID               MemberCodec
///     name/ID                 UTF-8; missing when the member has none
///     change/ID               RingChangeCodec
///     keyspace/KEYSPACE       the definition alone (SchemaCodec)
///     type/KEYSPACE/NAME      nesting 2 │ the type (SchemaCodec)
///     table/KEYSPACE/NAME     the table (SchemaCodec)
///     function/KEYSPACE/ID    a function or aggregate (SchemaCodec); the ID is a digest of its signature
///     role/… and others       roles and permissions (AccessEntries)
///     handover/… and others   data ownership beyond tokens and schema (OwnershipEntries)
///     backup/NAME             a backup job or schedule
///
/// A map is validated when it is decoded: every part must be present, match its key, and be consistent with the others.
struct MetadataEntries: Hashable, Sendable {
    typealias Entry = (key: String, value: [UInt8])

    /// Sorted bytewise by key, without duplicates.
    private(set) var entries: [Entry] = []

    /// Read before all other keys, because a later release may have written keys that are unknown here.
    static let formatsKey = "formats"

    /// Limits for untrusted input.
    static let maximumEntryCount = 1_000_000
    static let maximumKeyByteCount = 1_024
    static let maximumValueByteCount = 16 << 20
    static let maximumByteCount = 48 << 20

    static func == (left: MetadataEntries, right: MetadataEntries) -> Bool {
        left.entries.elementsEqual(right.entries) { $0.key == $1.key && $0.value == $1.value }
    }

    func hash(into hasher: inout Hasher) {
        for entry in entries {
            hasher.combine(entry.key)
            hasher.combine(entry.value)
        }
    }

    init() {}

    init(_ metadata: ClusterMetadata) {
        self.init(metadata.schema, metadata.access, besides: MetadataEntries.clusterEntries(metadata))
    }

    init(_ schema: Schema, _ access: AccessRules, besides others: [Entry] = []) {
        var entries: [Entry] = others + AccessEntries.all(of: access)
        for keyspace in schema.keyspaces.values {
            entries.append(MetadataEntries.definition(of: keyspace))
            entries += MetadataEntries.types(of: keyspace)
            entries += keyspace.functions.values.map { MetadataEntries.entry(of: $0, in: keyspace) }
            for table in keyspace.tables.values { entries.append(MetadataEntries.entry(of: table, in: keyspace)) }
        }
        self.init(unsorted: entries)
    }

    private init(unsorted entries: [Entry]) {
        self.entries = entries.sorted { MetadataEntries.precedes($0.key, $1.key) }
    }

    /// Returns the changes that turn `before` into `after`.
    ///
    /// Only the parts that differ are encoded, because most changes affect one table among thousands.
    static func changes(from before: ClusterMetadata, to after: ClusterMetadata) -> [MetadataEdit.Change] {
        var old: [Entry] = clusterEntries(before)
        var new: [Entry] = clusterEntries(after)
        let access = AccessEntries.changes(from: before.access, to: after.access)
        old += access.old
        new += access.new
        let (from, to) = (before.schema.keyspaces, after.schema.keyspaces)
        for (name, keyspace) in from where to[name] != keyspace {
            old += differing(keyspace, from: to[name])
            if let altered = to[name] { new += differing(altered, from: keyspace) }
        }
        for (name, keyspace) in to where from.index(forKey: name) == nil { new += differing(keyspace, from: nil) }
        return MetadataEntries(unsorted: old).changes(to: MetadataEntries(unsorted: new))
    }

    /// Returns the entries of a keyspace, omitting the types, functions and tables that are the same in `other`.
    private static func differing(_ keyspace: KeyspaceDefinition, from other: KeyspaceDefinition?) -> [Entry] {
        var entries: [Entry] = [definition(of: keyspace)]
        if keyspace.types != other?.types { entries += types(of: keyspace) }
        for (signature, function) in keyspace.functions where other?.functions[signature] != function {
            entries.append(entry(of: function, in: keyspace))
        }
        for (name, table) in keyspace.tables where other?.tables[name] != table {
            entries.append(entry(of: table, in: keyspace))
        }
        return entries
    }

    private static func definition(of keyspace: KeyspaceDefinition) -> Entry {
        ("keyspace/\(keyspace.name)", SchemaCodec.encodeDefinition(of: keyspace))
    }

    private static func entry(of table: TableDefinition, in keyspace: KeyspaceDefinition) -> Entry {
        ("table/\(keyspace.name)/\(table.name)", SchemaCodec.encode(table))
    }

    private static func entry(of function: FunctionDefinition, in keyspace: KeyspaceDefinition) -> Entry {
        ("function/\(keyspace.name)/\(id(of: function))", SchemaCodec.encode(function))
    }

    static func id(of function: FunctionDefinition) -> String {
        UUID.named(digest: MD5.digest(Array(function.signature.description.utf8))).description
    }

    private static func types(of keyspace: KeyspaceDefinition) -> [Entry] {
        if keyspace.types.isEmpty { return [] }
        let nesting: [String: Int] = keyspace.typeNesting
        return keyspace.types.values.map { type in
            var writer = ByteWriter()
            writer.write(UInt16(clamping: nesting[type.name] ?? 0))
            writer.write(SchemaCodec.encode(type))
            return ("type/\(keyspace.name)/\(type.name)", writer.array())
        }
    }

    /// Returns the entries other than schema definitions and access rules.
    private static func clusterEntries(_ metadata: ClusterMetadata) -> [Entry] {
        var writer = ByteWriter()
        writer.write(metadata.clusterID.bytes)
        writer.writeText(metadata.clusterName)
        var entries: [Entry] = [("cluster", writer.array())]
        writer.removeAll()
        writer.writeLength(metadata.voters.count)
        for voter in metadata.voters { writer.write(voter.uuid.bytes) }
        entries.append(("voters", writer.array()))
        writer.removeAll()
        writer.write(metadata.schema.epoch)
        writer.write(metadata.schema.version.bytes)
        entries.append(("schema", writer.array()))
        if metadata.placementEpoch > 0 {
            writer.removeAll()
            writer.write(metadata.placementEpoch)
            entries.append(("placement", writer.array()))
        }
        if metadata.formats > .first {
            writer.removeAll()
            writer.write(metadata.formats.rawValue)
            entries.append((MetadataEntries.formatsKey, writer.array()))
        }
        if !metadata.lineage.isEmpty { entries.append(("lineage", metadata.lineage.bytes)) }
        for member in metadata.members { entries.append(("member/\(member.id)", MemberCodec.encode(member))) }
        for member in metadata.members where metadata.formats >= .nodeNames && !member.name.isEmpty {
            entries.append(("name/\(member.id)", Array(member.name.utf8)))
        }
        for change in metadata.changes {
            entries.append(("change/\(change.id)", RingChangeCodec.encode(change, metadata.formats)))
        }
        if metadata.repairPolicy != RepairPolicy() { entries.append(("repair", metadata.repairPolicy.bytes)) }
        for (name, value) in metadata.backupRecords { entries.append(("backup/" + name, value)) }
        return entries + OwnershipEntries.all(of: metadata)
    }

    /// Stores or removes a backup record. Returns false if the key is of another kind.
    static func applyBackupRecord(_ key: String, _ value: [UInt8]?, into records: inout [String: [UInt8]]) -> Bool {
        guard case ("backup", let name?) = key[...].splitAtSlash() else { return false }
        records[String(name)] = value
        return true
    }

    static func precedes(_ left: String, _ right: String) -> Bool {
        left.utf8.lexicographicallyPrecedes(right.utf8)
    }

    /// - Throws: if its key does not sort after the last one.
    mutating func append(_ key: String, _ value: [UInt8]) throws(DecodingError) {
        if let last = entries.last, !MetadataEntries.precedes(last.key, key) {
            throw .invalid(offset: 0, what: "keys of metadata out of order")
        }
        entries.append((key, value))
    }

    mutating func apply(_ edit: MetadataEdit) {
        var merged: [Entry] = []
        merged.reserveCapacity(entries.count + edit.changes.count)
        var index = 0
        for change in edit.changes {
            while index < entries.count, MetadataEntries.precedes(entries[index].key, change.key) {
                merged.append(entries[index])
                index += 1
            }
            if index < entries.count, entries[index].key == change.key { index += 1 }
            if let value = change.value { merged.append((change.key, value)) }
        }
        merged.append(contentsOf: entries[index...])
        entries = merged
    }

    /// Returns the changes that turn these entries into `other`.
    func changes(to other: MetadataEntries) -> [MetadataEdit.Change] {
        var changes: [MetadataEdit.Change] = []
        var left = 0
        var right = 0
        while left < entries.count || right < other.entries.count {
            let old = left < entries.count ? entries[left] : nil
            let new = right < other.entries.count ? other.entries[right] : nil
            if let old, let new, old.key == new.key {
                if old.value != new.value { changes.append(.init(key: new.key, value: new.value)) }
                left += 1
                right += 1
            } else if let old, new.map({ MetadataEntries.precedes(old.key, $0.key) }) ?? true {
                changes.append(.init(key: old.key, value: nil))
                left += 1
            } else if let new {
                changes.append(.init(key: new.key, value: new.value))
                right += 1
            }
        }
        return changes
    }
}

extension ByteWriter {
    /// Writes the length and the UTF-8 bytes of a string.
    mutating func writeText(_ text: String) {
        writeLength(text.utf8.count)
        writeUTF8(text)
    }
}

extension ByteReader {
    /// Reads a string that `writeText` wrote, of at most `limit` bytes.
    mutating func readText(limit: Int) throws(DecodingError) -> String {
        let start: Int = offset
        let byteCount: Int = try readLength()
        guard byteCount <= limit else { throw .invalid(offset: start, what: "a text that is too long") }
        let bytes: [UInt8] = try readArray(byteCount)
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw .invalid(offset: start, what: "a text that is not UTF-8")
        }
        return text
    }

    mutating func readUUID() throws(DecodingError) -> UUID {
        let high: UInt64 = try readUInt64()
        return UUID(high: high, low: try readUInt64())
    }

    /// Reads an element count, and checks that the input can hold that many elements of at least `byteCount` bytes.
    mutating func readCount(ofAtLeast byteCount: Int, limit: Int) throws(DecodingError) -> Int {
        let start: Int = offset
        let count: Int = try readLength()
        guard count <= limit, count <= remaining / max(1, byteCount) else {
            throw .invalid(offset: start, what: "a count exceeds the remaining bytes")
        }
        return count
    }

    func end() throws(DecodingError) {
        guard isAtEnd else { throw .invalid(offset: offset, what: "trailing bytes") }
    }
}
