import AdminProtocol
import Cluster
import DataModel
import Environment
import NodeRuntime
import Synchronization

/// Limits a node to one cluster repair at a time. Holds its operation, and its checkpoint until it completes.
final class ClusterRepairSlot: Sendable {
    private static let magic: UInt32 = 0x4D4C_5243
    private static let lockPollInterval: Duration = .milliseconds(10)

    private let operation: Mutex<Job?> = Mutex(nil)
    private let isFileInUse: Atomic<Bool> = Atomic(false)

    var running: Job? { operation.withLock { $0?.hasEnded == false ? $0 : nil } }

    /// Starts an operation. Throws if one is already running.
    func claim(_ begin: () -> Job) throws(AdminFailure) -> Job {
        let started: Job? = operation.withLock { operation in
            if operation?.hasEnded == false { return nil }
            operation = begin()
            return operation
        }
        guard let started else {
            throw .unavailable(
                "A cluster repair is already running on this node. 'nodetool repair --resume' follows it, and "
                    + "'nodetool repair_admin' can cancel it.")
        }
        return started
    }

    /// Returns nil if no cluster repair is unfinished.
    func load(_ services: any RepairServices) async throws(AdminFailure) -> RepairCheckpoint? {
        do {
            guard let bytes = try await withFile(services, { try await $0.load() }), !bytes.isEmpty else { return nil }
            return try RepairCheckpoint(decoding: bytes.span.bytes)
        } catch {
            var cause: String = "\(error)"
            // Drop that error's advice to replace the node: it is meant for files that the node cannot do without.
            if case MetadataError.corrupt(let path, let reason) = error { cause = "\(path) is corrupt (\(reason))" }
            throw .unavailable(
                "The progress of the last cluster repair cannot be read: \(cause). Start again with "
                    + "'nodetool repair --cluster'.")
        }
    }

    /// - Parameter checkpoint: nil once the repair has completed.
    func save(_ checkpoint: RepairCheckpoint?, _ services: any RepairServices) async throws(AdminFailure) {
        do { try await withFile(services) { try await $0.store(checkpoint?.encoded() ?? []) } } catch {
            throw .unavailable("The progress of the cluster repair cannot be saved: \(error). Check this node's disk.")
        }
    }

    /// Describes the unfinished repair; null if there is none.
    func status(_ services: any RepairServices) async -> JSONValue {
        do throws(AdminFailure) {
            guard let checkpoint = try await load(services) else { return .null }
            return .record([
                "running": .boolean(running != nil), "ranges": .integer(checkpoint.rangeCount),
                "ranges_done": .integer(checkpoint.doneRangeCount),
                "started_seconds_ago": .big(max(0, services.host.time.wallSeconds &- checkpoint.startedAtSeconds)),
            ])
        } catch { return .record(["error": .string(error.reason)]) }
    }

    /// Serializes access to the record, because even loading it may write.
    private func withFile<Value: Sendable>(
        _ services: any RepairServices, _ body: (DurableRecord) async throws -> Value
    ) async throws -> Value {
        while isFileInUse.exchange(true, ordering: .acquiring) {
            try await services.host.time.sleep(for: ClusterRepairSlot.lockPollInterval)
        }
        defer { isFileInUse.store(false, ordering: .releasing) }
        return try await body(
            DurableRecord(
                disk: services.host.disk, directory: services.repair.directory, name: "cluster-repair",
                magic: ClusterRepairSlot.magic))
    }
}
