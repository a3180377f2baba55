/// What a node holds of a token range of a table (docs/decisions/range-states.md).
///
///     not owned ─▶ receiving ─▶ complete ─▶ retained ─▶ not owned
///                                 │  ▲
///                                 ▼  │
///                              incomplete
package enum ReplicaState: Hashable, Sendable {
    case notOwned
    /// A ring change is giving the range to the node, which gets all new writes.
    case receiving
    /// The range is not handed over yet, but is durably fetched from the sources with this fingerprint.
    case received(sources: UInt64)
    /// The node has every write that it acknowledged or took over.
    case complete
    case incomplete(Reason, sinceSeconds: Int64)
    /// The node is no longer a replica and still has the rows.
    case retained(Proof)

    /// Why a range is incomplete, from the least to the most serious.
    package enum Reason: UInt8, Comparable, Sendable {
        /// The node gained the range without streaming it.
        case unstreamed = 0
        /// The node has an older state of the range, so it may also have deleted rows.
        case outdated = 1
        /// Stored data was destroyed.
        case lost = 2

        package static func < (left: Reason, right: Reason) -> Bool { left.rawValue < right.rawValue }
    }

    /// The evidence that the replicas have the rows of a former one.
    package enum Proof: UInt8, Sendable {
        /// They have streamed from it.
        case handover = 0
        /// They have streamed from other replicas, which intersect every quorum.
        case quorum = 1
        case missing = 2
    }

    package enum Use: Sendable, CaseIterable {
        /// Answer reads and lead counter updates.
        case serve
        /// Take part in a repair, or count toward a backup.
        case vouch
        case stream
        case purgeTombstones
        case deleteRows
    }

    package enum Event: Hashable, Sendable {
        /// The rows of an earlier ownership were hidden.
        case discarded
        case assigned(RangeAssignment.Role, atSeconds: Int64)
        case missedData(Reason, atSeconds: Int64)
        /// A stream of a ring change has become durable.
        case fetched(sources: UInt64)
        /// The missing data was fetched, truncated or given up.
        case filled
        /// No request can need a former replica any more.
        case released
    }

    package func permits(_ use: Use) -> Bool {
        switch self {
        case .notOwned: use == .purgeTombstones || use == .deleteRows
        case .receiving, .incomplete: false
        case .received: use == .stream
        case .complete: use != .deleteRows
        case .retained(.missing): use == .stream
        case .retained: use == .purgeTombstones
        }
    }

    /// Whether the cluster depends on the node's rows, or is about to.
    package var isNeeded: Bool { self != .notOwned && self != .retained(.handover) && self != .retained(.quorum) }

    /// Nil unless the range is incomplete.
    package var reason: Reason? {
        if case .incomplete(let reason, _) = self { reason } else { nil }
    }

    /// Returns the state of a range that two shards divide: the one that promises less.
    package func merged(with other: ReplicaState) -> ReplicaState {
        if case .received = self, case .received = other, self != other { return .receiving }
        return caution >= other.caution ? self : other
    }

    private var caution: (Int, Int64) {
        switch self {
        case .complete: (0, 0)
        case .notOwned: (1, 0)
        case .retained(let proof): (2, Int64(proof.rawValue))
        case .received: (3, 0)
        case .receiving: (4, 0)
        case .incomplete(let reason, let since): (5 + Int(reason.rawValue), ~since)
        }
    }

    /// The transition function. Every event is idempotent.
    package func after(_ event: Event) -> ReplicaState {
        switch (self, event) {
        case (_, .discarded), (.retained(.handover), .released): .notOwned
        case (.incomplete, .filled): .complete
        case (.receiving, .fetched(let sources)), (.received, .fetched(let sources)): .received(sources: sources)
        case (_, .released), (_, .filled), (_, .fetched), (.received, .assigned(.pending, _)): self

        case (.incomplete(let known, let since), .missedData(let reason, _)):
            .incomplete(max(known, reason), sinceSeconds: since)
        case (_, .missedData(let reason, let now)): isNeeded ? .incomplete(reason, sinceSeconds: now) : self

        // A node that never had the older rows has nothing to miss once it is no longer a replica.
        case (_, .assigned(.former(.missing), _)): reason == .lost || reason == .outdated ? self : .retained(.missing)
        case (_, .assigned(.former(let proof), _)): self == .notOwned ? self : .retained(proof)
        case (.incomplete, .assigned): self
        case (_, .assigned(.pending, _)): .receiving
        case (_, .assigned(.owner(let mayStartEmpty), let now)):
            // Otherwise the node has confirmed a stream of which its disk knows nothing.
            isNeeded || mayStartEmpty ? .complete : .incomplete(.outdated, sinceSeconds: now)
        }
    }
}

extension ReplicaState: CustomStringConvertible {
    package var name: String {
        switch self {
        case .notOwned: "not owned"
        case .receiving, .received: "receiving"
        case .complete: "complete"
        case .incomplete: "incomplete"
        case .retained: "retained"
        }
    }

    /// The reason or the proof, for operators.
    package var detail: String? {
        if case .received = self { return "fetched" }
        guard case .retained(let proof) = self else { return reason.map { "\($0)" } }
        return proof == .missing ? "no proof" : "\(proof)"
    }

    package var description: String { name + (detail.map { " (\($0))" } ?? "") }
}

extension RangeMap<ReplicaState> {
    package mutating func apply(_ event: ReplicaState.Event, to tokens: TokenRanges) {
        update(tokens) { $0 = $0.after(event) }
    }

    package func tokens(denying use: ReplicaState.Use) -> TokenRanges { tokens { !$0.permits(use) } }

    package var incomplete: TokenRanges { tokens { $0.reason != nil } }
}
