package import Cluster
import DataModel
import Environment
import Primitives

/// The operator commands for one node's ranges: rebuild and cleanup.
extension RingOperations {
    /// Fetches all ranges that this node owns from one datacenter, or from any, and from former owners that retain them.
    ///
    /// - Parameters:
    ///   - keyspaces: nil for all.
    ///   - tell: called with what the rebuild is waiting for.
    ///   - omitted: called before each fetch with the needed replicas that are down.
    package func rebuild(
        from datacenter: String?, keyspaces: [String]?, _ tell: @Sendable (String) throws -> Void = { _ in },
        omitted: @Sendable ([NodeID]) -> Void = { _ in }
    ) async throws {
        var fetched: Set<RangePull.Part> = []
        // Read once, because other sources would count as another plan.
        let slow: Set<NodeID> = services.messenger.laggards(among: services.log.current?.members ?? []).slow
        while true {
            try await waitForReplication(of: keyspaces, tell)
            guard let metadata = services.log.current else { throw MetadataFailure.notStarted }
            let plan: RebuildPlan = try RebuildPlan(
                of: local, from: datacenter, keyspaces: keyspaces, in: metadata, slow: slow, isAlive: isAlive)
            if fetched.isSuperset(of: plan.parts) { return }
            omitted(plan.missing.sorted())
            var pull: RangePull = RangePull(
                id: .version4(high: host.entropy.next(), low: host.entropy.next()), title: RangePull.rebuildTitle,
                parts: plan.parts)
            pull.heldKeyspaces = Set(plan.parts.flatMap(\.keyspaces)).sorted()
            do {
                try await recovery.rebuilding { [services, recovery, pull] in
                    try await services.receiver.pull(pull) { _, _ in }
                    for keyspace in pull.heldKeyspaces { try await recovery.recover(keyspace) { _, _ in true } }
                }
                if services.log.current?.placementEpoch == metadata.placementEpoch { return }
                // A source can have lost a range and regained it, except within one change.
                let ids: [UUID] = metadata.changes.map(\.id)
                fetched = !ids.isEmpty && services.log.current?.changes.map(\.id) == ids ? Set(plan.parts) : []
            } catch {
                // This node or a source may have lost a range, or another replica may have recovered it.
                guard !Task.isCancelled, services.log.current?.hasSameAssignments(as: metadata) == false else {
                    throw error
                }
            }
        }
    }

    /// Immediately removes the data of `keyspaces` that this node does not own.
    ///
    /// - Parameter isForced: whether to include ranges that were never streamed to their new owners.
    /// - Throws: `RingFailure` if it has kept such ranges, after it has removed the others.
    package func cleanup(
        _ keyspaces: [String]?, isForced: Bool = false, _ tell: @Sendable (String) throws -> Void = { _ in }
    ) async throws {
        try await waitForReplication(of: keyspaces, tell)
        try await services.ranges.keepUnconfirmedRanges(of: services.log.current?.tables(of: keyspaces).map(\.id) ?? [])
        // The metadata gives the ranges up first, because a partly deleted one may have rows without their tombstones.
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: true) { [local] before in
            if let change = before.changes.first(where: { $0.target == nil }) {
                throw RingChangeRefused.busy(with: change)
            }
            var after: ClusterMetadata = before
            for name in keyspaces ?? Array(before.schema.keyspaces.keys) {
                guard !before.isChangingReplication(of: name) else { throw RingFailure.interrupted }
                after.handovers[name, local].update(.all) {
                    if isForced || $0.proof == .quorum { $0.proof = .handover }
                }
            }
            after.fenceReplicas()
            return after.handovers == before.handovers ? nil : after
        }
        let metadata: ClusterMetadata = try await deleteFormerRanges(of: keyspaces)
        let kept: [String] = metadata.keyspaces(unstreamedAt: local).filter { keyspaces?.contains($0) ?? true }
        guard kept.isEmpty else { throw RingFailure.retainsRanges(keyspaces: kept) }
    }

    /// Deletes the ranges that were handed over, and returns the metadata that says so.
    @discardableResult
    func deleteFormerRanges(of keyspaces: [String]?) async throws -> ClusterMetadata {
        guard let metadata = services.log.current,
            await services.placementControl.settle(at: metadata.placementEpoch, within: settings.changeTimeout)
        else { throw RingFailure.interrupted }
        try await services.ranges.release(metadata.tables(of: keyspaces).map(\.id), waits: true)
        return metadata
    }

    /// Deletes the stale rows of ranges that a driver of release 1.20 is about to give this node, which it then presumes.
    func clear(_ request: [UInt8]) async throws {
        var reader: ByteReader = ByteReader(request.span.bytes)
        let ranges: TokenRanges = try reader.readRingRanges(limit: request.count)
        try await services.ranges.keepUnconfirmedRanges(of: services.log.current?.tables(of: nil).map(\.id) ?? [])
        _ = try await services.log.change(timeout: settings.changeTimeout, isRequested: true) { [local] before in
            var after: ClusterMetadata = before
            for name in before.schema.keyspaces.keys {
                after.handovers[name, local].update(ranges) { if $0.proof == .quorum { $0.proof = .handover } }
            }
            after.fenceReplicas()
            return after.handovers == before.handovers ? nil : after
        }
        try await deleteFormerRanges(of: nil)
    }
}
