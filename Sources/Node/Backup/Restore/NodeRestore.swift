import AdminProtocol
import Archiving
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// One replica's task in a restore: durably loads its tokens from every intact backed-up replica into the staging
/// tables. Runs on loop 0.
struct NodeRestore {
    private let task: NodeTask
    private let source: RestoreSource
    private let ledger: RestoreStaging.Ledger
    private var tables: [(definition: TableDefinition, source: UUID, tokens: TokenRanges)] = []
    private var context: BackupContext { task.context }

    static func input(_ source: RestoreSource, _ share: RestorePlacement.Share) -> JSONValue {
        let tokens: [JSONValue.Member] = share.sorted { $0.key < $1.key }.map {
            JSONValue.Member(name: $0.key, value: .tokens($0.value))
        }
        return .record([
            "backup": .id(source.contents.manifest.id), "archive": source.archive?.json ?? .null,
            "tokens": .object(tokens),
        ])
    }

    init(_ task: NodeTask) async throws {
        let input: JSONRecord = try JSONRecord(task.input)
        self.task = task
        self.source = try await RestoreSource(
            task.job.request.scope, backup: try input.id("backup"),
            archive: try input["archive"].map { try ArchivePlan(json: $0) }, in: task.repository)
        self.ledger = try task.context.staging.ledger(of: task.job.id)
        let share: JSONRecord = try JSONRecord(task.input["tokens"])
        for table in ledger.staged.tables where share[table.keyspace] != nil {
            tables.append((table, ledger.staged.source(of: table), try share.tokens(table.keyspace)))
        }
    }

    func perform() async throws -> JSONValue {
        try await context.staging.whileStaged(task.job.id) {
            for table in tables { try await context.engine.createTable(table.definition.forStaging, isLogged: false) }
            // The backup may have counts under this node's counter ID, in several versions.
            try await context.engine.renewLossSalts(of: tables.map(\.definition).filter(\.isCounter).map(\.id))
        }
        for (table, id, tokens) in tables {
            for (part, copy) in source.replicas(of: id) {
                let neededTokens: TokenRanges = missing(tokens, of: table.id, in: copy, from: part.node)
                for file in copy.files where neededTokens.intersects(file.tokens) {
                    task.progress.expect(file.object.byteCount)
                }
            }
        }
        for (table, id, tokens) in tables {
            try source.requireCoverage(of: id, in: tokens, corrupt: ledger.corrupt)
            for (part, copy) in source.replicas(of: id) {
                try await load(tokens, of: table.id, in: copy, from: part.node)
            }
        }
        if let archive = source.archive { try await replay(archive) }
        let problems: [String] = source.contents.problems + ledger.corrupt.values.sorted()
        return .record([
            "byte_count": .integer(ledger.downloadedByteCount),
            "warnings": .texts(problems.map { "\($0) Other copies were used." } + ledger.archiveWarnings),
        ])
    }

    /// Returns the tokens for which a backed-up replica is complete and has not been loaded yet.
    private func missing(_ tokens: TokenRanges, of table: UUID, in copy: BackupPart.Table, from node: NodeID)
        -> TokenRanges
    {
        copy.complete(without: Set(ledger.corrupt.keys)).intersection(tokens)
            .subtracting(ledger.loaded[table]?[node] ?? TokenRanges.none)
    }

    private func load(_ tokens: TokenRanges, of table: UUID, in copy: BackupPart.Table, from node: NodeID) async throws
    {
        while case let neededTokens = missing(tokens, of: table, in: copy, from: node), !neededTokens.isEmpty {
            let files: [BackupPart.File] = copy.files.filter { neededTokens.intersects($0.tokens) }
            do {
                try await ReplicaDownload(task: task, table: table, neededTokens: neededTokens).load(files)
                let before: TokenRanges = ledger.loaded[table]?[node] ?? TokenRanges.none
                ledger.loaded[table, default: [:]][node] = before.union(neededTokens)
                for file in files { ledger.downloadedByteCount &+= file.object.byteCount }
            } catch let corrupt as ReplicaDownload.CorruptObject {
                ledger.corrupt[corrupt.key] = corrupt.reason
                try source.requireCoverage(of: copy.id, in: tokens, corrupt: ledger.corrupt)
            }
        }
    }

    private func replay(_ archive: ArchivePlan) async throws {
        var neededTokens: [UUID: TokenRanges] = [:]
        var targets: [UUID: UUID] = [:]
        for (table, id, tokens) in tables {
            let rest: TokenRanges = tokens.subtracting(ledger.replayed[table.id] ?? TokenRanges.none)
            if !rest.isEmpty { (neededTokens[id], targets[id]) = (rest, table.id) }
        }
        if neededTokens.isEmpty { return }
        let warnings: [String] = try await archive.replay(task.repository, tables: neededTokens) { batch in
            let byteCount: Int = batch.byteCount
            try await task.throttle.acquire(byteCount)
            ledger.downloadedByteCount &+= byteCount
            try await context.staging.whileStaged(task.job.id) { try await apply(batch, to: targets) }
        }
        ledger.archiveWarnings += warnings
        // Staging tables bypass the commit log.
        try await context.engine.flush(tables: tables.map(\.definition.id))
        for (table, _, tokens) in tables { ledger.replayed[table.id] = tokens }
    }

    private func apply(_ batch: ReplayBatch, to targets: [UUID: UUID]) async throws {
        do {
            try await batch.apply(to: targets, on: context.coordination.replica)
        } catch is ReplayBatch.UnknownTable {
            throw BackupError.corrupt("The archive returned a write to another table.")
        }
    }
}
