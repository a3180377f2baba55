import Cluster
import Primitives

/// The keys of one cluster's objects in a destination (docs/formats/backup.md).
struct BackupLayout: Sendable {
    let cluster: UUID

    static let allManifests: String = "manifests/"
    /// The prefix that marks an object key as corrupt, so that later backups do not share the object. It is not a
    /// folder, or the SSTables of a destination in that folder would be mistaken for marks.
    static let corruptMarks: String = "corrupt-"

    var manifests: String { "\(BackupLayout.allManifests)\(cluster)/" }
    var parts: String { "parts/\(cluster)/" }
    var data: String { "data/\(cluster)/" }

    /// Tells an archiving node that it sees the shared directory, and not an empty mount point.
    var marker: String { "\(BackupLayout.markers)\(cluster)" }
    static let markers: String = "archive/markers/"

    func manifest(_ backup: UUID) -> String { "\(manifests)\(backup).json" }

    func part(of backup: UUID, unique: UUID) -> String { "\(parts)\(backup)/\(unique).json" }

    func catalog(of backup: UUID, unique: UUID) -> String { "\(parts)\(backup)/\(unique).catalog" }

    func tail(of backup: UUID, unique: UUID) -> String { "\(parts)\(backup)/\(unique).tail" }
    func fileList(of backup: UUID, unique: UUID) -> String { "\(parts)\(backup)/\(unique).files" }

    func data(of node: NodeID) -> String { "\(data)\(node)/" }

    func file(of node: NodeID, generation: UUID, fingerprint: UUID) -> String {
        "\(data(of: node))\(generation)/\(fingerprint).sst"
    }

    /// The backup that a manifest, a part or a catalog belongs to.
    static func backup(of key: String) -> UUID? {
        key.split { $0 == "/" || $0 == "." }.dropFirst(2).first.flatMap { UUID(text: String($0)) }
    }

    /// Whether a key below a folder has the format of the keys above. Foreign objects are left alone.
    static func isOwn(_ key: String, below folder: String) -> Bool {
        guard let suffix = [".json", ".catalog", ".sst", ".tail", ".files"].first(where: key.hasSuffix) else {
            return false
        }
        let path: Substring = key.dropFirst(folder.count).dropLast(suffix.count)
        return !path.isEmpty && path.split(separator: "/").allSatisfy { UUID(text: String($0)) != nil }
    }
}
