package import DataModel
package import Primitives
package import Storage

/// Reads the current rows of a mutation at QUORUM, for the images of a change that may be older than those rows. Used
/// on the shard's loop.
package struct ImageReader {
    private let shard: ShardCoordination
    private let table: TableDefinition
    private let replication: TableReplication
    private let timeoutMilliseconds: UInt32

    private static let rowLimit: Int = 5_000

    package init(
        _ shard: ShardCoordination, _ table: TableDefinition, _ replication: TableReplication,
        timeoutMilliseconds: UInt32
    ) {
        (self.shard, self.table, self.replication) = (shard, table, replication)
        self.timeoutMilliseconds = timeoutMilliseconds
    }

    /// - Throws: `CoordinationFailure` if the read fails.
    package func image(before mutation: [UInt8]) async throws -> StoredPartition {
        let token: Token = Token(ofMutation: mutation.span.bytes) ?? .minimum
        let policy: ReadPolicy = ReadPolicy(
            speculation: SpeculativeRetry(table.options.speculativeRetry), repairs: false)
        let now: Int64 = shard.replica.trustedSeconds
        var command: ReadCommand = try table.imageCommand(for: mutation)
        var found: StoredPartition = StoredPartition()
        repeat {
            let request: PageRequest = PageRequest(
                table: table.id, command: command, nowSeconds: now,
                graceStart: table.options.graceStart(at: now), rowLimit: ImageReader.rowLimit)
            let page: MergedPage = try await shard.reads.page(
                request, try shard.view.plan(for: replication, token), .quorum, policy,
                timeoutMilliseconds: timeoutMilliseconds)
            _ = try found.consume(page.cursor(isReversed: false))
            guard let covered = page.covered else { break }
            command = command.after(covered)
        } while !command.slices.isEmpty
        return found
    }

    /// Appends the current rows to the image of a stamped change. The quorum may lack writes that the image has.
    func renewingImage(of change: [UInt8], _ layout: ChangeLayout) async throws -> [UInt8] {
        let former: StoredPartition = try StoredPartition(change.span.bytes.extracting(layout.image))
        let image: StoredPartition = try await self.image(before: change).merged(with: former)
        var writer: ByteWriter = ByteWriter(capacity: change.count)
        writer.write([UInt8](change[..<(try layout.laterImage(in: change).lowerBound)]))
        try image.write(like: change.span.bytes, to: &writer)
        return writer.array()
    }
}

extension TableDefinition {
    /// Returns a command that reads the rows that a mutation writes or deletes individually.
    package func imageCommand(for mutation: [UInt8]) throws(DecodingError) -> ReadCommand {
        let key: [UInt8] = [UInt8](mutation[try ChangeLayout(mutation.span.bytes).key])
        // Without clustering columns, a partition deletion deletes a single row.
        var rows: [[UInt8]] = [[]]
        if !clustering.isEmpty { rows = try StoredPartition(mutation.span.bytes).sortedRows.map(\.key) }
        return ReadCommand(
            partitions: .one(token: Token(ofKey: key.span.bytes), key: key), slices: rows.map { .row($0) })
    }
}
