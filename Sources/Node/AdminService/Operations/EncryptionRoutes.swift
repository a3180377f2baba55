import AdminProtocol
import Backup
import DataModel
import Environment
import NodeCore
import Storage

/// Shows which keys the files of the node, or the objects of a destination, are encrypted with.
struct EncryptionRoutes: Sendable {
    private let source: ServiceSource<(NodeEncryption, BackupService)>
    private let operations: Operations

    init(_ lifecycle: NodeLifecycle, operations: Operations) {
        self.source = ServiceSource(lifecycle) { (NodeEncryption($0.configuration, on: $0.host), $0.backups) }
        self.operations = operations
    }

    var routes: [AdminRoute] {
        [.work("/encryption/status") { (request) throws(AdminFailure) in try self.status(request) }]
    }

    private func status(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        try request.refuseParameters(except: "destination")
        let (encryption, backups): (NodeEncryption, BackupService) = try source.current().services
        return operations.begin("encryptionstatus") { _ in
            let (usage, keys): (KeyUsage, KeyRing?)
            keys = encryption.host.keys
            if let destination = request.parameter("destination") {
                usage = try await backups.keyUsage(in: BackupURL(destination))
            } else {
                usage = try await encryption.usage()
            }
            let groups: [JSONValue] = usage.groups.map { group in
                .record([
                    "content": .string(group.content), "key": .optional(group.key?.description),
                    "state": .string(
                        group.key == nil ? "unencrypted" : group.key == keys?.current ? "current key" : "other key"),
                    "files": .integer(group.fileCount), "total_bytes": .integer(group.byteCount),
                ])
            }
            return .record([
                "encrypts": .string((keys?.coverage ?? .nothing).rawValue), "key": .optional(keys?.current.description),
                "groups": .array(groups),
            ])
        }
    }
}
