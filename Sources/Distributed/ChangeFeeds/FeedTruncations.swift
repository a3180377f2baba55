import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives
import Storage

/// Orders a node's changes correctly relative to the truncations of their tables. Used on loop 0.
struct FeedTruncations: Sendable {
    let node: NodeCoordination
    let ledger: ChangeLedger
    let log: Logger

    private static let timeout: Duration = .seconds(2)
    /// How many times a joining node retries, over all tables, while a truncation runs or no peer responds.
    private static let retryLimit: Int = 20
    private static let pollInterval: Duration = .milliseconds(500)

    private var members: [NodeID] { node.shards[0].view.topology.members.filter { $0.state != .left }.map(\.id) }

    /// Pauses writes to a table with a feed on all nodes, and waits for those in flight.
    ///
    /// - Returns: A closure that resumes the writes; it may be called on any loop.
    /// - Throws: `TruncationFailure` if a node goes down or still has writes in flight at the deadline.
    func pauseWrites(to base: UUID, until deadline: UInt64) async throws -> (@Sendable () async -> Void)? {
        guard let table = node.shards[0].replica.changes?.log(of: base) else { return nil }
        let (host, members): (Host, [NodeID]) = (node.services.host, members)
        let (lease, time): (UInt64, Int64) = (host.entropy.next(), node.services.clock.data.agreed)
        let closing: StatusRequest = StatusRequest(log: table, base: base, time: time, gate: (lease, true))
        let opening: StatusRequest = StatusRequest(log: table, base: base, time: time, gate: (lease, false))
        do {
            // Twice, because a statement on one node can start a write on another, such as a counter's leader.
            for _ in 0..<2 { try await drain(members, closing, until: deadline) }
        } catch {
            _ = await requestStatus(members.filter(node.shards[0].view.isResponsive), opening)
            throw error
        }
        let renewal: any BackgroundWork = host.background.run("hold back writes", on: host.loops[0]) {
            var hasWarned: Bool = false
            while host.time.monotonicNanoseconds < deadline {
                guard await host.time.tick(FeedTruncations.pollInterval) else { return }
                let silentCount: Int = await members.count - requestStatus(members, closing).count
                guard silentCount > 0, !hasWarned, !Task.isCancelled else { continue }
                hasWarned = true
                warn(of: base, "\(silentCount) of \(members.count) nodes did not confirm that writes are still paused")
            }
        }
        return {
            renewal.cancel()
            await renewal.wait()
            let confirmedCount: Int? = try? await node.replica.run(on: 0) { _ in
                await requestStatus(members, opening).count
            }
            guard confirmedCount != members.count else { return }
            log.info(
                "Some nodes did not confirm the end of a truncation; they resume writes within five seconds",
                metadata: ["table.id": "\(base)"])
        }
    }

    private func drain(_ members: [NodeID], _ closing: StatusRequest, until deadline: UInt64) async throws {
        let time: any TimeSource = node.services.host.time
        while case let drainedCount = await requestStatus(members, closing).values.count(where: { $0.settled > 0 }),
            drainedCount < members.count
        {
            let aliveCount: Int = members.count(where: node.shards[0].view.liveness.isAlive)
            guard aliveCount == members.count else {
                throw TruncationFailure.unavailable(required: members.count, alive: aliveCount)
            }
            guard time.monotonicNanoseconds < deadline else { throw TruncationFailure.timedOut(received: drainedCount) }
            try await time.sleep(for: .milliseconds(50))
        }
    }

    /// Orders a truncation after all stored changes and before all future ones, whatever their coordinators' clocks.
    /// Every node does this, so one that is unresponsive now advances the clocks when it does its own part.
    func orderTruncation(of base: UUID) async {
        guard let table = node.shards[0].replica.changes?.log(of: base) else { return }
        let members: [NodeID] = members
        let first: [NodeID: FeedStatus] = await requestStatus(members, StatusRequest(log: table, base: base, time: 0))
        let newest: Int64 = first.values.map(\.newest).max() ?? 0
        let second: [NodeID: FeedStatus] = await requestStatus(
            members, StatusRequest(log: table, base: base, time: newest))
        let silentCount: Int = members.count { first[$0] == nil || second[$0] == nil }
        if silentCount > 0 { warn(of: base, "\(silentCount) of \(members.count) nodes did not answer") }
        // A truncation has to work on a full disk.
        do { try await ledger.reserve(newest) } catch { warn(of: base, "\(error)") }
        for shard in node.replica.shards {
            await shard.store.loop.value { () -> Void in shard.changes?.orderTruncation(of: base, after: newest) }
        }
    }

    /// Learns of earlier truncations, for a node that joins without streaming. Its changes would seem to precede them.
    func inherit(of tables: [TableDefinition]) async throws {
        let view: ClusterView = node.shards[0].view
        guard view.messages.formats >= .changeFeeds else { return }
        let others: [NodeID] = members.filter { $0 != view.local }
        var (asked, retryCount): ([NodeID], Int) = (others, 0)
        var remaining: ArraySlice<TableDefinition> = others.isEmpty ? [] : tables[...]
        while let table = remaining.first {
            // No table has this ID, so the request advances no clock.
            let request: StatusRequest = StatusRequest(log: UUID(high: 0, low: 0), base: table.id, time: 0)
            let responses: [NodeID: FeedStatus] = await requestStatus(asked, request)
            // Every member takes part in a truncation, so the silent ones are not needed.
            asked.removeAll { responses[$0] == nil }
            let isTruncating: Bool =
                node.truncation.isTruncating(table.id) || responses.values.contains(where: \.isTruncating)
            if let stamp = responses.values.map(\.truncation).max(), !isTruncating {
                let times: TruncationTimes = node.services.truncations
                if stamp > times.started(table.id) { try await times.adopt(stamp, of: table.id) }
            } else if retryCount < FeedTruncations.retryLimit {
                retryCount += 1
                if asked.isEmpty { asked = others }
                try await node.services.host.time.sleep(for: FeedTruncations.pollInterval)
                continue
            } else if table.options.cdc {
                warn(of: table.id, isTruncating ? "the table is being truncated" : "no other node answered")
            }
            remaining.removeFirst()
        }
    }

    /// Advances the clocks of `nodes` to the request's time, and returns the responses received.
    private func requestStatus(_ nodes: [NodeID], _ request: StatusRequest) async -> [NodeID: FeedStatus] {
        await FeedResponseCollector.send(
            .changeStatus, nodes.map { ($0, request.bytes) }, timeout: FeedTruncations.timeout, node,
            on: node.services.host.loops[0]
        ).compactMapValues { try? FeedStatus($0.get()) }
    }

    private func warn(of base: UUID, _ reason: String) {
        let name: String? = node.shards[0].replica.store.table(base).map(\.definition).map {
            "\($0.keyspace).\($0.name)"
        }
        log.warning(
            "A truncation may be out of order in a change feed; repeat it if it failed, or start readers from 'snapshot'",
            metadata: ["table.name": "\(name ?? "\(base)")", "reason": "\(reason)"])
    }
}
