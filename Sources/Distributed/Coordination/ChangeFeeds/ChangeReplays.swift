import DataModel
import Storage

/// Prepares changes that enter a feed long after they were written, and therefore after newer changes.
///
/// Confined to its loop.
struct ChangeReplays {
    private weak var shard: ShardCoordination?
    private let tables: TableLookup
    private let stamper: ChangeStamper
    private let reportStaleImage: ChangeCapture.StaleImageReporter

    /// Short enough that a hint can still be applied before its sender times out.
    private static let readTimeoutMilliseconds: UInt32 = 1_000

    init(
        _ shard: ShardCoordination, tables: @escaping TableLookup, stamper: ChangeStamper,
        reportStaleImage: @escaping ChangeCapture.StaleImageReporter
    ) {
        self.reportStaleImage = reportStaleImage
        (self.shard, self.tables, self.stamper) = (shard, tables, stamper)
    }

    /// Renews the image of a hint or a replayed batch.
    ///
    /// - Throws: `.overloaded` during a truncation. The change could follow it in the feed although its rows are
    ///   removed.
    func prepare(_ change: [UInt8], of table: TableStore) async throws(StorageError) -> [UInt8] {
        guard let shard else { throw .closed }
        let truncation: Int64 = shard.replica.admission.truncationStamp(of: table.id)
        let prepared: [UInt8] = try await renewingImage(of: change, table.definition)
        guard truncation == shard.replica.admission.truncationStamp(of: table.id) else { throw .overloaded }
        if shard.replica.changes?.gate.isClosed(table.id) == true { throw .overloaded }
        return prepared
    }

    /// Adds the current rows to a change that has an image.
    func renewingImage(of change: [UInt8], _ table: TableDefinition)
        async throws(StorageError) -> [UInt8]
    {
        let layout: ChangeLayout = try ChangeStamper.layout(of: change.span.bytes)
        guard !layout.image.isEmpty, let shard, let replication = tables(table.id) else { return change }
        let reader: ImageReader = ImageReader(
            shard, table, replication, timeoutMilliseconds: ChangeReplays.readTimeoutMilliseconds)
        do {
            let renewed: [UInt8] = try await reader.renewingImage(of: change, layout)
            if stamper.fits(try ChangeLayout(renewed.span.bytes)) { return renewed }
            reportStaleImage(table, "the rows are too large")
        } catch {
            // Waiting for a quorum would hold up the write itself, and the hints of other tables.
            reportStaleImage(table, "the read at QUORUM failed: \(error)")
        }
        return change
    }
}
