import Cluster
import DataModel
import Environment
import Primitives

/// Chooses the next step of a ring change.
///
/// A pure value. What it remembers only saves work or paces it, so a new driver can take over at any time.
struct ChangeDriver {
    /// Ranges that are ready for their handover.
    struct Arrival: Equatable {
        var ranges: TokenRanges
        /// The nodes that have fetched their part of them.
        var streamed: Set<NodeID> = []
        /// The nodes that may not have been among the sources.
        var bypassed: Set<NodeID> = []
        /// All that each receiver has fetched.
        var held: [NodeID: TokenRanges] = [:]

        /// - Parameter reception: nil if the receiver has not answered.
        mutating func add(_ reception: RangeFetchStatus?, of receiver: NodeID, needing needed: TokenRanges) {
            held[receiver] = reception?.held
            ranges = ranges.subtracting(needed.subtracting(reception?.held ?? TokenRanges.none))
            bypassed.formUnion(reception?.bypassed ?? [])
        }
    }

    enum Step: Equatable {
        /// Wait until no node routes by a placement from before the last step.
        case fence
        /// Ask the receivers for their progress.
        case poll
        case handOver(Arrival)
        /// Ask the coordinators whether their writes have reached the receivers.
        case drain
        case end
        case revert
        case drop
    }

    private let settings: RingOperations.Settings
    /// `Arrival.held` of the last poll since the last barrier.
    private(set) var held: [NodeID: TokenRanges] = [:]
    private var fencedEpoch: UInt64 = 0
    private var nextHandover: Duration = .zero
    private var drainDeadline: Duration?
    private var drainedEpoch: UInt64 = 0

    init(_ settings: RingOperations.Settings) {
        self.settings = settings
    }

    /// - Parameter remaining: the ranges that have yet to be handed over.
    func next(_ change: RingChange, remaining: TokenRanges) -> Step {
        // Each range has only one step while the change streams, so the handovers need no barriers between them.
        if fencedEpoch < (change.phase == .streaming ? max(change.beganEpoch, change.planEpoch) : change.stepEpoch) {
            return .fence
        }
        switch change.phase {
        case .streaming:
            return change.mode == .withoutData || remaining.isEmpty ? .handOver(Arrival(ranges: remaining)) : .poll
        case .finishing: return change.mode == .withoutData || drainedEpoch == change.stepEpoch ? .end : .drain
        case .reverting:
            reached(.handoverReverted)
            return .revert
        case .closing: return .drop
        }
    }

    mutating func fenced(_ change: RingChange) { (fencedEpoch, held) = (change.stepEpoch, [:]) }

    /// Returns whether to hand over now what has arrived. Handovers are paced, because each is a metadata change.
    ///
    /// - Parameter isPlanned: a plan hands everything over at once, so that changes can enter and leave it until then.
    mutating func polled(_ arrival: Arrival, remaining: TokenRanges, now: Duration, isPlanned: Bool = false) -> Bool {
        held = arrival.held
        guard !arrival.ranges.isEmpty, arrival.ranges == remaining || now >= nextHandover && !isPlanned else {
            return false
        }
        invariant(remaining.contains(arrival.ranges), "a range is handed over once")
        nextHandover = now + settings.handOverInterval
        drainDeadline = nil
        return true
    }

    /// The wait for writes times out, because an operator may have paused hints.
    mutating func drained(_ change: RingChange, isComplete: Bool, now: Duration) {
        let deadline: Duration = drainDeadline ?? now + settings.pendingWritesTimeout
        drainDeadline = deadline
        if isComplete || now >= deadline { drainedEpoch = change.stepEpoch }
    }
}
