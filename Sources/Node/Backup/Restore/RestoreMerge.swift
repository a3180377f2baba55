import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// Adds the schema, the access rules and the schedules of a restore to the cluster metadata.
struct RestoreMerge: Sendable {
    let request: BackupRequest
    let source: RestoreSource
    let succession: Succession
    let context: BackupContext

    /// - Throws: at the first conflict.
    @discardableResult
    func apply(_ staged: RestoredSchema, to metadata: inout ClusterMetadata) throws -> (
        steps: [RestoreStep], warnings: [String]
    ) {
        let before: ClusterMetadata = metadata
        let datacenters: [String] = Topology(metadata, local: .none).datacenters
        for keyspace in staged.schema.sortedKeyspaces where metadata.schema.keyspace(keyspace.name) == nil {
            _ = try RestoredSchema.checkedReplication(of: keyspace, datacenters)
        }
        try checkFormats(of: staged, against: metadata.formats)
        var conflict: RestoredSchema.FunctionConflict = request.overwrites ? .replace : .refuse
        if case .table = request.scope { conflict = .keep }
        let live: Schema = metadata.schema
        let merged: Schema = try staged.merged(into: live, overwrites: request.overwrites, functions: conflict)
        let now: Int64 = context.host.time.wallMicroseconds
        metadata.set(staged.startingFeeds(in: merged, formats: metadata.formats, nowMicroseconds: now))
        try context.features.check(metadata.schema, after: live)
        for keyspace in live.sortedKeyspaces where !request.mayChangeFunctions {
            if metadata.schema.keyspace(keyspace.name)?.functions == keyspace.functions { continue }
            throw BackupError.invalid(
                "The restore would create or replace a function, which needs the permissions CREATE and ALTER on ALL "
                    + "FUNCTIONS IN KEYSPACE \(keyspace.name).")
        }
        var changed: Schema = Schema()
        changed.keyspaces = metadata.schema.keyspaces.filter { staged.schema.keyspace($0.key) != nil }
        let encoded: [UInt8] = SchemaCodec.encode(changed)
        do { _ = try SchemaCodec.decode(encoded.span.bytes) } catch {
            throw BackupError.invalid(
                "The schema of the backup exceeds a limit when it is merged with the existing types and tables "
                    + "(\(error)). Restore into a new keyspace with AS.")
        }
        // A later table with the name of a dropped view must not inherit its permissions.
        for view in live.sortedTables
        where view.isView && metadata.schema.table(view.keyspace, view.name)?.isView != true {
            metadata.access.revokeAll(.table(keyspace: view.keyspace, name: view.name))
        }
        let access: RestoredAccess = try access(in: metadata, after: live)
        metadata.access = access.rules
        RoleOrigins.record(source.catalog.access, of: source.contents.manifest.clusterID, in: &metadata)
        let warnings: [String] = try access.warnings + succession.apply(to: &metadata, context)
        let changes: RestoreChanges = try RestoreChanges(from: before, to: metadata)
        if !request.mayRemoveMasks, let column = changes.unmasked.first {
            throw BackupError.invalid(
                "The restore would remove or change the mask of \(column), "
                    + "which needs the permission ALTER on the \(request.target ?? request.scope)."
            )
        }
        return (changes.steps, warnings + changes.warnings)
    }

    /// Rejects a schema that uses a feature which the cluster's format version lacks.
    private func checkFormats(of staged: RestoredSchema, against formats: FormatVersion) throws {
        if formats < .compactTables,
            let table = staged.tables.first(where: { $0.options.compactStorage != nil })
        {
            throw BackupError.invalid(
                "The table \(table.keyspace).\(table.name) was created with COMPACT STORAGE, which needs formats "
                    + "\(FormatVersion.compactTables). The cluster writes \(formats): finish the upgrade first."
            )
        }
        if formats < .transactionalModes,
            let table = staged.tables.first(where: { $0.options.transactionalMode != .off })
        {
            throw BackupError.invalid(
                "The table \(table.keyspace).\(table.name) has a transactional_mode, which needs formats "
                    + "\(FormatVersion.transactionalModes). The cluster writes \(formats): finish the upgrade first."
            )
        }
        if formats < .textIndexes,
            let index = staged.tables.flatMap(\.indexes).first(where: \.index.isFullText)?.index
        {
            throw BackupError.invalid(
                "The full-text index \(index.name) needs formats \(FormatVersion.textIndexes). The cluster writes "
                    + "\(formats): finish the upgrade first.")
        }
        if staged.schema.hasFunctions, formats < .userFunctions {
            throw BackupError.invalid(
                "The backup has user-defined functions, which need formats \(FormatVersion.userFunctions), and the cluster "
                    + "writes \(formats). See nodetool upgrade.")
        }
    }

    private func access(in metadata: ClusterMetadata, after live: Schema) throws -> RestoredAccess {
        guard source.catalog.access.serviceLevels.isEmpty || metadata.formats >= .rangeStates else {
            throw BackupError.invalid(
                "The backup has service levels, which need formats \(FormatVersion.rangeStates). See nodetool upgrade.")
        }
        var access: RestoredAccess = try RestoredAccess(source.catalog.access, into: metadata, request)
        if request.scope != .cluster, request.target ?? request.scope == request.scope {
            let manifest: BackupManifest = source.contents.manifest
            let epoch: UInt64 = max(manifest.epoch, UInt64(clamping: source.archive?.epoch ?? 0))
            let origins: RoleOrigins? = RoleOrigins(of: manifest.clusterID, in: metadata)
            access.grant(source.catalog.access, onNewIn: metadata.schema, after: live, isAllowed: request.mayGrant) {
                role in
                let created: UInt64? =
                    manifest.clusterID == metadata.clusterID ? role.creationEpoch : origins?.creationEpoch(of: role)
                return created.map { $0 <= epoch }
            }
        }
        return access
    }
}
