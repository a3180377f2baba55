import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Keeps one shard's undelivered view updates in `system.view_updates`, so that they survive a crash.
///
/// Each run of a shard has one partition, whose rows are numbered and are removed by range deletions.
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class ViewOutbox: @unchecked Sendable {
    private let replica: ReplicaShard
    private let tableID: UUID
    private let column: UInt16
    private let layout: KeyLayout
    private let partition: [UInt8]
    private var lastTimestamp: Int64 = 0

    init(_ table: TableDefinition, replica: ReplicaShard, generation: Int32, isOwn: (Token) -> Bool) {
        self.replica = replica
        tableID = table.id
        column = table.regulars[0].id
        layout = KeyLayout(table)
        // A commit log record can hold only tokens of one shard.
        var number: Int64 = Int64(generation) << 32
        while !isOwn(RowKey(partition: ViewOutbox.bigint(number), clustering: []).token) { number += 1 }
        partition = ViewOutbox.bigint(number)
    }

    var table: TableStore? { replica.store.table(tableID) }

    /// The mutation that stores a batch.
    func storing(_ batch: ViewBatch, sequence: Int64) -> [UInt8] {
        replica.store.loop.mustBeCurrent()
        lastTimestamp = max(lastTimestamp, replica.host.time.wallMicroseconds)
        var row: DecodedRow = DecodedRow()
        row.cells = [DecodedCell(column: column, timestamp: lastTimestamp, value: batch.bytes[...])]
        return ViewRow(table: tableID, key: RowKey(partition: partition, clustering: clustering(sequence)), row: row)
            .mutation
    }

    func remove(before sequence: Int64) async throws {
        try await delete(partition, before: clustering(sequence), timestamp: lastTimestamp)
    }

    /// Passes the batches stored before the restart to `send`, a page at a time, and removes them.
    func replay(_ send: ([ViewBatch]) async -> Void) async throws {
        guard let table else { return }
        let scan: RowScan = RowScan(table.cursor(ReadCommand(partitions: .all), where: { _ in true }))
        var (page, byteCount): ([ViewBatch], Int) = ([], 0)
        var newest: [(partition: [UInt8], timestamp: Int64)] = []
        while let row = try await scan.next() {
            guard row.key.partition != partition, let cell = try DecodedRow(row.body).cell(of: column) else { continue }
            if newest.last?.partition != row.key.partition { newest.append((row.key.partition, .min)) }
            newest[newest.count - 1].timestamp = max(newest[newest.count - 1].timestamp, cell.timestamp)
            reached(.viewUpdateReplayed)
            page.append(try ViewBatch(Array(cell.value)))
            byteCount += cell.value.count
            guard byteCount >= 64 << 10 else { continue }
            await send(page)
            (page, byteCount) = ([], 0)
            try Task.checkCancellation()
        }
        await send(page)
        for run in newest {
            try await delete(run.partition, before: ClusteringBound.afterEverything, timestamp: run.timestamp)
        }
    }

    private func delete(_ partition: [UInt8], before end: [UInt8], timestamp: Int64) async throws {
        guard let table else { return }
        var output: ByteWriter = ByteWriter()
        var writer: MutationWriter = MutationWriter(
            table: tableID, token: Token(ofKey: partition.span.bytes), key: partition.span.bytes, to: &output)
        writer.beginRows(&output)
        writer.beginRanges(&output)
        let deletion: Deletion = Deletion(timestamp: timestamp, localSeconds: replica.host.time.wallSeconds)
        writer.range(start: RawSpan(), end: end.span.bytes, deletion, to: &output)
        writer.finish(&output)
        _ = try await replica.applyWhenAdmitted(output.array(), to: table, WriteTicket(.client))
    }

    private func clustering(_ sequence: Int64) -> [UInt8] {
        layout.sortKey(of: [ViewOutbox.bigint(sequence)], at: [1]) ?? []
    }

    private static func bigint(_ number: Int64) -> [UInt8] { withUnsafeBytes(of: number.bigEndian) { Array($0) } }
}
