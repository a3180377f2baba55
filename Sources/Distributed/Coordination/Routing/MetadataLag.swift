import Cluster
package import Environment
package import Primitives
import Synchronization

/// Detects that this node's cluster metadata is older than another member's, and lets requests wait for it to catch up.
///
///     a member's message has a higher epoch ─▶ requests wait ─┬─▶ caught up: they proceed
///                                                             └─▶ no progress for 2 s: they are rejected
///
/// It relies on evidence, not on a majority: a node that sees nothing newer keeps serving. The evidence expires, so an
/// epoch that only dead nodes had does not block the survivors. Used on any loop.
package final class MetadataLag: Sendable {
    private enum LagStatus: Equatable {
        case current
        /// The process was paused, and may not have read what other nodes sent meanwhile.
        case resuming
        case catchingUp
        /// Why the node is behind, and whether it may lack changes of roles and permissions.
        case stale(StaleMetadata)
    }

    private struct State {
        var peerEpoch: UInt64 = 0
        var peerEpochSeenAtNanoseconds: UInt64 = 0
        /// The epoch that the node had learned when it last made progress or fell behind, and when that was.
        var learned: UInt64 = 0
        var sinceNanoseconds: UInt64 = 0
        /// When `peerEpoch` last went beyond the edits that are known to be limited.
        var unknownSinceNanoseconds: UInt64 = 0
        /// When the next heartbeat becomes overdue, and when the resume period after a missed one ends.
        var awakeUntilNanoseconds: UInt64 = .max
        var resumingUntilNanoseconds: UInt64 = 0
    }

    /// The epoch whose roles and permissions are in force.
    private let learned: @Sendable () -> UInt64
    private let additive: AdditiveEdits
    private let applied: AppliedEpoch
    private let time: any TimeSource
    private let fences: [ShardFence]
    private let state = Mutex(State())

    private static let catchUpTimeoutNanoseconds: UInt64 = 2_000_000_000
    /// How long requests wait while a learned change is being applied. After that, replicas do the check.
    private static let applyingNanoseconds: UInt64 = 250_000_000
    /// How long an observed epoch counts. A member that is ahead repeats its epoch in every message, including gossip.
    private static let evidenceNanoseconds: UInt64 = 10_000_000_000
    /// The heartbeat gap that counts as a pause. A metadata change waits at most 300 ms for a silent node, and
    /// replacing a column takes two changes.
    private static let pauseNanoseconds: UInt64 = 500_000_000
    /// How long a node that was paused reads what other nodes have sent meanwhile before it serves clients.
    private static let resumingNanoseconds: UInt64 = 100_000_000
    /// The interval at which to call `recordHeartbeat`.
    package static let heartbeat: Duration = .milliseconds(200)
    private static let pollInterval: Duration = .milliseconds(50)

    init(_ services: NodeCoordination.Services, fences: [ShardFence]) {
        self.learned = services.messages.epochReader
        self.additive = services.additive
        self.applied = services.applied
        self.time = services.host.time
        self.fences = fences
    }

    /// Edits that only add to the schema count as learned before they are stored.
    private var compatibleEpoch: UInt64 { additive.lastCompatibleEpoch(with: learned()) }

    /// Whether the node has been slow to apply an epoch that others have, so that its schema may lack what a client names.
    package var isBehind: Bool {
        let (status, peerEpoch): (LagStatus, UInt64) = (evaluateStatus(), state.withLock { $0.peerEpoch })
        guard peerEpoch > applied.epoch else { return false }
        if case .stale = status { return true }
        return status == .current && peerEpoch <= compatibleEpoch
    }

    /// Records an epoch observed from another member.
    func observe(_ epoch: UInt64) {
        #if PLANTS
        if InjectedBug.isEnabled(.acknowledgeWhenStale) { return }
        #endif
        guard epoch > learned() else { return }
        let (localEpoch, now): (UInt64, UInt64) = (compatibleEpoch, time.monotonicNanoseconds)
        let appliedEpoch: UInt64 = applied.epoch
        state.withLock { state in
            guard epoch > localEpoch else {
                state.peerEpoch = max(state.peerEpoch, epoch)
                return
            }
            if state.peerEpoch <= localEpoch
                || now > state.peerEpochSeenAtNanoseconds &+ MetadataLag.evidenceNanoseconds
            {
                (state.peerEpoch, state.learned, state.sinceNanoseconds) = (0, localEpoch, now)
            }
            if epoch > state.peerEpoch, additive.areLimited(after: appliedEpoch, through: state.peerEpoch) {
                state.unknownSinceNanoseconds = now
            }
            state.peerEpoch = max(state.peerEpoch, epoch)
            state.peerEpochSeenAtNanoseconds = now
            for fence in fences { fence.isStale.store(true, ordering: .relaxed) }
        }
    }

    /// Records that the process is running. An overdue heartbeat indicates a pause.
    ///
    /// - Parameter expectsAnother: false if no further heartbeat follows, or the node has no peers.
    package func recordHeartbeat(expectsAnother: Bool) {
        state.withLock { state in
            let now: UInt64 = time.monotonicNanoseconds
            MetadataLag.notePause(&state, now)
            state.awakeUntilNanoseconds = expectsAnother ? now &+ MetadataLag.pauseNanoseconds : .max
        }
        _ = evaluateStatus()
    }

    private static func notePause(_ state: inout State, _ now: UInt64) {
        guard now > state.awakeUntilNanoseconds else { return }
        state.resumingUntilNanoseconds = now &+ resumingNanoseconds
        state.awakeUntilNanoseconds = now &+ pauseNanoseconds
    }

    /// Why the node cannot catch up; nil while it is current or makes progress.
    package var staleness: StaleMetadata? {
        guard case .stale(let staleness) = evaluateStatus() else { return nil }
        return staleness
    }

    /// Waits until the node has applied the newest epoch that it observed before the call. On `loop`.
    ///
    /// - Returns: Nil on success, or the reason why the node cannot catch up.
    package func catchUp(on loop: any Loop) async -> StaleMetadata? {
        var target: UInt64?
        while true {
            switch evaluateStatus() {
            case .current: return nil
            case .stale(let staleness): return staleness
            case .resuming: guard await time.tick(MetadataLag.pollInterval) else { return nil }
            case .catchingUp:
                let epoch: UInt64 = target ?? state.withLock { $0.peerEpoch }
                target = epoch
                if await applied.wait(for: epoch, within: MetadataLag.pollInterval, on: loop) { return nil }
            }
        }
    }

    /// As `catchUp(on:)`, for a caller that is on no particular loop.
    package func catchUp(of host: Host) async -> StaleMetadata? {
        if evaluateStatus() == .current { return nil }
        let work = LoopWork<StaleMetadata?, any Error>("catch up", on: host.loops[0], of: host) { [self] in
            await catchUp(on: host.loops[0])
        }
        do { return try await work.value() } catch { return staleness }
    }

    /// Computes the status, and publishes to the shards whether their hot paths may run.
    private func evaluateStatus() -> LagStatus {
        let (appliedEpoch, failure): (UInt64, String?) = (applied.epoch, applied.failure)
        return state.withLock { state in
            let lagStatus: LagStatus = evaluateStatus(
                &state, learned: compatibleEpoch, applied: appliedEpoch, failure: failure,
                now: time.monotonicNanoseconds)
            let hasEditedTables: Bool = !additive.editedTables(afterApplied: appliedEpoch).isEmpty
            for fence in fences {
                fence.hasEditedTables.store(hasEditedTables, ordering: .relaxed)
                fence.isStale.store(lagStatus != .current, ordering: .relaxed)
                fence.awakeUntilNanoseconds.store(state.awakeUntilNanoseconds, ordering: .releasing)
            }
            return lagStatus
        }
    }

    private func evaluateStatus(
        _ state: inout State, learned: UInt64, applied: UInt64, failure: String?, now: UInt64
    ) -> LagStatus {
        MetadataLag.notePause(&state, now)
        if learned > state.learned { (state.learned, state.sinceNanoseconds) = (learned, now) }
        let waited: UInt64 = now &- state.sinceNanoseconds
        let isUnlearned: Bool =
            state.peerEpoch > learned && now <= state.peerEpochSeenAtNanoseconds &+ MetadataLag.evidenceNanoseconds
        if isUnlearned, waited >= MetadataLag.catchUpTimeoutNanoseconds || failure != nil {
            let isLimited: Bool = failure == nil && additive.areLimited(after: applied, through: state.peerEpoch)
            // The node has served the other tables so far, and is probably about to receive the newest edit.
            if !isLimited, failure == nil,
                now &- state.unknownSinceNanoseconds < MetadataLag.catchUpTimeoutNanoseconds
            {
                return .catchingUp
            }
            let reason =
                "has cluster metadata of epoch \(learned) and cannot fetch or store epoch \(state.peerEpoch), which "
                + "other nodes have: check its disk space and its connections"
            var staleness = StaleMetadata(reason: reason, affectsAccess: true)
            (staleness.editedTables, staleness.isLimited) = (additive.editedTables(afterApplied: applied), isLimited)
            return .stale(staleness)
        }
        if let failure {
            let reason = "cannot apply the cluster metadata of epoch \(learned): \(failure)"
            return .stale(StaleMetadata(reason: reason, affectsAccess: false))
        }
        if now < state.resumingUntilNanoseconds { return .resuming }
        return isUnlearned || state.peerEpoch > applied && waited < MetadataLag.applyingNanoseconds
            ? .catchingUp : .current
    }
}

/// Why a node rejects writes: its cluster metadata is out of date.
package struct StaleMetadata: Equatable, Sendable {
    /// Continues a sentence that begins with the name of the node.
    package let reason: String
    /// Whether roles and permissions may be out of date too.
    package let affectsAccess: Bool
    /// The tables that are known to have been altered or dropped.
    package fileprivate(set) var editedTables: Set<UUID> = []
    /// Whether the definitions and permissions of all other tables are known to be current.
    package fileprivate(set) var isLimited: Bool = false

    /// - Parameter table: nil for any table.
    package func affects(_ table: UUID?) -> Bool { !isLimited || table.map(editedTables.contains) ?? true }

    package init(reason: String, affectsAccess: Bool) {
        self.reason = reason
        self.affectsAccess = affectsAccess
    }
}
