import Cluster
import Coordination
import Environment
package import Primitives
import Synchronization

/// Resolves the transactions that their coordinators have abandoned, even if no request meets their intents. Plain reads
/// and change feeds would otherwise never see the rest of a transaction, and its intents would expire.
package final class IntentSweeper: Sendable {
    struct Unresolved: Error, CustomStringConvertible {
        let description: String
    }

    private struct State {
        /// The number of intents that each shard's last sweep failed to resolve.
        var unresolvedCounts: [Int: Int] = [:]
        var timeouts: PaxosTimeouts = PaxosTimeouts()
    }

    private let resolver: TransactionResolver
    private let tasks: TaskSet
    private let state: Mutex<State> = Mutex(State())

    /// How long to leave an intent to its coordinator before resolving it.
    private static let resolutionDelayNanoseconds: UInt64 = 5_000_000_000
    /// Well within the shortest lifetime of Paxos state, three hours.
    private static let scanIntervalNanoseconds: UInt64 = 3_600_000_000_000
    private static let scanRetryNanoseconds: UInt64 = 60_000_000_000
    /// How many intents a shard resolves concurrently.
    private static let concurrency: Int = 16

    init(_ resolver: TransactionResolver) {
        (self.resolver, self.tasks) = (resolver, TaskSet(resolver.host))
    }

    /// How many intents on this node could not be resolved at the last attempt.
    package var unresolvedCount: Int { state.withLock { $0.unresolvedCounts.values.reduce(0, +) } }

    /// Sets the configured timeouts. No client is waiting, so values below the defaults are ignored.
    package func configure(_ timeouts: PaxosTimeouts) {
        let defaults: PaxosTimeouts = PaxosTimeouts()
        let effective: PaxosTimeouts = PaxosTimeouts(
            contention: max(defaults.contention, timeouts.contention), write: max(defaults.write, timeouts.write))
        state.withLock { $0.timeouts = effective }
    }

    /// - Parameter report: called when a shard first has unresolved transactions, or cannot scan for them.
    package func start(report: @escaping @Sendable (any Error) -> Void) {
        for (index, paxos) in resolver.shards.enumerated() {
            tasks.start("find intents", key: "\(index)", on: paxos.loop) { await self.runScanLoop(paxos, report) }
            tasks.start("resolve intents", key: "\(index)", on: paxos.loop) { await self.runSweepLoop(index, report) }
        }
    }

    package func stop() async { await tasks.stop() }

    private func runScanLoop(_ paxos: PaxosCoordinator, _ report: @Sendable (any Error) -> Void) async {
        let time: any TimeSource = resolver.host.time
        var (nextScan, scannedEpoch): (UInt64, UInt64) = (0, 0)
        while await time.tick(.seconds(1)) {
            guard paxos.view.messages.formats >= .transactions else { continue }
            // A ring change streams intents.
            guard time.monotonicNanoseconds >= nextScan || paxos.view.placementEpoch != scannedEpoch else { continue }
            scannedEpoch = paxos.view.placementEpoch
            do {
                try await paxos.replica.scanForIntents()
                nextScan = time.monotonicNanoseconds &+ IntentSweeper.scanIntervalNanoseconds
            } catch {
                if Task.isCancelled { return }
                report(error)
                nextScan = time.monotonicNanoseconds &+ IntentSweeper.scanRetryNanoseconds
            }
        }
    }

    private func runSweepLoop(_ index: Int, _ report: @Sendable (any Error) -> Void) async {
        let host: Host = resolver.host
        while true {
            // The jitter keeps the replicas of an intent from all resolving it at once.
            let pause: Duration = .milliseconds(1_000 + Int64(host.entropy.next() % 1_000))
            guard await host.time.tick(pause) else { return }
            let failures: [any Error] = await sweep(resolver.shards[index])
            let earlierCount: Int? = state.withLock { $0.unresolvedCounts.updateValue(failures.count, forKey: index) }
            if let failure = failures.first, earlierCount ?? 0 == 0, !Task.isCancelled { report(failure) }
        }
    }

    private func sweep(_ paxos: PaxosCoordinator) async -> [any Error] {
        let now: UInt64 = resolver.host.time.monotonicNanoseconds
        return await resolve(
            paxos.replica.openIntents.seen(before: now - min(now, IntentSweeper.resolutionDelayNanoseconds)), paxos)
    }

    /// Returns once the transactions that now have an intent in the tables on this node are committed or aborted everywhere.
    ///
    /// - Throws: `Unresolved`, or an error of storage.
    package func settle(_ tables: Set<UUID>) async throws {
        let tasks: [LoopWork<Void, any Error>] = resolver.shards.map { (paxos: PaxosCoordinator) in
            LoopWork("settle transactions", on: paxos.loop, of: resolver.host) { [self] in
                try await settle(tables, paxos)
            }
        }
        var failure: (any Error)?
        for work in tasks {
            do { try await work.value() } catch { failure = error }
        }
        if let failure { throw failure }
    }

    private func settle(_ tables: Set<UUID>, _ paxos: PaxosCoordinator) async throws {
        if paxos.replica.openIntents.scannedEpoch != paxos.view.placementEpoch {
            try await paxos.replica.scanForIntents()
        }
        let entries: [OpenIntents.Entry] = paxos.replica.openIntents.seen(before: .max).filter {
            $0.participant.map { tables.contains($0.table) } ?? false
        }
        var open: [OpenIntents.Entry] { entries.filter { paxos.replica.openIntents.contains($0.origin) } }
        // Most are finished by their coordinators, which a resolution would disturb.
        for _ in 0..<10 where !open.isEmpty { try await resolver.host.time.sleep(for: .milliseconds(20)) }
        var failure: (any Error)?
        for _ in 0..<3 { failure = await resolve(open, paxos).first }
        if let failure { throw failure }
    }

    /// The intents on this node whose transactions are not known to have ended, oldest first on each shard.
    package func openIntents() async -> [OpenIntent] {
        var all: [OpenIntent] = []
        for paxos in resolver.shards {
            all += await paxos.loop.value {
                paxos.replica.openIntents.seen(before: .max).prefix(1_000).compactMap { OpenIntent($0, paxos.replica) }
            }
        }
        return all
    }

    private func resolve(_ entries: [OpenIntents.Entry], _ paxos: PaxosCoordinator) async -> [any Error] {
        var remaining: ArraySlice<OpenIntents.Entry> = entries[...]
        var failures: [any Error] = []
        while !remaining.isEmpty, !Task.isCancelled {
            // Intents of the same transaction share one resolution.
            let since: Int64 = paxos.view.clock.next()
            let tasks: [LoopWork<Void, any Error>] = remaining.prefix(IntentSweeper.concurrency).map { entry in
                LoopWork("resolve an intent", on: paxos.loop, of: resolver.host) { [self] in
                    try await resolve(entry, since: since, paxos)
                }
            }
            remaining = remaining.dropFirst(tasks.count)
            for work in tasks {
                do { try await work.value() } catch { failures.append(error) }
            }
        }
        return failures
    }

    private func resolve(_ entry: OpenIntents.Entry, since: Int64, _ paxos: PaxosCoordinator) async throws {
        if try await paxos.replica.hasUnsettledIntent(entry) {
            let timeouts: PaxosTimeouts = state.withLock(\.timeouts)
            do {
                _ = try await resolver.resolve(
                    entry.record, since: since, deadline: timeouts.contentionDeadline(resolver.host.time), timeouts, nil
                )
            } catch {
                var obstacle: String = "the replicas of " + paxos.replica.tableNames(of: entry.record) + " (\(error))"
                if case CoordinationFailure.blocked(_, _, _, let reason) = error { obstacle = reason }
                paxos.replica.openIntents.setObstacle(obstacle, of: entry.origin)
                throw Unresolved(description: "an open transaction waits for \(obstacle)")
            }
        }
        paxos.replica.openIntents.remove(entry.origin)
    }
}
