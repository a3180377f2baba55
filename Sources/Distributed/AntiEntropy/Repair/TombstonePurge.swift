import Coordination
package import DataModel
package import Primitives
package import Storage

/// When compaction may purge the tombstones of a table (`tombstone_gc`).
package struct TombstonePurge: Hashable, Sendable {
    package enum Mode: String, CaseIterable, Sendable {
        /// After the grace period.
        case timeout
        /// After the grace period, once a repair has spread them to all replicas.
        case `repair`
        /// Immediately.
        case immediate
        /// Never.
        case disabled
    }

    package var mode: Mode
    package var grace: GracePeriod
    /// How long after its timestamp a write may still reach a replica (`propagation_delay_in_seconds`). A repair
    /// vouches only for writes that are at least this much older than its cut.
    package var propagationDelaySeconds: Int64

    package static let defaultPropagationDelaySeconds: Int64 = PropagationDelay.defaultSeconds

    package init(
        mode: Mode, graceSeconds: Int64,
        propagationDelaySeconds: Int64 = TombstonePurge.defaultPropagationDelaySeconds
    ) {
        self.mode = mode
        self.grace = GracePeriod(seconds: graceSeconds)
        self.propagationDelaySeconds = propagationDelaySeconds
    }

    /// - Parameters:
    ///   - options: the table's `tombstone_gc`. The default mode depends on the replication.
    ///   - isReplicated: whether the table has replicas on other nodes.
    package init(_ options: [String: String], graceSeconds: Int64, isReplicated: Bool) {
        self.mode = options["mode"].flatMap { Mode(rawValue: $0) } ?? (isReplicated ? .repair : .timeout)
        self.grace = GracePeriod(seconds: graceSeconds)
        self.propagationDelaySeconds = PropagationDelay.seconds(in: options)
    }

    /// The clock skew between replicas that is tolerated before one reports a tombstone that another has purged.
    private static let clockSlackSeconds: Int64 = 60

    /// Returns the second before which tombstones are excluded from comparisons, because a replica may have purged
    /// them.
    ///
    /// - Parameter watermark: the latest watermark among the replicas.
    package func comparisonStart(nowSeconds: Int64, watermark: Int64 = .max) -> Int64 {
        switch mode {
        case .timeout: grace.start(at: nowSeconds) + TombstonePurge.clockSlackSeconds
        // A repair must spread a tombstone for as long as an older hint can still be delivered, and at least once: read
        // repair can copy a row that it shadows to a replica that has already been compared.
        case .repair: min(watermark, grace.start(at: nowSeconds) - TombstonePurge.clockSlackSeconds)
        case .immediate: nowSeconds + TombstonePurge.clockSlackSeconds
        case .disabled: HashFrame.hashesAll
        }
    }

    /// Tombstones from before this second may have been purged somewhere, under these options or under former ones.
    package func purgedBefore(nowSeconds: Int64) -> Int64 {
        let start: Int64 = mode == .immediate ? nowSeconds : grace.flooredStart(at: nowSeconds, roundingFloorUp: false)
        return start + TombstonePurge.clockSlackSeconds
    }

    /// Returns the purge rule for a compaction that starts now, or nil if the grace period alone decides.
    ///
    /// In every mode, tombstones stay while the table is held and in ranges for which this node is pending.
    package func start(
        _ table: UUID, _ watermarks: RepairWatermarks, in ranges: ReplicaRanges = .everywhere, nowSeconds: Int64
    ) -> PurgeStart? {
        if mode == .disabled || watermarks.holds.isHeld(table, nowSeconds: nowSeconds) { return { _, _ in .min } }
        if mode == .timeout, ranges.pending.isEmpty { return nil }
        let (mode, grace): (Mode, GracePeriod) = (mode, grace)
        // `ranges` and the holds reflect only this moment, so watermarks from later repairs must not be used.
        let initial: RepairWatermarks.Snapshot = watermarks.snapshot(of: table)
        return { tokens, now in
            if ranges.pending.intersects(tokens) { return .min }
            if mode == .immediate { return now + 1 }
            guard mode == .repair, ranges.shared.intersects(tokens) else { return grace.start(at: now) }
            let watermark: Int64 = min(
                initial.watermark(tokens: tokens, among: ranges.shared),
                watermarks.watermark(table: table, tokens: tokens, among: ranges.shared))
            // A watermark in the future was recorded while this node's clock was ahead, and proves nothing.
            return watermark > now ? .min : min(grace.start(at: now), watermark)
        }
    }

    /// Returns the watermark of a range whose replicas were in sync at a cut.
    package func watermark(ofCutAt seconds: Int64) -> Int64 { seconds - propagationDelaySeconds }

    /// Returns the time of the cut that a watermark stems from, or `TokenTimeMap.never` if there was none.
    package func cut(ofWatermark seconds: Int64) -> Int64 {
        seconds == TokenTimeMap.never || seconds > .max - propagationDelaySeconds
            ? seconds : seconds + propagationDelaySeconds
    }
}
