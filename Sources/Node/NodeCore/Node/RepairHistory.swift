package import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeRuntime
import Primitives
import Query
import Synchronization

/// Records a repair started by an operator, for the whole cluster to see. `system_distributed.parent_repair_history`
/// gets one row for the repair, and `repair_history` one for each of its ranges.
///
/// The history is only informational. A repair neither fails nor waits long if it cannot be written.
package final class RepairHistory: Sendable {
    private struct State {
        /// The IDs of tables, by range.
        var requested: [String: Set<UUID>] = [:]
        var repaired: [String: Set<UUID>] = [:]
        /// The number of consecutive failed writes.
        var failureCount = 0
    }

    private static let range =
        "INSERT INTO system_distributed.repair_history (keyspace_name, columnfamily_name, id, parent_id, range_begin, "
        + "range_end, coordinator, coordinator_port, participants, participants_v2, status, started_at, finished_at, "
        + "exception_message) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
    private static let start =
        "INSERT INTO system_distributed.parent_repair_history (parent_id, keyspace_name, columnfamily_names, "
        + "requested_ranges, started_at, options) VALUES (?, ?, ?, ?, ?, ?)"
    private static let success =
        "UPDATE system_distributed.parent_repair_history SET finished_at = ?, successful_ranges = ? WHERE parent_id = ?"
    private static let failure =
        "UPDATE system_distributed.parent_repair_history SET finished_at = ?, successful_ranges = ?, "
        + "exception_message = ?, exception_stacktrace = ? WHERE parent_id = ?"
    /// After this many consecutive failures, no more per-range rows are written.
    private static let failureLimit = 3
    private static let batchLimit: Int = 64

    private let group: ShardGroup
    private let metadata: MetadataLog
    private let host: Host
    private let local: NodeID
    private let isRecorded: Bool
    /// The placement epoch when the repair started.
    private let placementEpoch: UInt64?
    private let state = Mutex(State())

    /// Preview repairs are not recorded.
    package init(_ services: Node.Services, _ options: RepairOptions) {
        self.group = services.group
        self.metadata = services.metadata
        self.host = services.host
        self.local = NodeID(services.local.hostID)
        self.placementEpoch = services.metadata.current?.placementEpoch
        self.isRecorded = !options.repairStrategy.isPreview
    }

    package func begin(_ report: RepairReport, _ plan: RepairPlan) {
        guard isRecorded else { return }
        state.withLock { state in
            for target in plan.targets {
                state.requested[target.range.description, default: []].insert(target.table.id)
            }
        }
        let keyspaces: [String] = Set(plan.targets.map(\.table.keyspace)).sorted()
        let keyspace: String =
            report.options.keyspace.isEmpty ? keyspaces.joined(separator: ",") : report.options.keyspace
        let values: [TermValue] = [
            .bytes(report.id.bytes), RepairHistory.text(keyspace),
            RepairHistory.texts(Set(plan.targets.map(\.table.name))),
            RepairHistory.texts(Set(plan.targets.map(\.range.description))),
            RepairHistory.time(report.startedAtMicroseconds), RepairHistory.options(report.options),
        ]
        host.background.run("write down a repair", on: host.loops[0]) { [self] in
            await write(RepairHistory.start, values)
        }
    }

    package func finish(_ report: RepairReport) async {
        guard isRecorded else { return }
        // A range is successful only once all its tables are repaired on its current replicas.
        let hasSameReplicas: Bool = metadata.current?.placementEpoch == placementEpoch
        let ended: State = state.withLock { $0 }
        let repaired: Set<String> = Set(
            ended.repaired.filter { range, tables in
                report.state == .completed || hasSameReplicas && ended.requested[range]?.isSubset(of: tables) == true
            }.keys)
        let finishedAtMicroseconds: Int64 = report.startedAtMicroseconds + report.durationMilliseconds * 1_000
        let common: [TermValue] = [RepairHistory.time(finishedAtMicroseconds), RepairHistory.texts(repaired)]
        let id: TermValue = .bytes(report.id.bytes)
        if report.state == .completed {
            await write(RepairHistory.success, common + [id])
            return
        }
        let message: String =
            report.state == .cancelled
            ? "The repair was cancelled" : report.failureGroups.map(\.message).joined(separator: "; ")
        let failures: String = report.failures.joined(separator: "\n")
        await write(
            RepairHistory.failure, common + [RepairHistory.text(message), RepairHistory.text(failures), id])
    }

    package func note(_ ranges: [RepairedRange]) async {
        guard isRecorded else { return }
        var rest: ArraySlice<RepairedRange> = ranges[...]
        while let table = rest.first?.target.table.id {
            // The rows of a table are in one partition.
            let batch: [RepairedRange] = Array(
                rest.prefix(RepairHistory.batchLimit).prefix { $0.target.table.id == table })
            rest = rest.dropFirst(batch.count)
            for range in batch { count(range) }
            guard state.withLock({ $0.failureCount < RepairHistory.failureLimit }), let members = metadata.current
            else { continue }
            let inserts: String = String(repeating: RepairHistory.range + "; ", count: batch.count)
            let isWritten: Bool = await write(
                "BEGIN UNLOGGED BATCH \(inserts)APPLY BATCH", batch.flatMap { values(of: $0, members) })
            state.withLock { $0.failureCount = isWritten ? 0 : $0.failureCount + 1 }
        }
    }

    private func count(_ range: RepairedRange) {
        let (name, table): (String, UUID) = (range.target.range.description, range.target.table.id)
        state.withLock { state in
            if range.failure == nil {
                state.repaired[name, default: []].insert(table)
            } else {
                // It may have succeeded before the repair was resumed.
                state.repaired[name]?.remove(table)
                state.requested[name]?.insert(table)
            }
        }
    }

    private func values(of range: RepairedRange, _ members: ClusterMetadata) -> [TermValue] {
        let target: RepairTarget = range.target
        let addresses: [SocketAddress] = target.replicas.compactMap { members.member($0)?.internode }
        let localAddress: SocketAddress = members.member(local)?.internode ?? .loopback(port: 0)
        return [
            RepairHistory.text(target.table.keyspace), RepairHistory.text(target.table.name),
            .bytes(host.makeID(at: range.endedAtMicroseconds).bytes), .bytes(range.job.bytes),
            RepairHistory.text(target.range.start.description), RepairHistory.text(target.range.end.description),
            .bytes(localAddress.host), RepairHistory.int(Int32(localAddress.port)),
            .bytes(CollectionValue.set(addresses.map(\.host), of: .inet)),
            RepairHistory.texts(Set(addresses.map(\.description))),
            RepairHistory.text(range.failure == nil ? "SUCCESS" : "FAILED"),
            RepairHistory.time(range.startedAtMicroseconds), RepairHistory.time(range.endedAtMicroseconds),
            range.failure.map { RepairHistory.text($0.message { NodeRepair.name(of: $0, in: members) }) } ?? .unset,
        ]
    }

    /// Returns false if the write failed.
    @discardableResult
    private func write(_ text: String, _ values: [TermValue]) async -> Bool {
        do {
            try await group.run(on: 0) { executor in
                let statement = try executor.parse(text, keyspace: nil)
                _ = try await executor.execute(statement, values, RequestContext(consistency: .one))
            }
            return true
        } catch {
            // The repair itself is unaffected.
            return false
        }
    }

    private static func text(_ value: String) -> TermValue { .bytes(Array(value.utf8)) }

    private static func texts(_ values: Set<String>) -> TermValue {
        .bytes(CollectionValue.set(values.map { Array($0.utf8) }, of: .text))
    }

    private static func int(_ value: Int32) -> TermValue {
        .bytes(withUnsafeBytes(of: value.bigEndian) { Array($0) })
    }

    private static func time(_ microseconds: Int64) -> TermValue {
        .bytes(withUnsafeBytes(of: (microseconds / 1_000).bigEndian) { Array($0) })
    }

    /// Encodes the options under Cassandra's names.
    private static func options(_ options: RepairOptions) -> TermValue {
        let named: [(String, String)] = [
            ("parallelism", options.parallelism.rawValue), ("primaryRange", String(options.isPrimaryOnly)),
            ("incremental", String(options.kind == .incremental)), ("jobThreads", String(options.jobCount)),
            ("dataCenters", options.datacenters.joined(separator: ",")),
            ("hosts", options.hosts.map(\.description).joined(separator: ",")),
            ("forceRepair", String(options.isForced)),
        ]
        return .bytes(
            CollectionValue.map(
                named.map { (key: Array($0.0.utf8), value: Array($0.1.utf8)) }, keyType: .text))
    }
}
