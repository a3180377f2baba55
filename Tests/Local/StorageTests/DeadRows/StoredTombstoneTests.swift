import Environment
import SimulatedHost
import Testing

@testable import Storage

/// What the engine says of the tombstones in its files.
@Suite struct StoredTombstoneTests {
    @Test func aFileSaysWhetherItsTombstonesHideWhatIsElsewhere() throws {
        let world = SimulatedWorld(seed: 1)
        let host: Host = world.makeHost(name: "a").host
        try world.run(on: host.loops[0]) {
            let test = try await DeadRowTests.open(host)
            let start: Int64 = host.time.wallSeconds - 100
            func write(_ row: UInt8, isDeleted: Bool, at timestamp: Int64) async throws {
                let kind: EngineChange.Kind = isDeleted ? .deleteRow(row: row) : .insert(row: row, value: 1, ttl: 0)
                try await test.write(
                    EngineChange(key: [1], kind: kind, timestamp: timestamp, nowSeconds: start + timestamp))
            }
            func stored() async throws -> [StoredTombstones] {
                try await test.engine.tombstones(of: EngineChange.table)
            }
            try await write(1, isDeleted: false, at: 10)
            try await test.engine.flush()
            #expect(try await stored().isEmpty)

            try await write(1, isDeleted: true, at: 20)
            try await write(2, isDeleted: true, at: 30)
            try await test.engine.flush()
            var found: [StoredTombstones] = try await stored()
            #expect(found.map(\.count) == [2])
            #expect(found.first?.oldestSeconds == start + 20)
            #expect(found.first?.mayShadowOtherData == true)
            #expect(found.first?.overlapsIncompleteRange == false)

            try await test.engine.compact(table: EngineChange.table)
            found = try await stored()
            #expect(found.map(\.count) == [2], "they are within their grace")
            #expect(found.first?.mayShadowOtherData == false)

            // Something late that a tombstone hides is in memory only.
            try await write(2, isDeleted: false, at: 5)
            #expect(try await stored().first?.mayShadowOtherData == true)
        }
    }
}
