import AdminProtocol
import Cluster
import Environment
import Logging
import NodeCore
import NodeMetrics
import NodeRuntime
import Primitives
import Query
import RingChanges
import Storage

/// Records this node's metric history while it runs, and keeps it across restarts.
///
///     MetricSampler ─▶ HistoryStore ─▶ the history file, once a minute
///                   └▶ the node's mirrors
///
/// The file is disposable: a failure to read or write it is logged and has no other effect.
struct HistoryRecorder: Sendable {
    private let services: Node.Services
    private let store: HistoryStore
    private let file: ManifestFile
    private let local: NodeID
    private var sampler: MetricSampler
    private var members: [Member]
    private let failures: HistoryFailures = HistoryFailures()

    private static let magic: UInt32 = 0x4D4C_4D48
    private static let samplesPerSave: Int = 12
    /// An interval of this length means that the process or one of its shards did not run.
    private static let stallMilliseconds: UInt64 = 3 * MetricHistory.sampleSeconds * 1_000

    init(_ services: Node.Services, store: HistoryStore, sampler: MetricSampler) {
        self.services = services
        self.store = store
        self.sampler = sampler
        self.local = NodeID(services.local.hostID)
        self.members = services.metadata.current?.members ?? []
        self.file = ManifestFile(
            path: services.configuration.dataDirectory + "/metric-history", magic: Self.magic, disk: services.host.disk)
    }

    /// Records until the work is cancelled, and then saves the history.
    func start(in tasks: TaskSet) {
        services.messages.service.handle(.metricHistory) { [store, local] in try store.answer($0, local: local) }
        services.gossip.liveness.listen { [store, metadata = services.metadata] node, isAlive in
            guard let member: Member = metadata.current?.member(node), member.state != .left else { return }
            store.noteLiveness(of: member, isAlive: isAlive)
        }
        tasks.start("record the metric history") {
            var recorder: HistoryRecorder = self
            await recorder.run()
        }
    }

    private var exchange: HistoryExchange {
        HistoryExchange(
            messenger: services.messages.service, liveness: services.gossip.liveness, members: members,
            failures: failures,
            log: services.log)
    }

    private mutating func run() async {
        sampler.beginInterval(services.host.time)
        await load()
        recordLocalEvent(.started, "started")
        var count: Int = 0
        while await waitForEndOfInterval() {
            followRing()
            guard let sample: MetricSample = await sampler.sample(services, failures) else { continue }
            if count == 0 { await recoverUnsavedSamples() }
            store.add(sample)
            exchange.publish(sample, of: local)
            if let elapsed: UInt64 = sample[.duration], elapsed >= Self.stallMilliseconds {
                recordLocalEvent(.stalled, "resumed after a stall: no sample for \(elapsed / 1_000) s")
            }
            count += 1
            if count.isMultiple(of: Self.samplesPerSave) { await save() }
        }
        recordLocalEvent(.stopped, "shut down")
        await save()
    }

    /// Intervals end at multiples of their length, so that all nodes' samples line up. Returns false if cancelled.
    private func waitForEndOfInterval() async -> Bool {
        let step: Int64 = Int64(MetricHistory.sampleSeconds) * 1_000_000
        let remaining: Int64 = step - services.host.time.wallMicroseconds % step
        return await services.host.time.tick(.microseconds(remaining < step / 10 ? remaining + step : remaining))
    }

    private mutating func followRing() {
        guard let current: [Member] = services.metadata.current?.members, current != members else { return }
        for member in current {
            let old: Member? = members.first { $0.id == member.id }
            if let change: String = HistoryEvent.ringChange(from: old, to: member) { store.note(.ring, member, change) }
        }
        members = current
        store.keepMirrored { exchange.mirrors(of: $0).contains(local) }
    }

    /// After a crash, only the mirrors have the samples since the last save.
    private func recoverUnsavedSamples() async {
        let step: UInt64 = MetricHistory.sampleSeconds
        let query: HistoryQuery = HistoryQuery(
            node: local, stepSeconds: step, sinceSeconds: store.own.latest.map { $0.seconds &+ step } ?? 0)
        for sample in await exchange.fetchMirrored(query)?.samples ?? [] { store.add(sample) }
    }

    private func recordLocalEvent(_ kind: HistoryEvent.Kind, _ predicate: String) {
        if let localMember: Member = members.first(where: { $0.id == local }) {
            store.note(kind, localMember, predicate)
        }
    }

    private func load() async {
        #if PLANTS
        if InjectedBug.isEnabled(.historyLostOnRestart) { return }
        #endif
        do {
            if let bytes: [UInt8] = try await file.read() { store.restore(try MetricHistory(bytes: bytes)) }
        } catch {
            services.log.notice(
                "Cannot read the dashboard's history; starting a new one",
                metadata: ["path": "\(file.path)", "reason": "\(StorageFailure.message(error))"])
        }
    }

    private func save() async {
        await failures.attempt(.save(path: file.path), services.log) { try await file.write(store.own.bytes) }
    }
}
