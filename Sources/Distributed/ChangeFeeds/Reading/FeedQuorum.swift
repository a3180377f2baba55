import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Closes a time on the replicas of a token range and reads their changes. Used on the shard's loop.
struct FeedQuorum {
    typealias Part = (tokens: ClosedRange<Token>, plan: ReplicaPlan)

    struct Outcome {
        var records: [ChangeRecord] = []
        /// The records are complete up to this time.
        var through: Int64
        var schemaEpoch: UInt64 = 0
        /// The nodes that have closed the time.
        var nodes: Set<NodeID> = []
    }

    let node: NodeCoordination
    let shard: ShardCoordination
    let replication: TableReplication
    let level: Consistency
    let timeout: Duration

    private static let attemptLimit: Int = 6

    /// Splits `tokens` into ring ranges with their replica plans, in ascending order.
    func parts(of tokens: ClosedRange<Token>) throws -> [Part] {
        try shard.view.placement(of: replication).scanRanges.flatMap { placed in
            TokenRanges([placed.range]).clamped(to: tokens).runs.map { run -> Part in
                (run, shard.view.plan(for: placed.replicas, replication.counts))
            }
        }
    }

    /// Returns the local datacenter if the consistency level excludes replicas in other datacenters.
    func soleDatacenter(of tokens: ClosedRange<Token>) throws -> String? {
        guard level == .localQuorum else { return nil }
        return try parts(of: tokens).first { $0.plan.writeRule(level).members != $0.plan.allPositions }?.plan.set.local
            .datacenter
    }

    /// Whether a datacenter has all replicas of some tokens.
    func hasAllReplicas(in datacenter: String, _ tokens: ClosedRange<Token>) throws -> Bool {
        try parts(of: tokens).allSatisfy { part in
            (0..<part.plan.set.count).allSatisfy { part.plan.set.datacenter(at: $0) == datacenter }
        }
    }

    func requireQuorums(of tokens: ClosedRange<Token>, without silent: Set<NodeID>) throws {
        _ = try targets(parts(of: tokens), silent)
    }

    /// - Parameter silent: nodes not to query.
    func read(after position: FeedPosition, through: Int64, limit: Int, silent: Set<NodeID>) async throws -> Outcome {
        var attempt: Int = 1
        var avoided: Set<NodeID> = try laggards(of: position.tokens, besides: silent)
        while true {
            do {
                return try await readOnce(
                    after: position, through: through, limit: limit, silent: silent.union(avoided))
            } catch CoordinationFailure.readFailed where !avoided.isEmpty {
                // One of the others may be incomplete.
                avoided = []
            } catch let failure as CoordinationFailure {
                // Nodes learn of a ring change or a new feed at slightly different times.
                guard case .readFailed(_, _, _, _, let reasons) = failure, attempt < FeedQuorum.attemptLimit,
                    reasons.values.contains(where: { $0 == .placementMismatch || $0 == .incompatibleSchema })
                else { throw failure }
                try await node.services.host.time.sleep(for: .milliseconds(10 << attempt))
                attempt += 1
            }
        }
    }

    /// Returns the replicas that are far behind, if all ranges have a quorum without them.
    private func laggards(of tokens: ClosedRange<Token>, besides silent: Set<NodeID>) throws -> Set<NodeID> {
        let parts: [Part] = try parts(of: tokens)
        var found: Set<NodeID> = []
        for (_, plan) in parts {
            let rule: ConsistencyRequirement = plan.writeRule(level)
            let alive: UInt64 = plan.positions { !silent.contains($0) } & rule.members
            found.formUnion(plan.nodes(at: alive & ~shard.view.withoutLaggards(alive, of: plan, under: rule)))
        }
        if found.isEmpty { return found }
        let isEnough: Bool = parts.allSatisfy { _, plan in
            shortage(plan, plan.positions { !silent.contains($0) && !found.contains($0) }) == nil
        }
        return isEnough ? found : []
    }

