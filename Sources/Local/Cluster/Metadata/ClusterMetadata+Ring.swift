package import DataModel
package import Primitives

/// Why a ring change was rejected.
package enum RingChangeRefused: Error, Equatable, Sendable, CustomStringConvertible {
    /// A conflicting change is in progress.
    case busy(RingChange.Kind, NodeID)
    case changingReplication(keyspace: String)
    /// The node holds the only replica of data of these keyspaces.
    case onlyReplica(keyspaces: [String])
    /// The node retains ranges of these keyspaces that were never streamed to their owners.
    case retainsUnstreamed(keyspaces: [String])
    /// The successors of a dead node have acknowledged writes to these keyspaces, and may be the only nodes that have
    /// them.
    case successorsAreOnlyReplicas(keyspaces: [String])
    case unknownNode(NodeID)
    /// The node's state does not allow the operation.
    case wrongState(NodeID, MemberState)
    /// At least one node must own the ring.
    case lastNode
    /// There would be fewer nodes than a keyspace's replication factor.
    case tooFewNodes(keyspace: String, factor: Int, nodeCount: Int)
    /// Another node has one of the tokens.
    case tokenTaken(Token)
    case noTokens
    /// The change is not, or no longer, in progress.
    case noSuchChange
    /// The change has advanced to another step in the meantime, or is being aborted.
    case superseded

    package var description: String {
        switch self {
        case .busy(let kind, let node):
            "Another topology change is in progress: \(kind.nounPhrase) \(node). Wait for it to finish, or abort it"
                + (kind == .join ? " with 'nodetool abortbootstrap --node \(node)'" : "")
        case .changingReplication(let keyspace):
            "The replication of keyspace \(keyspace) is being changed; 'nodetool ringchanges' shows what that waits for"
        case .onlyReplica(let keyspaces):
            "This node holds the only replica of data in \(keyspaces.joined(separator: ", ")). Start it again and "
                + "decommission it, or use 'nodetool removenode --force' to give that data up"
        case .retainsUnstreamed(let keyspaces):
            "This node holds ranges of \(keyspaces.joined(separator: ", ")) that were never streamed to their new "
                + "owners. They fetch them once all replicas are up, or at once with 'nodetool rebuild'. Use --force to discard the ranges"
        case .successorsAreOnlyReplicas(let keyspaces):
            "Ranges of \(keyspaces.joined(separator: ", ")) have been handed over, and an abort would lose rows that "
                + "only their new replica has. Let the change finish; 'nodetool ringchanges' shows what it waits for"
        case .unknownNode(let node): "Host ID \(node) not found"
        case .wrongState(let node, .left): "The node \(node) has left the ring"
        case .wrongState(let node, .moving):
            "The node \(node) is moving. Let that finish, or run 'nodetool abortmove \(node)'"
        case .wrongState(let node, let state): "The node \(node) is \(state), but this operation requires state normal"
        case .lastNode: "No other normal nodes in the ring; decommission would be pointless"
        case .tooFewNodes(let keyspace, let factor, let nodeCount):
            "Not enough live nodes to maintain replication factor in keyspace \(keyspace) (RF = \(factor), "
                + "N = \(nodeCount)). Perform a forceful decommission to ignore."
                + (nodeCount > 1
                    ? "" : " This is the last node of its datacenter, so that loses whatever no other datacenter has.")
        case .tokenTaken(let token): "target token \(token.value) is already owned by another node."
        case .noTokens: "A node must have at least one token"
        case .noSuchChange: "No such change of the ring is in progress"
        case .superseded: "The topology change has already advanced, or is being rolled back"
        }
    }
}

extension RingChangeRefused {
    package static func busy(with other: RingChange) -> RingChangeRefused {
        other.target.map { .changingReplication(keyspace: $0.keyspace) } ?? .busy(other.kind, other.node)
    }
}

extension RingChange.Kind {
    /// The noun phrase that precedes the node's name in messages.
    package var nounPhrase: String {
        switch self {
        case .join: "the bootstrap of"
        case .replace: "the replacement by"
        case .leave: "the decommission of"
        case .remove: "the removal of"
        case .move: "the move of"
        case .replication: "the change of replication of"
        }
    }
}

