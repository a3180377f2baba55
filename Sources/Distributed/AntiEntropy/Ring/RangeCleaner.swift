package import Cluster
package import DataModel
import Environment
import Primitives

/// Decides which ranges storage may delete: those that this node neither owns nor retains (`RetainedRanges`).
///
/// Storage receives the ranges to keep some time after the last ring change. They are withdrawn before the node applies
/// any metadata under which it must keep more.
actor RangeCleaner {
    /// How much of the data that the node does not own is deleted.
    enum Extent: Hashable {
        /// The ranges that were streamed to their new owners.
        case streamed
        /// Also the unconfirmed ranges among these.
        case unconfirmed(TokenRanges)
        /// Only these ranges by keyspace, which the node is gaining and is about to fetch.
        case regained([String: TokenRanges])
    }

    private let host: Host
    private let local: NodeID
    private let storage: any RangeStorage
    private let delay: Duration
    /// The metadata that the node has applied or is about to apply.
    private var metadata: ClusterMetadata?
    /// The ranges that storage currently keeps, by keyspace. Nil means everything.
    private var keptRanges: [String: TokenRanges]?
    private var withdrawalCount = 0
    /// The value of `keptRanges` when ranges were last cleared, and when that result expires. Older cleanups prove
    /// nothing, because an import can add rows at any token.
    private var cleaned: (kept: [String: TokenRanges]?, untilNanoseconds: UInt64)?
    private var timer: (any BackgroundWork)?
    private var clearing: (any BackgroundWork)?
    private var clearingFailure: String?
    private var isStopped = false
    private var isLocked = false
    private var isDiscarding: Bool = false
    private var waiting: [UnsafeContinuation<Void, Never>] = []

    /// How long a request to clear ranges waits before it is rejected, to be retried.
    private static let clearingTimeout: Duration = .seconds(2)
    private static let clearingPollInterval: Duration = .milliseconds(20)
    /// Much longer than the interval between two requests to clear the same ranges.
    private static let clearedNanoseconds: UInt64 = 60_000_000_000

    init(host: Host, local: NodeID, storage: any RangeStorage, delay: Duration) {
        self.host = host
        self.local = local
        self.storage = storage
        self.delay = delay
    }

    func prepare(for metadata: ClusterMetadata) async {
        await lock()
        defer { unlock() }
        let before: ClusterMetadata? = self.metadata
        self.metadata = metadata
        guard let keptRanges, let before, !RangeCleaner.haveSamePlacement(before, metadata) else { return }
        let needed: [String: TokenRanges] = kept(in: metadata, .streamed)
        if keptRanges.allSatisfy({ name, ranges in needed[name].map(ranges.contains) ?? true }) { return }
        await withdraw()
    }

    private static func haveSamePlacement(_ one: ClusterMetadata, _ other: ClusterMetadata) -> Bool {
        one.placementEpoch == other.placementEpoch && one.retained == other.retained
            && one.effectiveReplications == other.effectiveReplications
    }

    func stop() async {
        isStopped = true
        let tasks: [any BackgroundWork] = [timer, clearing].compactMap(\.self)
        for work in tasks { work.cancel() }
    }

    // MARK: Automatic cleanup

    /// Schedules the deletion of streamed-away ranges for when the ring has been stable for `delay`.
    func cleanUpLater() {
        guard timer == nil, !isStopped else { return }
        timer = host.background.run("clean up after changes of the ring", on: host.loops[0]) { [self] in
            await cleanUpWhenQuiet()
        }
    }

    private func cleanUpWhenQuiet() async {
        while !isStopped, let before = metadata {
            do { try await host.time.sleep(for: delay) } catch { break }
            // Earlier formats do not record whether a range was streamed.
            guard let now = metadata, !isStopped, now.changes.isEmpty, now.formats >= .replicationChanges else { break }
            guard RangeCleaner.haveSamePlacement(before, now) else { continue }
            await updateKeptRanges(.streamed)
            if metadata?.epoch == now.epoch { break }
        }
        timer = nil
    }

    // MARK: Immediate cleanup

    /// Runs a cleanup now. Returns false if the ring changed in the meantime, so that some data may be left.
    func clean(_ keyspaces: [String]?, _ extent: Extent) async throws -> Bool {
        let applied: [String: TokenRanges]? = await updateKeptRanges(extent, of: keyspaces)
        let count: Int = withdrawalCount
        try await storage.cleanup(keyspaces)
        return count == withdrawalCount && keptRanges == applied
    }

    /// Deletes the node's data in ranges that it is already gaining. That includes the writes that it received as a
    /// pending replica. The old replicas met the consistency level without it, and the following fetch brings them
    /// back.
    func discard(_ ranges: [String: TokenRanges]) async throws {
        // Concurrent discards would interrupt each other.
        while isDiscarding { try await host.time.sleep(for: RangeCleaner.clearingPollInterval) }
        isDiscarding = true
        defer { isDiscarding = false }
        var failure: (any Error)?
        do {
            if try await !clean(nil, .regained(ranges)) { failure = RingFailure.interrupted }
        } catch { failure = error }
        await lock()
        await withdraw()
        unlock()
        if let failure { throw failure }
    }

    /// Registers the handler that clears ranges before this node owns them again, because rows from its earlier
    /// ownership have missed later deletions. Called once, before messages arrive.
    nonisolated func register(on messenger: any Messenger) {
        messenger.handle(.ringClear) { [self] message in
            let ranges: TokenRanges
            do {
                ranges = try RingMessages.decodeRanges(message.body)
            } catch { throw Refusal(code: RingMessages.malformedCode, reason: "\(error)") }
            if let waitReason = try await clear(ranges) {
                throw Refusal(code: RingMessages.unsettledCode, reason: waitReason)
            }
            return []
        }
    }

    /// Starts or continues clearing ranges. Returns the reason why they are not clear yet, or nil if they are.
    func clear(_ ranges: TokenRanges) async throws -> String? {
        for _ in 0..<Int(RangeCleaner.clearingTimeout / RangeCleaner.clearingPollInterval) {
            guard let metadata, !isStopped else { return "it is starting or stopping" }
            if let cleaned, host.time.monotonicNanoseconds < cleaned.untilNanoseconds,
                cleaned.kept == kept(in: metadata, .unconfirmed(ranges))
            {
                return nil
            }
            if let failure = clearingFailure {
                clearingFailure = nil
                return "it cannot clean up the ranges that it is regaining: \(failure)"
            }
            if clearing == nil, !isDiscarding {
                clearing = host.background.run("clear ranges", on: host.loops[0]) { [self] in await runClearing(ranges)
                }
            }
            try await host.time.sleep(for: RangeCleaner.clearingPollInterval)
        }
        return "it is cleaning up the ranges that it is regaining"
    }

    private func runClearing(_ ranges: TokenRanges) async {
        do {
            if try await clean(nil, .unconfirmed(ranges)) {
                cleaned = (keptRanges, host.time.monotonicNanoseconds &+ RangeCleaner.clearedNanoseconds)
            }
        } catch { clearingFailure = "\(error)" }
        clearing = nil
    }

    // MARK: Storage

    /// - Parameter keyspaces: the keyspaces that `extent` applies to. The others lose only what was streamed.
    @discardableResult
    private func updateKeptRanges(_ extent: Extent, of keyspaces: [String]? = nil) async -> [String: TokenRanges]? {
        await lock()
        defer { unlock() }
        guard let metadata else { return nil }
        var toKeep: [String: TokenRanges] = kept(in: metadata, extent)
        if let keyspaces {
            let isRecorded: Bool = metadata.formats >= .replicationChanges
            for (name, ranges) in kept(in: metadata, .streamed) where !keyspaces.contains(name) {
                toKeep[name] = isRecorded ? ranges : nil
            }
        }
        if toKeep != keptRanges { cleaned = nil }
        keptRanges = toKeep
        await storage.keepOnly(toKeep)
        return toKeep
    }

    private func withdraw() async {
        keptRanges = nil
        cleaned = nil
        withdrawalCount += 1
        await storage.keepOnly(nil)
    }

    private func kept(in metadata: ClusterMetadata, _ extent: Extent) -> [String: TokenRanges] {
        var kept: [String: TokenRanges] = metadata.ranges(ownedBy: local)
        #if PLANTS
        if InjectedBug.isEnabled(.cleanUpWithoutProof) { return kept }
        #endif
        for (name, owned) in kept {
            let retained: RetainedRanges.Entry = metadata.retained[name, local]
            switch extent {
            case .streamed: kept[name] = owned.union(retained.unstreamed).union(retained.unconfirmed)
            case .unconfirmed(let ranges):
                kept[name] = owned.union(retained.unstreamed).union(retained.unconfirmed.subtracting(ranges))
            case .regained(let ranges):
                kept[name] = TokenRanges.wholeRing.subtracting(ranges[name] ?? TokenRanges.none).union(
                    retained.unstreamed)
            }
        }
        return kept
    }

    // Actors are reentrant at every await, so a lock serializes the updates to storage.
    private func lock() async {
        guard isLocked else {
            isLocked = true
            return
        }
        await withUnsafeContinuation { waiting.append($0) }
    }

    private func unlock() {
        if waiting.isEmpty { isLocked = false } else { waiting.removeFirst().resume() }
    }
}

extension ClusterMetadata {
    /// The tokens of each keyspace that a node owns or is about to own.
    package func ranges(ownedBy node: NodeID) -> [String: TokenRanges] {
        let topology = Topology(self, local: node)
        func ranges(_ placement: Placement) -> TokenRanges {
            TokenRanges(placement.ranges(of: node) + placement.ranges(of: node, pending: true))
        }
        var owned: [String: TokenRanges] = [:]
        for (strategy, keyspaces) in keyspacesByStrategy {
            let placed: TokenRanges = ranges(topology.placement(for: strategy))
            for keyspace in keyspaces {
                let target: ReplicationStrategy? = replicationChange(of: keyspace).flatMap(topology.targetStrategy)
                owned[keyspace] = target.map { placed.union(ranges(topology.placement(for: $0))) } ?? placed
            }
        }
        return owned
    }
}
