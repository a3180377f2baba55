import Cluster
import DataModel
import Primitives

/// Which roles of this cluster are those of another one. A name does not tell: a role can be dropped and created again.
struct RoleOrigins {
    /// The creation epochs of each restored role, in the other cluster and in this one.
    private let epochs: [String: [UInt64]]

    /// Nil if no roles were restored from that cluster.
    init?(of cluster: UUID, in metadata: ClusterMetadata) {
        guard let bytes = metadata.backupRecords["roles/\(cluster)"] else { return nil }
        var epochs: [String: [UInt64]] = [:]
        for entry in bytes.split(separator: 0xFF) {
            let fields: [String] = entry.split(separator: 0x20, maxSplits: 2).map {
                String(decoding: $0, as: UTF8.self)
            }
            if fields.count == 3 { epochs[fields[2]] = fields.prefix(2).compactMap { UInt64($0) } }
        }
        self.epochs = epochs
    }

    /// Records roles that have just been merged into `metadata`.
    static func record(_ saved: AccessRules, of cluster: UUID, in metadata: inout ClusterMetadata) {
        guard cluster != metadata.clusterID, !saved.roles.isEmpty else { return }
        let live: AccessRules = metadata.access
        metadata.backupRecords["roles/\(cluster)"] = saved.roles.sorted { $0.key < $1.key }.flatMap { name, role in
            [UInt8]("\(role.creationEpoch) \(live.roles[name]?.creationEpoch ?? 0) \(name)".utf8) + [0xFF]
        }
    }

    /// Returns the epoch at which the other cluster created a role, or `.max` if it is not from there.
    func creationEpoch(of role: Role) -> UInt64 {
        epochs[role.name].flatMap { $0.last == role.creationEpoch ? $0.first : nil } ?? .max
    }
}
