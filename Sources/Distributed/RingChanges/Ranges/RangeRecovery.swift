import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives

/// Brings the rows that a node never streamed away to the replicas of their ranges.
///
///     one replica fetches from that node ─▶ it repairs the others ─▶ the handover has its proof
actor RangeRecovery {
    /// The maximum backoff between failed attempts. It is long because a repair may read a lot of data.
    private static let longestPause: Duration = .seconds(300)

    private let services: RingOperations.Services
    private let settings: RingOperations.Settings
    private let isAlive: @Sendable (NodeID) -> Bool
    /// A rebuild and a recovery in the background would each copy the rows, so they exclude each other.
    private var rebuildCount: Int = 0
    private var isRecovering: Bool = false

    init(
        _ services: RingOperations.Services, _ settings: RingOperations.Settings,
        isAlive: @escaping @Sendable (NodeID) -> Bool
    ) {
        (self.services, self.settings, self.isAlive) = (services, settings, isAlive)
    }

    /// Runs a rebuild once no recovery is running in the background.
    func rebuilding(_ body: @Sendable () async throws -> Void) async throws {
        rebuildCount += 1
        defer { rebuildCount -= 1 }
        while isRecovering { try await services.host.time.sleep(for: settings.interval) }
        try await body()
    }

    nonisolated func keyspaces(in metadata: ClusterMetadata) -> [String] {
        Set(metadata.handovers.entries.keys.map(\.keyspace)).filter { !metadata.handovers.holders(of: $0).isEmpty }
            .sorted()
    }

    /// Works until no keyspace has retained ranges.
    func run() async {
        var backoff = Backoff(from: settings.retryDelay, to: RangeRecovery.longestPause)
        var (pause, quiet): (Duration, Duration) = (backoff.next(), .zero)
        while let before = services.log.current, !keyspaces(in: before).isEmpty {
            guard await services.host.time.tick(pause) else { return }
            quiet = services.log.current?.placementEpoch == before.placementEpoch ? quiet + pause : .zero
            for keyspace in keyspaces(in: before)
            where rebuildCount == 0 && services.receiver.incompleteRanges(of: keyspace).isEmpty {
                isRecovering = true
                defer { isRecovering = false }
                do {
                    // More changes without streaming often follow, so only rows that are here already go at once.
                    try await recover(keyspace) {
                        [local = services.local, isDue = quiet >= settings.cleanupDelay] holder, replicas in
                        replicas.contains(holder) ? holder == local : isDue && replicas.first == local
                    }
                } catch {
                    if Task.isCancelled { return }
                    services.recoveryFailed(keyspace, "\(error)")
                    pause = backoff.next()
                }
            }
        }
    }

    /// Recovers the ranges of a keyspace whose holder and replicas are all up and not changing.
    ///
    /// - Parameter isChosen: whether this node is to recover a range of which it is a replica.
    func recover(_ keyspace: String, where isChosen: @Sendable (_ holder: NodeID, _ replicas: [NodeID]) -> Bool)
        async throws
    {
        guard let metadata = services.log.current, !metadata.isChangingReplication(of: keyspace),
            metadata.changes.isEmpty
        else { return }
        let topology: Topology = Topology(metadata, local: services.local)
        for (holder, tokens) in metadata.handovers.holders(of: keyspace) where isAlive(holder) {
            let placement: Placement = try topology.placement(forKeyspace: keyspace, replication: [:])
            let ready: [PlacedRange] = placement.ranges.filter {
                let replicas: [NodeID] = $0.replicas.natural
                return replicas.contains(services.local) && isChosen(holder, replicas)
                    && replicas.allSatisfy { isAlive($0) && !metadata.handovers.hasUnconfirmed(by: $0) }
            }
            let ranges: TokenRanges = TokenRanges(ready.map(\.range)).intersection(tokens)
            guard !ranges.isEmpty,
                await services.placementControl.settle(at: metadata.placementEpoch, within: settings.changeTimeout)
            else { continue }
            if holder != services.local {
                let part: RangePull.Part = RangePull.Part(
                    strategy: placement.strategy, keyspaces: [keyspace], ranges: ranges, sources: [holder])
                let id: UUID = .version4(high: services.host.entropy.next(), low: services.host.entropy.next())
                var pull: RangePull = RangePull(id: id, title: "Recovery", parts: [part])
                pull.heldKeyspaces = [keyspace]
                try await services.receiver.pull(pull) { _, _ in }
            }
            try await repair(ranges, of: keyspace, in: topology)
            _ = try await services.log.change(timeout: settings.changeTimeout) { before in
                guard before.placementEpoch == metadata.placementEpoch else { return nil }
                var after: ClusterMetadata = before
                after.handovers[keyspace, holder].update(ranges) { $0.proof = .handover }
                after.expireFeeds(recoveredIn: keyspace)
                return after.handovers == before.handovers ? nil : after
            }
        }
    }

    private func repair(_ ranges: TokenRanges, of keyspace: String, in topology: Topology) async throws {
        let (services, cuts): (RingOperations.Services, RepairFlushTimes) = (services, RepairFlushTimes())
        let tables: [RepairTable] = services.repairTables().filter { $0.keyspace == keyspace }
        var options: RepairOptions = RepairOptions(keyspace: keyspace)
        var size = RepairSessionSize()
        for range in ranges.ranges {
            options.range = range
            var rest: [RepairTarget] = try RepairPlan(
                options, tables: tables, topology: topology, local: services.local, isAlive: isAlive
            ).targets
            while !rest.isEmpty {
                try Task.checkCancellation()
                let begun: [RepairTarget] = Array(rest.prefix(size.rangeCount(over: services.messenger)))
                let left: [RepairTarget] = try await LoopWork<[RepairTarget], any Error>(
                    "repair recovered ranges", on: services.host.loops[0], of: services.host
                ) { try await RangeRecovery.repair(begun, cuts, topology, services) }.value()
                size.note(begunCount: begun.count, leftCount: left.count)
                rest.replaceSubrange(..<begun.count, with: left)
            }
        }
    }

    /// Returns the targets that are left.
    private static func repair(
        _ targets: [RepairTarget], _ cuts: RepairFlushTimes, _ topology: Topology, _ services: RingOperations.Services
    ) async throws -> [RepairTarget] {
        var failures: [(table: RepairTable, cause: RepairFailure)] = []
        let left: [Int] = await RepairSession(
            targets, RepairStrategy(), messenger: services.messenger, host: services.host, cuts: cuts
        ).run { outcomes in
            for case (let index, .failure(let cause)) in outcomes { failures.append((targets[index].table, cause)) }
        }
        // A dropped table needs no repair.
        let existing: Set<UUID> = Set(services.repairTables().map(\.id))
        guard let (table, cause) = failures.first(where: { existing.contains($0.table.id) }) else {
            return left.map { targets[$0] }
        }
        throw RingFailure.unrepaired(
            table: "\(table.keyspace).\(table.name)",
            reason: cause.message { topology.member($0)?.internode.hostText ?? $0.description })
    }
}
