import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// What a restore reads: a backup and, for AS OF, the archive that continues it.
struct RestoreSource: Sendable {
    let contents: BackupContents
    let archive: ArchivePlan?
    /// Limited to the scope.
    let catalog: BackupCatalog
    private let scope: BackupScope
    private let tables: [UUID: TableDefinition]

    private let salvages: Bool
    /// Whether the request is for the newest data, under its own name.
    private let wantsNewest: Bool
    /// What a salvage is known to lack before it reads any rows.
    private(set) var losses: [String] = []

    static let salvageAdvice: String = "The option salvage = true restores what is intact, and names what is not."
    static let lossPrefix: String = "The restore may lack"

    /// The restore has every write that was acknowledged at QUORUM before this time.
    var microseconds: Int64 { archive.map { $0.times.upperBound - 1 } ?? contents.manifest.startedMicroseconds }

    /// - Parameter backup: nil for the newest.
    init(_ request: BackupRequest, backup: UUID?, archive: ArchivePlan?, in repository: BackupRepository) async throws {
        let scope: BackupScope = request.scope
        self.salvages = request.salvages
        self.wantsNewest = request.asOfMicroseconds == nil && request.target == nil
        self.losses = archive?.gapWarning.map { [$0] } ?? []
        let manifest: BackupManifest = try await repository.manifest(
            archive?.base ?? backup, holding: archive == nil ? scope : nil)
        self.contents = try await BackupContents(of: manifest, in: repository)
        (self.archive, self.scope) = (archive, scope)
        self.catalog = (archive?.catalog ?? contents.catalog).limited(to: scope)
        self.tables = catalog.tables.reduce(into: [:]) { $0[$1.id] = $1 }
        try catalog.require(scope)
        let saved: Set<UUID> = Set(contents.catalog.tables.map(\.id))
        for table in catalog.tables {
            if table.options.extensions[TableOptions.restoredName] != nil, !saved.contains(table.id) {
                if salvages {
                    losses.append(
                        "\(RestoreSource.lossPrefix) the rows that an earlier restore loaded into \(table.keyspace).\(table.name)."
                    )
                    continue
                }
                throw BackupError.invalid(
                    "The table \(table.keyspace).\(table.name) was itself restored after backup \(manifest.id), so the "
                        + "archive lacks its rows. Choose a time before that restore, or after the next backup.")
            }
            try requireCoverage(of: table.id, in: .all, corrupt: [:])
        }
    }

    /// Nil unless the backup, or the keyspace of a restored table, has further tables.
    func partialWarning(beside live: ClusterMetadata) -> String? {
        var omitted: [String] = archive?.omitted ?? contents.catalog.sampleOfTables(outside: scope)
        if omitted.isEmpty, let keyspace = scope.names.first {
            omitted = BackupCatalog(of: live, scope: .keyspace(keyspace)).sampleOfTables(outside: scope)
        }
        if omitted.isEmpty { return nil }
        return
            "Only some of the tables were restored. Transactions and logged batches that also wrote to the others "
            + "(\(omitted.prefix(3).joined(separator: ", "))\(omitted.count > 3 ? ", …" : "")) are restored in part."
    }

    /// Warns if the destination may have later writes.
    ///
    /// - Parameter backups: all that the destination has.
    /// - Throws: if a corrupt log hides the latest ones.
    mutating func reviewLaterWrites(among backups: [BackupManifest], isLatest: Bool, _ repository: BackupRepository)
        async throws -> [String]
    {
        let index: ArchiveIndex = try await ArchiveIndex(repository, below: [contents.manifest.clusterID])
        var warnings: [String] =
            narrowerWarnings(among: backups, index)
        if let warning = laterWarning(among: backups, index, isLatest: isLatest, own: repository.clusterID) {
            warnings.append(warning)
        }
        for (key, reason) in index.unreadable {
            guard let folder = ArchiveKeys(key)?.folder,
                let end = try await repository.list(folder).compactMap({
                    ArchiveKeys.span(ofSegment: $0.key)?.upperBound
                }).max(), end - 1 > microseconds
            else { continue }
            let problem: String = "writes to any token up to \(ArchiveLog.text(end)). \(reason)"
            if isLatest, !salvages {
                throw BackupError.corrupt("The restore would lack \(problem) \(RestoreSource.salvageAdvice)")
            }
            if isLatest {
                losses.append("\(RestoreSource.lossPrefix) \(problem)")
            } else {
                warnings.append("The archive has later \(problem)")
            }
        }
        return warnings
    }

