/// What the cluster metadata says about one node and a token range of a keyspace.
///
/// It describes a state and not a step, so a node that has missed epochs needs only the latest one.
package struct RangeAssignment: Hashable, Sendable {
    package enum Role: Hashable, Sendable {
        /// The node gains the range in a ring change that has not handed it over.
        case pending
        /// - Parameter mayStartEmpty: whether the node can have got the range without a stream.
        case owner(mayStartEmpty: Bool)
        /// The node is not a replica, and may never have been one.
        case former(ReplicaState.Proof)
    }

    /// The start of an ownership that the node may not know of. Rows from before it have missed deletions.
    package enum Start: Hashable, Sendable {
        /// - Parameter isPresumedKnown: what to assume if the node has no record of the epochs that it has applied.
        case epoch(UInt64, isPresumedKnown: Bool)
        /// Before format 15. The range stays incomplete for as long as the metadata lists it.
        case undated
    }

    package var role: Role
    package var start: Start?
    /// Whether the node lacks writes that were acknowledged without it.
    package var lacksWrites: Bool = false

    package init(_ role: Role) {
        self.role = role
    }

    /// Whether the node's rows are from an earlier ownership.
    ///
    /// - Parameter appliedEpoch: the epoch of the last assignment that `state` reflects, or 0 if that is unknown.
    package func discards(_ state: ReplicaState, appliedEpoch: UInt64) -> Bool {
        switch start {
        case nil: false
        case .epoch(let epoch, let isPresumedKnown): appliedEpoch == 0 ? !isPresumedKnown : epoch > appliedEpoch
        case .undated: state != .receiving && state.reason != .unstreamed
        }
    }

    /// Returns the state that this assignment leads to.
    package func applied(to state: ReplicaState, appliedEpoch: UInt64, nowSeconds: Int64) -> ReplicaState {
        let assigned: ReplicaState.Event = .assigned(role, atSeconds: nowSeconds)
        var events: [ReplicaState.Event] =
            discards(state, appliedEpoch: appliedEpoch) ? [.discarded, assigned] : [assigned]
        if lacksWrites { events.append(.missedData(start == nil ? .outdated : .unstreamed, atSeconds: nowSeconds)) }
        return events.reduce(state) { $0.after($1) }
    }
}
