import AntiEntropy
import ChangeFeeds
import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import Query
import RingChanges
import Storage

/// One attempt to fill the incomplete ranges of a table on one shard.
actor HealingAttempt {
    enum Mode {
        /// Fetches nothing unless the available replicas can complete the data.
        case background
        /// Fetches what it can before accepting a loss in ranges that have no other replica.
        case scrub
        /// Declares the tokens complete with whatever can be fetched.
        case acceptingLoss
    }

    /// A reason to retry an attempt. Unlike a `HealingPlan.Obstacle`, it cannot be accepted as a loss.
    private struct Interruption: Error, CustomStringConvertible {
        let description: String
    }

    static let streamTitle: String = "Self-healing"
    private static let pollInterval: Duration = .milliseconds(20)
    private static let confirmationTimeout: Duration = .seconds(5)

    private let file: QuarantinedSSTable
    private var stripe: TokenStripe { services.engine.slices.stripe(of: file.shard) }
    private let mode: Mode
    private let services: RangeHealer.Services
    private let isStopped: @Sendable () -> Bool
    /// What each source has reported about its own data.
    private var answers: [NodeID: SalvagedRanges] = [:]
    /// The placement epoch of `answers`.
    private var answersEpoch: UInt64?
    /// The tokens that are left to a later attempt, and why.
    private var deferred: (tokens: TokenRanges, obstacle: HealingPlan.Obstacle?) = (.none, nil)
    private var failure: (any Error)?
    private var outcome: LossOutcome = .healed

    init(
        _ file: QuarantinedSSTable, _ mode: Mode, _ services: RangeHealer.Services,
        isStopped: @escaping @Sendable () -> Bool
    ) {
        (self.file, self.mode, self.services, self.isStopped) = (file, mode, services, isStopped)
    }

    func run() async throws -> LossOutcome {
        try await waitUntilHandoversAreConfirmed()
        if mode != .acceptingLoss {
            // Fail before any preparation if an obstacle is already known.
            let plan: HealingPlan = try plan(file.incompleteRanges)
            let alive: [NodeID] = plan.sources.map(\.node).filter { services.gossip.liveness.isAlive($0) }
            let expected: [NodeID: TokenRanges] = Dictionary(uniqueKeysWithValues: alive.map { ($0, TokenRanges.none) })
            if let found = await obstacle(plan, expected), mode == .background || found != .onlyReplica {
                guard mode == .background, let tokens = plan.deferrable(lacking: expected) else { throw found }
                deferred = (tokens, found)
            }
        }
        do {
            try await services.engine.heal(file) {
                (lost, request) throws(StorageError) in
                try await self.fetch(lost, request)
            }
        } catch { throw failure ?? error }
        if let obstacle = deferred.obstacle { throw obstacle }
        return outcome
    }

    /// A range that the metadata still lists would become incomplete again.
    private func waitUntilHandoversAreConfirmed() async throws {
        let isConfirmed: Bool = try await services.host.time.poll(
            every: HealingAttempt.pollInterval, within: HealingAttempt.confirmationTimeout
        ) { services.metadata.current?.handovers.hasUnconfirmed(by: services.local) != true }
        if isConfirmed { return }
        throw Interruption(description: "the cluster metadata cannot be changed; start a majority of its voters")
    }

    private func fetch(_ lost: TokenRanges, _ request: HealingProof.Request) async throws(StorageError) -> HealingProof
    {
        do {
            let plan: HealingPlan = try plan(lost)
            var replaced: Surplus = Surplus(allOf: lost)
            switch request {
            case .differences: try await fetchDifferences(lost, plan)
            case .surplus(let timestamp): replaced = try await findSurplus(upTo: timestamp, plan)
            case .refill: try await refill(plan)
            }
            guard try self.plan(lost).hasSameSources(as: plan), services.repair.topology()?.epoch == answersEpoch else {
                throw Interruption(description: "the ring changed while the data was being fetched")
            }
            let now: Int64 = services.host.time.wallSeconds
            let runs: [HealingProof.Run] =
                table.map { plan.proof(answers, of: $0, services.repair.watermarks, nowSeconds: now) } ?? []
            return HealingProof(
                runs: runs, unhealed: mode == .acceptingLoss ? .none : plan.unstreamed.union(deferred.tokens)
            ).limited(
                to: replaced)
        } catch {
            failure = error
            throw .cancelled
        }
    }

    private func fetchDifferences(_ lost: TokenRanges, _ plan: HealingPlan) async throws {
        (answers, answersEpoch) = ([:], services.repair.topology()?.epoch)
        var streamFailure: (any Error)? = try await stream(plan.sources, acceptsIncomplete: mode == .acceptingLoss)
        var found: HealingPlan.Obstacle? = await obstacle(plan, answers.mapValues(\.lacking))
        // An incomplete replica may send deleted rows, and only an attempt that succeeds removes them again.
        if mode != .acceptingLoss, found == nil || mode == .scrub && found == .onlyReplica {
            let skipped: [HealingPlan.Holder] = plan.sources.filter { answers[$0.node]?.lacking.isEmpty == false }
            streamFailure = try await stream(skipped, acceptsIncomplete: true) ?? streamFailure
            found = await obstacle(plan, answers.mapValues(\.lacking))
        }
        outcome = found == nil && plan.unstreamed.isEmpty ? .healed : mode == .acceptingLoss ? .accepted : .pending("")
        if let found {
            // A failed stream may succeed next time, so it is not a loss to accept.
            guard mode == .acceptingLoss, streamFailure == nil else { throw streamFailure ?? found }
            try await services.recordLoss(of: file.table, in: lost)
        }
        // Mark the ranges for repair, so that any remaining differences are found soon.
        for tokens in lost.runs { services.repair.missed.note(file.table, tokens.lowerBound) }
        for tokens in plan.tokensToRepair(streamed: Set(answers.keys)) {
            services.repair.missed.note(file.table, tokens: tokens)
        }
    }

    /// Streams from the live sources, and returns the first failure.
    ///
    /// - Parameter acceptsIncomplete: whether an incomplete source sends its rows, or only reports what it lacks.
    private func stream(_ sources: [HealingPlan.Holder], acceptsIncomplete: Bool) async throws -> (any Error)? {
        let note: IncompleteSourceHook = { [services, file] in try await services.engine.noteIncompleteSource(for: file)
        }
        var first: (any Error)?
        for (node, tokens) in sources {
            answers[node] = nil
            guard services.gossip.liveness.isAlive(node) else { continue }
            do {
                answers[node] = try await receiver.salvage(
                    file.table, tokens, in: stripe, from: node, title: HealingAttempt.streamTitle,
                    willAcceptIncomplete: acceptsIncomplete ? note : nil)
            } catch {
                if Task.isCancelled || error as? StreamFailure == .cancelled { throw error }
                first = first ?? error
            }
        }
        return first
    }

    private func completeSources(_ plan: HealingPlan) -> [HealingPlan.Holder] {
        plan.sources.map { ($0.node, $0.tokens.subtracting(answers[$0.node]?.lacking ?? .all)) }.filter {
            !$0.1.isEmpty
        }
    }

    /// Finds the old cells that a repaired replica lacks.
    private func findSurplus(upTo timestamp: Int64, _ plan: HealingPlan) async throws -> Surplus {
        var (surplus, compared): (Surplus, TokenRanges) = (Surplus(), .none)
        for (node, tokens) in completeSources(plan) {
            let watermarks: TokenTimeMap = answers[node]?.watermarks ?? TokenTimeMap()
            let repaired: TokenRanges = TokenRanges(
                tokens.subtracting(compared).runs.flatMap { watermarks.seconds(in: $0) }.filter { $0.seconds > 0 }.map(
                    \.tokens))
            if repaired.isEmpty { continue }
            let found: Surplus = try await receiver.surplus(
                file.table, repaired, in: stripe, over: node, upTo: timestamp, title: HealingAttempt.streamTitle)
            surplus.formUnion(found)
            do {
                // With this copy, the valid cells among them outlast the cutoff even if the source is lost.
                if !found.tokens.isEmpty, found.cells != nil || found.tokens.share < repaired.share / 16 {
                    _ = try await receiver.salvage(
                        file.table, found.tokens, in: stripe, from: node, title: HealingAttempt.streamTitle,
                        duplicates: found.cells == nil ? .all : .differing, willAcceptIncomplete: nil)
                }
            } catch StreamFailure.noSpace {
                // They are fetched after the cutoff has made room.
            }
            compared = compared.union(repaired)
        }
        surplus.limit(to: compared)
        return surplus
    }

    private func refill(_ plan: HealingPlan) async throws {
        for (node, tokens) in completeSources(plan) {
            let answer: SalvagedRanges = try await receiver.salvage(
                file.table, tokens, in: stripe, from: node, title: HealingAttempt.streamTitle, willAcceptIncomplete: nil
            )
            guard answer.lacking.isEmpty else {
                throw Interruption(description: "a replica lost data while it was being fetched")
            }
        }
    }

    // MARK: Sources

    private var receiver: StreamReceiver {
        get throws {
            if isStopped() { throw StreamFailure.cancelled }
            return services.receiver
        }
    }

    private var table: RepairTable? { services.repair.tables().first { $0.id == file.table } }

    private func plan(_ lost: TokenRanges) throws -> HealingPlan {
        let isPaxos: Bool = file.table == SystemTables.paxos.id
        guard let topology = services.repair.topology(), let metadata = services.metadata.current,
            isPaxos || table != nil
        else { throw HealingPlan.Obstacle.onlyReplica }
        // No placement lists this node in that case, so nothing would appear to be missing.
        if topology.changes.contains(where: { $0.dead == services.local }) {
            throw Interruption(
                description:
                    "this node is being removed or replaced, and heals only if that is aborted; see nodetool ringchanges"
            )
        }
        // Paxos state covers the keys of all keyspaces.
        let keyspaces: [String] = table.map { [$0.keyspace] } ?? Set(services.repair.tables().map(\.keyspace)).sorted()
        let isLivenessKnown: Bool = services.confidence.update(metadata)
        return HealingPlan(
            lost.subtracting(deferred.tokens),
            try keyspaces.map { try topology.placement(forKeyspace: $0, replication: [:]) },
            local: services.local,
            declaredDead: metadata.abandonedNodes,
            formerOwners: table.map { metadata.handovers.holders(of: $0.keyspace) } ?? [],
            states: services.engine.health.states(of: file.table), in: topology,
            isAlive: { !isLivenessKnown || services.gossip.liveness.isAlive($0) })
    }

    /// Paxos state, traces and the repair history wait for replicas that are down, but never for an operator.
    private func obstacle(_ plan: HealingPlan, _ lacking: [NodeID: TokenRanges]) async -> HealingPlan.Obstacle? {
        let filling: [NodeID] = await services.gossip.endpoints().filter { NodeHealth($0[.condition] ?? "").isFilling }
            .map(\.id)
        let destroyed: TokenRanges = TokenRanges(lacking.filter { !filling.contains($0.key) }.flatMap(\.value.runs))
        let found: HealingPlan.Obstacle? = plan.obstacle(lacking: lacking, destroyed: destroyed)
        if case .unavailable? = found { return found }
        return table?.isSystem ?? true ? nil : found
    }
}

extension RangeHealer.Services {
    /// Withdraws this node's claim to have every old write in these tokens. Otherwise other replicas would rely on it
    /// to drop their own rows, and change feed readers would skip over the gap.
    func recordLoss(of table: UUID, in tokens: TokenRanges) async throws {
        try await changes.recordLoss(in: table)
        repair.watermarks.forget(table, tokens)
        try await LoopWork("save watermarks", on: host.loops[0], of: host) { try await repair.watermarks.save() }
            .value()
    }
}
