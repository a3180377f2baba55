import Environment
import Primitives

/// The backups of a destination.
package struct BackupListing: Sendable {
    /// Oldest first.
    package var backups: [BackupManifest] = []
    /// The manifests and archive logs that are corrupt.
    package var unreadable: [(key: String, reason: String)] = []
    /// Why manifests of other clusters cannot be decrypted.
    package var locked: [String] = []
    /// What the continuous archives can restore.
    package var spans: [ArchiveSpan] = []
}

extension BackupRepository {
    /// - Parameter cluster: nil for the backups of all clusters.
    func listing(of cluster: UUID? = nil) async throws -> BackupListing {
        try await listing(in: cluster.map { BackupLayout(cluster: $0).manifests } ?? BackupLayout.allManifests, of: nil)
    }

    /// - Parameter id: limits the listing to one backup.
    func listing(in folder: String, of id: UUID?) async throws -> BackupListing {
        var listing: BackupListing = BackupListing()
        for object in try await list(folder) where BackupLayout.isOwn(object.key, below: folder) {
            if let id, !object.key.hasSuffix("/\(id).json") { continue }
            do {
                let manifest: BackupManifest? = try await unlessRemoved(object.key) { try await document(object) }
                if let manifest { listing.backups.append(manifest) }
            } catch let error as BackupError where error.kind == .corrupt {
                listing.unreadable.append((object.key, error.description))
            } catch let error as LockedObject where folder == BackupLayout.allManifests {
                if let clusterID, object.key.hasPrefix(BackupLayout(cluster: clusterID).manifests) { throw error }
                listing.locked.append(error.description)
            }
        }
        listing.backups.sort { $0.startedMicroseconds < $1.startedMicroseconds }
        return listing
    }

    /// Returns the backups that contain a scope, oldest first. There is at least one, and all are of one cluster and its
    /// predecessors: this cluster if it has any.
    ///
    /// - Parameters:
    ///   - id: limits the result to one backup.
    ///   - scope: nil for any.
    ///   - isLater: whether the scope may have been created after the backup.
    func candidates(_ id: UUID?, holding scope: BackupScope?, isLater: Bool = false) async throws -> [BackupManifest] {
        var listing: BackupListing = try await listing(in: BackupLayout.allManifests, of: id)
        if skipsOwnBackups, id == nil { listing.backups.removeAll { $0.clusterID == clusterID } }
        let advice: String = "SHOW BACKUPS lists the backups; name one by its ID."
        // The unreadable backup may be the newest.
        if let corrupt = listing.unreadable.first { throw BackupError.corrupt("\(corrupt.reason) \(advice)") }
        let found: [BackupManifest] = listing.backups.filter {
            scope.map(isLater ? $0.scope.contains : $0.holds) ?? true
        }
        var lines: [UUID: Set<UUID>] = [:]
        for backup in listing.backups {
            lines[backup.clusterID, default: [backup.clusterID]].formUnion(backup.predecessors)
        }
        let succeeded: Set<UUID> = Set(listing.backups.flatMap(\.predecessors))
        var groups: [UUID: [BackupManifest]] = lines.filter { $0.key == clusterID || !succeeded.contains($0.key) }
            .mapValues { line in found.filter { line.contains($0.clusterID) }.sorted(by: BackupManifest.precedes) }
            .filter { !$0.value.isEmpty }
        // The empty backups of a new cluster must not hide those of the lost one.
        if let own = clusterID.flatMap({ groups[$0] }),
            own.contains(where: { backup in backup.contents.contains { $0.names.count == 2 } })
        {
            return own
        }
        if let reason = listing.locked.first { throw BackupError.invalid("\(reason) \(advice)") }
        if groups.count > 1, let scope, case let holding = groups.filter({ $0.value.contains { $0.holds(scope) } }),
            !holding.isEmpty
        {
            groups = holding
        }
        guard let first = groups.values.first else {
            throw BackupError.invalid(
                "\(url) has no backup\(id.map { " \($0)" } ?? "")\(scope.map { " of the \($0)" } ?? ""). "
                    + "SHOW BACKUPS lists what it has.")
        }
        guard groups.values.allSatisfy({ $0 == first }) else {
            throw BackupError.invalid("\(url) has backups of several clusters. \(advice)")
        }
        return first
    }

    /// Returns the backup with the given ID, or else the newest that contains the scope.
    func manifest(_ id: UUID?, holding scope: BackupScope? = nil) async throws -> BackupManifest {
        let found: [BackupManifest] = try await candidates(id, holding: scope)
        return found[found.count - 1]
    }
}
