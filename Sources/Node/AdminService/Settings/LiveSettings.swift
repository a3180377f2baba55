import Administration
import AntiEntropy
import Coordination
import Environment
import NodeCore
import Query
import Storage
import Synchronization
import Views

/// The settings of a running node: the startup configuration plus the operators' changes.
///
/// Changes last until the node stops. The configuration file is not modified.
final class LiveSettings: Sendable {
    private let configuration: Mutex<NodeConfiguration>
    /// Held on loop 0 from reading `now` until `take`, so that concurrent changes do not undo each other.
    let changes: SerialGate = SerialGate()

    init(_ configuration: NodeConfiguration) {
        self.configuration = Mutex(configuration)
    }

    var now: NodeConfiguration { configuration.withLock { $0 } }

    func text(_ name: String) -> String { now.text(name) }

    func take(_ configuration: NodeConfiguration) {
        self.configuration.withLock { $0 = configuration }
    }

    /// Applies a setting's new value, after it has been validated.
    typealias Effect = @Sendable (NodeConfiguration, Node.Parts) async throws -> Void

    /// The settings that can be changed while the node runs.
    static let effects: [String: Effect] = {
        let timeouts: Effect = { configuration, parts in
            let timeouts: RequestTimeouts = configuration.execution.timeouts
            for shard in parts.group.executors.indices {
                try await parts.group.run(on: shard) { $0.take(timeouts) }
            }
        }
        let streams: Effect = { configuration, parts in
            let settings: StreamSettings = configuration.streams
            await parts.streams.source.setThroughput(
                bytesPerSecond: settings.bytesPerSecond, interDatacenter: settings.interDatacenterBytesPerSecond)
        }
        let views: Effect = { configuration, parts in await parts.views.take(configuration.views) }
        let audit: Effect = { configuration, parts in try await parts.audit.take(configuration) }
        let others: [String: Effect] = [
            "read_request_timeout": timeouts, "range_request_timeout": timeouts, "write_request_timeout": timeouts,
            "counter_write_request_timeout": timeouts, "cas_contention_timeout": timeouts,
            "truncate_request_timeout": timeouts, "request_timeout": timeouts,
            "compaction_throughput": { configuration, parts in
                parts.engine.setCompactionThroughput(configuration.storage.compactionByteCountPerSecond)
            },
            "repair_throughput": { configuration, parts in
                parts.engine.setHashThroughput(configuration.storage.hashByteCountPerSecond)
            },
            "view_build_throughput": views, "view_check_throughput": views,
            "sstable_verify_window": { configuration, parts in
                try await parts.engine.setPatrol(windowSeconds: configuration.storage.verifyWindowSeconds)
            },
            "continuous_repair": { configuration, parts in
                guard let running = parts.repair.current else {
                    throw AdminFailure.unavailable("The node is starting.")
                }
                running.continuous.setEnabled(configuration.boolean("continuous_repair"))
                await parts.views.take(configuration.views)
            },
            "snapshot_links_per_second": { configuration, parts in
                parts.engine.setSnapshotPace(linksPerSecond: configuration.integer("snapshot_links_per_second"))
            },
            "incremental_backups": { configuration, parts in
                try await parts.engine.setBackups(configuration.boolean("incremental_backups"))
            },
            "hinted_handoff_enabled": { configuration, parts in
                await parts.hints.setEnabled(configuration.boolean("hinted_handoff_enabled"))
            },
            "hinted_handoff_throttle": { configuration, parts in
                await parts.delivery.setThrottle(bytesPerSecond: configuration.hints.throttleBytesPerSecond)
            },
            "max_hint_window": { configuration, parts in parts.hints.setWindow(configuration.hints.window) },
            "batchlog_replay_throttle": { configuration, parts in
                parts.coordination.batchLog.setThrottle(
                    bytesPerSecond: configuration.batchLog.throttleBytesPerSecond)
            },
            "slow_query_log_timeout": { configuration, parts in parts.setSlowThreshold(configuration) },
            "stream_throughput_outbound": streams, "inter_dc_stream_throughput_outbound": streams,
        ]
        return others.merging(Settings.audit.map { ($0.name, audit) }) { effect, _ in effect }
            .merging(Settings.guardrails.map { ($0.name, guardrails) }) { effect, _ in effect }
    }()

    static let guardrails: Effect = { configuration, parts in
        try await parts.group.publish(try configuration.guardrails())
    }
}
