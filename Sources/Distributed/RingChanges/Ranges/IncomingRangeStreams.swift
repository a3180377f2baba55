import AntiEntropy
package import Cluster
package import DataModel
package import Environment
package import Primitives

/// Fetches the ranges that this node gains in ring changes.
///
/// The driver of a change polls it. The first request starts the work, every response reports the progress, and a
/// request after a failure restarts the work for the missing ranges.
package actor IncomingRangeStreams {
    private struct FetchState {
        /// The fetched ranges, by replication strategy. Keyspace names would not work as keys, because a keyspace may
        /// be dropped and recreated with another replication in the meantime.
        var held: [ReplicationStrategy: TokenRanges] = [:]
        var isRunning: Bool = false
        /// Why the last pull failed. It stays visible while the next one runs.
        var waitReason = ""
        var retryAtNanoseconds: UInt64 = 0
        /// When the wait for missing sources started.
        var waitingSinceNanoseconds: UInt64?
        /// The members that were down, in this node's view, when it chose sources.
        var bypassed: Set<NodeID> = []
        /// The sources of the latest pull.
        var sources: Set<NodeID> = []
        /// The progress as of the last pull that succeeded. A node that waits for importers needs several.
        var finished = StreamVolume()

        func missing(of needed: [TokenRanges], in groups: [ChangePlan.Group]) -> TokenRanges {
            zip(groups, needed).reduce(.none) { $0.union($1.1.subtracting(held[$1.0.strategy] ?? .none)) }
        }

        /// A wait that has run out blocks nothing, but lasts until the sources are back. A shorter one starts again.
        mutating func noteWait(isBlocked: Bool, areAllUp: Bool, at now: UInt64) {
            let since: UInt64 = waitingSinceNanoseconds ?? now
            let hasRunOut: Bool = now &- since >= IncomingRangeStreams.localSourceTimeoutNanoseconds
            waitingSinceNanoseconds = isBlocked || hasRunOut && !areAllUp ? since : nil
        }
    }

    private let host: Host
    private let local: NodeID
    private let receiver: any RangeReceiver
    private let isAlive: @Sendable (NodeID) -> Bool
    private let laggards: @Sendable ([Member]) -> Laggards
    /// By `RingChange.pullID`.
    private var fetches: [UUID: FetchState] = [:]
    private let jobs: TaskSet

    private static let retryNanoseconds: UInt64 = 2_000_000_000
    /// How long a dead node's successor waits for a replica of its datacenter, which may only be restarting, before it
    /// streams from all the others instead.
    private static let localSourceTimeoutNanoseconds: UInt64 = 30_000_000_000

    package init(
        host: Host, local: NodeID, receiver: any RangeReceiver, isAlive: @escaping @Sendable (NodeID) -> Bool,
        laggards: @escaping @Sendable ([Member]) -> Laggards = { _ in Laggards() }
    ) {
        self.laggards = laggards
        (self.host, jobs) = (host, TaskSet(host))
        self.local = local
        self.receiver = receiver
        self.isAlive = isAlive
    }

    /// Starts or continues this node's part of a change, and returns its progress.
    ///
    /// - Parameter awaited: see `ChangePlan.awaitedImports`.
    package func proceed(with id: UUID, in metadata: ClusterMetadata, awaited: TokenRanges = .none) -> RangeFetchStatus?
    {
        guard let change = metadata.change(id), !change.isAborting else { return nil }
        let (changePlan, down): (ChangePlan, Set<NodeID>) = plan(change, in: metadata)
        // A restart would otherwise discard what has been fetched.
        if change.uncleared.contains(local) { return RangeFetchStatus(state: .running, held: .none, waitReason: "") }
        let groups: [ChangePlan.Group] = changePlan.groups
        let now: UInt64 = host.time.monotonicNanoseconds
        var fetch: FetchState = fetches[change.pullID] ?? FetchState()

        let waited: UInt64 = now &- (fetch.waitingSinceNanoseconds ?? now)
        func sources() -> RangeSources {
            RangeSources(
                changePlan, for: local, held: fetch.held, awaited: awaited,
                allowsRemoteSources: waited >= IncomingRangeStreams.localSourceTimeoutNanoseconds)
        }
        var plan: RangeSources = sources()
        if plan.free.contains(where: { !$0.isEmpty }) {
            fetch.bypassed.formUnion(down)
            for (group, free) in zip(groups, plan.free) {
                fetch.held[group.strategy] = (fetch.held[group.strategy] ?? TokenRanges.none).union(free)
            }
            plan = sources()
        }
        let needed: TokenRanges = plan.needed.reduce(.none) { $0.union($1) }
        let missing: TokenRanges = fetch.missing(of: plan.needed, in: groups)
        #if PLANTS
        // Injected bug: report the ranges as fetched without fetching them.
        if InjectedBug.isEnabled(.handOverEarly) { return RangeFetchStatus(state: .done, held: needed, waitReason: "") }
        if InjectedBug.isEnabled(.alterWithoutStreaming), change.kind == .replication {
            return RangeFetchStatus(state: .done, held: needed, waitReason: "")
        }
        #endif
        fetch.noteWait(isBlocked: !plan.missing.isEmpty, areAllUp: down.isEmpty, at: now)
        let volume: StreamVolume = volume(of: fetch, change.pullID)
        if !fetch.isRunning, !plan.parts.isEmpty, now >= fetch.retryAtNanoseconds {
            fetch.bypassed.formUnion(down)
            var pull = RangePull(of: change, to: local, parts: plan.parts, in: metadata)
            if fetch.finished.total == 0 { pull.laterParts = plan.laterParts }
            (fetch.isRunning, fetch.sources) = (true, Set(plan.parts.flatMap(\.sources)))
            begin(pull)
        }
        fetches[change.pullID] = fetch
        let unhealed: [String: TokenRanges] = unhealedRanges(changePlan, needed: plan.needed)
        let held: TokenRanges = unhealed.values.reduce(needed.subtracting(missing)) { $0.subtracting($1) }
        var status: RangeFetchStatus = RangeFetchStatus(
            state: fetch.isRunning ? .running : .waiting, held: held, waitReason: fetch.waitReason)
        if metadata.formats >= .rangeStates {
            (status.bypassed, status.volume) = (fetch.bypassed, volume)
        }
        if missing.isEmpty {
            (status.state, status.waitReason) =
                unhealed.isEmpty ? (.done, "") : (.waiting, advice(healing: unhealed.keys.sorted()))
        } else if plan.parts.isEmpty, !fetch.isRunning, !plan.missing.isEmpty {
            status.waitReason = advice(waitingFor: plan.missing, changePlan)
        } else if fetch.isRunning, status.waitReason.isEmpty, let source = fetch.sources.intersection(down).min() {
            status.waitReason = "The source \(source) is down. Others take its place unless it returns within a minute"
        }
        return status
    }

    /// Returns the plan as this node sees it, and the members that it cannot stream from.
    private func plan(_ change: RingChange, in metadata: ClusterMetadata) -> (ChangePlan, Set<NodeID>) {
        // The driver is asking, so it is up even if gossip has not noticed its restart. It may be the node that leaves.
        let others: [Member] = metadata.members.filter { $0.state != .left && $0.id != local && $0.id != change.driver }
        let laggards: Laggards = laggards(metadata.members)
        let down: Set<NodeID> = Set(others.map(\.id).filter { !isAlive($0) || laggards.stalled.contains($0) })
        var plan = ChangePlan(of: change, in: metadata) { !down.contains($0) }
        plan.slow = laggards.slow
        return (plan, down)
    }

    /// Returns the incomplete ranges that must be healed before the handover, by keyspace. The replicas that leave may be
    /// the only ones that this node can heal from.
    private func unhealedRanges(_ plan: ChangePlan, needed: [TokenRanges]) -> [String: TokenRanges] {
        if plan.change.mode != .strict { return [:] }
        var unhealed: [String: TokenRanges] = [:]
        for (group, ranges) in zip(plan.groups, needed) {
            let sourced: TokenRanges = TokenRanges(
                group.moves.filter { !plan.lost.isSuperset(of: $0.before) }.map(\.range))
            for name in group.keyspaces where !ClusterMetadata.expendableKeyspaces.contains(name) {
                unhealed[name] = receiver.incompleteRanges(of: name).intersection(ranges).intersection(sourced)
            }
        }
        return unhealed.filter { !$0.value.isEmpty }
    }

    private func volume(of fetch: FetchState, _ id: UUID) -> StreamVolume {
        guard fetch.isRunning || !fetch.waitReason.isEmpty else { return fetch.finished }
        let latest: StreamVolume = receiver.volume(of: id)
        return StreamVolume(
            done: fetch.finished.done + latest.done,
            total: max(fetch.finished.total, fetch.finished.done + latest.total))
    }

    private func advice(waitingFor sources: [NodeID], _ plan: ChangePlan) -> String {
        guard let hung = sources.first(where: isAlive), laggards(plan.metadata.members).stalled.contains(hung) else {
            return plan.advice(waitingFor: sources)
        }
        return "Waiting for \(hung), whose disk does not respond. If that lasts, stop that node"
    }

    private func advice(healing keyspaces: [String]) -> String {
        "Waiting for self-healing of \(keyspaces.joined(separator: ", ")). On that node, run 'nodetool verify --status' "
            + "to see what it needs, or 'nodetool scrub --accept-loss' to continue without the lost data"
    }

    private func begin(_ pull: RangePull) {
        jobs.startJob("streaming", of: pull.title, key: "\(pull.id)") { [self, receiver] job in
            job.note(error: await fetches[pull.id].flatMap { $0.waitReason.isEmpty ? nil : $0.waitReason })
            job.measure { (receiver.volume(of: pull.id).done, receiver.volume(of: pull.id).total) }
            do {
                try await receiver.pull(pull) { part, ranges in
                    guard pull.parts.indices.contains(part) else { return }
                    await self.recordFetched(pull.id, pull.parts[part], ranges)
                }
                for part in pull.parts { await recordFetched(pull.id, part, part.ranges) }
                await ended(pull.id, "")
            } catch {
                await ended(pull.id, "Retrying after a failure: \(error)")
            }
        }
    }

    private func recordFetched(_ id: UUID, _ part: RangePull.Part, _ ranges: TokenRanges) {
        let known: TokenRanges = fetches[id]?.held[part.strategy] ?? TokenRanges.none
        fetches[id]?.held[part.strategy] = known.union(ranges.intersection(part.ranges))
    }

    private func ended(_ id: UUID, _ waitReason: String) {
        if waitReason.isEmpty, let fetch = fetches[id] { fetches[id]?.finished = volume(of: fetch, id) }
        fetches[id]?.isRunning = false
        fetches[id]?.waitReason = waitReason
        if waitReason.isEmpty { return }
        reached(.streamRetried)
        fetches[id]?.retryAtNanoseconds = host.time.monotonicNanoseconds &+ IncomingRangeStreams.retryNanoseconds
    }

    /// Cancels and discards the state of changes that have ended, are aborting, or have another plan.
    package func keepOnly(_ changes: [RingChange]) {
        fetches = fetches.filter { id, _ in changes.contains { $0.pullID == id && !$0.isAborting } }
        jobs.cancel { key in !fetches.keys.contains { "\($0)" == key } }
    }

    package func stop() async { await jobs.stop() }
}

extension RangePull {
    fileprivate init(of change: RingChange, to receiver: NodeID, parts: [Part], in metadata: ClusterMetadata) {
        let own: RingChange = metadata.companions(of: change).first { $0.node == receiver } ?? change
        self.init(id: change.pullID, title: own.title(at: receiver), parts: parts)
        isResumable = metadata.formats >= .rangeStates
    }
}

extension RingChange {
    /// Differs for each version of a plan, because ranges that an earlier one fetched may have been discarded.
    fileprivate var pullID: UUID { isPlanned ? UUID(high: id.high, low: id.low &+ (planEpoch &- beganEpoch)) : id }

    /// Returns the name that operators see for the streams to a node.
    func title(at receiver: NodeID) -> String {
        switch kind {
        case .join, .replace: "Bootstrap"
        case .leave: "Unbootstrap"
        case .remove: "Restore replica count"
        case .move: receiver == node ? "Moving" : "Unbootstrap"
        case .replication: "Replication change"
        }
    }
}
