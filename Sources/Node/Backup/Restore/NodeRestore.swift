import AdminProtocol
import AntiEntropy
import Archiving
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives
import Storage

/// One replica's task in a restore: durably loads its tokens from every intact backed-up replica into the staging
/// tables. Runs on loop 0.
///
/// A first task downloads only this node's part of a `DownloadDivision`. The second takes the rest from the nodes that
/// have finished theirs, and downloads whatever is still missing.
struct NodeRestore {
    private typealias Copy = (node: NodeID, copy: BackupPart.Table, tokens: TokenRanges)

    private let task: NodeTask
    private let source: RestoreSource
    private let ledger: RestoreStaging.Ledger
    private let division: DownloadDivision
    private var space: DiskLedger { task.context.engine.ledger }
    /// The nodes that have all of their parts. Nil in the first task.
    private let ready: [NodeID]?
    private var tables: [(definition: TableDefinition, source: UUID, tokens: TokenRanges)] = []
    /// A large copy is loaded in up to 16 parts of at least this size, each of which survives a failure.
    private static let partByteCount: Int = 4 << 30

    private var context: BackupContext { task.context }

    static func input(
        _ source: RestoreSource, _ share: RestorePlacement.Share, _ division: DownloadDivision, ready: [NodeID]?,
        estimate archivedByteCount: Int? = nil
    ) -> JSONValue {
        let tokens: [JSONValue.Member] = share.sorted { $0.key < $1.key }.map {
            JSONValue.Member(name: $0.key, value: .tokens($0.value))
        }
        return .record([
            "backup": .id(source.contents.manifest.id), "archive": source.archive?.json ?? .null,
            "tokens": .object(tokens), "division": division.json, "ready": ready.map { .nodes($0) } ?? .null,
            "estimate": .optional(archivedByteCount),
        ])
    }

    static func source(of task: NodeTask) async throws -> RestoreSource {
        let input: JSONRecord = try JSONRecord(task.input)
        return try await RestoreSource(
            task.job.request, backup: try input.id("backup"), archive: try input.optionalReport("archive"),
            in: task.repository)
    }

    init(_ task: NodeTask) async throws {
        let input: JSONRecord = try JSONRecord(task.input)
        self.task = task
        self.source = try await NodeRestore.source(of: task)
        self.ledger = try task.context.staging.ledger(of: task.job.id)
        self.division = try DownloadDivision(json: task.input["division"])
        self.ready = input["division"] == nil ? [] : input["ready"] == nil ? nil : try input.nodes("ready")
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
        // A node that cannot read every file list would divide the copies differently.
        for peer in ready ?? [] where peer != context.local && source.contents.problems.isEmpty {
            try await merge(from: peer)
        }
        do {
            try await download()
            if ready != nil, task.job.request.salvages { try await salvage() }
            if ready != nil { try await replay() }
        } catch  where BackupError(error).kind == .unavailable && !(error is CancellationError) {
            // A full disk ends the job, which frees its space.
            try await space.require(0)
            throw error
        }
        let lost: [JSONValue.Member] = tables.compactMap { table in
            ledger.salvaged[table.definition.id].map {
                JSONValue.Member(name: "\(table.definition.keyspace).\(table.definition.name)", value: .tokens($0.lost))
            }
        }
        let problems: [String] = source.contents.problems + ledger.corrupt.values.sorted()
        return .record([
            "byte_count": .integer(ledger.downloadedByteCount), "is_intact": .boolean(problems.isEmpty),
            "warnings": .texts(
                problems.map { task.job.request.salvages ? $0 : "\($0) Other copies were used." }
                    + ledger.archiveWarnings), "lost": .object(lost),
        ])
    }

    /// Returns the backed-up replicas of a table, each with those of `tokens` that `node` downloads, or all for nil.
    private func copies(of table: TableDefinition, _ id: UUID, _ tokens: TokenRanges, for node: NodeID?) -> [Copy] {
        let replicas: [(part: BackupPart, copy: BackupPart.Table)] = source.replicas(of: id)
        let parts: [TokenRanges]? = node.map {
            division.tokens(of: $0, in: table.keyspace, among: replicas.map { $0.copy.complete(without: []) })
        }
        return replicas.enumerated().map { ($1.part.node, $1.copy, parts?[$0].intersection(tokens) ?? tokens) }
    }

