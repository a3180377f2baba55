import DataModel
import Primitives

extension MetadataEntries {
    /// - Throws: `.newer` if they cannot be decoded because a later release wrote them.
    func metadata(epoch: UInt64) throws(DecodingError) -> ClusterMetadata {
        let formats: FormatVersion = try self.formats()
        do throws(DecodingError) {
            return try metadata(epoch: epoch, formats)
        } catch {
            guard formats > .newest else { throw error }
            throw .newer(
                what: "The formats of the cluster", version: Int(formats.rawValue),
                known: Int(FormatVersion.newest.rawValue))
        }
    }

    private func metadata(epoch: UInt64, _ formats: FormatVersion) throws(DecodingError) -> ClusterMetadata {
        var cluster: (id: UUID, name: String)?
        var voters: [NodeID]?
        var schema: Schema?
        var members: [Member] = []
        var names: [Substring: String] = [:]
        var changes: [RingChange] = []
        var placementEpoch: UInt64 = 0
        var schemaEntries = SchemaEntries()
        var access = AccessRules()
        var ownership = OwnershipEntries()
        var backupRecords: [String: [UInt8]] = [:]
        for (key, value) in entries where !(try AccessEntries.applyEntry(key, value, into: &access)) {
            let path: [Substring] = MetadataEntries.path(of: key)
            switch (path[0], path.count) {
            case ("cluster", 1): cluster = try MetadataEntries.cluster(value)
            case ("voters", 1): voters = try MetadataEntries.voters(value)
            case ("schema", 1): schema = try MetadataEntries.schemaVersion(value)
            case ("member", 2):
                let member: Member = try MemberCodec.decode(value)
                guard path[1] == member.id.description else { throw MetadataEntries.mismatch }
                members.append(member)
            case ("name", 2): names[path[1]] = try MetadataEntries.nodeName(value)
            case ("formats", 1), ("lineage", 1), ("repair", 1): break
            case ("placement", 1): placementEpoch = try MetadataEntries.placementEpoch(value)
            case ("change", 2):
                let change: RingChange = try RingChangeCodec.decode(value)
                guard path[1] == change.id.description else { throw MetadataEntries.mismatch }
                changes.append(change)
            default:
                if try schemaEntries.addEntry(path, value) { continue }
                if try ownership.addEntry(path, value) { continue }
                if MetadataEntries.applyBackupRecord(key, value, into: &backupRecords) { continue }
                throw .invalid(offset: 0, what: "an unknown key of metadata")
            }
        }
        guard let cluster, let voters, var schema else {
            throw .invalid(offset: 0, what: "metadata without one of its parts")
        }
        schema.keyspaces = try schemaEntries.assembled()
        guard members.count <= ClusterMetadata.maximumMemberCount else {
            throw .invalid(offset: 0, what: "too many members")
        }
        for index in members.indices where !names.isEmpty {
            members[index].name = names.removeValue(forKey: members[index].id.description[...]) ?? ""
        }
        guard names.isEmpty else { throw .invalid(offset: 0, what: "names of nodes that are not members") }
        var metadata = ClusterMetadata(
            epoch: epoch, clusterID: cluster.id, clusterName: cluster.name, members: members, voters: voters,
            schema: schema, changes: changes, placementEpoch: placementEpoch, formats: formats, access: access,
            formerReplications: ownership.formerReplications)
        metadata.handovers = ownership.handovers
        metadata.lostNodes = ownership.lostNodes
        metadata.backupRecords = backupRecords
        if let entry = entries.first(where: { $0.key == "lineage" }) { metadata.lineage = try .init(entry.value) }
        if let entry = entries.first(where: { $0.key == "repair" }) { metadata.repairPolicy = try .init(entry.value) }
        try MetadataEntries.checkReferences(metadata)
        if formats < .rangeStates { metadata.inferPhases() }
        return metadata
    }

