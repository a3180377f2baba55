import Driver
import Environment
import LoadGeneration
import Synchronization

/// All connections of a benchmark, with one worker for each event loop that has connections.
struct LoadGroup: Sendable {
    private let workers: [LoadWorker]
    private let lanes: [(lane: LoadLane, loop: any Loop)]
    private let network: any Network
    private let options: ConnectionOptions

    var workerCount: Int { workers.count }
    var connectionCount: Int { lanes.count }

    /// Opens `plan.connections` connections, round-robin over the nodes.
    ///
    /// - Parameter negotiated: the options of the first connection, with the negotiated protocol version.
    static func connect(
        to targets: [LoadTarget], plan: BenchPlan, _ negotiated: ConnectionOptions, host: Host
    ) async throws -> LoadGroup {
        let count: Int = max(plan.connections, plan.connectsToAllNodes ? targets.count : 1)
        var options: ConnectionOptions = negotiated
        // With token-aware routing a request goes to a replica, even if other nodes are less busy.
        if !plan.isTokenAware { options.inFlightLimit = plan.inFlight }
        let loops: [any Loop] = Array(host.loops.prefix(count))
        let workers: [LoadWorker] = loops.map { LoadWorker($0, time: host.time, targetCount: targets.count) }
        var lanes: [(LoadLane, any Loop)] = []
        // One loop at a time: a node assigns connections to shards round-robin, so each loop reaches all shards.
        for index in loops.indices.flatMap({ stride(from: $0, to: count, by: loops.count) }) {
            let loopIndex: Int = index % loops.count
            let laneBox = LaneBox()
            // Each loop continues where the previous one stopped, so that the nodes get equal shares.
            let target: Int = lanes.count % targets.count
            _ = try await PipelinedConnection.connect(
                to: targets[target].address, on: loops[loopIndex], network: host.network,
                options: targets[target].options(options)
            ) { pipeline in
                let lane = LoadLane(pipeline, target: target, wantsShard: plan.isTokenAware)
                laneBox.value.withLock { $0 = lane }
                return lane
            }
            guard let lane = laneBox.value.withLock({ $0 }) else { throw ClientError.connectionClosed(nil) }
            let worker: LoadWorker = workers[loopIndex]
            await loops[loopIndex].value { worker.add(lane) }
            lanes.append((lane, loops[loopIndex]))
        }
        return LoadGroup(workers: workers, lanes: lanes, network: host.network, options: options)
    }

    /// Passes a connection out of the event loop that created it.
    private final class LaneBox: Sendable {
        let value = Mutex<LoadLane?>(nil)
    }

    /// Describes the routing. Waits up to two seconds for the nodes to report each connection's shard.
    func routing(_ time: any TimeSource) async throws -> String {
        let end: UInt64 = time.monotonicNanoseconds &+ 2_000_000_000
        var coverage = ShardCoverage(threadCount: workers.count)
        for (lane, loop) in lanes {
            while await loop.value({ lane.awaitsShard }), time.monotonicNanoseconds < end {
                try await time.sleep(for: .milliseconds(1))
            }
            let (target, shard): (Int, ConnectionShard?) = await loop.value { (lane.target, lane.shard) }
            coverage.add(node: target, shard, thread: loop.index)
        }
        return coverage.summary
    }

    /// Returns the number of closed connections by target index.
    func brokenTargets() async -> [Int: Int] {
        var found: [Int: Int] = [:]
        for (lane, loop) in lanes {
            let target: Int? = await loop.value { lane.isBroken ? lane.target : nil }
            if let target { found[target, default: 0] += 1 }
        }
        return found
    }

    /// Whether a worker has lost all its connections.
    func hasStrandedWorker() async -> Bool {
        for worker in workers where await worker.loop.value({ worker.isStranded }) { return true }
        return false
    }

    /// Counts a failed request that no worker has sent, so that the report shows its reason.
    func noteError(_ kind: FailureKind, _ message: String) async {
        guard let worker = workers.first else { return }
        await worker.loop.value { worker.noteError(kind, message) }
    }

    func takeUnpreparedTargets() async -> Set<Int> {
        var found: Set<Int> = []
        for worker in workers { found.formUnion(await worker.loop.value { worker.takeUnpreparedTargets() }) }
        return found
    }

    /// Reopens closed connections.
    ///
    /// - Parameters:
    ///   - brokenTarget: the node whose connections are reopened; nil for one connection of each stranded worker.
    ///   - target: a responsive node; `targetIndex` is its index.
    ///   - limit: the maximum number of connections per call, so that live connections are serviced too.
    func reconnect(_ brokenTarget: Int?, to target: LoadTarget, _ targetIndex: Int, limit: Int = 64) async {
        var count = 0
        for (lane, loop) in lanes where count < limit {
            let needsReconnect: Bool = await loop.value {
                brokenTarget == nil ? lane.worker?.isStranded == true : lane.isBroken && lane.target == brokenTarget
            }
            guard needsReconnect else { continue }
            count += 1
            // If the node is down again, the next check detects it.
            let reopened = try? await PipelinedConnection.connect(
                to: target.address, on: loop, network: network, options: target.options(options)
            ) { pipeline in
                lane.adopt(pipeline, target: targetIndex)
                return lane
            }
            if reopened != nil { loop.execute { lane.worker?.proceed() } }
        }
    }

    /// Starts all workers. `makeLoad` returns the load for a worker index.
    func start(_ makeLoad: (Int) -> WorkerLoad) -> LoadProgress {
        let progress = LoadProgress(workerCount: workers.count)
        for (index, worker) in workers.enumerated() {
            let load: WorkerLoad = makeLoad(index)
            worker.loop.execute {
                worker.start(load) { progress.workerEnded(backlog: $0, at: worker.time.monotonicNanoseconds) }
            }
        }
        return progress
    }

    func stop() {
        for worker in workers { worker.loop.execute { worker.stop() } }
    }

    func abandon() {
        for worker in workers { worker.loop.execute { worker.abandon() } }
    }

    func close() {
        for (lane, loop) in lanes {
            loop.execute {
                lane.worker = nil
                lane.pipeline.close()
            }
        }
    }

    func takeCounts() async -> LoadCounts {
        var all = LoadCounts(operationCount: 1)
        for worker in workers { all.add(await worker.loop.value { worker.takeCounts() }) }
        return all
    }
}

/// Tracks how many workers are still sending.
final class LoadProgress: Sendable {
    private struct State {
        var workingCount: Int
        var backlog = 0
        var endNanoseconds: UInt64 = 0
    }

    private let state: Mutex<State>

    init(workerCount: Int) {
        self.state = Mutex(State(workingCount: workerCount))
    }

    func workerEnded(backlog: Int, at nanoseconds: UInt64) {
        state.withLock { state in
            state.workingCount -= 1
            state.backlog += backlog
            state.endNanoseconds = max(state.endNanoseconds, nanoseconds)
        }
    }

    var isDone: Bool { state.withLock { $0.workingCount <= 0 } }
    /// When the last worker finished.
    var endNanoseconds: UInt64 { state.withLock { $0.endNanoseconds } }

    /// Requests that were due at the end and had not been sent.
    var backlog: Int { state.withLock { $0.backlog } }
}
