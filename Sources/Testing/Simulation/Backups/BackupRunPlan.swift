import Primitives

/// The parameters of a backup run, derived from the seed.
struct BackupRunPlan {
    let shape: ClusterShape
    let spareCount: Int
    let shardCount: Int
    /// The shape of the second cluster.
    let otherShape: ClusterShape
    let otherShardCount: Int
    let faults: FaultPlan
    /// The maximum latency of an object store request. A slow store makes jobs overlap faults.
    let storeDelay: Duration
    let schedule: String
    /// When the rows are truncated, if they are.
    let truncationMilliseconds: Int?

    /// The interval between copies of the bucket. A completed backup is kept at least this long, so each is in a copy.
    static let copySeconds: Int = 8

    init(_ generator: inout SeededGenerator, _ options: RunOptions) {
        let length: Int = options.lengthMilliseconds
        let nodeCount: Int = options.nodeCount ?? generator.pick([3, 3, 4, 5])
        let spareCount: Int = options.spareCount ?? generator.pick([0, 0, 1, 2])
        let shape: ClusterShape = ClusterShape.drawn(
            &generator, nodeCount: nodeCount, spareCount: spareCount, isFixed: true, layout: options.layout)
        self.shape = shape
        self.spareCount = spareCount
        self.shardCount = 1 + generator.below(2)
        self.otherShape = ClusterShape(
            nodeCount: generator.pick((1...5).filter { $0 != nodeCount }), replicationFactor: 1 + generator.below(3))
        self.otherShardCount = 1 + generator.below(3)
        var faults: FaultPlan = options.plan ?? BackupRunPlan.faults(&generator, shape.nodeCount, length)
        if options.injectsCorruption ?? (options.plan == nil && generator.oneIn(4)), shape.survivesLoss, spareCount == 0
        {
            faults = faults.addingCorruption(&generator, nodeCount: shape.nodeCount, lengthMilliseconds: length)
        }
        self.faults = faults
        self.storeDelay = .milliseconds(generator.pick([5, 40, 100]))
        // With the long period, AS OF replays the archive across many faults.
        let timing: String = generator.oneIn(3) ? "'1h'" : "'5s' AND retention = '\(BackupRunPlan.copySeconds + 1)s'"
        self.schedule =
            "CREATE BACKUP SCHEDULE regular FOR \(generator.pick(["CLUSTER", "KEYSPACE sim"])) TO \(BackupSession.url) "
            + "WITH every = \(timing) AND continuous = true AND archive_interval = '\(generator.pick([1, 2, 4]))s'"
        self.truncationMilliseconds = generator.oneIn(4) ? generator.below(length) : nil
    }

    /// Whether an intact object may seem corrupt, because several reads of it in a row were truncated.
    var truncatesReads: Bool {
        faults.events.contains { if case .objectStore(.truncatedReads) = $0.fault { true } else { false } }
    }

    /// Whether a restore may fail for lack of disk space, which it leaves to client writes.
    var fillsDisk: Bool {
        faults.events.contains { if case .fullDisk = $0.fault { true } else { false } }
    }

    /// Generates faults without clock faults, because backup and AS OF times are only as exact as the clocks.
    private static func faults(_ generator: inout SeededGenerator, _ nodeCount: Int, _ length: Int) -> FaultPlan {
        var events: [FaultEvent] = FaultPlan.drawn(&generator, nodeCount: nodeCount, lengthMilliseconds: length).events
        events.removeAll { FaultPlan([$0]).hasOnlyClockFaults }
        for _ in 0..<generator.below(5) {
            let duration: Int = 200 + generator.below(5_000)
            events.append(
                FaultEvent(
                    startMilliseconds: generator.below(max(1, length - duration)), durationMilliseconds: duration,
                    fault: .objectStore(.drawn(&generator, nodeCount: nodeCount))))
        }
        return FaultPlan(events)
    }
}