    /// Decodes entries that hold only keyspaces and access rules.
    func definitions() throws(DecodingError) -> ([String: KeyspaceDefinition], AccessRules) {
        var schemaEntries: SchemaEntries = SchemaEntries()
        var access: AccessRules = AccessRules()
        for (key, value) in entries where !(try AccessEntries.applyEntry(key, value, into: &access)) {
            guard try schemaEntries.addEntry(MetadataEntries.path(of: key), value) else {
                throw .invalid(offset: 0, what: "an unknown key of metadata")
            }
        }
        return (try schemaEntries.assembled(), access)
    }

    private static func checkReferences(_ metadata: ClusterMetadata) throws(DecodingError) {
        let known: Set<NodeID> = Set(metadata.members.map(\.id))
        guard !metadata.voters.isEmpty, metadata.voters.allSatisfy(known.contains) else {
            throw .invalid(offset: 0, what: "voters that are not members")
        }
        let changesMatchMembers: Bool = metadata.changes.allSatisfy { change in
            if let target = change.target { return metadata.isChangingReplication(of: target.keyspace) }
            return known.contains(change.node) && (change.replaced.map(known.contains) ?? true)
        }
        guard metadata.leadingChanges.count <= ClusterMetadata.maximumReplacementCount, changesMatchMembers else {
            throw .invalid(offset: 0, what: "ring changes that do not match the members")
        }
    }

    private static func nodeName(_ bytes: [UInt8]) throws(DecodingError) -> String {
        guard bytes.count <= Member.maximumNameByteCount, let name = String(validating: bytes, as: UTF8.self),
            !name.isEmpty
        else { throw .invalid(offset: 0, what: "an invalid node name") }
        return name
    }

    private func formats() throws(DecodingError) -> FormatVersion {
        guard let value = entries.first(where: { $0.key == MetadataEntries.formatsKey })?.value else { return .first }
        var reader = ByteReader(value.span.bytes)
        let formats = FormatVersion(rawValue: try reader.readUInt16())
        try reader.end()
        guard formats > .first else { throw .invalid(offset: 0, what: "formats that are the first and are named") }
        return formats
    }

    static func path(of key: String) -> [Substring] {
        key.split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
    }

    static func table(
        _ value: [UInt8], _ name: String, in keyspace: String, types: [String: UserDefinedType]
    ) throws(DecodingError) -> TableDefinition {
        let span: RawSpan = value.span.bytes
        let table: TableDefinition = try SchemaCodec.decodeTable(span, keyspace: keyspace, types: types)
        guard table.name == name else { throw mismatch }
        return table
    }

    private static func placementEpoch(_ bytes: [UInt8]) throws(DecodingError) -> UInt64 {
        var reader = ByteReader(bytes.span.bytes)
        let epoch: UInt64 = try reader.readUInt64()
        try reader.end()
        return epoch
    }

    static let mismatch = DecodingError.invalid(offset: 0, what: "metadata under the key of something else")

    private static func cluster(_ bytes: [UInt8]) throws(DecodingError) -> (id: UUID, name: String) {
        var reader = ByteReader(bytes.span.bytes)
        let id: UUID = try reader.readUUID()
        let name: String = try reader.readText(limit: maximumKeyByteCount)
        try reader.end()
        return (id, name)
    }

    private static func voters(_ bytes: [UInt8]) throws(DecodingError) -> [NodeID] {
        var reader = ByteReader(bytes.span.bytes)
        let count: Int = try reader.readCount(ofAtLeast: 16, limit: VoterChoice.maximumCount)
        var voters: [NodeID] = []
        for _ in 0..<count {
            let voter = NodeID(try reader.readUUID())
            if let last = voters.last, last >= voter {
                throw .invalid(offset: reader.offset, what: "voters out of order")
            }
            voters.append(voter)
        }
        try reader.end()
        return voters
    }