/// The steps of ring changes. Each step derives the next metadata from the current one.
extension ClusterMetadata {
    /// The distinct replication strategies of the non-local keyspaces, ordered by keyspace name.
    package var strategies: [ReplicationStrategy] { keyspacesByStrategy.map(\.strategy) }

    /// The strategies under which two changes must not move the same range. The default strategy of the expendable keyspaces
    /// ignores racks, so it would make nearly all nodes neighbors.
    private var guardedStrategies: [ReplicationStrategy] {
        keyspacesByStrategy.filter {
            formats < .jointQuorums || !ClusterMetadata.expendableKeyspaces.isSuperset(of: $0.keyspaces)
        }.map(\.strategy)
    }

    /// Keyspaces whose data may be lost. Ring changes do not wait for them.
    package static let expendableKeyspaces: Set<String> = ["system_traces", "system_distributed"]

    /// Returns the keyspaces whose data a change moves, grouped by their strategy before the change.
    package func keyspaces(movedBy change: RingChange) -> [(strategy: ReplicationStrategy, keyspaces: [String])] {
        guard let name = change.target?.keyspace else { return keyspacesByStrategy }
        return keyspacesByStrategy.filter { $0.keyspaces.contains(name) }.map { ($0.strategy, [name]) }
    }

    /// The non-local keyspaces, grouped by replication strategy.
    package var keyspacesByStrategy: [(strategy: ReplicationStrategy, keyspaces: [String])] {
        let datacenters: [String] = Set(members.filter { $0.state != .left }.map(\.datacenter)).sorted {
            $0.utf8.lexicographicallyPrecedes($1.utf8)
        }
        var groups: [(strategy: ReplicationStrategy, keyspaces: [String])] = []
        for keyspace in schema.sortedKeyspaces {
            // A keyspace with an invalid replication map has no replicas.
            let replication: [String: String] = formerReplications[keyspace.name] ?? keyspace.replication
            guard let strategy = try? ReplicationStrategy(replication, datacenters: datacenters),
                strategy != .local
            else { continue }
            if let index = groups.firstIndex(where: { $0.strategy == strategy }) {
                groups[index].keyspaces.append(keyspace.name)
            } else {
                groups.append((strategy, [keyspace.name]))
            }
        }
        return groups
    }

    package var hasUserKeyspaces: Bool {
        schema.keyspaces.values.contains { !$0.isLocal && !ClusterMetadata.builtInKeyspaces.contains($0.name) }
    }

    /// The built-in replicated keyspaces. Other names with the same prefix are available to users.
    package static let builtInKeyspaces: Set<String> = expendableKeyspaces.union(["system_auth"])

    /// Returns another member with this name that has not left.
    package func nameConflict(of node: NodeID, called name: String) -> Member? {
        name.isEmpty ? nil : members.first { $0.name == name && $0.id != node && $0.state != .left }
    }

    /// The nodes that were declared lost, or are being replaced or removed.
    package var abandonedNodes: Set<NodeID> { lostNodes.union(changes.filter { !$0.isAborting }.compactMap(\.dead)) }

    /// Returns the change in progress that involves a node.
    package func change(of node: NodeID) -> RingChange? {
        changes.first { $0.node == node || $0.replaced == node }
    }

    /// - Parameter member: the node whose tokens change, as it should appear among the members.
    package func beginning(
        _ change: RingChange, _ member: Member
    ) throws(RingChangeRefused) -> ClusterMetadata {
        for other in changes {
            guard other.kind != .replication else { throw .busy(with: other) }
            let involvedNodes: [NodeID] = [other.node, other.replaced ?? other.node]
            guard !involvedNodes.contains(change.node), !involvedNodes.contains(change.replaced ?? change.node) else {
                throw .busy(other.kind, other.node)
            }
        }
        if change.isPlanned, let other = planObstacle { throw .busy(with: other) }
        var after: ClusterMetadata = self
        var updatedMember: Member = member
        updatedMember.state = change.memberState
        after.set(updatedMember)
        var started: RingChange = change
        started.beganEpoch = epoch &+ 1
        started.stepEpoch = epoch &+ 1
        after.set(started)
        if change.isPlanned { after.revisePlan(since: self) }
        if let conflict = Topology(after, local: .none).conflict(of: change.id, after.guardedStrategies) {
            let other: RingChange? = self.change(conflict)
            throw .busy(other?.kind ?? .join, other?.node ?? change.node)
        }
        after.voters = after.chosenVoters
        return after
    }

