import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Stores a late change on a quorum, under a time that none of its replicas has closed. Used on the shard's loop.
struct ChangePublisher {
    let node: NodeCoordination
    let shard: ShardCoordination
    let clock: ChangeClock

    private static let attemptLimit: Int = 4
    private static let timeout: Duration = .seconds(1)
    /// How far a repeated attempt goes ahead of the closed time, to outrun a reader that cannot reach this node.
    private static let leadMicroseconds: Int64 = 200_000
    private static let retryDelay: Duration = .milliseconds(50)

    /// Sends a late hint's values to the other replicas before they get its change. After an outage of a datacenter, some may get
    /// no hint of their own, and a repair does not repeat a change that is published.
    ///
    /// - Returns: the table, if a live replica has not confirmed the values.
    func forward(_ stored: [UInt8], at token: Token, _ hint: WriteTicket) async -> TableDefinition? {
        guard let layout = try? ChangeLayout(stored.span.bytes) else { return nil }
        let values: [UInt8] = Array(stored[layout.mutation])
        // The hint's creation time is not sent, so the replicas check its truncation stamp.
        let ticket: WriteTicket = WriteTicket(
            .readRepair, schemaEpoch: hint.schemaEpoch, truncation: hint.truncation, madeAt: hint.madeAt)
        guard let base = UUID(values.span.bytes), let table = node.tables.find(base),
            let plan = try? shard.view.plan(for: table, token),
            plan.readGroup(.localQuorum).members != plan.readGroup(.quorum).members
        else { return nil }
        let definition: TableDefinition? = shard.replica.store.table(base)?.definition
        return await withUnsafeContinuation { (waiter: UnsafeContinuation<TableDefinition?, Never>) in
            WriteFanOut.run(count: 1, on: node.replica) { _ in
                token
            } start: { [node] _, index, observer in
                let shard: ShardCoordination = node.shards[index]
                let plan: ReplicaPlan = try shard.view.plan(for: table, token)
                let others: UInt64 = plan.positions(where: shard.view.isResponsive) & ~plan.localBit
                guard others != 0 else { return observer.coordinatedWriteEnded(0, nil) }
                shard.writes.write(
                    values.span.bytes, to: shard.replica.store.table(base), plan, positions: others, ticket: ticket,
                    timeoutMilliseconds: 2_000, observer: observer, tag: 0)
            } completion: { failures in
                // Refusing the hint would delay those of other tables.
                waiter.resume(returning: failures.isEmpty ? nil : definition)
            }
        }
    }

    /// The caller holds the record's time, which keeps readers behind the later ones too.
    func publish(_ record: ChangeRecord, to log: UUID) async -> Consistency? {
        var record: ChangeRecord = record
        for attempt in 1...ChangePublisher.attemptLimit {
            guard let table = node.tables.find(log), let plan = try? shard.view.plan(for: table, record.token) else {
                return nil
            }
            let (global, local): (ConsistencyRequirement, ConsistencyRequirement) = (
                plan.writeRule(.quorum), plan.writeRule(.localQuorum)
            )
            var responsive: UInt64 = plan.positions(where: shard.view.isResponsive)
            // Silence is only an estimate, which outlasts a restart or a pause.
            if !local.isMet(by: responsive) { responsive = plan.positions(where: shard.view.isAlive) }
            let quick: UInt64 = shard.view.withoutLaggards(responsive, of: plan, under: global)
            let targets: UInt64 = attempt == 1 && local.isMet(by: quick) ? quick : responsive
            let body: [UInt8] = PublishRequest(log: log, placementEpoch: plan.placement, record: record).bytes
            let responses: [NodeID: [UInt8]] = await FeedResponseCollector.send(
                .changePublish, plan.nodes(at: targets).map { ($0, body) }, timeout: ChangePublisher.timeout, node,
                on: shard.replica.store.loop
            ).compactMapValues { try? $0.get() }
            let stored: UInt64 = plan.positions { responses[$0] == [] }
            if [global, local].allSatisfy({ $0.isMet(by: stored) || !$0.isMet(by: targets) }) {
                if global.isMet(by: stored) { return .quorum }
                return local.isMet(by: stored) ? .localQuorum : nil
            }
            if let closed = responses.values.compactMap(ChangePublisher.closedTime).max() {
                let time: Int64 = closed + Int64(attempt) * ChangePublisher.leadMicroseconds
                record.stamp.time = clock.next(atLeast: time, isHeld: false)
            } else {
                do { try await node.services.host.time.sleep(for: ChangePublisher.retryDelay) } catch { return nil }
            }
        }
        return nil
    }

    private static func closedTime(in response: [UInt8]) -> Int64? {
        var reader: ByteReader = ByteReader(response.span.bytes)
        return try? reader.readTime()
    }
}
