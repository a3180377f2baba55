import Environment
import Primitives

/// The backups of a destination.
package struct BackupListing: Sendable {
    /// Oldest first.
    package var backups: [BackupManifest] = []
    /// The manifests and archive logs that are corrupt.
    package var unreadable: [(key: String, reason: String)] = []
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
            }
        }
        listing.backups.sort { $0.startedMicroseconds < $1.startedMicroseconds }
        return listing
    }

    /// Returns the backups that contain a scope, oldest first. There is at least one, and all are of the same cluster.
    ///
    /// - Parameters:
    ///   - id: limits the result to one backup.
    ///   - scope: nil for any.
    func candidates(_ id: UUID?, holding scope: BackupScope?) async throws -> [BackupManifest] {
        let listing: BackupListing = try await listing(in: BackupLayout.allManifests, of: id)
        let advice: String = "SHOW BACKUPS lists the backups; name one by its ID."
        // The unreadable backup may be the newest.
        if let corrupt = listing.unreadable.first { throw BackupError.corrupt("\(corrupt.reason) \(advice)") }
        var found: [BackupManifest] = listing.backups.filter { scope.map($0.holds) ?? true }
        // A clone keeps the schedules of its original, and the first half of its ID.
        if found.contains(where: { $0.clusterID == clusterID }) {
            found.removeAll { $0.clusterID != clusterID && $0.clusterID.high == clusterID?.high }
        }
        guard let first = found.first else {
            throw BackupError.invalid(
                "\(url) has no backup\(id.map { " \($0)" } ?? "")\(scope.map { " of the \($0)" } ?? ""). "
                    + "SHOW BACKUPS lists what it has.")
        }
        guard found.allSatisfy({ $0.clusterID == first.clusterID }) else {
            throw BackupError.invalid("\(url) has backups of several clusters. \(advice)")
        }
        // Epochs are in order even if a clock was wrong.
        return found.sorted { $0.epoch < $1.epoch }
    }

    /// Returns the backup with the given ID, or else the newest that contains the scope.
    func manifest(_ id: UUID?, holding scope: BackupScope? = nil) async throws -> BackupManifest {
        let found: [BackupManifest] = try await candidates(id, holding: scope)
        return found[found.count - 1]
    }
}