    /// Returns the ranges whose replicas a change alters.
    package func affected(by change: RingChange) -> TokenRanges {
        Topology(self, local: .none).affected(by: change.id, keyspaces(movedBy: change).map(\.strategy))
    }

    /// Returns the ranges that a change has not handed over yet.
    package func remaining(of change: RingChange) -> TokenRanges {
        affected(by: change).subtracting(change.handedOver)
    }

    /// Hands ranges over to their new replicas, which now have the data. Returns nil if they are already handed over.
    package func handingOver(_ id: UUID, _ ranges: TokenRanges) throws(RingChangeRefused) -> ClusterMetadata? {
        guard var change = change(id) else { throw .noSuchChange }
        guard !companions(of: change).contains(where: \.isAborting) else { throw .superseded }
        change.handedOver = change.handedOver.union(ranges)
        if remaining(of: change).isEmpty { change.phase = .finishing }
        if change == self.change(id) { return nil }
        var after: ClusterMetadata = self
        after.updateCompanions(of: change) {
            ($0.handedOver, $0.phase, $0.stepEpoch) = (change.handedOver, change.phase, epoch &+ 1)
        }
        return after
    }

    /// Completes a change whose ranges have all been handed over.
    ///
    /// It goes back to streaming instead if a new keyspace has added ranges.
    ///
    /// - Parameter step: the epoch of the step that all nodes have been waited for.
    package func ending(_ id: UUID, after step: UInt64) throws(RingChangeRefused) -> ClusterMetadata {
        guard let change = change(id) else { throw .noSuchChange }
        guard companions(of: change).allSatisfy({ $0.phase == .finishing }), change.stepEpoch == step else {
            throw .superseded
        }
        var after: ClusterMetadata = self
        guard remaining(of: change).isEmpty else {
            after.updateCompanions(of: change) { $0.phase = .streaming }
            return after
        }
        if let replacedNode = change.replaced { after.setState(of: replacedNode, .left, tokens: []) }
        for ended in companions(of: change) {
            after.removeChange(ended.id)
            switch ended.kind {
            case .join, .replace, .move: after.setState(of: ended.node, .normal, tokens: ended.tokens)
            case .leave, .remove: after.setState(of: ended.node, .left, tokens: [])
            case .replication: break
            }
        }
        if let target = change.target { after.setEffectiveReplication(keyspace: target.keyspace, by: target.options) }
        if formats < .rangeStates { after.retainHandedOver(by: change, in: self) }
        after.settleReplications()
        after.voters = after.chosenVoters
        return after
    }

    /// Returns the value of `RingChange.absent` for a change that starts or is forced now.
    package func absentNodes(_ isAlive: (NodeID) -> Bool) -> [NodeID]? {
        formats < .absentNodes ? nil : members.filter { $0.state != .left && !isAlive($0.id) }.map(\.id).sorted()
    }

    /// Assigns a change to another driver, forces it, or makes it skip streaming. Returns nil if nothing changes.
    package func driving(
        _ id: UUID, by driver: NodeID, mode: RingChange.Mode = .strict, absent: [NodeID]? = nil
    ) throws(RingChangeRefused) -> ClusterMetadata? {
        guard var change = change(id) else { throw .noSuchChange }
        let before: RingChange = change
        change.driver = driver
        change.mode = max(change.mode, mode)
        if mode == .forced { change.absent = absent }
        if change == before { return nil }
        var after: ClusterMetadata = self
        after.set(change)
        after.updateCompanions(of: change) { if $0.driver == before.driver { $0.driver = driver } }
        if mode != .strict {
            after.updateCompanions(of: change) {
                if $0.isAborting == change.isAborting { ($0.mode, $0.absent) = (change.mode, change.absent) }
            }
        }
        return after
    }

    // MARK: Aborting

    /// Marks a change as aborting. Returns nil if nothing changes.
    package func aborting(_ id: UUID, by driver: NodeID? = nil, isRollback: Bool = false) throws(RingChangeRefused)
        -> ClusterMetadata?
    {
        guard var change = change(id) else { throw .noSuchChange }
        let before: RingChange = change
        if !change.isAborting { (change.mode, change.isRolledBack) = (.strict, isRollback) }
        change.phase = change.handedOver.isEmpty ? .closing : .reverting
        change.driver = driver ?? change.driver
        if change == before { return nil }
        var after: ClusterMetadata = self
        after.set(change)
        return after
    }

