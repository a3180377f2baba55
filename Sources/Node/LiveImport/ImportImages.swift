import AdminProtocol
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Query

/// Adds the table's current rows to imported mutations, for a change feed with images or counters.
///
/// Imported cells are often older than the table's. Without images, the feed would show them as the new rows.
struct ImportImages: Sendable {
    private let table: TableDefinition
    private let services: any ImportServices
    private let byteLimit: Int

    /// Nil if the table's changes have no images.
    ///
    /// - Parameter byteLimit: the size of the largest mutation without an image.
    init?(of id: UUID, byteLimit: Int, _ services: any ImportServices) {
        guard let table = services.metadata.current?.schema.changeFeeds.first(where: { $0.base.id == id })?.base,
            table.options.changes.hasImages || table.isCounter
        else { return nil }
        (self.table, self.services, self.byteLimit) = (table, services, byteLimit)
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
        let imageReads: [LoopWork<PartitionWrite, any Error>] = writes.map { write in
            let mutation: [UInt8] = write.mutation
            let index: Int = services.group.slices.shard(of: Token(ofMutation: mutation.span.bytes) ?? .minimum)
            return LoopWork<PartitionWrite, any Error>("read images", on: services.host.loops[index], of: services.host)
            {
                let found: StoredPartition = try await ImageReader(
                    services.coordination.shards[index], table, write.replication,
                    timeoutMilliseconds: timeoutMilliseconds
                ).image(before: mutation)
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
        for work in imageReads {
            do { outcomes.append(.success(try await work.value())) } catch { outcomes.append(.failure(error)) }
        }
        return try outcomes.map { try $0.get() }
    }
}
