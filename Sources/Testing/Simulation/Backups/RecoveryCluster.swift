import Primitives
import SimulatedHost

/// A second cluster, of a different size and without faults, that restores from copies of the first cluster's bucket.
/// Each copy is what would remain if the first cluster had been lost at that moment.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class RecoveryCluster: @unchecked Sendable {
    let session: BackupSession
    private let shape: ClusterShape
    private let workload: BackupWorkload
    private var restoredBackupIDs: Set<UUID> = []
    private(set) var trials: [RestoreTrial] = []

    init(seed: UInt64, _ plan: BackupRunPlan, _ workload: BackupWorkload, _ options: RunOptions) throws {
        let cluster: SimulatedCluster = try SimulatedCluster(
            seed: seed, shape: plan.otherShape, shardCount: plan.otherShardCount,
            settings: BackupRun.settings(seed, options))
        for node in cluster.nodes { node.rotation = KeyRotation(keepsKeys: true) }
        var generator: SeededGenerator = cluster.world.makeGenerator()
        let clock: HistoryClock = HistoryClock(cluster.world, keepsLines: options.keepsLines)
        let driver: FaultDriver = FaultDriver(cluster, SimulatedNodeSupervisor(cluster, clock), clock)
        let console: OperatorConsole = OperatorConsole(cluster, driver, clock, generator.split(), hasFaults: false)
        self.session = BackupSession(cluster, console, clock, generator)
        self.shape = plan.otherShape
        self.workload = workload
    }

    /// - Parameters:
    ///   - copies: oldest first.
    ///   - nanoseconds: when the first cluster's world ended.
    func run(_ copies: [SimulatedBucket], after nanoseconds: UInt64) async throws {
        // The extra time keeps AS OF from waiting for further uploads.
        try await session.cluster.clients.sleep(for: .nanoseconds(nanoseconds) + .seconds(120))
        for node in session.cluster.nodes { try await node.start() }
        // Each backup is restored from the last copy that lists it, where expiry has removed the most.
        for (index, copy) in copies.enumerated().reversed() {
            session.console.note("== another cluster of \(shape.nodeCount) nodes, from copy \(index + 1) of the bucket")
            session.cluster.world.objects[BackupSession.bucket] = copy
            for entry in try await session.listing() { try await restore(entry) }
        }
    }

    private func restore(_ entry: BackupSession.Entry) async throws {
        let times: ClosedRange<Int64> = entry.milliseconds
        let randomMilliseconds: Int64 = times.lowerBound + Int64(session.client.generator.below(times.count))
        switch (entry.kind, entry.id) {
        case ("backup", let id?):
            if restoredBackupIDs.insert(id).inserted { try await restore(.backup(id, milliseconds: times)) }
        case ("restorable", _):
            let time: Int64 = session.client.generator.pick([
                times.lowerBound, randomMilliseconds, times.upperBound, times.upperBound,
            ])
            try await restore(.time(milliseconds: time))
        case ("gap", _): try await restore(.time(milliseconds: randomMilliseconds + 200), mayRefuse: true)
        default: throw session.failure(.listedBackupIsIntact, "SHOW BACKUPS", "it lists \(entry)")
        }
    }

    private func restore(_ point: RestorePoint, mayRefuse: Bool = false) async throws {
        let name: String = "other\(trials.count + 1)"
        var trial: RestoreTrial = RestoreTrial(point, as: name, replication: shape.replication, session, workload)
        try await trial.run()
        trials.append(trial)
        try trial.requireSuccess(mayRefuse: mayRefuse)
        // Treat warnings as failures, because other replicas would mask an object that expiry should have kept.
        if trial.hasSucceeded, let message = trial.job?.message,
            ![
                "are restored in part.", "was truncated during the capture.",
                "before they stopped avoids that.",
            ].contains(
                where: message.hasSuffix), !trial.mayBeTorn,
            let last = message.split(separator: ". ").last,
            !["it lacks the records of", "Its data is as of", "Once this cluster has its own backups"].contains(where: {
                last.contains($0)
            })
        {
            throw session.failure(.listedBackupIsIntact, name, "the restore has warnings: \(message)")
        }
        try await session.console.waitForStableRing()
        try await trial.audit()
        _ = try await session.read("DROP KEYSPACE IF EXISTS \(name)")
    }
}