    /// Names the keyspaces and tables whose own backups or archives are later, in the order in which to restore them.
    private func narrowerWarnings(among backups: [BackupManifest], _ index: ArchiveIndex) -> [String] {
        var seen: [BackupScope] = [scope]
        let later: [(backup: BackupManifest, last: Int64)] = backups.reversed().compactMap { backup in
            guard backup.clusterID == contents.manifest.clusterID, scope.contains(backup.scope),
                !seen.contains(backup.scope)
            else { return nil }
            seen.append(backup.scope)
            let changed: [ArchiveHistory] = index.histories.filter {
                $0.scope == backup.scope
                    && max($0.lastChange, $0.versions.last?.microseconds ?? .min, backup.startedMicroseconds)
                        > microseconds
            }
            // The time that a restore would reach.
            let last: Int64 = changed.map {
                $0.firstGap(after: backup, in: backup.scope).from - 1
            }.reduce(backup.startedMicroseconds, max)
            return last > microseconds ? (backup, last) : nil
        }
        return later.sorted { $0.last < $1.last }.map { backup, last in
            let advice: String =
                " Before they expire, restore it AS OF 'latest' WITH backup = '\(backup.id)' AND overwrite = true."
            return "The destination may have later writes to the \(backup.scope), up to \(ArchiveLog.text(last))."
                + (wantsNewest ? advice : "")
        }
    }

    private func laterWarning(among backups: [BackupManifest], _ index: ArchiveIndex, isLatest: Bool, own: UUID?)
        -> String?
    {
        let base: BackupManifest = contents.manifest
        let newer: [BackupManifest] = backups.filter { $0.holds(scope) && $0.clusterID == base.clusterID }
        let histories: [ArchiveHistory] = index.histories.filter { $0.scope.contains(scope) }
        guard let last = (histories.map(\.lastChange) + newer.map(\.startedMicroseconds)).max(), last > microseconds
        else {
            return backups.last { $0.holds(scope) && $0.predecessors.contains(base.clusterID) }.map {
                "The destination may have later writes, in backup \($0.id) of the cluster's successor."
            }
        }
        var advice: String =
            isLatest
            ? "Too few replicas have archived them, or they follow a gap; salvage = true includes them."
            : "AS OF 'latest' includes them."
        if base.clusterID != own {
            advice += " Once this cluster has its own backups, that also takes backup = '\((newer.last ?? base).id)'."
        }
        return "The destination may have later writes, up to \(ArchiveLog.text(last)). \(advice)"
    }

    /// Returns each node's backed-up replica of a table, given the table's ID in the backup.
    func replicas(of table: UUID) -> [(part: BackupPart, copy: BackupPart.Table)] {
        guard archive?.usesBase(table) ?? true else { return [] }
        return contents.parts.compactMap { part in part.table(table).map { (part, $0) } }
    }

    /// - Parameter corrupt: what is wrong with each unusable object, by its key.
    /// - Throws: if the other objects may lack a write that was acknowledged at QUORUM.
    func requireCoverage(of id: UUID, in tokens: TokenRanges, corrupt: [String: String]) throws {
        guard let table = tables[id] else {
            throw BackupError.corrupt("The backup no longer has the table with ID \(id). Run the restore again.")
        }
        guard !salvages, archive?.usesBase(id) ?? true else { return }
        let uncovered: TokenRanges = try contents.uncovered(table, without: Set(corrupt.keys)).intersection(tokens)
        if uncovered.isEmpty { return }
        throw BackupError.corrupt(
            "Backup \(contents.manifest.id) has too few intact copies of \(table.keyspace).\(table.name) for "
                + "\(uncovered.summary). Choose another backup with the option backup = 'ID'. \(RestoreSource.salvageAdvice) "
                + (contents.problems + corrupt.values.sorted()).prefix(10).joined(separator: " "))
    }
}

extension BackupCatalog {
    func sampleOfTables(outside scope: BackupScope) -> [String] {
        tables.filter { !scope.contains($0) }.prefix(4).map { "\($0.keyspace).\($0.name)" }
    }
}
