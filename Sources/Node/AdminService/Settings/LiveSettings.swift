import AdminProtocol
import AntiEntropy
import Coordination
import Environment
import NodeCore
import NodeRuntime
import Query
import Storage
import Synchronization
import Views

/// The settings of a running node: the startup configuration plus the operators' changes.
///
/// Changes last until the node stops. The configuration file is not modified.
final class LiveSettings: Sendable {
    private let configuration: Mutex<NodeConfiguration>
    /// Held on loop 0 from reading `current` until `take`, so that concurrent changes do not undo each other.
    let changes: SerialGate = SerialGate()

    init(_ configuration: NodeConfiguration) {
        self.configuration = Mutex(configuration)
    }

    var current: NodeConfiguration { configuration.withLock { $0 } }

    func update(_ configuration: NodeConfiguration) {
        self.configuration.withLock { $0 = configuration }
    }

    /// Applies a setting's new value, after it has been validated.
    typealias Effect = @Sendable (NodeConfiguration, Node.Parts) async throws -> Void

    /// The settings that can be changed while the node runs.
    static let effects: [Setting: Effect] = {
        let timeouts: Effect = { configuration, parts in
            let timeouts: RequestTimeouts = configuration.execution.timeouts
            for shard in parts.group.executors.indices {
                try await parts.group.run(on: shard) { $0.configure(timeouts) }
            }
        }
        let streams: Effect = { configuration, parts in
            let settings: StreamSettings = configuration.streams
            await parts.streams.source.setThroughput(
                bytesPerSecond: settings.bytesPerSecond, interDatacenter: settings.interDatacenterBytesPerSecond)
        }
        let views: Effect = { configuration, parts in await parts.views.configure(configuration.views) }
        let audit: Effect = { configuration, parts in try await parts.audit.configure(configuration) }
        let others: [Setting: Effect] = [
            .readRequestTimeout: timeouts, .rangeRequestTimeout: timeouts, .writeRequestTimeout: timeouts,
            .counterWriteRequestTimeout: timeouts, .casContentionTimeout: timeouts,
            .truncateRequestTimeout: timeouts, .requestTimeout: timeouts,
            .compactionThroughput: { configuration, parts in
                parts.engine.setCompactionThroughput(configuration.storage.compactionByteCountPerSecond)
            },
            .repairThroughput: { configuration, parts in
                parts.engine.setHashThroughput(configuration.storage.hashByteCountPerSecond)
            },
            .viewBuildThroughput: views, .viewCheckThroughput: views,
            .sstableVerifyWindow: { configuration, parts in
                try await parts.engine.configureScrubber(windowSeconds: configuration.storage.verifyWindowSeconds)
            },
            .continuousRepair: { configuration, parts in
                guard let running = parts.repair.current else {
                    throw AdminFailure.unavailable("The node is starting.")
                }
                running.continuous.setEnabled(configuration[.continuousRepair])
                await parts.views.configure(configuration.views)
            },
            .snapshotLinksPerSecond: { configuration, parts in
                parts.engine.setSnapshotThrottle(linksPerSecond: configuration[.snapshotLinksPerSecond])
            },
            .incrementalBackups: { configuration, parts in
                try await parts.engine.setBackups(configuration[.incrementalBackups])
            },
            .hintedHandoffEnabled: { configuration, parts in
                await parts.hints.setEnabled(configuration[.hintedHandoffEnabled])
            },
            .hintedHandoffThrottle: { configuration, parts in
                await parts.delivery.setThrottle(bytesPerSecond: configuration.hints.throttleBytesPerSecond)
            },
            .maxHintWindow: { configuration, parts in parts.hints.setWindow(configuration.hints.window) },
            .batchlogReplayThrottle: { configuration, parts in
                parts.coordination.batchLog.setThrottle(
                    bytesPerSecond: configuration.batchLog.throttleBytesPerSecond)
            },
            .slowQueryLogTimeout: { configuration, parts in parts.setSlowThreshold(configuration) },
            .streamThroughputOutbound: streams, .interDCStreamThroughputOutbound: streams,
        ]
        return others.merging(Settings.audit.map { ($0, audit) }) { effect, _ in effect }
            .merging(Settings.guardrails.map { ($0, guardrails) }) { effect, _ in effect }
    }()

    static let guardrails: Effect = { configuration, parts in
        try await parts.group.publish(try configuration.guardrails())
    }
}
