package import Cluster
package import DataModel
import Primitives

/// What restores keep in the metadata, besides their jobs.
///
///     staged/JOB          count · (new table ID 16 · ID in the backup 16)* · schema      until the job ends
///     plan/JOB            the `ArchivePlan` of AS OF, as JSON                            until the job ends
///     unloaded/NODE/JOB   (table ID 16)*      published tables that the node lacks, until it has marked them
extension ClusterMetadata {
    /// `MetadataSizeLimit` rejects larger values too, but cannot give advice specific to a restore.
    private static let recordByteLimit: Int = 16 << 20
    /// A node reads at most 48 MiB of metadata. The rest is left for other changes.
    private static let stagingByteLimit: Int = 40 << 20

    /// The tables that storage must keep although the schema does not have them yet.
    package func stagingTables() throws -> [TableDefinition] {
        try stagingJobs.flatMap { try staged($0)?.tables.map(\.forStaging) ?? [] }
    }

    var stagingJobs: [UUID] { jobs(below: "staged/") }

    func isStaged(_ job: UUID) -> Bool { backupRecords["staged/\(job)"] != nil }

    func staged(_ job: UUID) throws -> RestoredSchema? {
        guard let bytes = backupRecords["staged/\(job)"] else { return nil }
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        var staged: RestoredSchema = RestoredSchema()
        for _ in 0..<(try reader.readLength()) {
            let id: UUID = try reader.readTableID()
            staged.sources[id] = try reader.readTableID()
        }
        let rest: [UInt8] = Array(bytes[reader.offset...])
        staged.schema = try SchemaCodec.decode(rest.span.bytes)
        return staged
    }

    func archivePlan(of job: UUID) throws -> ArchivePlan? {
        try backupRecords["plan/\(job)"].map { try ArchivePlan(bytes: $0) }
    }

    /// - Throws: if the records do not fit. The metadata must then be discarded.
    mutating func stage(_ staged: RestoredSchema, plan: ArchivePlan?, for job: UUID) throws(BackupError) {
        backupRecords["plan/\(job)"] = plan?.bytes
        var writer: ByteWriter = ByteWriter()
        writer.writeLength(staged.sources.count)
        for table in staged.tables { writer.write(table.id.bytes + staged.source(of: table).bytes) }
        backupRecords["staged/\(job)"] = writer.array() + SchemaCodec.encode(staged.schema)
        let sizes: [Int] = ["plan", "staged"].compactMap { backupRecords["\($0)/\(job)"]?.count }
        guard sizes.allSatisfy({ $0 <= ClusterMetadata.recordByteLimit }),
            MetadataCodec.encode(self).count <= ClusterMetadata.stagingByteLimit
        else {
            throw .invalid(
                "The cluster metadata has no room for the state of this restore (\(sizes.reduce(0, +)) bytes). Restore "
                    + "fewer tables at a time, or wait for other restores to end.")
        }
    }

    mutating func unstage(_ job: UUID) {
        backupRecords["staged/\(job)"] = nil
        // Release 1.10 does not remove the plan when it finishes a job.
        for ended in jobs(below: "plan/") where !isStaged(ended) { backupRecords["plan/\(ended)"] = nil }
    }

    /// The restores that were published without a node.
    func missedRestores(of node: NodeID) -> [UUID] { jobs(below: "unloaded/\(node)/") }

    func unloadedTables(of node: NodeID, job: UUID) throws -> Set<UUID> {
        let bytes: [UInt8] = backupRecords["unloaded/\(node)/\(job)"] ?? []
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        var tables: Set<UUID> = []
        while !reader.isAtEnd { tables.insert(try reader.readTableID()) }
        return tables
    }

    mutating func setUnloadedTables(_ tables: [UUID], of node: NodeID, job: UUID) {
        backupRecords["unloaded/\(node)/\(job)"] = tables.isEmpty ? nil : tables.flatMap(\.bytes)
    }

    private func jobs(below folder: String) -> [UUID] {
        backupRecords.keys.filter { $0.hasPrefix(folder) }.sorted().compactMap {
            UUID(text: String($0.dropFirst(folder.count)))
        }
    }
}

extension TableDefinition {
    /// Rows arrive in any order, so no tombstone is purged. A partly loaded table is not worth a snapshot.
    var forStaging: TableDefinition {
        var table: TableDefinition = self
        table.options.tombstoneGC = ["mode": "disabled"]
        table.options.allowAutoSnapshot = false
        return table
    }
}

extension ByteReader {
    fileprivate mutating func readTableID() throws(DecodingError) -> UUID {
        UUID(high: try readUInt64(), low: try readUInt64())
    }
}