    /// Gives the ranges that an aborting change has handed over back to their previous replicas. Those replicas have
    /// received every write since, so no streaming is needed. A dead node has not, and fetches the ranges if it comes
    /// back.
    package func revertingHandover(_ id: UUID, after step: UInt64) throws(RingChangeRefused) -> ClusterMetadata {
        guard let change = change(id) else { throw .noSuchChange }
        guard change.phase == .reverting, change.stepEpoch == step else { throw .superseded }
        var after: ClusterMetadata = self
        after.noteMissedByDeadNode(of: change, in: self)
        after.updateCompanions(of: change) {
            ($0.phase, $0.handedOver, $0.stepEpoch) = (
                $0.isAborting ? .closing : .streaming, TokenRanges.none, epoch &+ 1
            )
        }
        return after
    }

    /// Removes an aborted change, with those of its kind in its plan. A joining node leaves, and others return to normal.
    package func dropping(_ id: UUID, after step: UInt64) throws(RingChangeRefused) -> ClusterMetadata {
        guard let change = change(id) else { throw .noSuchChange }
        guard change.phase == .closing, change.stepEpoch == step else { throw .superseded }
        var after: ClusterMetadata = self
        for dropped in companions(of: change) where dropped.phase == .closing && dropped.kind == change.kind {
            after.removeChange(dropped.id)
            switch dropped.kind {
            case .join, .replace: after.setState(of: dropped.node, .left, tokens: [])
            case .leave, .remove, .move: after.setState(of: dropped.node, .normal, tokens: nil)
            case .replication: break
            }
            if dropped.isRolledBack { after.removeMember(dropped.node) }
        }
        if change.isPlanned { after.revisePlan(since: self) }
        after.settleReplications()
        after.voters = after.chosenVoters
        return after
    }

    /// Removes a node immediately, without streaming its data (`nodetool assassinate`).
    ///
    /// - Parameter noteHandover: receives the removal, the metadata in which it is in progress, and the result.
    package func assassinating(
        _ node: NodeID,
        noteHandover: (RingChange, ClusterMetadata, inout ClusterMetadata) -> Void = { _, _, _ in }
    ) throws(RingChangeRefused) -> ClusterMetadata {
        guard let member = member(node) else { throw .unknownNode(node) }
        guard member.state != .left else { throw .wrongState(node, .left) }
        guard members.contains(where: { $0.id != node && $0.state.isOwner }) else { throw .lastNode }
        var after: ClusterMetadata = self
        for change in changes where change.node == node || change.replaced == node {
            guard change.node == node, companions(of: change).count == 1 else { throw .busy(change.kind, change.node) }
            if change.kind == .replace { after.noteMissedByDeadNode(of: change, in: self) }
            after.removeChange(change.id)
        }
        var removal = RingChange(id: UUID(high: .max, low: .max), kind: .remove, node: node, tokens: [], driver: node)
        removal.mode = .withoutData
        var removing: ClusterMetadata?
        if member.state.isOwner {
            do throws(RingChangeRefused) {
                removing = try after.beginning(removal, member)
            } catch { throw after.changes.first.map { .busy(with: $0) } ?? error }
        }
        after.setState(of: node, .left, tokens: [])
        if let removing {
            // The successors keep what they have received in a removal or decommission of this node.
            let earlier: RingChange? = changes.first { $0.departing == node }
            removal.handedOver = earlier?.handedOver ?? TokenRanges.none
            removal.beganEpoch = earlier?.beganEpoch ?? epoch &+ 1
            noteHandover(removal, removing, &after)
        }
        after.settleReplications()
        after.voters = after.chosenVoters
        return after
    }

    private mutating func setState(of node: NodeID, _ state: MemberState, tokens: [Token]?) {
        guard var member = member(node) else { return }
        member.state = state
        member.tokens = tokens ?? member.tokens
        set(member)
        guard state == .left else { return }
        handovers.forget(node)
        lostNodes.remove(node)
    }
}