    static func schemaVersion(_ bytes: [UInt8]) throws(DecodingError) -> Schema {
        var reader = ByteReader(bytes.span.bytes)
        var schema = Schema()
        schema.epoch = try reader.readUInt64()
        schema.version = try reader.readUUID()
        try reader.end()
        return schema
    }
}

/// Collects the entries of a schema during decoding.
private struct SchemaEntries {
    var keyspaces: [String: KeyspaceDefinition] = [:]
    var types: [(keyspace: String, name: String, value: [UInt8])] = []
    var functions: [(keyspace: String, id: String, value: [UInt8])] = []
    var tables: [(keyspace: String, name: String, value: [UInt8])] = []

    /// Adds an entry. Returns false if it is not a schema entry.
    mutating func addEntry(_ path: [Substring], _ value: [UInt8]) throws(DecodingError) -> Bool {
        switch (path[0], path.count) {
        case ("keyspace", 2): try addKeyspace(String(path[1]), value)
        case ("type", 3): types.append((String(path[1]), String(path[2]), value))
        case ("function", 3): functions.append((String(path[1]), String(path[2]), value))
        case ("table", 3): tables.append((String(path[1]), String(path[2]), value))
        default: return false
        }
        return true
    }

    private mutating func addKeyspace(_ name: String, _ value: [UInt8]) throws(DecodingError) {
        let span: RawSpan = value.span.bytes
        let keyspace: KeyspaceDefinition = try SchemaCodec.decodeDefinition(span)
        guard keyspace.name == name, !keyspace.isLocal else { throw MetadataEntries.mismatch }
        keyspaces[name] = keyspace
    }

    /// Decodes the types in dependency order, then the functions and tables.
    func assembled() throws(DecodingError) -> [String: KeyspaceDefinition] {
        var assembled: [String: KeyspaceDefinition] = keyspaces
        var ordered: [(nesting: UInt16, index: Int)] = []
        for index in types.indices {
            let encoded: [UInt8] = types[index].value
            let span: RawSpan = encoded.span.bytes
            var reader = ByteReader(span)
            ordered.append((try reader.readUInt16(), index))
        }
        for (_, index) in ordered.sorted(by: { $0 < $1 }) {
            let entry = types[index]
            guard let keyspace = assembled[entry.keyspace] else { throw MetadataEntries.mismatch }
            let encoded: [UInt8] = Array(entry.value.dropFirst(2))
            let span: RawSpan = encoded.span.bytes
            let type: UserDefinedType = try SchemaCodec.decodeType(
                span, keyspace: entry.keyspace, types: keyspace.types)
            guard type.name == entry.name else { throw MetadataEntries.mismatch }
            assembled[entry.keyspace]?.types[type.name] = type
        }
        for entry in functions {
            guard let types = assembled[entry.keyspace]?.types else { throw MetadataEntries.mismatch }
            let encoded: [UInt8] = entry.value
            let span: RawSpan = encoded.span.bytes
            let function: FunctionDefinition = try SchemaCodec.decodeFunction(span, types: types)
            guard MetadataEntries.id(of: function) == entry.id else { throw MetadataEntries.mismatch }
            assembled[entry.keyspace]?[function: function.signature] = function
        }
        for entry in tables {
            guard let keyspace = assembled[entry.keyspace] else { throw MetadataEntries.mismatch }
            let table: TableDefinition = try MetadataEntries.table(
                entry.value, entry.name, in: entry.keyspace, types: keyspace.types)
            assembled[entry.keyspace]?.tables[table.name] = table
        }
        return assembled
    }
}

extension KeyspaceDefinition {
    /// For each type, the nesting depth of other user-defined types in it, or 0 if it contains none.
    var typeNesting: [String: Int] {
        var nesting: [String: Int] = [:]
        for type in typesInDependencyOrder {
            var depth = 0
            for (name, known) in nesting where type.fieldTypes.contains(where: { $0.refersToUserType(name) }) {
                depth = max(depth, known + 1)
            }
            nesting[type.name] = depth
        }
        return nesting
    }
}