    private func download() async throws {
        let all: [[Copy]] = tables.map {
            copies(of: $0.definition, $0.source, $0.tokens, for: ready == nil ? context.local : nil)
        }
        for (table, copies) in zip(tables, all) {
            for (node, copy, tokens) in copies {
                let neededTokens: TokenRanges = missing(tokens, of: table.definition.id, in: copy, from: node)
                for file in copy.files where neededTokens.intersects(file.tokens) {
                    task.progress.expect(copy.byteCount(of: file, in: neededTokens))
                }
            }
        }
        for (table, copies) in zip(tables, all) {
            try source.requireCoverage(of: table.source, in: table.tokens, corrupt: ledger.corrupt)
            for (node, copy, tokens) in copies {
                let byteCount: Int = copy.files.reduce(0) { $0 &+ copy.byteCount(of: $1, in: tokens) }
                let count: Int =
                    try context.current().formats >= .rangeStates ? min(16, byteCount / NodeRestore.partByteCount) : 1
                for part in tokens.intersection(copy.complete).split(into: count) {
                    try await load(part, of: table.definition.id, in: copy, from: node)
                }
            }
            try source.requireCoverage(of: table.source, in: table.tokens, corrupt: ledger.corrupt)
        }
    }

    /// Fetches what differs in the copies that a peer has downloaded. If the peer fails, they stay missing.
    private func merge(from peer: NodeID) async throws {
        guard division.groups.contains(where: { $0.nodes.contains(peer) }) else { return }
        for (table, id, tokens) in tables where context.liveness.isAlive(peer) {
            let wanted: [Copy] = copies(of: table, id, tokens, for: peer).filter { !$0.copy.files.isEmpty }
            let ranges: TokenRanges = TokenRanges(
                wanted.flatMap { missing($0.tokens, of: table.id, in: $0.copy, from: $0.node).runs })
            // Tokens without any rows are pulled apart from the others, so that they are copied and not compared.
            let started: TokenRanges = TokenRanges((ledger.loaded[table.id] ?? [:]).values.flatMap(\.runs))
            for part in [ranges.subtracting(started), ranges.intersection(started)] where !part.isEmpty {
                do {
                    let result: SalvagedRanges = try await context.streams.salvage(
                        table.id, part, from: peer, title: "restore", willAcceptIncomplete: nil)
                    try await space.require(0)
                    guard result.lacking.isEmpty else { continue }
                } catch let failure as StreamFailure {
                    context.log.warning(
                        "Cannot compare restored rows with a replica; downloading them instead",
                        metadata: ["reason": "\(failure)"])
                    return
                }
                try await context.staging.noteLoaded(
                    wanted.map { ($0.node, $0.tokens.intersection(part)) }, of: table.id, job: task.job.id)
            }
        }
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
                let startByteCount: Int = task.throttle.acquiredByteCount
                try await ReplicaDownload(
                    task: task, table: table, copy: copy, neededTokens: neededTokens
                ).load(files)
                try await context.staging.noteLoaded([(node, neededTokens)], of: table, job: task.job.id)
                ledger.downloadedByteCount &+= task.throttle.acquiredByteCount - startByteCount
                task.progress.noteAdvance()
            } catch let corrupt as ReplicaDownload.CorruptObject {
                ledger.corrupt[corrupt.key] = corrupt.reason
                try source.requireCoverage(of: copy.id, in: tokens, corrupt: ledger.corrupt)
            }
        }
    }

    /// Loads the readable parts of damaged copies, where the intact ones are too few.
    private func salvage() async throws {
        let saved: [UUID: TableDefinition] = source.catalog.tables.reduce(into: [:]) { $0[$1.id] = $1 }
        for (table, id, tokens) in tables where source.archive?.usesBase(id) ?? true {
            let earlier: (done: TokenRanges, lost: TokenRanges) = ledger.salvaged[table.id] ?? (.none, .none)
            guard let original = saved[id],
                case let uncovered = try source.contents.uncovered(original, without: Set(ledger.corrupt.keys))
                    .intersection(tokens).subtracting(earlier.done), !uncovered.isEmpty
            else { continue }
            var intact: [TokenRanges] = []
            for (part, copy) in source.replicas(of: id) {
                let wanted: TokenRanges = copy.complete.intersection(uncovered).subtracting(
                    ledger.loaded[table.id]?[part.node] ?? .none)
                intact.append(
                    copy.complete.subtracting(
                        try await CopySalvage(task: task, table: table.id, copy: copy).load(wanted)))
            }
            let lost: TokenRanges = try source.contents.manifest.coverage(of: original.keyspace).uncovered(by: intact)
                .intersection(uncovered)
            ledger.salvaged[table.id] = (earlier.done.union(uncovered), earlier.lost.union(lost))
            task.progress.noteAdvance()
        }
    }

    /// Replays the tails of the backup, and then the archive.
    private func replay() async throws {
        if source.archive == nil, source.contents.parts.allSatisfy(\.tail.isEmpty) { return }
        var neededTokens: [UUID: TokenRanges] = [:]
        var targets: [UUID: UUID] = [:]
        for (table, id, tokens) in tables {
            let rest: TokenRanges = tokens.subtracting(ledger.replayed[table.id] ?? TokenRanges.none)
            if !rest.isEmpty { (neededTokens[id], targets[id]) = (rest, table.id) }
        }
        if neededTokens.isEmpty { return }
        let progress: ArchivePlan.Progress =
            ledger.replay.flatMap { $0.tokens == neededTokens ? $0.progress : nil } ?? ArchivePlan.Progress()
        let resumed: [ArchiveKeys: Int64] = progress.next
        ledger.replay = (neededTokens, progress)
        defer { if progress.next != resumed { task.progress.noteAdvance() } }
        var unflushedByteCount: Int = 0
        func write(_ batch: ReplayBatch) async throws {
            let byteCount: Int = batch.byteCount
            // Memtables take their disk space only later.
            unflushedByteCount += byteCount
            if try await space.available() < unflushedByteCount {
                try await context.engine.flush(tables: tables.map(\.definition.id))
                try await space.require(byteCount)
                unflushedByteCount = byteCount
            }
            try await task.throttle.acquire(byteCount)
            ledger.downloadedByteCount &+= byteCount
            try await context.staging.whileStaged(task.job.id) { try await apply(batch, to: targets) }
        }
        let truncated: Set<UUID> = Set(source.contents.parts.flatMap(\.truncatedTables))
        try await replayTails(
            neededTokens.filter { !truncated.contains($0.key) && source.archive?.usesBase($0.key) ?? true }, write)
        let warnings: [String] =
            try await source.archive?.replay(
                task.repository, tables: neededTokens, progress: progress, salvages: task.job.request.salvages, write)
            ?? []
        ledger.archiveWarnings += warnings
        // Staging tables bypass the commit log.
        try await context.engine.flush(tables: tables.map(\.definition.id))
        for (table, _, tokens) in tables { ledger.replayed[table.id] = tokens }
    }

    private func replayTails(_ neededTokens: [UUID: TokenRanges], _ write: (ReplayBatch) async throws -> Void)
        async throws
    {
        // Nodes stop recording at different times, so a later transaction may lack one that it has read.
        let end: Int64 = source.contents.manifest.capturedMicroseconds + 1
        let filter: ReplayFilter = ReplayFilter(source.catalog.tables, tokens: neededTokens, times: Int64.min..<end)
        for part in source.contents.parts where !neededTokens.isEmpty {
            for object in part.tail {
                var segment: ArchiveSegment
                do {
                    segment = try await ArchivePlan.segment(
                        object.key, byteCount: object.byteCount, in: task.repository)
                } catch  where BackupError(error).kind == .corrupt {
                    ledger.archiveWarnings.append(
                        "\(BackupTail.warningPrefix), unless other replicas have recorded them. \(error)")
                    break
                }
                try await filter.replay(&segment, key: object.key, of: task.repository, write)
            }
        }
    }

    private func apply(_ batch: ReplayBatch, to targets: [UUID: UUID]) async throws {
        do {
            try await batch.apply(to: targets, on: context.coordination.replica)
        } catch is ReplayBatch.UnknownTable {
            throw BackupError.corrupt("The archive returned a write to another table.")
        }
    }
}
