import Coordination
import DataModel
package import Primitives
package import Storage

/// When compactions of a table may drop its tombstones (`tombstone_gc`).
package struct TombstonePurge: Hashable, Sendable {
    package enum Mode: String, CaseIterable, Sendable {
        /// Once they are past their grace.
        case timeout
        /// Once they are past their grace and a repair has brought them to all replicas.
        case `repair`
        /// At once.
        case immediate
        /// Never.
        case disabled
    }

    package var mode: Mode
    /// (`gc_grace_seconds`)
    package var graceSeconds: Int64
    /// How long a write may take to reach a replica after the time that it says it was made at
    /// (`propagation_delay_in_seconds`): what a repair has seen at one moment it vouches for only so long before.
    package var propagationDelaySeconds: Int64

    /// Tombstones from before this second outlived a former, shorter grace period.
    package var graceFloorSeconds: Int64 = .min

    package static let standardPropagationDelaySeconds: Int64 = PropagationDelay.defaultSeconds

    package init(
        mode: Mode, graceSeconds: Int64,
        propagationDelaySeconds: Int64 = TombstonePurge.standardPropagationDelaySeconds
    ) {
        self.mode = mode
        self.graceSeconds = graceSeconds
        self.propagationDelaySeconds = propagationDelaySeconds
    }

    /// - Parameters:
    ///   - options: the table's `tombstone_gc`; what it does not say follows from the replication.
    ///   - isReplicated: whether other nodes have copies.
    package init(_ options: [String: String], graceSeconds: Int64, isReplicated: Bool) {
        self.mode = options["mode"].flatMap { Mode(rawValue: $0) } ?? (isReplicated ? .repair : .timeout)
        self.graceSeconds = graceSeconds
        self.propagationDelaySeconds = PropagationDelay.seconds(in: options)
    }

    /// How far the clocks of replicas may be apart without one of them finding a tombstone that another has dropped.
    private static let clockSlackSeconds: Int64 = 60

    /// Tombstones from before this second are left out of comparisons at `nowSeconds`: a replica may have dropped them.
    ///
    /// - Parameter watermark: the latest among the replicas.
    package func comparisonStart(nowSeconds: Int64, watermark: Int64 = .max) -> Int64 {
        switch mode {
        case .timeout: nowSeconds - graceSeconds + TombstonePurge.clockSlackSeconds
        // A repair must spread a tombstone for as long as an older hint can still be delivered, and at least once:
        // read repair can copy a row that it covers to a replica that has been compared already.
        case .repair: min(watermark, nowSeconds - graceSeconds - TombstonePurge.clockSlackSeconds)
        case .immediate: nowSeconds + TombstonePurge.clockSlackSeconds
        case .disabled: HashFrame.hashesAll
        }
    }

    /// Tombstones from before this second may have been purged somewhere, under these options or under former ones.
    package func purgedBefore(nowSeconds: Int64) -> Int64 {
        let present: Int64 = mode == .immediate ? nowSeconds : nowSeconds - graceSeconds
        return max(present, min(graceFloorSeconds, nowSeconds)) + TombstonePurge.clockSlackSeconds
    }

    /// What storage is told at the start of a compaction; nil where the grace alone says it.
    ///
    /// In every mode, tombstones stay while the table is held and in ranges for which this node is pending.
    package func start(
        _ table: UUID, _ watermarks: RepairWatermarks, in ranges: ReplicaRanges = .everywhere, nowSeconds: Int64
    ) -> PurgeStart? {
        if mode == .disabled || watermarks.holds.isHeld(table, nowSeconds: nowSeconds) { return { _, _ in .min } }
        if mode == .timeout, ranges.pending.isEmpty { return nil }
        let (mode, grace): (Mode, Int64) = (mode, graceSeconds)
        // `ranges` and the holds are those of this moment, and may not protect what a later repair verifies.
        let initial: RepairWatermarks.Snapshot = watermarks.snapshot(of: table)
        return { tokens, now in
            if ranges.pending.intersects(tokens) { return .min }
            if mode == .immediate { return now + 1 }
            guard mode == .repair, ranges.shared.intersects(tokens) else { return now - grace }
            let watermark: Int64 = min(
                initial.watermark(tokens: tokens, among: ranges.shared),
                watermarks.watermark(table: table, tokens: tokens, among: ranges.shared))
            // One from the future was noted while this node's clock was ahead, and vouches for nothing.
            return watermark > now ? .min : min(now - grace, watermark)
        }
    }

    /// The watermark of a range whose replicas were equal at a cut.
    package func watermark(ofCutAt seconds: Int64) -> Int64 { seconds - propagationDelaySeconds }

    /// When the replicas were compared that a watermark comes from; `TokenSeconds.never` when they never were.
    package func cut(ofWatermark seconds: Int64) -> Int64 {
        seconds == TokenSeconds.never || seconds > .max - propagationDelaySeconds
            ? seconds : seconds + propagationDelaySeconds
    }
}
