import AdminProtocol
import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// One node's task in a backup. It captures all tables first, so that the upload is independent of later ring and
/// schema changes.
struct NodeBackup {
    /// The `stage` of a task's input. All nodes finish one before any starts the next. Before format 15, a `BackupHold` is followed
    /// by one task without a stage.
    enum Stage: String, CaseIterable {
        case record, capture, stop, upload

        init?(_ input: JSONValue) { self.init(rawValue: input["stage"].plainText) }
    }

    /// What the stages pass on. Confined to loop 0; `Sendable` is unchecked for that reason.
    final class State: @unchecked Sendable {
        let tail: BackupTail
        fileprivate var waiting: [Captured] = []
        fileprivate var microseconds: (started: Int64, captured: Int64) = (0, 0)

        init(_ context: BackupContext) { self.tail = BackupTail(context) }

        func discard() {
            tail.cancel()
            waiting = []
        }
    }

    fileprivate struct Captured {
        let table: TableDefinition
        let owned: TokenRanges
        let complete: TokenRanges
        let truncation: Int64
        let files: [BackupCapture.File]
    }

    private let task: NodeTask
    private let context: BackupContext

    /// Each upload holds one part in memory.
    private static let concurrentUploadCount: Int = 2

    init(_ task: NodeTask) {
        self.task = task
        self.context = task.context
    }

    func perform() async throws -> JSONValue {
        guard let state = task.backup else { throw BackupError.unavailable("The node has restarted.") }
        let stage: Stage? = Stage(task.input)
        if stage == .record {
            try await state.tail.start(task)
            return .null
        }
        let order: BackupOrder = try BackupOrder(json: task.input)
        if stage == .upload {
            task.hold?.release()
            // A cancellation discards the captured files.
            try Task.checkCancellation()
            return try await upload(state, order)
        }
        let catalog: BackupCatalog = try await readCatalog(order.catalog)
        if stage != .stop {
            let startedMicroseconds: Int64 = context.now
            state.waiting = try await capture(catalog, order).reversed()
            state.microseconds = (startedMicroseconds, context.now)
        }
        task.hold?.release()
        // A cancellation releases the hold early.
        try Task.checkCancellation()
        if stage == .capture { return .null }
        try await state.tail.finish(task, of: catalog)
        if !state.tail.segments.isEmpty { _ = try requireUnchangedMetadata(catalog, order) }
        try Task.checkCancellation()
        return stage == .stop ? .null : try await upload(state, order)
    }

    private func upload(_ state: State, _ order: BackupOrder) async throws -> JSONValue {
        var waiting: [Captured] = exchange(&state.waiting, with: [])
        let uploader: SSTableUploader = try await SSTableUploader(task, earlier: order.earlier)
        for file in waiting.flatMap(\.files) { uploader.expect(file) }
        var tables: [BackupPart.Table] = []
        var warnings: [String] = state.tail.warnings
        var sentByteCount: Int = 0
        // Pop each table off the list, so that a compaction can delete its SSTables once they are uploaded.
        while let captured = waiting.popLast() {
            let uploads: [SSTableUploader.Upload?] = try await context.host.map(
                captured.files, width: NodeBackup.concurrentUploadCount
            ) {
                try await uploader.store($0)
            }
            let corrupt: TokenRanges = TokenRanges(zip(captured.files, uploads).filter { $1 == nil }.map(\.0.tokens))
            let complete: TokenRanges = captured.complete.subtracting(corrupt)
            sentByteCount += uploads.reduce(0) { $0 + ($1?.sentByteCount ?? 0) }
            tables.append(
                BackupPart.Table(
                    id: captured.table.id, complete: complete, truncation: captured.truncation,
                    files: uploads.compactMap { $0?.file }))
            guard complete != captured.owned else { continue }
            warnings.append(
                "Node \(context.name(of: context.local)) has incomplete or corrupt data of \(captured.table.keyspace)."
                    + "\(captured.table.name) for \(captured.owned.subtracting(complete).summary).")
        }
        let part: BackupPart = BackupPart(
            node: context.local, startedMicroseconds: state.microseconds.started,
            capturedMicroseconds: state.microseconds.captured,
            sentByteCount: sentByteCount,
            warnings: warnings, tables: tables, tail: state.tail.segments, truncatedTables: state.tail.truncatedTables)
        let key: String = uploader.layout.part(of: task.job.id, unique: context.newID())
        let isSplit: Bool = try context.current().formats >= .disasterRecovery
        let stored: BackupPart =
            isSplit
            ? try await task.repository.storingFileLists(of: part) {
                uploader.layout.fileList(of: task.job.id, unique: context.newID())
            } : part
        return try await task.repository.put(key, document: stored).json
    }

    /// Reading what the driver wrote also proves that both see the same destination.
    private func readCatalog(_ object: BackupObject) async throws -> BackupCatalog {
        do {
            return try BackupCatalog(decoding: try await task.repository.read(object))
        } catch ObjectStoreError.notFound {
            throw task.unsharedDestination
        }
    }

    private func capture(_ catalog: BackupCatalog, _ order: BackupOrder) async throws -> [Captured] {
        let metadata: ClusterMetadata = try requireUnchangedMetadata(catalog, order)
        let topology: Topology = Topology(metadata, local: context.local)
        var all: [Captured] = []
        for keyspace in catalog.schema.sortedKeyspaces {
            let owned: TokenRanges = try topology.tokens(of: context.local, in: keyspace)
            let missed: TokenRanges = metadata.handovers[keyspace.name, context.local].tokens(where: \.isUnconfirmed)
            for table in keyspace.backedUpTables where !owned.isEmpty {
                try Task.checkCancellation()
                all.append(try await capture(table, owned, missed: missed))
            }
        }
        _ = try requireUnchangedMetadata(catalog, order)
        return all
    }

    private func capture(_ table: TableDefinition, _ owned: TokenRanges, missed: TokenRanges) async throws -> Captured {
        let truncations: TruncationTimes = context.coordination.services.truncations
        let stamp: Int64 = truncations.started(table.id)
        guard truncations.finished(table.id) >= stamp || stamp < context.now - BackupPlan.truncationMicroseconds,
            let capture = try await context.engine.captureForBackup(table: table.id),
            truncations.started(table.id) == stamp
        else {
            throw BackupError.unavailable("The table \(table.keyspace).\(table.name) is being truncated or dropped.")
        }
        let complete: TokenRanges = owned.subtracting(capture.incompleteRanges.union(missed))
        var files: [BackupCapture.File] = capture.files
        files.removeAll { !complete.intersects($0.tokens) }
        #if PLANTS
        if InjectedBug.isEnabled(.backupOmitsRange) { files.removeAll { $0.tokens.lowerBound.value < 0 } }
        #endif
        return Captured(table: table, owned: owned, complete: complete, truncation: stamp, files: files)
    }

    /// Returns the current metadata. Throws if its placement or table definitions differ from the driver's.
    private func requireUnchangedMetadata(_ catalog: BackupCatalog, _ order: BackupOrder) throws(BackupError)
        -> ClusterMetadata
    {
        let metadata: ClusterMetadata = try context.current()
        guard metadata.placementEpoch == order.placementEpoch else { throw .unavailable("The ring is changing.") }
        for table in catalog.tables where metadata.schema.table(table.keyspace, table.name) != table {
            throw .unavailable("The table \(table.keyspace).\(table.name) is being altered or dropped.")
        }
        return metadata
    }
}
