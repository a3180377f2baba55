import Cluster
import Coordination
import Environment
import Logging
import NodeRuntime
import Primitives
import Storage

/// Establishing that this process is the member, and that its data directory is the latest one.
extension NodeStart {
    /// Exists in a data directory that was refused. Each `clone_name` makes a new cluster, and so has its own.
    private var refusalPath: String {
        let clone: [UInt8] = Array(configuration[.cloneName].utf8)
        let suffix: String = clone.isEmpty ? "" : "-\(Checksum.crc32c(clone.span.bytes, seed: 0))"
        return configuration.dataDirectory + "/metadata/refused" + suffix
    }

    /// A service manager restarts a refused node, which would otherwise get in when the objecting nodes restart.
    func requireNoRefusal() async throws {
        guard try await host.disk.kind(of: refusalPath) != nil else { return }
        throw ConfigurationError.permanent(
            "This data directory was refused at an earlier start: a node with its host ID was already running, or its "
                + "metadata conflicted with the cluster's. To check again, or to use it once that other process is stopped, "
                + "delete \(refusalPath). To add or replace a node, start with an empty data directory.")
    }

    private func rememberingRefusal(_ claim: () async throws -> Void) async throws {
        let reason: String
        do { return try await claim() } catch let conflict as ConfigurationError {
            reason = "\(conflict)"
        } catch let failure as MetadataFailure {
            guard case .forked = failure else { throw failure }
            reason = "\(failure)."
        }
        try await host.disk.open(refusalPath, .create).close()
        try await host.disk.syncDirectory(configuration.dataDirectory + "/metadata")
        throw ConfigurationError.permanent(
            "\(reason) This data directory stays refused until you delete \(refusalPath).")
    }

    /// Must precede all other contact with the cluster, so that a copy of a running node changes nothing.
    func claimIdentity(
        _ local: LocalNode, at address: SocketAddress, _ messages: NodeMessages, _ metadata: MetadataLog,
        _ seeds: SeedDirectory
    ) async throws -> IdentityWatch {
        let (id, log): (NodeID, Logger) = (NodeID(local.hostID), logs.logger("cluster"))
        let register: MemberRegister = messages.register
        let saved: ClusterMetadata? = try await metadata.loadSaved { await seeds.resolve() }
        if let saved {
            messages.identify(local, at: address, clusterID: saved.clusterID, written: saved.formats)
            register.setMembers(saved.members)
        }
        await metadata.onAddressChanged { node, seen in
            guard register.entry(of: node)?.address == seen else { return false }
            messages.service.overrideAddress(node, at: seen)
            return true
        }
        let exchange: ClaimExchange = ClaimExchange(
            register, at: address, messages.service, metadata, try await openTruncations(), host, log)
        let watch: IdentityWatch = IdentityWatch(id, exchange, seeds, host, log)
        shutdownSequence.add(.identity) { await watch.stop() }
        try await rememberingRefusal { try await watch.introduce(formerAddress: saved?.member(id)?.internode) }
        // A copy that has become a clone is no longer refused under any name.
        let folder: String = configuration.dataDirectory + "/metadata"
        for name in try await host.disk.list(folder) where name.hasPrefix("refused") {
            try await host.disk.remove("\(folder)/\(name)")
        }
        return watch
    }

    /// Must follow `MetadataFollower.attach`, and precede gossip and the delivery of hints.
    func watchIdentity(
        _ membership: ClusterMembership, _ data: DataServices, _ engine: StorageEngine, _ repair: NodeRepair
    ) async throws {
        let recovery: ImageRecovery = ImageRecovery(
            engine: engine, metadata: membership.metadata, applied: membership.follower.applied,
            times: data.coordination.services.truncations, repair: repair, host: host, log: logs.logger("storage"))
        try await rememberingRefusal { try await membership.identity.recoverIfBehind(recovery) }
        await membership.identity.begin(recovery, data.gossip.liveness) {
            [die, shutdownSequence, messages = membership.messages.service] in
            await messages.stop()
            if let die { die() } else { await shutdownSequence.close() }
        }
    }
}