    private func readOnce(after position: FeedPosition, through: Int64, limit: Int, silent: Set<NodeID>) async throws
        -> Outcome
    {
        let parts: [Part] = try parts(of: position.tokens)
        let targets: [(node: NodeID, tokens: TokenRanges)] = try targets(parts, silent)
        var page: SharedRead = SharedRead(
            targets.map { _, tokens in
                let request: ReadRequest = ReadRequest(
                    log: position.log, placementEpoch: shard.view.placementEpoch, start: position.nextTime,
                    through: through, limit: limit, tokens: tokens)
                return (request, min(1, tokens.share(of: position.tokens)))
            })
        var responses: [NodeID: ChangeReadResponse] = [:]
        var failures: [NodeID: ReplicaFailure] = [:]
        var asked: [Int] = Array(targets.indices)
        while !asked.isEmpty {
            let results: [NodeID: Result<[UInt8], MessageFailure>] = await FeedResponseCollector.send(
                .changeRead, asked.map { (targets[$0].node, page.requests[$0].bytes) }, timeout: timeout, node,
                on: shard.replica.store.loop)
            for source in asked {
                let target: NodeID = targets[source].node
                if case .failure(.refused(_, let code, _))? = results[target] {
                    failures[target] = ReplicaFailure(refusal: code)
                }
                page.add(try (try? results[target]?.get()).map { try ChangeReadResponse($0) }, from: source)
                responses[target] = page.responses[source]
            }
            asked = page.nextRound()
        }
        for part in parts { try check(part, responses, failures, from: position.nextTime) }
        var outcome: Outcome = Outcome(through: min(through, page.through))
        for (target, response) in responses.sorted(by: { $0.key < $1.key }) {
            outcome.nodes.insert(target)
            outcome.schemaEpoch = max(outcome.schemaEpoch, response.schemaEpoch)
            for (time, bytes) in response.records where time <= outcome.through {
                outcome.records.append(try ChangeRecord(bytes.span.bytes))
            }
        }
        return outcome
    }

    /// All replicas that respond are read, so that readers also get writes that have reached only one of them.
    private func targets(_ parts: [Part], _ silent: Set<NodeID>) throws(CoordinationFailure) -> [(NodeID, TokenRanges)]
    {
        var runs: [NodeID: [ClosedRange<Token>]] = [:]
        for (tokens, plan) in parts {
            let alive: UInt64 = plan.positions { !silent.contains($0) } & plan.writeRule(level).members
            if let shortage = shortage(plan, alive) {
                throw .unavailable(level, required: shortage.required, alive: shortage.alive)
            }
            for target in plan.nodes(at: alive) { runs[target, default: []].append(tokens) }
        }
        return runs.sorted { $0.key < $1.key }.map { ($0.key, TokenRanges($0.value)) }
    }

    /// Closing a time is a write, so during a ring change it needs the future replicas too.
    private func shortage(_ plan: ReplicaPlan, _ positions: UInt64) -> (required: Int, alive: Int)? {
        plan.readRule(level).shortage(alive: positions) ?? plan.writeRule(level).shortage(alive: positions)
    }

    private func check(
        _ part: Part, _ responses: [NodeID: ChangeReadResponse], _ failures: [NodeID: ReplicaFailure], from: Int64
    )
        throws
    {
        let plan: ReplicaPlan = part.plan
        let complete: UInt64 = plan.positions { responses[$0]?.incomplete.intersects(part.tokens) == false }
        let expired: UInt64 = plan.positions { responses[$0].map { $0.horizon >= from } ?? false }
        guard let missing = shortage(plan, complete & ~expired) else { return }
        if expired != 0, shortage(plan, plan.allPositions & ~expired) != nil { throw FeedFailure.expired }
        var reasons: [NodeID: ReplicaFailure] = failures.filter { plan.set.contains($0.key) }
        for target in plan.nodes(at: ~complete | expired) where responses[target] != nil { reasons[target] = .unknown }
        throw reasons.isEmpty
            ? CoordinationFailure.readTimedOut(
                level, received: missing.alive, required: missing.required, hasData: false)
            : .readFailed(level, received: missing.alive, required: missing.required, hasData: false, failures: reasons)
    }
}
