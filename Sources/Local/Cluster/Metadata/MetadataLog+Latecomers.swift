import Environment
import Primitives

/// What a restarted node has heard of the other members.
struct LatecomerWait {
    var running: Set<NodeID> = []
    /// The running members that no longer wait themselves.
    var established: Set<NodeID> = []
    var endNanoseconds: UInt64
}

/// Holds back the automatic edits of a restarted node (docs/decisions/node-identity.md).
///
/// All nodes may be starting from disk images, and a majority of older ones would reuse the epochs that a later one has.
/// The wait ends when the node has the metadata of all members, or of one that no longer waits; when a user's edit
/// is decided; or when no further member has appeared for `latecomerTimeout`.
extension MetadataLog {
    package var isWaitingForLatecomers: Bool { latecomers != nil }

    func expectLatecomers(of saved: ClusterMetadata) {
        #if PLANTS
        if InjectedBug.isEnabled(.ignoreLaterImages) { return }
        #endif
        if !awaitedMembers(of: saved).isEmpty { latecomers = LatecomerWait(endNanoseconds: latecomerDeadline) }
    }

    /// Records that a member is running. Each new one extends the wait for the others.
    package func noteRunning(_ node: NodeID, isEstablished: Bool = false) {
        let deadline: UInt64 = latecomerDeadline
        if latecomers?.running.insert(node).inserted == true { latecomers?.endNanoseconds = deadline }
        if isEstablished { latecomers?.established.insert(node) }
    }

    /// Runs from the start of the log until the wait has ended.
    func watchLatecomers() async {
        var reached: Set<NodeID> = []
        while let wait = latecomers, let known = metadata, !isStopped {
            let isOverdue: Bool = host.time.monotonicNanoseconds >= wait.endNanoseconds
            let peers: [NodeID] = wait.running.subtracting(reached).union(wait.established).sorted()
            let confirmed: [NodeID] = await RequestFanOut("metadata-latecomers", to: peers, of: host) {
                [movedMembers] node in
                // By address, because a later image does not admit this node until it has marked its ranges as outdated.
                await self.catchUp(from: node, at: movedMembers[node] ?? known.member(node)?.internode)
            }.confirmedTargets()
            reached.formUnion(confirmed)
            if isOverdue || !wait.established.isDisjoint(with: confirmed)
                || reached.isSuperset(of: awaitedMembers(of: metadata ?? known))
            {
                latecomers = nil
                return
            }
            guard await host.time.tick(settings.seedInterval) else { return }
        }
    }

    /// Returns when the wait has ended. The caller must hold the proposal lock, which other changes can take meanwhile.
    func waitForLatecomers(until deadline: UInt64) async throws {
        unlock(.propose)
        while latecomers != nil, !isStopped, host.time.monotonicNanoseconds < deadline {
            do { try await host.time.sleep(for: settings.seedInterval) } catch { break }
        }
        await lock(.propose)
        try Task.checkCancellation()
        if latecomers != nil { throw isStopped ? MetadataFailure.stopped : MetadataFailure.waitingForLatecomers }
    }

    private var latecomerDeadline: UInt64 {
        host.time.monotonicNanoseconds &+ settings.latecomerTimeout.clampedNanoseconds
    }

    private func awaitedMembers(of known: ClusterMetadata) -> [NodeID] {
        known.survivors(Set(known.changes.compactMap(\.dead) + [identity.id]))
    }
}
