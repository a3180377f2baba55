import DataModel
import Environment
import SimulatedHost
import Testing

@testable import Storage

/// Operators' commands must not hold up the compactions that writes depend on.
@Suite struct RequestedCompactionTests {
    @Test func aLongCompactionOnAHalfFullDiskYieldsToAWaitingCommand() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            for key in 0..<1_800 { try await node.write(key) }
            try await node.engine.compact(table: node.definition.id)
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            #expect(await table.shard.isDiskShort())
            let compaction = node.host.background.run("compact", on: table.shard.loop) {
                await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
            }
            while table.compaction.active.isEmpty { try await node.host.time.sleep(for: .milliseconds(10)) }
            let earlierByteCount = table.counters.compactedByteCount
            let claim = await SSTableClaim(table.sstables.map(\.generation), of: table, .urgent)
            #expect(table.counters.compactedByteCount - earlierByteCount < table.sstableByteCount / 4)
            claim.release()
            await compaction.wait()
        }
    }

    /// Every command takes the SSTables of its moment. Only the first of those that wait may keep them from the strategy.
    @Test func flushesAreCompactedWhileCommandsWaitForALongCompaction() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await node.writeSSTable(of: 0..<4)
            let holder = SSTableClaim(automatic: table.sstables.map(\.generation), of: table)
            var commands: [any BackgroundWork] = []
            for key in 0..<240 {
                try await node.write(key)
                guard key % 4 == 3 else { continue }
                try await node.engine.flush()
                commands.append(
                    node.host.background.run("compact", on: table.shard.loop) {
                        await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
                    })
                try await node.host.time.sleep(for: .seconds(1))
                #expect(holder.isWanted && table.readDepth <= CompactionBackpressure.throttleDepth / 2)
            }
            holder.release()
            for command in commands { await command.wait() }
            #expect(table.readDepth == 1)
        }
    }

    @Test func aCommandAlsoMergesWhatOtherWorkHasRewrittenWhileItWaited() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let depth = try await Self.depthAfterWaitingCommand(on: node)
            #expect(depth == 1)
        }
    }

    static func depthAfterWaitingCommand(on node: TightDiskNode) async throws -> Int {
        let table = try #require(node.engine.shards[0].table(node.definition.id))
        try await node.engine.setAutoCompactionEnabled(false, tables: [node.definition.id])
        for _ in 0..<2 { try await node.writeSSTable(of: 0..<20) }
        let taken = [table.sstables[0].generation]
        let holder = await SSTableClaim(taken, of: table, .urgent)
        let command = node.host.background.run("compact", on: table.shard.loop) {
            await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
        }
        try await node.host.time.sleep(for: .seconds(1))
        try await table.shard.maintenance.compactor.compact(taken, of: table)
        holder.release()
        await command.wait()
        return table.readDepth
    }

    @Test(arguments: [false, true]) func aCommandThatWaitsCanBeCancelled(byBarrier: Bool) throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await node.writeSSTable(of: 0..<4)
            let holder = SSTableClaim(automatic: table.sstables.map(\.generation), of: table)
            let command = node.host.background.run("compact", on: table.shard.loop) {
                await #expect(throws: StorageError.cancelled) {
                    try await node.engine.compact(table: node.definition.id)
                }
            }
            try await node.host.time.sleep(for: .seconds(1))
            if byBarrier {
                await table.shard.maintenance.scheduler.stopCompaction(of: table)
                table.compaction.removeBarrier()
            } else {
                #expect(try await node.engine.stopCompactions(kind: .compaction, id: nil) == 1)
            }
            await command.wait()
            holder.release()
        }
    }

    @Test func aCompactionWhoseLargestInputDoesNotFitMergesTheOthersAndFails() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await node.engine.setAutoCompactionEnabled(false, tables: [node.definition.id])
            try await node.writeSSTable(of: 0..<600)
            for _ in 0..<3 { try await node.writeSSTable(of: 0..<20) }
            try await node.host.time.sleep(for: .seconds(5))
            node.disk.faults.capacityByteCount = node.disk.usedByteCount + (3 << 20)
            do throws(StorageError) {
                try await node.engine.compact(table: node.definition.id)
                Issue.record("The compaction succeeded at a depth of \(table.readDepth).")
            } catch {
                #expect(error.description.contains("compaction needs") && table.readDepth == 2)
            }
        }
    }

    @Test func commandsFailWhileSelfHealingHoldsAnSSTable() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let (table, id) = (try #require(node.engine.shards[0].table(node.definition.id)), node.definition.id)
            try await node.engine.setAutoCompactionEnabled(false, tables: [id])
            for _ in 0..<3 { try await node.writeSSTable(of: 0..<20) }
            table.compaction.hold([table.sstables[0].generation])
            await #expect(throws: StorageError.self) { try await node.engine.compact(table: id) }
            #expect(table.readDepth == 3)
            await #expect(throws: StorageError.self) {
                try await node.engine.rewrite(table: id, onlyOlderFormats: false, as: .upgrade)
            }
        }
    }

    @Test func namedSSTablesAreMergedAlone() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await node.engine.setAutoCompactionEnabled(false, tables: [node.definition.id])
            for _ in 0..<4 { try await node.writeSSTable(of: 0..<20) }
            let paths = table.sstables.map(\.table.path)
            #expect(try await node.engine.compact(files: Array(paths[..<2])) == [])
            #expect(
                table.readDepth == 3 && table.sstables.map(\.table.path).filter(paths.contains) == Array(paths[2...]))
        }
    }

    @Test func aRequestedCompactionOfADeepTableDoesNotThrottleWrites() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            try await node.engine.setAutoCompactionEnabled(false, tables: [node.definition.id])
            for key in 0..<300 {
                try await node.write(key)
                if key % 10 == 9 { try await node.engine.flush() }
            }
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            let command = node.host.background.run("compact", on: table.shard.loop) {
                await #expect(throws: Never.self) { try await node.engine.compact(table: node.definition.id) }
            }
            while table.compaction.active.isEmpty { try await node.host.time.sleep(for: .milliseconds(1)) }
            #expect(table.readDepth == 30 && table.pendingCompactionDepth == 0)
            await command.wait()
        }
    }
}
