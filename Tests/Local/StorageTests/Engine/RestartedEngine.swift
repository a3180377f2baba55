import DataModel
import Environment
import Primitives
import SimulatedHost

@testable import CommitLog
@testable import Storage
@testable import Tables

/// An engine of one shard that a test opens several times, and whose disk it changes in between.
struct RestartedEngine {
    static let cluster = UUID(high: 7, low: 7)

    let world = SimulatedWorld(seed: 21)
    let machine: SimulatedMachine
    var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
    var tables: [TableDefinition] = [EngineChange.definition]
    var logLoss: LogLoss = .healable

    init() {
        machine = world.makeHost(name: "a")
        options.segmentByteCount = 64 << 10
        options.memtableByteCount = 4 << 20
        options.isCompactionEnabled = false
        options.writesRecords = true
    }

    /// Opens the engine, runs `body`, and closes the engine or kills the process.
    func run(closes: Bool = true, _ body: @escaping @Sendable (EngineUnderTest) async throws -> Void) throws {
        let host: Host = machine.restart()
        try world.run(on: host.loops[0]) { [options, tables, logLoss] in
            let test = try await EngineUnderTest.open(options, host: host, tables: tables, logLoss: logLoss)
            try await body(test)
            if closes { await test.engine.close() }
        }
        machine.kill()
    }

    /// The live SSTables, oldest first.
    var sstables: [String] { machine.disk.files(under: "/var/data/shards-1").filter { $0.hasSuffix(".sst") }.sorted() }
}

extension EngineUnderTest {
    /// Writes a change to row 1 of each partition, now or at a given timestamp.
    func write(
        _ keys: Range<UInt8>, _ kind: EngineChange.Kind = .insert(row: 1, value: 20, ttl: 0), at timestamp: Int64? = nil
    ) async throws(StorageError) {
        for key in keys {
            try await write(
                EngineChange(
                    key: [key], kind: kind, timestamp: timestamp ?? host.time.wallMicroseconds,
                    nowSeconds: host.time.wallSeconds))
        }
    }

    /// The partitions that have a live row, ascending.
    func liveKeys() async throws -> [UInt8] {
        try await visible(now: host.time.wallSeconds).keys.map { $0[0] }.sorted()
    }

    /// Imports all SSTables of a snapshot.
    func restore(_ snapshot: Snapshot) async throws {
        let names: [String] = try await host.disk.list(snapshot.folder).filter { $0.hasSuffix(".sst") }
        try await engine.importFiles(names.map { "\(snapshot.folder)/\($0)" }, into: snapshot.tableID, verifies: true)
    }
}
