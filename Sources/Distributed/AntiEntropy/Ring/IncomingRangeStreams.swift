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
        var work: (any BackgroundWork)?
        var waitReason = ""
        var retryAtNanoseconds: UInt64 = 0
        /// When the wait for missing sources started.
        var waitingSinceNanoseconds: UInt64?
        /// The ranges whose stale data from an earlier ownership has been deleted, by keyspace.
        var discarded: [String: TokenRanges] = [:]
        /// The members that were down, in this node's view, at some time while it chose sources.
        var bypassed: Set<NodeID> = []
        /// The `bypassed` members that have been reported to the driver.
        var reported: Set<NodeID> = []
    }

    private let host: Host
    private let local: NodeID
    private let receiver: any RangeReceiver
    private let isAlive: @Sendable (NodeID) -> Bool
    private let discard: @Sendable ([String: TokenRanges], _ change: UUID) async throws -> Void
    private let recordCleared: @Sendable (_ change: UUID) async throws -> Void
    private var fetches: [UUID: FetchState] = [:]

    private static let retryNanoseconds: UInt64 = 2_000_000_000
    /// How long a dead node's successor waits for a replica of its datacenter, which may only be restarting, before it
    /// streams from all the others instead.
    private static let localSourceTimeoutNanoseconds: UInt64 = 30_000_000_000

    /// - Parameters:
    ///   - discard: deletes this node's data in the given ranges, by keyspace.
    ///   - recordCleared: removes this node from `RingChange.uncleared` in the metadata.
    package init(
        host: Host, local: NodeID, receiver: any RangeReceiver, isAlive: @escaping @Sendable (NodeID) -> Bool,
        discard: @escaping @Sendable ([String: TokenRanges], _ change: UUID) async throws -> Void = { _, _ in },
        recordCleared: @escaping @Sendable (_ change: UUID) async throws -> Void = { _ in }
    ) {
        self.recordCleared = recordCleared
        self.discard = discard
        self.host = host
        self.local = local
        self.receiver = receiver
        self.isAlive = isAlive
    }

    /// Starts or continues this node's part of a change, and returns its progress.
    package func proceed(with id: UUID, in metadata: ClusterMetadata) -> RangeFetchStatus? {
        guard let change = metadata.change(id), !change.isAborting else { return nil }
        // The driver is asking, so it is up even if gossip has not noticed its restart. It may be the node that leaves.
        let others: [Member] = metadata.members.filter { $0.state != .left && $0.id != local && $0.id != change.driver }
        let down: Set<NodeID> = Set(others.map(\.id).filter { !isAlive($0) })
        let changePlan: ChangePlan = ChangePlan(of: change, in: metadata) { !down.contains($0) }
        if change.uncleared.contains(local) { return clear(for: changePlan) }
        let groups: [ChangePlan.Group] = changePlan.groups
        let now: UInt64 = host.time.monotonicNanoseconds
        var fetch: FetchState = fetches[id] ?? FetchState()
        fetch.bypassed.formUnion(down)
        let waited: UInt64 = now &- (fetch.waitingSinceNanoseconds ?? now)
        func sources() -> RangeSources {
            RangeSources(
                changePlan, for: local, held: fetch.held,
                allowsRemoteSources: waited >= IncomingRangeStreams.localSourceTimeoutNanoseconds)
        }
        var plan: RangeSources = sources()
        if plan.free.contains(where: { !$0.isEmpty }) {
            for (group, free) in zip(groups, plan.free) {
                fetch.held[group.strategy] = (fetch.held[group.strategy] ?? TokenRanges.none).union(free)
            }
            plan = sources()
        }
        var missing = TokenRanges.none
        var needed = TokenRanges.none
        for (group, ranges) in zip(groups, plan.needed) {
            needed = needed.union(ranges)
            missing = missing.union(ranges.subtracting(fetch.held[group.strategy] ?? TokenRanges.none))
        }
        #if PLANTS
        // Injected bug: report the ranges as fetched without fetching them.
        if InjectedBug.isEnabled(.handOverEarly) { return RangeFetchStatus(state: .done, held: needed, waitReason: "") }
        if InjectedBug.isEnabled(.alterWithoutStreaming), change.kind == .replication {
            return RangeFetchStatus(state: .done, held: needed, waitReason: "")
        }
        #endif
        if !plan.missing.isEmpty { fetch.waitingSinceNanoseconds = fetch.waitingSinceNanoseconds ?? now }
        if fetch.work == nil, !plan.parts.isEmpty, now >= fetch.retryAtNanoseconds {
            fetch.waitReason = ""
            // Before format 5, nodes are not asked to clear ranges before a change begins.
            let isUncleared: Bool = metadata.formats < .replicationChanges && change.memberState != .joining
            fetch.work = begin(
                RangePull(id: id, title: change.title(at: local), parts: plan.parts),
                discarding: isUncleared ? staleRanges(plan.parts, changePlan, fetch) : [:])
        }
        fetches[id] = fetch
        let unhealed: [String: TokenRanges] = unhealedRanges(changePlan, needed: plan.needed, metadata.retained)
        let held: TokenRanges = unhealed.values.reduce(needed.subtracting(missing)) { $0.subtracting($1) }
        if missing.isEmpty {
            if unhealed.isEmpty { return RangeFetchStatus(state: .done, held: held, waitReason: "") }
            return RangeFetchStatus(state: .waiting, held: held, waitReason: advice(healing: unhealed.keys.sorted()))
        }
        if plan.parts.isEmpty, fetch.work == nil {
            return RangeFetchStatus(state: .waiting, held: held, waitReason: change.advice(waitingFor: plan.missing))
        }
        return RangeFetchStatus(
            state: fetch.work == nil ? .waiting : .running, held: held, waitReason: fetch.waitReason)
    }

    /// Deletes the stale rows of all ranges that this node gains, whether or not they have a source.
    ///
    /// The node reports nothing as fetched until the metadata records this, so a restart never deletes handed-over
    /// data.
    private func clear(for plan: ChangePlan) -> RangeFetchStatus {
        let id: UUID = plan.change.id
        var fetch: FetchState = fetches[id] ?? FetchState()
        if fetch.work == nil, host.time.monotonicNanoseconds >= fetch.retryAtNanoseconds {
            let stale: [String: TokenRanges] = staleRanges(nil, plan, fetch)
            fetch.waitReason = ""
            fetch.work = host.background.run("discard stale rows", on: host.loops[0]) { [self] in
                await runClearing(stale, for: id)
            }
        }
        fetches[id] = fetch
        return RangeFetchStatus(
            state: fetch.work == nil ? .waiting : .running, held: TokenRanges.none, waitReason: fetch.waitReason)
    }

    private func runClearing(_ stale: [String: TokenRanges], for id: UUID) async {
        do {
            try await discard(stale, for: id)
            try await recordCleared(id)
            fetches[id]?.work = nil
        } catch { ended(id, "\(error)") }
    }

    /// Reports, once each, the nodes that this one may have skipped as sources. The driver must know them before it
    /// hands ranges over, because they may have rows that no receiver has fetched.
    func reportBypassed(in id: UUID, _ report: @Sendable (NodeID) async throws -> Void) async rethrows {
        guard let fetch = fetches[id] else { return }
        for node in fetch.bypassed.subtracting(fetch.reported).sorted() {
            try await report(node)
            fetches[id]?.reported.insert(node)
        }
    }

    /// Returns the incomplete ranges that must be healed before the handover, by keyspace.
    ///
    /// In ranges where this node stays a replica while others leave, it counts as its own source, and the leaving
    /// replicas may be the only ones that it can heal from. They remain replicas until the handover, so healing can
    /// finish before then. In ranges that it gave away unstreamed and now regains, it would later heal from a replica
    /// that never had the rows. In ranges where it becomes the sole replica, it would have no peer to heal from after
    /// the handover.
    private func unhealedRanges(_ plan: ChangePlan, needed: [TokenRanges], _ retained: RetainedRanges) -> [String:
        TokenRanges]
    {
        if plan.change.isForced { return [:] }
        var unhealed: [String: TokenRanges] = [:]
        for (group, ranges) in zip(plan.groups, needed) {
            let staying: TokenRanges = TokenRanges(group.moves.filter { $0.before.contains(local) }.map(\.range))
                .intersection(ranges)
            let fetched: TokenRanges = TokenRanges(group.moves.filter { !$0.before.isEmpty }.map(\.range)).intersection(
                ranges)
            let sole: TokenRanges = TokenRanges(
                group.moves.filter { $0.after == [local] && !plan.lost.isSuperset(of: $0.before) }.map(\.range)
            ).intersection(ranges)
            for name in group.keyspaces where !ClusterMetadata.expendableKeyspaces.contains(name) {
                let vouched: TokenRanges = staying.union(sole).union(
                    retained[name, local].unstreamed.intersection(fetched))
                if !vouched.isEmpty { unhealed[name] = receiver.incompleteRanges(of: name).intersection(vouched) }
            }
        }
        return unhealed.filter { !$0.value.isEmpty }
    }

    private func advice(healing keyspaces: [String]) -> String {
        "Waiting for self-healing of \(keyspaces.joined(separator: ", ")). On that node, run 'nodetool verify --status' "
            + "to see what it needs, or 'nodetool scrub --accept-loss' to continue without the lost data"
    }

    /// The ranges in which this node may still have rows of an earlier ownership, by keyspace.
    ///
    /// - Parameter parts: limits them to those about to be fetched; nil for all that are neither held nor handed over.
    private func staleRanges(_ parts: [RangePull.Part]?, _ plan: ChangePlan, _ fetch: FetchState) -> [String:
        TokenRanges]
    {
        var stale: [String: TokenRanges] = [:]
        for group in plan.groups {
            let gained = TokenRanges(group.moves.filter { $0.gainers.contains(local) }.map(\.range))
            let fetched: [RingRange]? = parts?.filter { $0.strategy == group.strategy }.flatMap(\.ranges.ranges)
            let done: TokenRanges = plan.change.handedOver.union(fetch.held[group.strategy] ?? TokenRanges.none)
            let open: TokenRanges = fetched.map { TokenRanges($0) } ?? gained.subtracting(done)
            for name in group.keyspaces {
                stale[name] = gained.intersection(open).subtracting(fetch.discarded[name] ?? TokenRanges.none)
            }
        }
        return stale.filter { !$0.value.isEmpty }
    }

    private func discard(_ stale: [String: TokenRanges], for id: UUID) async throws {
        if stale.isEmpty { return }
        try await discard(stale, id)
        fetches[id]?.discarded.merge(stale) { $0.union($1) }
    }

    private func begin(_ pull: RangePull, discarding stale: [String: TokenRanges]) -> any BackgroundWork {
        let receiver: any RangeReceiver = self.receiver
        return host.background.run("fetch ranges", on: host.loops[0]) { [self] in
            do {
                try await discard(stale, for: pull.id)
                try await receiver.pull(pull) { part, ranges in
                    guard pull.parts.indices.contains(part) else { return }
                    await self.recordFetched(pull.id, pull.parts[part], ranges)
                }
                for part in pull.parts { await recordFetched(pull.id, part, part.ranges) }
                await ended(pull.id, "")
            } catch {
                await ended(pull.id, "\(error)")
            }
        }
    }

    private func recordFetched(_ id: UUID, _ part: RangePull.Part, _ ranges: TokenRanges) {
        let known: TokenRanges = fetches[id]?.held[part.strategy] ?? TokenRanges.none
        fetches[id]?.held[part.strategy] = known.union(ranges.intersection(part.ranges))
    }

    private func ended(_ id: UUID, _ waitReason: String) {
        fetches[id]?.work = nil
        fetches[id]?.waitReason = waitReason
        fetches[id]?.retryAtNanoseconds = host.time.monotonicNanoseconds &+ IncomingRangeStreams.retryNanoseconds
    }

    /// Cancels and discards the state of changes that have ended or are aborting.
    package func keepOnly(_ changes: [RingChange]) {
        for (id, fetch) in fetches where !changes.contains(where: { $0.id == id && !$0.isAborting }) {
            fetch.work?.cancel()
            fetches[id] = nil
        }
    }

    package func stop() async {
        let tasks: [any BackgroundWork] = fetches.values.compactMap(\.work)
        fetches = [:]
        for work in tasks { work.cancel() }
        for work in tasks { await work.wait() }
    }
}

extension RingChange {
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
