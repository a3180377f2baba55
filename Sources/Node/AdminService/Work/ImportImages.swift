import Administration
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Query
import Storage

/// Adds the table's present rows to imported mutations, for a change feed with images or counters.
///
/// Imported cells are often older than the table's. Without images, the feed would show them as the new rows.
struct ImportImages: Sendable {
    private let table: TableDefinition
    private let parts: any ImportParts
    private let byteLimit: Int

    private static let rowLimit: Int = 5_000

    /// Nil if the table's changes have no images.
    ///
    /// - Parameter byteLimit: the size of the largest mutation without an image.
    init?(of id: UUID, byteLimit: Int, _ parts: any ImportParts) {
        guard let table = parts.metadata.current?.schema.changeFeeds.first(where: { $0.base.id == id })?.base,
            table.options.changes.hasImages || table.isCounter
        else { return nil }
        (self.table, self.parts, self.byteLimit) = (table, parts, byteLimit)
    }

    /// Groups mutations so that each is written after the earlier ones of its partition, which its image must include.
    static func rounds(of mutations: [[UInt8]]) -> [[[UInt8]]] {
        var (rounds, counts): ([[[UInt8]]], [Token?: Int]) = ([], [:])
        for mutation in mutations {
            let token: Token? = Token(ofMutation: mutation.span.bytes)
            let index: Int = counts[token] ?? 0
            counts[token] = index + 1
            if index == rounds.count { rounds.append([]) }
            rounds[index].append(mutation)
        }
        return rounds
    }

    /// - Throws: `CoordinationFailure` if a read at QUORUM fails.
    func attached(to writes: [PartitionWrite], timeoutMilliseconds: UInt32) async throws -> [PartitionWrite] {
        let works: [LoopWork<PartitionWrite, any Error>] = writes.map { write in
            let mutation: [UInt8] = write.mutation
            let index: Int = parts.group.slices.shard(of: Token(ofMutation: mutation.span.bytes) ?? .minimum)
            return LoopWork<PartitionWrite, any Error>("read images", on: parts.host.loops[index], of: parts.host) {
                let found: StoredPartition = try await read(
                    write, parts.coordination.shards[index], timeoutMilliseconds)
                let change: [UInt8] = try found.attached(to: mutation)
                // The commit log stores the mutation twice and its image once.
                guard mutation.count + change.count <= 2 * byteLimit else {
                    throw AdminFailure.unavailable(
                        "A change of \(change.count) bytes, with its images, exceeds the commit log's limit. "
                            + "Raise commitlog_segment_size, or turn off the table's images for the import.")
                }
                return PartitionWrite(mutation: change, replication: write.replication)
            }
        }
        var outcomes: [Result<PartitionWrite, any Error>] = []
        for work in works {
            do { outcomes.append(.success(try await work.value())) } catch { outcomes.append(.failure(error)) }
        }
        return try outcomes.map { try $0.get() }
    }

    private func read(_ write: PartitionWrite, _ shard: ShardCoordination, _ timeoutMilliseconds: UInt32) async throws
        -> StoredPartition
    {
        let mutation: [UInt8] = write.mutation
        let key: [UInt8] = [UInt8](mutation[try ChangeLayout(mutation.span.bytes).key])
        let token: Token = Token(ofKey: key.span.bytes)
        let slices: [ClusteringSlice] = try StoredPartition(mutation.span.bytes).sortedRows.map { .row($0.key) }
        let policy: ReadPolicy = ReadPolicy(
            speculation: SpeculativeRetry(table.options.speculativeRetry), repairs: false)
        let now: Int64 = parts.host.time.wallSeconds
        var command: ReadCommand = ReadCommand(partitions: .one(token: token, key: key), slices: slices)
        var found: StoredPartition = StoredPartition()
        repeat {
            let request: PageRequest = PageRequest(
                table: table.id, command: command, nowSeconds: now,
                graceStart: now - Int64(table.options.gcGraceSeconds), rowLimit: ImportImages.rowLimit)
            let page: MergedPage = try await shard.reads.page(
                request, try shard.view.plan(for: write.replication, token), .quorum, policy,
                timeoutMilliseconds: timeoutMilliseconds)
            _ = try found.take(page.cursor(isReversed: false))
            guard let covered = page.covered else { break }
            command = command.after(covered)
        } while !command.slices.isEmpty
        return found
    }
}
