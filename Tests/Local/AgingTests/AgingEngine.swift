import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage

/// Ages a table of the real engine in virtual time, with incompressible values.
enum AgingEngine {
    private static let id = UUID(high: 1, low: 1)
    static let logByteCount = 4 << 20

    /// Returns the time of the first flush too. A write that is refused fails the run.
    static func run(_ scenario: AgingScenario) throws -> (report: AgingReport, startSeconds: Int64) {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let host = machine.host
        machine.disk.faults.capacityByteCount = scenario.diskByteCount.map { $0 + logByteCount }
        return try world.run(on: host.loops[0], timeLimit: .seconds(10 * 86_400)) {
            var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
            (options.segmentByteCount, options.logSpaceByteCount) = (logByteCount / 4, logByteCount)
            (options.sync, options.memtableByteCount) = (.periodic(milliseconds: 100_000), 32 << 20)
            let engine = try await StorageEngine.open(options, host: host, tables: [definition(scenario)])
            let start = host.time.wallSeconds
            let report = try await age(engine, scenario, host)
            await engine.close()
            return (report, start)
        }
    }

    static func definition(_ scenario: AgingScenario) -> TableDefinition {
        var options = TableOptions()
        (options.compaction, options.gcGraceSeconds) = (scenario.compaction, .init(scenario.graceSeconds))
        let columns = [
            ColumnDefinition(name: "k", kind: .partitionKey, type: .blob),
            ColumnDefinition(name: "v", id: 1, kind: .regular, type: .blob),
        ]
        return TableDefinition(keyspace: "ks", name: "t", id: id, columns: columns, options: options, nextColumnID: 2)
    }

    private static func age(_ engine: StorageEngine, _ scenario: AgingScenario, _ host: Host) async throws
        -> AgingReport
    {
        let table = try #require(engine.shards[0].table(id))
        var (random, values) = (SeededGenerator(seed: 1), SeededGenerator(seed: 2))
        var (report, live) = (AgingReport(), LiveRows())
        let pool = values.bytes(4 << 20)
        for flush in 0..<scenario.flushCount {
            try await host.time.sleep(for: .seconds(scenario.pace.seconds(before: flush)))
            let now = host.time.wallSeconds
            report.observe(
                depth: table.readDepth, byteCount: table.statistics.diskByteCount,
                liveByteCount: live.count(at: now) * scenario.rowByteCount,
                isInSecondHalf: flush >= scenario.flushCount / 2)
            let rows = scenario.rows(ofFlush: flush, at: now, &random)
            live.apply(rows)
            for row in rows {
                let offset = Int(values.next(upperBound: UInt64(pool.count - scenario.rowByteCount)))
                let mutation = encode(row, Array(pool[offset..<offset + scenario.rowByteCount]), at: now)
                _ = try table.shard.apply(mutation.span.bytes, to: table)
            }
            try await engine.flush()
        }
        try await host.time.sleep(for: .seconds(scenario.graceSeconds + 86_400))
        let statistics = table.statistics
        (report.flushedByteCount, report.compactedByteCount) = (
            statistics.flushedByteCount, statistics.compactedByteCount
        )
        report.finalByteCount = statistics.diskByteCount
        let liveCount = live.count(at: host.time.wallSeconds)
        report.finalLiveByteCount = liveCount * scenario.rowByteCount
        #expect(try await liveRowCount(table, at: host.time.wallSeconds) == liveCount)
        return report
    }

    static func liveRowCount(_ table: TableStore, at now: Int64) async throws -> Int {
        let cursor = table.cursor(ReadCommand(partitions: .all))
        var count = 0
        while case let step = try cursor.step(), step != .end {
            if step == .blocked { try await cursor.load() }
            if step == .row, RowBatch.admits(cursor.row, at: now) { count += 1 }
        }
        return count
    }

    static func encode(_ row: AgingRow, _ value: [UInt8], at now: Int64) -> [UInt8] {
        let (key, clustering) = (AgingRow.bytes(of: row.key), [UInt8]())
        var writer = ByteWriter()
        var mutation = MutationWriter(table: id, token: row.token, key: key.span.bytes, to: &writer)
        if row.isTombstone {
            mutation.partitionDeletion(Deletion(timestamp: row.timestamp, localSeconds: now), to: &writer)
        }
        mutation.beginRows(&writer)
        if !row.isTombstone {
            let ttl = row.deletionSeconds == .max ? 0 : UInt32(row.deletionSeconds - now)
            let start = mutation.beginRow(clustering: clustering.span.bytes, to: &writer)
            let marker = RowMarker(timestamp: row.timestamp, ttl: ttl, expiresSeconds: row.deletionSeconds)
            var body = RowWriter(marker: marker, baseTimestamp: row.timestamp, deletion: .none, to: &writer)
            body.live(
                column: 1, timestamp: row.timestamp, ttl: ttl, expiresSeconds: row.deletionSeconds,
                value: value.span.bytes,
                to: &writer)
            body.finish(&writer)
            mutation.endBody(start, &writer)
        }
        mutation.beginRanges(&writer)
        mutation.finish(&writer)
        return writer.array()
    }
}
