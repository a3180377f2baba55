import Archiving
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Archives the writes of one node while the cluster captures its tables. A restore replays them, which completes the
/// transactions and logged batches that the SSTables have in part (docs/decisions/backup.md).
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class BackupTail: @unchecked Sendable {
    private let context: BackupContext
    private let buffer: ArchiveBuffer
    private var tables: [TableDefinition] = []
    private var initialTruncations: [(started: Int64, finished: Int64)] = []
    private var emptiedTables: Set<UUID> = []
    private var uploads: (any BackgroundWork)?
    private var failure: (any Error)?
    private var isStopped: Bool = false
    private var hasOverflowed: Bool = false
    private(set) var segments: [BackupObject] = []
    /// A restore ignores all tails for these tables.
    private(set) var truncatedTables: [UUID] = []
    private(set) var warnings: [String] = []

    /// Begins each warning that a restore repeats.
    static let warningPrefix: String = "The backup may have parts of transactions or logged batches"

    init(_ context: BackupContext) {
        self.context = context
        self.buffer = ArchiveBuffer(
            context.coordination.replica.slices, clock: context.coordination.services.clock.data)
    }

    /// Starts recording, and returns once everything that had begun unrecorded is recorded or finished.
    func start(_ task: NodeTask) async throws {
        let coordination: NodeCoordination = context.coordination
        tables = BackupCatalog(of: try context.current(), scope: task.job.request.scope).tables
        initialTruncations = truncations
        buffer.setTables(Set(tables.map(\.id)))
        for replica in coordination.replica.shards {
            if isStopped { throw CancellationError() }
            await replica.store.loop.value { [buffer] in
                replica.recorders.tails.append(buffer)
                ArchiveTap.install(on: replica, coordination.services.truncations)
            }
        }
        uploads = context.host.background.run("upload a backup's tail", on: context.host.loops[0]) { [self] in
            do {
                while !isStopped {
                    await buffer.due.wait()
                    if !isStopped { try await upload(task) }
                }
            } catch { failure = error }
        }
        let hasAllBatches: Bool = try await coordination.batchLog.forEachStoredBatch {
            coordination.replica.shards[0].record($0, in: [buffer])
        }
        if !hasAllBatches { warn("a part of the batchlog cannot be read") }
        do { try await context.consensus.transactions.sweeper.settle(Set(tables.map(\.id))) } catch { warn("\(error)") }
    }

    /// Call after all nodes have captured their tables.
    func finish(_ task: NodeTask, of catalog: BackupCatalog) async throws {
        stop()
        for table in BackupCatalog(of: try context.current(), scope: task.job.request.scope).tables
        where catalog.schema.table(table.keyspace, table.name) == nil {
            warn("the table \(table.keyspace).\(table.name) was created during the capture, and is not included")
        }
        await uploads?.wait()
        if let failure { throw failure }
        try await upload(task)
        if hasOverflowed {
            warn("writes arrived faster than the destination took them")
            _ = drain()
        }
        // The tail has no order with respect to a truncation.
        for (table, stamps) in zip(tables, zip(initialTruncations, truncations))
        where stamps.0 != stamps.1 {
            // A node that joins also adopts the stamps of old truncations.
            guard
                emptiedTables.contains(table.id) || [stamps.0, stamps.1].contains(where: { $0.started > $0.finished })
            else { continue }
            truncatedTables.append(table.id)
            warn("the table \(table.keyspace).\(table.name) was truncated during the capture")
        }
    }

    func cancel() {
        stop()
        uploads?.cancel()
    }

    func waitForUploads() async { await uploads?.wait() }

    private func stop() {
        if exchange(&isStopped, with: true) { return }
        buffer.due.signal()
        for replica in context.coordination.replica.shards {
            replica.store.loop.execute { [buffer, context] in
                replica.recorders.tails.removeAll { $0 === buffer }
                ArchiveTap.install(on: replica, context.coordination.services.truncations)
            }
        }
    }

    private var truncations: [(started: Int64, finished: Int64)] {
        let times: TruncationTimes = context.coordination.services.truncations
        return tables.map { (times.started($0.id), times.finished($0.id)) }
    }

    private func drain() -> ArchiveBuffer.Batch {
        let batch: ArchiveBuffer.Batch = buffer.drain(through: 0)
        emptiedTables.formUnion(batch.events.filter { $0.kind == .truncation }.map(\.table))
        return batch
    }

    private func upload(_ task: NodeTask) async throws {
        // Writes after a gap would be restored without those before them.
        if hasOverflowed { return }
        var batch: ArchiveBuffer.Batch = drain()
        hasOverflowed = batch.lostFrom != .max
        if batch.blocks.isEmpty { return }
        let byteCount: Int = batch.blocks.reduce(0) { $0 + $1.count }
        defer { buffer.release(byteCount) }
        let key: String = BackupLayout(cluster: try context.current().clusterID).tail(
            of: task.job.id, unique: context.newID())
        segments.append(try await task.repository.put(key, await ArchiveSegment.encode(&batch.blocks, key: key)))
    }

    private func warn(_ reason: String) {
        let warning: String = "\(BackupTail.warningPrefix): on node \(context.name(of: context.local)), \(reason)."
        if !warnings.contains(warning) { warnings.append(warning) }
    }
}
