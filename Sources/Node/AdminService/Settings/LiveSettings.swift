import AdminProtocol
import AntiEntropy
import Cluster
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
    /// Held on loop 0 from reading `current` until `update`, so that concurrent changes do not undo each other.
    let changes: SerialGate = SerialGate()

    init(_ configuration: NodeConfiguration) {
        self.configuration = Mutex(configuration)
    }

    var current: NodeConfiguration { configuration.withLock { $0 } }

    func update(_ configuration: NodeConfiguration) {
        self.configuration.withLock { $0 = configuration }
    }

    /// Applies a setting's new value, after it has been validated.
    typealias Effect = @Sendable (NodeConfiguration, Node.Services) async throws -> Void

    /// The settings that can be changed while the node runs.
    static let effects: [Setting: Effect] = {
        let timeouts: Effect = { configuration, services in
            let timeouts: RequestTimeouts = configuration.execution.timeouts
            for shard in services.group.executors.indices {
                try await services.group.run(on: shard) { $0.configure(timeouts) }
            }
        }
        let streams: Effect = { configuration, services in
            let settings: StreamSettings = configuration.streams
            await services.streams.source.setThroughput(
                bytesPerSecond: settings.bytesPerSecond, interDatacenter: settings.interDatacenterBytesPerSecond,
                isAdaptive: settings.isAdaptive)
        }
        let views: Effect = { configuration, services in await services.views.configure(configuration.views) }
        let delays: Effect = { configuration, services in
            await services.messages.service.setDelays(configuration.addedDelays)
        }
        let audit: Effect = { configuration, services in try await services.audit.configure(configuration) }
        let others: [Setting: Effect] = [
            .readRequestTimeout: timeouts, .rangeRequestTimeout: timeouts, .writeRequestTimeout: timeouts,
            .counterWriteRequestTimeout: timeouts, .casContentionTimeout: timeouts,
            .truncateRequestTimeout: timeouts, .requestTimeout: timeouts,
            .compactionThroughput: { configuration, services in
                services.engine.rates.configure(configuration.storage)
            },
            .repairThroughput: { configuration, services in
                services.engine.rates.configure(configuration.storage)
            },
            .viewBuildThroughput: views, .viewCheckThroughput: views,
            .sstableVerifyWindow: { configuration, services in
                try await services.engine.configureScrubber(windowSeconds: configuration.storage.verifyWindowSeconds)
            },
            .continuousRepair: { configuration, services in
                guard let running = services.repair.current else {
                    throw AdminFailure.unavailable("The node is starting.")
                }
                running.continuous.setEnabled(configuration[.continuousRepair])
                await services.views.configure(configuration.views)
            },
            .snapshotLinksPerSecond: { configuration, services in
                services.engine.setSnapshotThrottle(linksPerSecond: configuration[.snapshotLinksPerSecond])
            },
            .incrementalBackups: { configuration, services in
                try await services.engine.setBackups(configuration[.incrementalBackups])
            },
            .hintedHandoffEnabled: { configuration, services in
                await services.hints.setEnabled(configuration[.hintedHandoffEnabled])
            },
            .hintedHandoffThrottle: { configuration, services in
                await services.delivery.setThrottle(bytesPerSecond: configuration.hints.throttleBytesPerSecond)
            },
            .maxHintWindow: { configuration, services in services.hints.setWindow(configuration.hints.window) },
            .batchlogReplayThrottle: { configuration, services in
                services.coordination.batchLog.setThrottle(
                    bytesPerSecond: configuration[.batchlogReplayThrottle])
            },
            .slowQueryLogTimeout: { configuration, services in services.setSlowThreshold(configuration) },
            .streamThroughputOutbound: streams, .interDCStreamThroughputOutbound: streams,
            .addedInternodeDelay: delays, .addedInterDCDelay: delays,
        ]
        return others.merging(Settings.audit.map { ($0, audit) }) { effect, _ in effect }
            .merging(Settings.guardrails.map { ($0, guardrails) }) { effect, _ in effect }
    }()

    static let guardrails: Effect = { configuration, services in
        try await services.group.publish(try configuration.guardrails())
    }
}
