import Environment
import Primitives

/// Tells the members of decided edits.
extension MetadataLog {
    /// Sends a decided edit to all members. `announcement` ends when the live ones have acknowledged it or timed out.
    func announce(_ edit: MetadataEdit) {
        // Gossip alone does not tell: it reports a node as down for a moment after either of the two has started.
        let isDown: (NodeID) -> Bool = { self.silentMembers.contains($0) && self.liveness?.isAlive($0) == false }
        announcement = announce(edit, to: otherMembers.filter { !isDown($0) })
        _ = announce(edit, to: otherMembers.filter(isDown))
    }

    private var otherMembers: [NodeID] {
        (metadata?.members ?? []).filter { $0.state != .left && $0.id != identity.id }.map(\.id)
    }

    /// Waits up to `timeout` until all members have applied an epoch that this node has.
    ///
    /// - Parameter isAlive: whether a member is worth waiting for.
    /// - Returns: the members that have not confirmed the epoch.
    package func unconfirmed(
        _ epoch: UInt64, within timeout: Duration, isAlive: @Sendable (NodeID) -> Bool
    ) async throws -> [NodeID] {
        let deadline: UInt64 = host.time.monotonicNanoseconds &+ timeout.clampedNanoseconds
        #if PLANTS
        if InjectedBug.isEnabled(.forgetSilentNodes) { return [] }
        #endif
        while true {
            let missing: [NodeID] = otherMembers.filter { confirmedEpochs[$0] ?? 0 < epoch }
            let awaited: [NodeID] = missing.filter(isAlive)
            if awaited.isEmpty || recentEdits.isEmpty || isStopped || host.time.monotonicNanoseconds >= deadline {
                return missing
            }
            await requestConfirmations(of: awaited)
            if awaited.contains(where: { confirmedEpochs[$0] ?? 0 < epoch }) {
                try await host.time.sleep(for: settings.seedInterval)
            }
        }
    }

    /// Asks members to confirm the last epoch.
    package func requestConfirmations(of nodes: [NodeID]) async {
        if let last = recentEdits.last { _ = await announce(last, to: nodes)?.results() }
    }

    private func announce(_ edit: MetadataEdit, to others: [NodeID]) -> RequestFanOut<NodeID, Void>? {
        guard let metadata, !others.isEmpty else { return nil }
        let body: [UInt8] = MetadataMessages.encode(.init(clusterID: metadata.clusterID, edit: edit))
        return RequestFanOut("metadata-announce", to: others, of: host) { [epoch = edit.epoch] node in
            await self.sendCommit(body, of: epoch, to: node)
        }
    }

    private func sendCommit(_ body: [UInt8], of epoch: UInt64, to node: NodeID) async {
        do {
            let answer: [UInt8] = try await messenger.request(
                .metadataCommit, body, to: node, timeout: settings.commitTimeout)
            removals.record(confirmation: answer, of: epoch, from: node)
            confirmedEpochs[node] = max(confirmedEpochs[node] ?? 0, epoch)
            silentMembers.remove(node)
        } catch {
            // The member will see the epoch in the next message and fetch the edit.
            silentMembers.insert(node)
        }
    }
}
