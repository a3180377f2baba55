import Cluster
import Coordination
import Environment
import NodeRuntime
import Primitives
import Storage

/// Notices that this node's disk hangs, and decides whether its shards prefer other replicas (docs/decisions/peer-health.md).
///
/// It watches the commit log. It also syncs the data directory every few seconds, so that an idle node notices too.
struct DiskWatch: Sendable {
    /// One sequence of disk operations, with the time for which its current one has been seen.
    struct Watched {
        let activity: DiskActivity
        let name: String
        /// Generous for syncs that nothing waits for, which can take seconds on a busy disk.
        let limit: Duration
        var operation: UInt64?
        var age: Duration = .zero
        /// Whether long operations recur, although each of them ends.
        var isSlow: Bool = false
        /// For each sample of the last ten seconds, the operation that had lasted for 750 ms by then, if any.
        var recent: [UInt64?] = []
        var version: UInt64 = 0
        /// The time without any operation.
        var idleTime: Duration = .zero

        /// Counts intervals instead of reading the clock, so that a pause of the process is no hang.
        mutating func sample(after interval: Duration) {
            let current: UInt64? = activity.current
            age = current != nil && current == operation ? age + interval : .zero
            idleTime = current == nil && activity.version == version ? idleTime + interval : .zero
            (operation, version) = (current, activity.version)
            recent = (recent + [age >= .milliseconds(750) ? current : nil]).suffix(Int(Duration.seconds(10) / interval))
            let long: [UInt64] = recent.compactMap(\.self)
            let count: Int = Set(long).count
            // One long operation is common on a busy disk. Neither fast ones nor idle times in between end the state.
            isSlow = isSlow ? count > 0 : count >= 4 || count >= 2 && interval * long.count >= .seconds(2)
        }
    }

    private let services: Node.Services
    private let directories: [(path: String, activity: DiskActivity)]

    private static let interval: Duration = .milliseconds(250)
    /// The interval on a node without peers, which has no choice to make.
    private static let idleInterval: Duration = .seconds(1)
    private static let probeInterval: Duration = .seconds(5)

    init(_ services: Node.Services) {
        let (data, log): (String, String) = (
            services.configuration.dataDirectory, services.configuration.commitLogDirectory
        )
        self.services = services
        self.directories = (log.hasPrefix(data + "/") ? [data] : [data, log]).map { ($0, DiskActivity()) }
    }

    func start(in tasks: TaskSet) {
        tasks.start("watch the disk") { await watch() }
        for (path, activity) in directories {
            tasks.periodically("probe the disk", key: path, every: DiskWatch.probeInterval) {
                activity.begin()
                do throws(DiskError) { try await services.host.disk.syncDirectory(path) } catch {
                    // A disk that fails does not hang, and storage reports the errors of its own operations.
                }
                activity.end()
            }
        }
    }

    private func watch() async {
        let log: (awaited: DiskActivity, periodic: DiskActivity) = services.engine.commitLog.activities
        let logName = "the commit log in \(services.configuration.commitLogDirectory)"
        var watched: [Watched] =
            [
                Watched(activity: log.awaited, name: logName, limit: .seconds(3)),
                Watched(activity: log.periodic, name: logName, limit: .seconds(10)),
            ] + directories.map { Watched(activity: $0.activity, name: $0.path, limit: .seconds(10)) }
        var published: LocalHealth = .healthy
        while true {
            let peers: [Member] = self.peers
            let interval: Duration = peers.isEmpty ? DiskWatch.idleInterval : DiskWatch.interval
            guard await services.host.time.tick(interval) else { return }
            for index in watched.indices { watched[index].sample(after: interval) }
            #if PLANTS
            if InjectedBug.isEnabled(.overlookHungDisk) { continue }
            #endif
            let health: LocalHealth = report(watched, peers)
            guard health != published else { continue }
            published = health
            for (shard, loop) in zip(services.coordination.shards, services.host.loops) {
                loop.execute { shard.writes.follow(health) }
            }
        }
    }

    private var peers: [Member] {
        let local = NodeID(services.local.hostID)
        return (services.metadata.current?.members ?? []).filter { $0.id != local && $0.state != .left }
    }

    /// - Parameter watched: the first is what clients wait for.
    private func report(_ watched: [Watched], _ peers: [Member]) -> LocalHealth {
        let (local, messages): (NodeID, MessageService) = (NodeID(services.local.hostID), services.messages.service)
        var hung: String? = watched.first { $0.age >= $0.limit }.map {
            "a sync of \($0.name) has taken over \($0.limit.components.seconds) s"
        }
        // A write waits for up to two syncs, so it times out although each of them ends.
        if watched[0].isSlow { hung = "several recent syncs of \(watched[0].name) have taken about 1 s or more" }
        services.condition.note(.disk, hung.map { "has a disk that does not respond: \($0)" })
        messages.health.set(local, isStalled: hung != nil)
        messages.health.isLogInUse = watched[0].idleTime < .seconds(1)
        if watched[0].age >= .nanoseconds(HealthEstimate.ceilingNanoseconds) {
            messages.shards[0].noteLocalWait(.write, for: watched[0].age.clampedNanoseconds)
        }
        let now: UInt64 = services.host.time.monotonicNanoseconds
        let live: [Member] = peers.filter { services.gossip.liveness.isAlive($0.id) }
        let near: [Member] = live.filter { $0.datacenter == services.local.dataCenter }
        let livePeers: [NodeID] = (near.isEmpty ? live : near).map(\.id)
        messages.shards[0].compareDisk(with: livePeers)
        let health = LocalHealth(lagNanoseconds: messages.health.lag(of: local, behind: livePeers, at: now))
        if health == .healthy || health == .farBehind && near.isEmpty { return .healthy }
        return hung == nil ? health : .stalled
    }
}
