import AdminProtocol
import Cluster
import DataModel
import Environment
import Primitives
import Storage

extension DiskLedger {
    /// The bytes that a restore may still add.
    func available() async throws(StorageError) -> Int { try await measure().growthByteCount }

    /// Fails a restore that would take the reserve.
    func require(_ byteCount: Int) async throws {
        guard case let balance = try await measure(), balance.growthByteCount < byteCount else { return }
        throw BackupError.invalid(
            "The data directory has \(balance.freeByteCount) bytes free, and \(balance.freeByteCount - balance.growthByteCount) "
                + "are kept for the writes of clients and for compaction. Free disk space, and run the restore again."
        )
    }
}

/// The disk space that a restore takes on one node.
struct SpaceEstimate {
    /// For the SSTables of the backup, and the views that copy all of them.
    private var needed: Int = 0
    /// For archived writes, views and indexes. Overwritten rows and other tables make this too high, so it is no ground for a refusal.
    private var further: Int = 0
    private let available: Int
    private let reserve: Int

    var fits: Bool { needed <= available }
    var mayNotFit: Bool { needed &+ further > available }

    var text: String {
        "needs \(NumberText.byteCount(needed))"
            + (further > 0
                ? ", and up to about \(NumberText.byteCount(further)) for archived writes, views and indexes" : "")
            + ". It has \(NumberText.byteCount(available &+ reserve)) free, "
            + "and keeps \(NumberText.byteCount(reserve)) for the writes of clients and for compaction."
    }

    /// Performs a task with the input of a `NodeRestore`, before any table is staged.
    init(_ task: NodeTask) async throws {
        let source: RestoreSource = try await NodeRestore.source(of: task)
        let balance: DiskBalance = try await task.context.engine.ledger.measure()
        (available, reserve) = (balance.growthByteCount, balance.freeByteCount - balance.growthByteCount)
        let division: DownloadDivision = try DownloadDivision(json: task.input["division"])
        var archivedShare: Double = 0
        for table in source.catalog.tables {
            let copies: [BackupPart.Table] = source.replicas(of: table.id).map(\.copy)
            let name: String = task.job.request.target?.names.first ?? table.keyspace
            let parts: [TokenRanges] = division.tokens(of: task.context.local, in: name, among: copies.map(\.complete))
            var byteCount: Int = 0
            for (copy, tokens) in zip(copies, parts) where !tokens.isEmpty {
                byteCount &+= copy.byteCount(in: tokens)
                await Task.yield()
            }
            // A node that downloads a stale copy gets the rest from its peers.
            let owned: TokenRanges = (try? JSONRecord(task.input["tokens"]).tokens(name)) ?? .none
            for copy in copies {
                byteCount = max(byteCount, copy.byteCount(in: owned.intersection(copy.complete)))
                await Task.yield()
            }
            let views: [TableDefinition] = source.catalog.schema.keyspace(table.keyspace)?.views(of: table) ?? []
            let wholeCount: Int = views.count {
                $0.columns.count >= table.columns.count && $0.view?.restrictions.isEmpty == true
                    && $0.view?.keyColumnID == nil
            }
            (needed, further) = (
                needed &+ byteCount &* (1 + wholeCount),
                further &+ byteCount &* (views.count - wholeCount) &+ byteCount / 2 &* table.indexes.count
            )
            archivedShare = max(archivedShare, owned.share)
        }
        further &+= Int(Double(try JSONRecord(task.input).size("estimate")) * archivedShare)
    }
}

extension SpaceEstimate: Report {
    var json: JSONValue {
        .record([
            "needed": .integer(needed), "further": .integer(further), "available": .integer(available),
            "reserve": .integer(reserve),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        (needed, further) = (try record.integer("needed"), try record.integer("further"))
        (available, reserve) = (try record.integer("available"), try record.integer("reserve"))
    }
}

extension BackupPart.Table {
    fileprivate func byteCount(in tokens: TokenRanges) -> Int {
        // Shards that share an SSTable list it once each.
        var seen: Set<String> = []
        return tokens.isEmpty
            ? 0 : files.reduce(0) { $0 &+ (seen.insert($1.object.key).inserted ? byteCount(of: $1, in: tokens) : 0) }
    }
}
